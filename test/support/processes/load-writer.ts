import type { Client } from "../../../src/client/connect.ts";
import { isUnavailable } from "../../../src/client/errors.ts";
import type { AckOptions } from "../../../src/client/options.ts";

export interface Load {
  readonly ballastBytes?: number;
  /** The default is "local". Writes that wait for the peers leave no backlog that could be lost. */
  readonly ack?: AckOptions["ack"];
  /** An unavailable sidecar is counted in `refusals`, and does not end the writer. */
  readonly mayBeRefused?: boolean;
}

/**
 * A client that writes without pause until it is told to stop, and remembers what was acknowledged:
 * each of its attributes has the value of the last acknowledged write, or of a later one.
 */
export class LoadWriter {
  readonly #client: Client;
  readonly #attribute: string;
  readonly #sessions: number;
  readonly #ballast: string;
  readonly #ack: AckOptions["ack"];
  readonly #mayBeRefused: boolean;
  readonly #acknowledged = new Map<string, number>();
  #stopped = false;
  #writes = 0;
  #refusals = 0;
  readonly #done: Promise<void>;

  /** Writers of one cluster need attributes of their own; sessions they may share. */
  constructor(client: Client, attribute: string, sessions: number, load: Load = {}) {
    this.#ballast = "x".repeat(load.ballastBytes ?? 0);
    this.#ack = load.ack ?? "local";
    this.#mayBeRefused = load.mayBeRefused ?? false;
    this.#client = client;
    this.#attribute = attribute;
    this.#sessions = sessions;
    this.#done = this.#run();
  }

  get writes(): number {
    return this.#writes;
  }

  get refusals(): number {
    return this.#refusals;
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#done;
  }

  /** What a node lacks of the acknowledged writes; empty: nothing. */
  async lackedBy(client: Client): Promise<string[]> {
    const lacked: string[] = [];
    for (const [id, value] of this.#acknowledged) {
      const session = await client.get<Record<string, number>>(id);
      const held = session?.attributes[this.#attribute];
      if (held === undefined || held < value) lacked.push(`${id}: ${held} instead of ${value}`);
    }
    return lacked;
  }

  async #run(): Promise<void> {
    while (!this.#stopped) {
      const burst = Array.from({ length: 20 }, () => this.#write());
      await Promise.all(burst);
      // A turn of the event loop for everybody else.
      await new Promise((resolve) => setTimeout(resolve, 2));
    }
  }

  async #write(): Promise<void> {
    this.#writes += 1;
    const value = this.#writes;
    const id = `load-${value % this.#sessions}`;
    const change: Record<string, number | string> = { [this.#attribute]: value };
    if (this.#ballast !== "") change[`${this.#attribute}-ballast`] = this.#ballast;
    try {
      const { applied } = await this.#client.patch(id, { set: change, ack: this.#ack });
      if (applied) this.#acknowledged.set(id, Math.max(value, this.#acknowledged.get(id) ?? 0));
    } catch (error) {
      if (!this.#mayBeRefused || !isUnavailable(error)) throw error;
      this.#refusals += 1;
    }
  }
}
