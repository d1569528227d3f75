interface Gate {
  /** The number of things that it still waits for. */
  waits: number;
  readonly replies: Buffer[];
}

/** Replies that are written but may not leave yet, and all that follow them, in their order. */
export class ReplyGates {
  bytes = 0;
  readonly #gates: Gate[] = [];

  get isClosed(): boolean {
    return this.#gates.length > 0;
  }

  /** Holds back what is added from now on, until the gate is given to `open`. */
  close(): Gate {
    let gate = this.#gates.at(-1);
    if (gate === undefined || gate.replies.length > 0) {
      gate = { waits: 0, replies: [] };
      this.#gates.push(gate);
    }
    gate.waits += 1;
    return gate;
  }

  /** Keeps a copy behind the last gate. */
  add(replies: Buffer): void {
    this.#gates.at(-1)?.replies.push(Buffer.from(replies));
    this.bytes += replies.length;
  }

  /** Returns the replies that may leave now, if there are any. */
  open(gate: Gate): Buffer | undefined {
    gate.waits -= 1;
    if (gate.waits > 0) return undefined;
    let count = 0;
    while (this.#gates[count]?.waits === 0) count += 1;
    const free = this.#gates.splice(0, count).flatMap(({ replies }) => replies);
    const replies = free.length > 1 ? Buffer.concat(free) : free[0];
    this.bytes -= replies?.length ?? 0;
    return replies;
  }
}
