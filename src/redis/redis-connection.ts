import type { Socket } from "node:net";
import type { BusyPoll } from "../api/busy-poll.ts";
import type { Connections } from "../api/connections.ts";
import { Outflow } from "../api/outflow.ts";
import type { SocketCounters } from "../api/server-counters.ts";
import type { TurnQueue } from "../api/turn-queue.ts";
import { limits } from "../protocol/limits.ts";
import type { Stamp } from "../session/stamp.ts";
import type { Arguments } from "./arguments.ts";
import type { Channels } from "./channels.ts";
import type { ClientState, Transaction } from "./client-state.ts";
import type { CommandRunner } from "./command-runner.ts";
import { CommandStream } from "./command-stream.ts";
import { endSubscriptions } from "./commands/connection.ts";
import { ReadSet } from "./read-set.ts";
import type { Refusal } from "./refusals.ts";
import type { Replier, ReplyBurst } from "./reply-burst.ts";
import type { ReplyWriter } from "./reply-writer.ts";
import { readChunks } from "./socket-reader.ts";

/** The parts that all connections share. */
export interface RedisSurroundings {
  readonly runner: CommandRunner;
  readonly channels: Channels;
  /** Keys that clients were told do not exist; see `ReadSet`. */
  readonly misses: Set<string>;
  /** The memory for replies. It is empty whenever no connection is at work. */
  readonly reply: ReplyWriter;
  readonly counters: SocketCounters;
  readonly busyPoll: BusyPoll;
  readonly connections: Connections;
  readonly turns: TurnQueue;
  /** It sends the replies after each round of turns. */
  readonly burst: ReplyBurst;
  readonly backlogBytesMax: number;
  readonly backlogMsMax: number;
  log(event: string, fields: Readonly<Record<string, string | number>>): void;
}

/** This many bytes of a command or reply take as long as one small command. */
const bytesPerCommand = 2_048;

interface Message {
  readonly pattern: string | undefined;
  readonly channel: string;
  readonly text: string;
}

const noReplies = Buffer.alloc(0);
let lastId = 0;

/**
 * The connection of one client of the Redis protocol. Its commands run one after another, and their
 * replies leave together: at once, or with those to all clients that had a turn. A client that does
 * not read is not read from either; see `ServerConnection`, whose rules are the same.
 */
export class RedisConnection implements ClientState, Replier {
  readonly role = "app";
  readonly id = ++lastId;
  name = "";
  isResp3 = false;
  transaction: Transaction | undefined;
  readonly watched = new Map<string, Stamp | undefined>();
  readonly readSet: ReadSet;
  readonly channels = new Set<string>();
  readonly patterns = new Set<string>();
  /** Messages of its channels that wait for its turn. */
  #messages: Message[] = [];
  #messageBytes = 0;
  readonly #socket: Socket;
  readonly #surroundings: RedisSurroundings;
  readonly #commands: CommandStream;
  readonly #outflow: Outflow;
  #isEnding = false;
  /** The client has gone. What was read from it still runs, as a logout may be among it. */
  #isClosed = false;
  /** The client has to read before it is served further. */
  #isPaused = false;
  /** Its commands wait for their turn. */
  #isYielding = false;
  /** The replies of its turn, and whether more commands may wait. */
  #replies: Buffer = noReplies;
  #hasMore = false;
  /** A command whose sessions are being fetched, and whether peers could tell. */
  #waiting: Arguments | undefined;
  #fetched: boolean | undefined;

