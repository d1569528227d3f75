import { limits as protocolLimits } from "../../../protocol/limits.ts";
import type { Connection, Protocol } from "../../socket/connection.ts";
import type { ClientRole, Connections } from "../../socket/connections.ts";
import { limits as socketLimits } from "../../socket/limits.ts";
import type { Drain } from "../../socket/recent-keys.ts";
import type { SocketCounters } from "../../socket/socket-counters.ts";
import { ClientState, type Slices } from "../call/client-state.ts";
import type { ServerParts } from "../call/command.ts";
import type { CommandRunner } from "../execution/command-runner.ts";
import { limits } from "../limits.ts";
import type { Arguments } from "../resp/arguments.ts";
import { CommandStream } from "../resp/command-stream.ts";
import type { Refusal } from "../resp/refusals.ts";
import type { ReplyWriter } from "../resp/reply-writer.ts";
import { kindOfName, treatments } from "../sessions/kinds/record-kinds.ts";
import { ReadSet } from "../sessions/read-set.ts";
import { isHttp, type Logins } from "./logins.ts";
import type { RefusedCommands } from "./refused-commands.ts";

/** All clients of a server share these. */
export interface RedisContext extends ServerParts {
  readonly runner: CommandRunner;
  readonly reply: ReplyWriter;
  readonly refused: RefusedCommands;
  readonly counters: SocketCounters;
  readonly connections: Connections;
}

interface Message {
  readonly pattern: string | undefined;
  readonly channel: string;
  readonly text: string;
}

/** The Redis protocol on one connection. Its commands run strictly one after another. */
export class RedisProtocol extends ClientState implements Protocol {
  readonly connection: Connection;
  readonly input: CommandStream;
  readonly logins: Logins | undefined;
  isAuthenticated: boolean;
  readonly readSet: ReadSet;
  readonly #context: RedisContext;
  /** Published messages wait here for the client's turn. */
  readonly #messages: Message[] = [];
  #messageBytes = 0;
  /** The last command, if it had to wait or has slices left. */
  #command: Arguments | undefined;
  /** The memory that a long command holds between its slices. */
  #sliceBytes = 0;
  /** Whether it has sent a large command whose turn has not ended; see `LargeTransfers`. */
  #hasLargeCommand = false;
  /** The number of commands since it was last authenticated. */
  #unauthenticatedCommands = 0;

  constructor(connection: Connection, context: RedisContext, logins?: Logins) {
    super();
    this.logins = logins;
    this.isAuthenticated = logins === undefined;
    this.connection = connection;
    this.#context = context;
    this.readSet = new ReadSet(context.sessions.reads);
    this.input = new CommandStream(() => context.runner.beginBatch());
  }

  get role(): ClientRole {
    return this.isAuthenticated ? "app" : "unknown";
  }

