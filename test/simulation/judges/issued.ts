import { attributePrefix, type Cell, floorKey, later, lifeKey, ModelSession } from "./model.ts";
import { hold } from "./violation.ts";

/** One written component, under whatever stamps steps of the time have given it. */
interface Origin {
  /** The place of its write among all writes, by the simulation's time. */
  readonly order: number;
  current: Cell;
}

/** All that clients ever wrote, on any node: the only components that may exist anywhere. */
export class Issued {
  readonly #contents = new Map<string, string>();
  readonly #joins = new Map<string, ModelSession>();
  readonly #ended = new Map<string, ModelSession[]>();
  readonly #writes = new Map<string, (readonly (readonly [string, Cell])[])[]>();
  readonly #origins = new Map<string, Origin>();

  /** A client's write. Its stamp must be new for each component. */
  add(id: string, cells: readonly (readonly [string, Cell])[]): void {
    const order = this.#origins.size;
    for (const [key, cell] of cells) {
      const name = nameOf(id, key, cell);
      hold(
        !this.#contents.has(name),
        "one-stamp-one-write",
        () => `${id} ${key} was stamped twice`,
      );
      this.#contents.set(name, cell.content);
      this.#origins.set(name, { order, current: cell });
    }
    this.#note(id, cells);
  }

  /** Whether all of this was written before. */
  has(id: string, cells: readonly (readonly [string, Cell])[]): boolean {
    return cells.every(([key, cell]) => this.#contents.has(nameOf(id, key, cell)));
  }

  /** The clock that stamped this was wrong: its time and its end have been corrected. */
  restamped(id: string, before: ModelSession, cells: readonly (readonly [string, Cell])[]): void {
    for (const [key, cell] of cells) {
      this.#contents.set(nameOf(id, key, cell), cell.content);
      const old = before.cells.get(key);
      const origin = this.#originOf(id, key, old);
      if (origin === undefined || old?.time === cell.time) continue;
      origin.current = cell;
      this.#origins.set(nameOf(id, key, cell), origin);
    }
    this.#note(id, cells);
  }

  /** The state with the stamps and ends that its components were given last. */
  current(id: string, { cells }: ModelSession): ModelSession {
    const model = new ModelSession();
    for (const [key, cell] of cells)
      model.cells.set(key, this.#originOf(id, key, cell)?.current ?? cell);
    return model;
  }

  /** Whether a state has this component or what replaces it, although stamps have moved since. */
  isIncluded(id: string, [key, cell]: readonly [string, Cell], { cells }: ModelSession): boolean {
    const written = this.#originOf(id, key, cell);
    // No client writes a keep mark.
    if (written === undefined) return true;
    return (key.startsWith(attributePrefix) ? [key, floorKey] : [key]).some((name) => {
      const held = cells.get(name);
      const origin = this.#originOf(id, name, held);
      if (held === undefined || origin === undefined) return false;
      // An earlier write of another node wins if its clock was ahead.
      const wins = held.tag !== cell.tag && later(held, written.current);
      return origin === written || origin.order > written.order || wins;
    });
  }

  #originOf(id: string, key: string, cell: Cell | undefined): Origin | undefined {
    return cell && this.#origins.get(nameOf(id, key, cell));
  }

  /** A node has held this, and forgotten it at its end. */
  ended(id: string, model: ModelSession): void {
    const ended = this.#ended.get(id);
    if (ended === undefined) this.#ended.set(id, [model]);
    else ended.push(model);
  }

  /** Whether some node has held all of this, or what came later, until its end. */
  hasEnded(id: string, model: ModelSession): boolean {
    const ended = this.#ended.get(id) ?? [];
    return ended.some((state) => model.missingFrom(state) === undefined);
  }

  /** A state together with each write to the session, by whomever, that changes it. */
  *successors(id: string, model: ModelSession): Generator<ModelSession> {
    for (const cells of this.#writes.get(id) ?? []) {
      const next = model.clone();
      if (next.joinCells(cells)) yield next;
    }
  }

  /** Each time that the session was started, by whomever: its life as it was written then. */
  *startsOf(id: string): Generator<Cell> {
    for (const cells of this.#writes.get(id) ?? []) {
      for (const [key, cell] of cells) {
        if (key === lifeKey && cell.content.startsWith("alive")) yield cell;
      }
    }
  }

  /** A state together with all that was ever written to the session, by whomever. */
  joinedWith(id: string, model: ModelSession): ModelSession {
    const whole = model.clone();
    whole.joinCells(this.#joins.get(id)?.cells ?? []);
    return whole;
  }

  /** What a node took from a peer. */
  check(id: string, cells: readonly (readonly [string, Cell])[]): void {
    for (const [key, cell] of cells) {
      const content = this.#contents.get(nameOf(id, key, cell));
      hold(content !== undefined, "nothing-made-up", () => `nobody wrote this ${key} of ${id}`);
      hold(content === cell.content, "nothing-made-up", () => `${key} of ${id} was changed`);
    }
  }

  #note(id: string, cells: readonly (readonly [string, Cell])[]): void {
    const join = this.#joins.get(id) ?? new ModelSession();
    join.joinCells(cells);
    this.#joins.set(id, join);
    const writes = this.#writes.get(id);
    if (writes === undefined) this.#writes.set(id, [cells]);
    else writes.push(cells);
  }
}

function nameOf(id: string, key: string, cell: Cell): string {
  return `${id}\n${key}\n${cell.time}:${cell.tag}`;
}
