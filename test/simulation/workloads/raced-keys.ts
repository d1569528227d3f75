import type { Prng } from "../../../src/base/prng.ts";
import { stampWallMs } from "../../../src/session/stamp.ts";
import type { Excuse } from "../judges/excuses.ts";
import { hold } from "../judges/violation.ts";
import { integer, oneOf, prngFor } from "../world/chance.ts";
import type { Request } from "../world/request.ts";
import type { Apps } from "./apps.ts";

/** What a key holds; undefined: there is no such key. */
type State = string | undefined;
/** The first two are plain writes. */
type Action = "set" | "delete" | "append" | "take";

interface Step {
  readonly action: Action;
  readonly where: string;
  readonly saw: State;
  readonly left: State;
  readonly sentMs: number;
  readonly answeredMs: number;
}

interface Race {
  readonly id: string;
  /** A string is replaced as a whole, and a hash by field. */
  readonly keeps: "none" | "all";
  readonly beganMs: number;
  readonly steps: Step[];
  excuse?: Excuse;
}

/** The manual gives a plain write this time to arrive, less the difference between the clocks. */
const arrivalMsMax = 200;
/** With this pause between races they are a small part of a run's requests. */
const pauseMs = 300;
/** The time that the manual gives nodes to meet again. */
const meetMs = 3_000;

/**
 * Apps whose plain writes race with conditional commands on a key of Redis. Some order of them has
 * to explain all that the conditional ones have seen, including a last one.
 */
export class RacedKeys {
  readonly #apps: Apps;
  readonly #prng: Prng;
  #count = 0;

  constructor(apps: Apps, seed: number) {
    this.#apps = apps;
    this.#prng = prngFor(seed, "raced keys");
  }

  addApp(): void {
    this.#apps.afterThinking(() => {
      const prng = this.#prng;
      const keeps = oneOf(prng, ["none", "all"] as const);
      const id = `raced-${this.#count++}`;
      const race = { id, keeps, beganMs: this.#apps.nowMs, steps: [] };
      // A take that finds nothing is a read, which may see a plain deletion before its peers do.
      const actions = ["set", "append", oneOf(prng, ["delete", "take"] as const)] as const;
      const racing = Array.from({ length: integer(prng, 1, 3) }, () => oneOf(prng, actions));
      const first = oneOf<Action[]>(prng, [[], ["set"], ["append"]]);
      this.#run(race, [first, ["append", "set", ...racing], ["append"]]);
    });
  }

  /** The actions of a phase begin at about the same time. */
  #run(race: Race, [phase, ...later]: readonly (readonly Action[])[]): void {
    if (phase === undefined) {
      this.#judge(race);
      this.#apps.after(pauseMs, () => this.addApp());
      return;
    }
    let open = phase.length + 1;
    const done = () => --open === 0 && this.#run(race, later);
    for (const action of phase) {
      const delayMs = this.#prng.below(20) / 10;
      this.#apps.after(delayMs, () => this.#send(race, action, done));
    }
    done();
  }

  #send(race: Race, action: Action, done: () => void): void {
    const apps = this.#apps;
    const token = `<${this.#count++}>`;
    let ran: (Pick<Step, "saw" | "left"> & { atMs: number }) | undefined;
    const request = apps.request(apps.anyNode(), (reply, { node, sentMs }) => {
      // A deletion that finds nothing is a plain read.
      if (ran !== undefined && (action !== "delete" || ran.saw !== undefined)) {
        const isLate = apps.nowMs - ran.atMs + this.#clockSpreadMs() >= arrivalMsMax;
        if (reply !== "done") race.excuse ??= "unknown-outcome";
        if (isLate) race.excuse ??= "plain-race";
        race.steps.push({ ...ran, action, where: node.label, sentMs, answeredMs: apps.nowMs });
      }
      done();
    });
    if (request === undefined) return void done();
    const command = () => {
      // The sockets refuse a write for which the backlog has no room.
      if (request.life.service.backing?.refuses(false)) return;
      ran = { ...execute(race, action, token, request), atMs: apps.nowMs };
      const creates = !isPlain(action) && ran.saw === undefined;
      if (creates && hasJustForgotten(request)) race.excuse ??= "plain-race";
    };
    if (isPlain(action)) request.plain(race.id, command);
    else request.conditional([race.id], command);
  }

  #clockSpreadMs(): number {
    const times = this.#apps.nodes.flatMap((node) => (node.life ? node.now.wallMs : []));
    return Math.max(...times) - Math.min(...times);
  }

  #excuseFaults({ beganMs }: Race): Excuse | undefined {
    const { reach, nodes, faults, rolledBackMs } = this.#apps;
    const sinceMs = beganMs - meetMs;
    if (reach.wasAnyCut(beganMs)) return "split-write";
    if (rolledBackMs >= sinceMs) return "store-loss";
    // A write reaches a node late if that stands still, or follows another time.
    const isLate = nodes.some(
      ({ inbox, timeMovedMs }) => Math.max(inbox.troubledMs, timeMovedMs) >= sinceMs,
    );
    if (isLate) return "plain-race";
    const hasWitness = nodes.some(({ life }) => life !== undefined && life.readyMs < sinceMs);
    return faults.lostMs >= sinceMs && !hasWitness ? "absent-holders" : undefined;
  }

  #judge(race: Race): void {
    const { id, steps, excuse = this.#excuseFaults(race) } = race;
    this.#apps.tally.count("races", excuse);
    if (excuse !== undefined) return;
    const fact = () => `${id}: ${steps.map(told).join("; ")}`;
    hold(hasOrder(steps, undefined), "racing-writes-have-an-order", fact);
  }
}

function isPlain(action: Action): boolean {
  return action === "set" || action === "delete";
}

/** Writes as the keyspace does. */
function execute({ id, keeps }: Race, action: Action, token: string, { life }: Request) {
  const { service } = life;
  const held = service.keys.lookUp(id, true);
  const saw = held?.isVisible ? held.record.attribute("value")?.value : undefined;
  if (action === "delete" || action === "take") {
    const ending = { isConfirmed: true, isMinor: true, mayYield: true };
    if (saw !== undefined) service.destroy(id, ending);
    return { saw, left: undefined };
  }
  const value = action === "set" ? token : (saw ?? "") + token;
  const begins = saw === undefined;
  service.keys.edit(id, held, {
    begins,
    keeps: begins && keeps === "all" ? "concurrent" : keeps,
    attributes: [{ name: "value", value }],
    expiresAtMs: begins ? 0 : undefined,
  });
  return { saw, left: value };
}

/** A command that creates a key on such a node may win against a plain write. */
function hasJustForgotten({ life, node }: Request): boolean {
  const { store } = life.replica;
  return store.isIncomplete || stampWallMs(store.forgottenTime) >= node.now.wallMs - arrivalMsMax;
}

/** Whether one server that holds `state` could have answered the steps. */
function hasOrder(steps: readonly Step[], state: State): boolean {
  const answeredMs = Math.min(...steps.map((step) => step.answeredMs));
  const mayBeFirst = (step: Step) =>
    step.sentMs <= answeredMs &&
    (isPlain(step.action) || step.saw === state) &&
    hasOrder(
      steps.filter((other) => other !== step),
      step.left,
    );
  return steps.length === 0 || steps.some(mayBeFirst);
}

function told({ action, where, saw, left, sentMs, answeredMs }: Step): string {
  return `${action} on ${where} made ${left} of ${saw} from ${sentMs} to ${answeredMs} ms`;
}
