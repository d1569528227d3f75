/** A connection as the sidecar has it, whose client sends anything and reads as it likes. */
import assert from "node:assert/strict";
import type { Socket } from "node:net";
import { setImmediate as turn } from "node:timers/promises";
import { Prng } from "../../src/base/prng.ts";
import { LocalServer } from "../../src/local/native/server.ts";
import { ServerCounters } from "../../src/local/native/server-counters.ts";
import { MsgpackReader } from "../../src/local/protocol/msgpack-reader.ts";
import { decodeReplyHead, type ReplyHead } from "../../src/local/protocol/reply-codec.ts";
import { FakeSocket } from "../support/client/fake-socket.ts";
import { limits } from "../support/limits.ts";
import { LoneReplica } from "../support/replica/lone-replica.ts";
import { type LoneService, loneService } from "../support/replica/lone-service.ts";
import { frameOf, piecesOf, plainFrames, requests, written } from "./server-targets.ts";
import { counted, type Features, type FuzzTarget } from "./target.ts";

/** An input is how it is cut, how the client reads, and what it sends. */
const headBytes = 2;

/** How a client reads, by a byte: at once, now and then, or nothing ever. */
interface Pace {
  readonly kind: "at once" | "slowly" | "never";
  readonly prng: Prng;
  /** Small, where little is enough to be too much. */
  readonly unsentBytesMax: number;
}

function paceOf(byte: number): Pace {
  const prng = new Prng(byte);
  if (byte === 0) return { kind: "at once", prng, unsentBytesMax: limits.localUnsentBytesMax };
  return { kind: byte < 192 ? "slowly" : "never", prng, unsentBytesMax: 1 << prng.below(11) };
}

function streamOf(input: Uint8Array): Uint8Array {
  return input.subarray(headBytes);
}

class Scene {
  readonly pace: Pace;
  readonly socket: FakeSocket;
  readonly counters = new ServerCounters();
  isRefused = false;
  readonly #lone = new LoneReplica({ countMax: 50 });
  readonly #service: LoneService;

  constructor(pace: Pace) {
    this.pace = pace;
    const { kind, unsentBytesMax } = pace;
    this.socket = new FakeSocket(kind === "at once", (bytes) => this.#checkWrite(bytes));
    this.#lone.settle();
    this.#service = loneService(this.#lone);
    const server = new LocalServer({
      path: "",
      service: this.#service,
      counters: this.counters,
      unsentBytesMax,
      // Who never reads is cut off soon; who does, however slowly, is never waited for in vain.
      stalledMsMax: kind === "never" ? 1 : limits.localStalledMsMax,
      log: (event) => {
        this.isRefused ||= event === "client_refused";
      },
    });
    server.accept(this.socket as unknown as Socket);
  }

  async play(pieces: Iterable<Buffer>): Promise<void> {
    const { socket, pace } = this;
    for (const piece of pieces) {
      await this.#untilRead();
      if (socket.destroyed) return;
      this.#meanwhile(pace.prng);
      socket.emit("data", piece);
      this.#readSome();
      if (pace.prng.chance(0.5)) await this.#turn();
    }
    await this.#untilRead();
    if (!socket.destroyed) socket.emit("end");
  }

  /** What waits ends, and is read as far as this client does. */
  async finish(): Promise<void> {
    const { socket, pace } = this;
    let isOver = false;
    while (!isOver) {
      const { writes } = socket;
      this.#service.endWaits();
      this.#lone.tick();
      await this.#turn();
      if (pace.kind !== "never") socket.read(socket.writableLength);
      const isStalled = pace.kind === "never" && socket.writableLength > 0 && !this.isRefused;
      const isQuiet = writes === socket.writes && this.#service.waiting.length === 0 && !isStalled;
      isOver = socket.destroyed || (isQuiet && socket.ended);
    }
    socket.emit("close");
  }

  /** What comes of others: waits end, and sessions change of which this client may be told. */
  #meanwhile(prng: Prng): void {
    if (prng.chance(0.2)) this.#service.endWaits();
    const lifetime = { idleMs: 60_000, absoluteMs: undefined };
    if (prng.chance(0.3)) this.#service.set("s-1", [], lifetime);
  }