  constructor(socket: Socket, surroundings: RedisSurroundings) {
    const { connections, counters } = surroundings;
    this.#socket = socket;
    this.#surroundings = surroundings;
    this.readSet = new ReadSet(surroundings.misses);
    this.#outflow = new Outflow(socket, surroundings);
    this.#commands = new CommandStream((commands) => surroundings.runner.prefetch(commands));
    readChunks(socket, (chunk) => this.#receive(chunk));
    // This has to come before the stream's own listener, which ends the other direction as well.
    socket.prependListener("end", () => this.#work(Number.MAX_SAFE_INTEGER));
    socket.on("drain", () => this.#drained());
    socket.on("timeout", () => this.#stalled());
    socket.on("error", () => {
      counters.connectionsBroken += 1;
    });
    socket.on("close", () => this.#closed());
    if (connections.isFull) {
      this.#refuse("clientsTooMany");
      this.#work();
    }
  }

  get heldBytes(): number {
    const queued = this.#messageBytes + (this.transaction?.bytes ?? 0);
    return this.#socket.writableLength + this.#commands.heldBytes + queued;
  }

  get behindSinceMs(): number {
    return this.#outflow.behindSinceMs;
  }

  quit(): void {
    this.#isEnding = true;
  }

  tell(pattern: string | undefined, channel: string, text: string): void {
    const { connections, turns } = this.#surroundings;
    const bytes = text.length + limits.localEventBytes;
    this.#messages.push({ pattern, channel, text });
    this.#messageBytes += bytes;
    connections.grew(bytes);
    turns.add(this.#takeTurn);
  }

  crowdOut(): void {
    this.#drop("all hold too much");
  }

  end(): void {
    this.#isEnding = true;
    this.#socket.destroy();
    if (this.#isClosed) this.#release();
  }

  #receive(chunk: Buffer): void {
    if (this.#isEnding) return;
    const { busyPoll, connections, counters } = this.#surroundings;
    this.#commands.feed(chunk);
    if (this.#isYielding || this.#isPaused || this.#waiting !== undefined) this.#pauseIfMuch();
    else if (connections.count > limits.redisDirectClientsMax) this.#yield();
    else {
      const before = counters.requests;
      busyPoll.arrived();
      // The first replies leave early, so that the client works on them while the rest is served.
      this.#work(limits.localRepliesPerWrite);
      busyPoll.served(counters.requests - before);
    }
    const { heldBytes } = this.#commands;
    if (heldBytes > limits.localUnreadBytesMax) connections.grew(heldBytes);
  }

  /** Serves and replies at once. */
  #work(commandsMax?: number): void {
    const more = this.#serve(commandsMax);
    this.#outflow.flush(this.#surroundings.reply);
    this.#goOn(more);
  }

  /** Makes the replies to what has come. Returns whether more commands may wait. */
  #serve(commandsMax: number = limits.localRequestsPerTurnMax): boolean {
    const { reply } = this.#surroundings;
    reply.isResp3 = this.isResp3;
    this.#isYielding = false;
    if (this.#messages.length > 0) this.#writeMessages();
    const room = this.#outflow.roomBytes;
    let turnLeft = commandsMax;
    let more = true;
    while (turnLeft > 0 && reply.position <= room && !this.#isEnding) {
      const { position } = reply;
      const args = this.#serveNext(turnLeft);
      more = args !== undefined;
      if (args === undefined) break;
      turnLeft -= 1 + Math.floor((args.bytes + reply.position - position) / bytesPerCommand);
    }
    const { fault } = this.#commands;
    if (fault !== undefined && !this.#isEnding) {
      this.#refuse("protocolError", `ERR Protocol error: ${fault}`);
    }
    return more;
  }

  /** The replies were sent. */
  #goOn(more: boolean): void {
    if (this.#isClosed) {
      if (this.#isEnding || (!more && this.#waiting === undefined)) this.#release();
      else if (more) this.#yield();
    } else if (this.#isEnding) this.#finish();
    else if (!this.#outflow.hasRoom) this.#pause();
    else if (more) this.#yield();
  }

  /** Its turn comes once all that has arrived from others was read, too. */
  #yield(): void {
    this.#isYielding = true;
    this.#pauseIfMuch();
    this.#surroundings.turns.add(this.#takeTurn);
  }

  #writeMessages(): void {
    const { reply } = this.#surroundings;
    for (const { pattern, channel, text } of this.#messages) {
      reply.push(pattern === undefined ? 3 : 4);
      reply.bulk(pattern === undefined ? "message" : "pmessage");
      if (pattern !== undefined) reply.bulk(pattern);
      reply.bulk(channel);
      reply.bulk(text);
    }
    this.#messages = [];
    this.#messageBytes = 0;
  }

  /** Undefined: no whole command is there, or one waits for its sessions. */
  #serveNext(turnLeft: number): Arguments | undefined {
    const { counters, runner } = this.#surroundings;
    const waiting = this.#waiting;
    if (waiting !== undefined) {
      if (this.#fetched === undefined) return undefined;
      this.#waiting = undefined;
      runner.finish(waiting, this, this.#fetched);
      return waiting;
    }
    const args = this.#commands.next(turnLeft);
    if (args === undefined) return undefined;
    counters.requests += 1;
    this.#fetched = undefined;
    if (runner.run(args, this, this.#whenFetched)) return args;
    this.#waiting = args;
    return undefined;
  }

  readonly #whenFetched = (known: boolean): void => {
    this.#fetched = known;
    if (!this.#isEnding) this.#surroundings.turns.add(this.#takeTurn);
  };

  readonly #takeTurn = (): void => {
    if (this.#isEnding || this.#isPaused) return;
    if (this.#socket.isPaused()) this.#socket.resume();
    const { burst, reply } = this.#surroundings;
    this.#hasMore = this.#serve();
    this.#replies = reply.take();
    burst.add(this, this.#replies.length);
  };

  sendReplies(): void {
    const replies = this.#replies;
    this.#replies = noReplies;
    this.#outflow.flushTaken(this.#surroundings.reply, replies);
    this.#goOn(this.#hasMore);
  }

  /** Stops reading from the client if much waits for it. For a little that is not worth it. */
  #pauseIfMuch(): void {
    if (this.#commands.unread > limits.localUnreadBytesMax) this.#socket.pause();
  }

  #pause(): void {
    this.#isPaused = true;
    this.#surroundings.counters.clientsPaused += 1;
    this.#socket.pause();
  }

  #drained(): void {
    this.#outflow.caughtUp();
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#surroundings.turns.add(this.#takeTurn);
  }

  #refuse(reason: Refusal, text?: string): void {
    const { reply, log } = this.#surroundings;
    reply.refuse(reason, text);
    this.#isEnding = true;
    if (reason !== "clientsTooMany") log("client_refused", { reason });
  }

  /** Leaves the client a moment to read what was sent; what still comes in is dropped. */
  #finish(): void {
    this.#socket.end();
    this.#socket.resume();
    setTimeout(() => this.#socket.destroy(), limits.localRefusalLingerMs).unref();
  }

  /** Nothing has come or gone for long. */
  #stalled(): void {
    if (this.#socket.writableLength > 0) this.#drop("does not read");
    else this.#outflow.caughtUp();
  }

  #drop(reason: string): void {
    const { connections, counters, log } = this.#surroundings;
    connections.delete(this);
    counters.clientsDropped += 1;
    log("client_dropped", { reason, backlogBytes: this.heldBytes });
    this.end();
  }

  #closed(): void {
    const more = this.#isYielding || this.#isPaused;
    this.#isClosed = true;
    this.#isPaused = false;
    this.#goOn(more);
  }

  #release(): void {
    const { busyPoll, channels, connections, turns } = this.#surroundings;
    endSubscriptions(this, channels);
    turns.delete(this.#takeTurn);
    connections.delete(this);
    if (connections.count === 0) busyPoll.stop();
  }
}
