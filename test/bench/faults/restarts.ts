import { performance } from "node:perf_hooks";
import { setTimeout as pause } from "node:timers/promises";
import { type Client, connect } from "../../../src/client/connect.ts";
import { ProcessCluster, type SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { pipelined, round, withSpread } from "../measure.ts";

export interface RestartOptions {
  readonly sessions: number;
  readonly restarts: number;
}

export interface RestartResult {
  readonly sessions: number;
  readonly restarts: number;
  /** Told to stop until its socket answers again. */
  readonly secondsEach: number;
  readonly written: number;
  readonly reads: number;
  /** Reads of a session that there is which were answered by "no session". */
  readonly denied: number;
  /** Reads that nobody could answer in time: an error, and not a wrong answer. */
  readonly refused: number;
  readonly lost: number;
}

const nodeCount = 3;
const value = "v".repeat(200);
/** Between two turns of the clients, which write and read on all nodes that serve. */
const turnMs = 5;

/**
 * Three sidecars under clients that write and read all the while, restarted in turns, each as soon
 * as the one before has its socket again: what is lost, and what clients are told meanwhile.
 */
export async function benchRestarts(
  { sessions, restarts }: RestartOptions,
  print: (line: string) => void,
): Promise<RestartResult[]> {
  const cluster = await ProcessCluster.open();
  try {
    for (let index = 0; index < nodeCount; index++) await cluster.add(`node-${index}`).start();
    const clients = await Promise.all(
      cluster.nodes.map(({ socket }) => connect({ socket, timeoutMs: 5_000 })),
    );
    const [first] = clients;
    await pipelined(
      sessions,
      512,
      (index) => first?.create(`kept-${index}`, { value }, { ack: "local" }) as never,
    );
    await cluster.converged(sessions);
    const load = new Load(clients, sessions);
    const seconds: number[] = [];
    for (let restart = 0; restart < restarts; restart++) {
      const node = cluster.nodes[restart % nodeCount] as SidecarProcess;
      const startMs = performance.now();
      await node.kill();
      await node.launch();
      seconds.push((performance.now() - startMs) / 1_000);
    }
    await load.stop();
    await cluster.converged();
    const lost = await load.lost();
    await Promise.all(clients.map((client) => client.close()));
    const { written, reads, denied, refused } = load;
    print(`${restarts} restarts of ${nodeCount} nodes with ${sessions} sessions, under clients`);
    print(`  seconds a restart   ${withSpread(seconds, 2)}`);
    print(`  sessions lost       ${lost} of ${sessions + written.length}`);
    print(`  reads               ${reads}, ${denied} denied wrongly, ${refused} refused`);
    const secondsEach = round(seconds.reduce((sum, one) => sum + one, 0) / seconds.length, 2);
    const counts = { written: written.length, reads, denied, refused, lost };
    return [{ sessions, restarts, secondsEach, ...counts }];
  } finally {
    await cluster.close();
  }
}

/** Clients of all nodes; while one is away its requests fail, and are not counted. */
class Load {
  readonly #clients: readonly Client[];
  readonly #sessions: number;
  /** Ids of sessions whose start was acknowledged. */
  readonly written: string[] = [];
  reads = 0;
  denied = 0;
  refused = 0;
  #stopped = false;
  readonly #done: Promise<unknown>;

  constructor(clients: readonly Client[], sessions: number) {
    this.#clients = clients;
    this.#sessions = sessions;
    this.#done = Promise.all(clients.map((client, index) => this.#run(client, index)));
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#done;
  }

  /** How many sessions the first node does not have. */
  async lost(): Promise<number> {
    let lost = 0;
    const look = async (id: string) => {
      if ((await this.#clients[0]?.get(id)) === undefined) lost += 1;
    };
    await pipelined(this.#sessions, 512, (index) => look(`kept-${index}`));
    await pipelined(this.written.length, 512, (index) => look(this.written[index] as string));
    return lost;
  }

  async #run(client: Client, index: number): Promise<void> {
    for (let turn = 0; !this.#stopped; turn++) {
      await Promise.all([this.#write(client, `new-${index}-${turn}`), this.#read(client)]);
      await pause(turnMs);
    }
  }

  async #write(client: Client, id: string): Promise<void> {
    try {
      await client.create(id, { value }, { ack: "local" });
      this.written.push(id);
    } catch {
      // Its sidecar is away, or could not tell.
    }
  }

  async #read(client: Client): Promise<void> {
    const id = `kept-${Math.floor(Math.random() * this.#sessions)}`;
    try {
      const session = await client.get(id);
      this.reads += 1;
      if (session === undefined) this.denied += 1;
    } catch (error) {
      if (String(error).includes("cannot tell yet")) this.refused += 1;
    }
  }
}