  /** A client that is paused is not read from before it has read, if it ever does. */
  async #untilRead(): Promise<void> {
    while (this.socket.isPaused() && !this.socket.destroyed) {
      this.#readSome();
      await this.#turn();
    }
  }

  #readSome(): void {
    const { kind, prng } = this.pace;
    const { writableLength } = this.socket;
    if (kind !== "slowly" || writableLength === 0 || prng.chance(0.5)) return;
    this.socket.read(prng.chance(0.3) ? writableLength : 1 + prng.below(writableLength));
  }

  async #turn(): Promise<void> {
    await turn();
    const { socket, pace } = this;
    if (socket.writableLength <= pace.unsentBytesMax || !socket.writable) return;
    assert(socket.isPaused(), "who has much to read is not read from");
  }

  /** Nothing for who has too much to read already; else as much as has room, and one reply more. */
  #checkWrite(bytes: Buffer): void {
    const room = this.pace.unsentBytesMax - this.socket.writableLength;
    assert(room >= 0, "who has too much to read is told nothing");
    const replies = plainFrames(bytes, limits.localFrameBytesMax).filter(
      (body) => body !== undefined && !headOf(body).isEvent,
    );
    const sizes = replies.slice(0, -1).map((body) => frameOf(body ?? Buffer.alloc(0)).length);
    const size = sizes.reduce((sum, bytes) => sum + bytes, 0);
    assert(size <= room, `${size} bytes and one reply more for room of ${room}`);
  }
}

function headOf(body: Buffer | undefined): ReplyHead {
  assert(body !== undefined, "a reply fits a frame");
  const reader = new MsgpackReader();
  reader.reset(body, 0, body.length);
  const head = decodeReplyHead(reader);
  assert(head !== undefined, "a reply is one");
  return head;
}

async function serve(input: Buffer): Promise<Features> {
  const [cut = 0, byte = 0] = input;
  const pace = paceOf(byte);
  const scene = new Scene(pace);
  await scene.play(piecesOf(Buffer.concat([Buffer.from([cut]), streamOf(input)])));
  await scene.finish();
  return [`reads ${pace.kind}`, ...judge(input, scene)];
}

/**
 * Every request has its reply, or the connection has said why it ends. Only who never reads is cut
 * off, if there is anything to read.
 */
function judge(input: Buffer, { pace, socket, counters, isRefused }: Scene): Features {
  const isStalled = pace.kind === "never" && socket.writableLength > 0 && !isRefused;
  assert.equal(counters.clientsDropped, isStalled ? 1 : 0);
  assert.equal(socket.destroyed, counters.clientsDropped > 0);
  const asked = plainFrames(streamOf(input), limits.localFrameBytesMax);
  const replies = plainFrames(Buffer.concat(socket.taken), limits.localFrameBytesMax);
  const heads = replies.map(headOf);
  const answers = heads.filter(({ isEvent }) => !isEvent);
  assert(answers.length <= asked.length + 1);
  if (pace.kind === "never") assert.equal(answers.length, 0);
  else if (isRefused) assert(answers.at(-1)?.error !== undefined, "it says why");
  else assert.equal(answers.length, asked.length);
  const refusals = heads.map(({ error }) => error?.code ?? "done");
  return [...refusals, ...counted(counters), `ended ${isRefused}`];
}

const server: FuzzTarget = {
  name: "server",
  about: "an app that sends anything and reads as it likes: answered, told why not, or cut off",
  bytesMax: 4_096,
  executions: 200,
  corpus() {
    const [hello = () => {}] = requests;
    const whole = written(...requests);
    const each = requests.map((write) => written(hello, write));
    const streams = [whole, ...each].flatMap((stream) =>
      [0, 1, 9].map((cut) => Buffer.concat([Buffer.from([cut, 0]), stream])),
    );
    const read = [1, 2, 3, 192, 193].map((pace) =>
      Buffer.concat([Buffer.from([40, pace]), whole, whole]),
    );
    return [...streams, ...read];
  },
  breed(input, other, prng, anyhow) {
    const [frames, others] = [bodiesOf(input), bodiesOf(other)];
    const at = prng.below(frames.length + 1);
    const donated = prng.pick(others);
    const chosen = frames[at];
    if (donated !== undefined && prng.chance(0.4)) frames.splice(at, 0, donated);
    else if (chosen !== undefined) frames[at] = anyhow(chosen, donated ?? chosen, prng);
    const head = Buffer.from(input.subarray(0, headBytes));
    if (head.length === headBytes && prng.chance(0.3)) head[1] = prng.below(256);
    return Buffer.concat([head, ...frames.map(frameOf)]);
  },
  run: serve,
};

function bodiesOf(input: Uint8Array): Buffer[] {
  const frames = plainFrames(streamOf(input), limits.localFrameBytesMax);
  return frames.filter((body) => body !== undefined);
}

export const serverConnectionTargets: readonly FuzzTarget[] = [server];