  get heldBytes(): number {
    const commandBytes = this.slices === undefined ? 0 : (this.#command?.bytes ?? 0);
    const inputBytes = Math.max(this.input.heldBytes, commandBytes);
    return inputBytes + this.#sliceBytes + this.#messageBytes + (this.transaction?.bytes ?? 0);
  }

  tell(pattern: string | undefined, channel: string, text: string): void {
    const bytes = text.length + socketLimits.localEventBytes;
    this.#messages.push({ pattern, channel, text });
    this.#messageBytes += bytes;
    this.#context.connections.grew(bytes);
    this.connection.wake();
  }

  writeEvents(): void {
    const { reply } = this.#context;
    // The writer is shared, and the replies that follow are for this client, too.
    reply.isResp3 = this.isResp3;
    reply.command = this.#command;
    // A long command may be in the middle of its reply.
    if (this.#messages.length === 0 || this.slices !== undefined) return;
    for (const { pattern, channel, text } of this.#messages.splice(0)) {
      reply.push(pattern === undefined ? 3 : 4);
      reply.bulk(pattern === undefined ? "message" : "pmessage");
      if (pattern !== undefined) reply.bulk(pattern);
      reply.bulk(channel);
      reply.bulk(text);
    }
    this.#messageBytes = 0;
  }

  runNext(countMax: number): number {
    if (this.isBlocked) return 0;
    if (this.slices !== undefined) return this.#runSlice(this.slices);
    if (this.hasLargeTurn || this.#hasLargeCommand) this.#endLargeTurns();
    // Parsing ahead looks up keys, which a client without the password must not cause.
    const args = this.input.next(this.isAuthenticated ? countMax : 1);
    if (args === undefined) {
      this.#checkIncomplete();
      return 0;
    }
    const isLarge = args.bytes > protocolLimits.smallRecordBytesMax;
    this.#hasLargeCommand ||= isLarge;
    this.#context.counters.requests += 1;
    this.connection.arrivals.begin(args.offset);
    this.awaitsGrant &&= this.connection.holdsReplies;
    this.#context.reply.command = args;
    const keyspace = this.#context.databases.get(this.database);
    const { rules } = this.#context.sessions;
    if (!this.isAuthenticated) this.#runUnauthenticated(args);
    else if (!this.transaction && this.lockWait.admit(args, keyspace, rules) === "hopeless")
      this.connection.drop("cannot get its session lock");
    else this.#context.runner.run(args, this);
    this.#command = this.isBlocked || this.slices !== undefined ? args : undefined;
    // The transaction has a copy, and both together could exceed the socket's buffer.
    if (isLarge && this.transaction !== undefined && !this.#command) this.input.releaseCommands();
    if (this.slices !== undefined) return socketLimits.localRequestsPerTurnMax;
    return 1 + Math.floor(args.bytes / socketLimits.localBytesPerRequest);
  }

  refuse(reason: Refusal, text?: string): void {
    this.#context.reply.refuse(reason, text);
    this.connection.close(this.isAuthenticated ? reason : undefined);
  }

  isMidRequest(drain: Drain): boolean {
    this.lockWait.mayDelay = false;
    if (this.transaction !== undefined || this.watched.size > 0) return true;
    const { databases } = this.#context;
    const { rules } = this.#context.sessions;
    const kinds = {
      isSession: (key: string) => treatments[kindOfName(key, rules)].isSession,
      isHeldLock: (key: string) =>
        rules.isSessionLock(key) && databases.get(this.database).locate(key).kind !== undefined,
    };
    const firstUseMs = this.connection.openedMs + socketLimits.drainFirstUseMs;
    return this.recentKeys.isMidRequest(kinds, drain, firstUseMs);
  }

  get undoesLostReply(): boolean {
    return this.awaitsGrant;
  }

  release(): void {
    if (this.takenLock !== undefined) {
      const { wasClosedByClient, mayHaveLostReply } = this.connection;
      const mayHaveLostGrant = mayHaveLostReply && this.awaitsGrant;
      this.#context.sessions.locks.closed(this.takenLock, { wasClosedByClient, mayHaveLostGrant });
    }
    this.endWait?.();
    this.inUse?.release();
    this.endLoan?.();
    this.#context.channels.unsubscribeAll(this);
    this.logins?.delete(this.connection);
  }

  /** Looks at the input when it has no whole command. */
  #checkIncomplete(): void {
    const { fault, overlong, bytesSinceCommand, awaitedBytes } = this.input;
    if (overlong !== undefined && this.isAuthenticated)
      this.#context.refused.noteOverlong(overlong, this.#context.keyLimits);
    if (fault !== undefined) this.refuse("protocolError", `ERR Protocol error: ${fault}`);
    else if (!this.isAuthenticated) {
      if (bytesSinceCommand > limits.redisUnauthenticatedBytesMax)
        this.refuse("unauthenticatedTooLong");
    } else if (awaitedBytes > protocolLimits.smallRecordBytesMax && this.#namesSession())
      this.connection.large.requestBegun();
  }

  /** Whether the arriving command is for a session. Messages and caches must not wait for a turn. */
  #namesSession(): boolean {
    const { arrived } = this.input;
    for (let at = 1; at < Math.min(arrived.count, limits.redisLargeKeyArgumentsMax); at++) {
      const mayBeKey = arrived.bytesOf(at) <= protocolLimits.redisKeyBytesMax;
      if (mayBeKey && this.#context.keyLimits.mayBeLarge(arrived.raw(at))) return true;
    }
    return false;
  }

  /**
   * Lets other clients transfer large sessions again. A large command in a transaction keeps its turn
   * until EXEC, because that command is still in memory.
   */
  #endLargeTurns(): void {
    const { large } = this.connection;
    if (this.hasLargeTurn) large.replyWritten();
    this.hasLargeTurn = false;
    if (!this.#hasLargeCommand || this.transaction !== undefined) return;
    this.#hasLargeCommand = false;
    this.input.releaseCommands();
    large.requestEnded();
  }

  /** A slice costs a whole turn. */
  #runSlice(slices: Slices): number {
    const next = slices.next();
    const before = this.#sliceBytes;
    this.#sliceBytes = next.done ? 0 : next.value;
    if (next.done) this.endLoan?.();
    if (next.done) this.slices = this.endLoan = this.#command = undefined;
    else if (next.value > before) this.#context.connections.grew(next.value - before);
    return socketLimits.localRequestsPerTurnMax;
  }

  #runUnauthenticated(args: Arguments): void {
    this.#unauthenticatedCommands += 1;
    const isTooLong =
      args.bytes > limits.redisUnauthenticatedBytesMax ||
      this.#unauthenticatedCommands > limits.redisUnauthenticatedCommandsMax;
    if (isHttp(args)) this.refuse("http");
    else if (isTooLong) this.refuse("unauthenticatedTooLong");
    else if (this.#context.runner.find(args)?.needsNoPassword) this.#context.runner.run(args, this);
    else this.#context.reply.refuse("passwordMissing");
    if (this.isAuthenticated) this.#unauthenticatedCommands = 0;
  }
}
