import { limits } from "../../protocol/limits.ts";
import { fetchThenRun } from "../fetch-then-run.ts";
import { runAtomically } from "../run-atomically.ts";
import type { SessionService } from "../service.ts";
import type { Arguments } from "./arguments.ts";
import type { Channels } from "./channels.ts";
import type { ClientState, Transaction } from "./client-state.ts";
import { type Call, type Command, oneKey, placesOfKeys } from "./command.ts";
import { findCommand } from "./command-table.ts";
import { isConditional } from "./conditional-commands.ts";
import { KeyEvents } from "./key-events.ts";
import { Keyspace } from "./keyspace.ts";
import { ScriptCache } from "./lua/script-cache.ts";
import type { Refusal } from "./refusals.ts";
import type { ReplyWriter } from "./reply-writer.ts";
import { ScanCursors } from "./scan-cursors.ts";

/** How much of an unknown command an error repeats. */
const shownBytesMax = 128;

/** Checks commands and runs them, or queues them for a transaction. */
export class CommandRunner {
  readonly #service: SessionService;
  readonly #isLocal: boolean;
  readonly #reply: ReplyWriter;
  readonly #keyspace: Keyspace;
  readonly #cursors = new ScanCursors();
  readonly #scripts = new ScriptCache();
  readonly #channels: Channels;
  readonly #events: KeyEvents;

  constructor(
    { service, isLocal = false }: { service: SessionService; isLocal?: boolean },
    reply: ReplyWriter,
    channels: Channels,
    counters: { lateWrites: number },
  ) {
    this.#service = service;
    this.#isLocal = isLocal;
    this.#reply = reply;
    this.#keyspace = new Keyspace(service, counters);
    this.#channels = channels;
    this.#events = new KeyEvents(service, channels);
  }

  /** These commands come next. Looking up their keys together costs less than one by one. */
  prefetch(commands: readonly Arguments[]): void {
    this.#service.prefetch(commands);
  }

  /** Runs a command and writes its reply. If peers are asked first, the client is blocked. */
  run(args: Arguments, client: ClientState): void {
    const command = findCommand(args);
    const { transaction } = client;
    if (command === undefined || !hasArity(command, args.count)) {
      this.#refuseUnknown(args, command);
      if (transaction !== undefined) transaction.isBroken = true;
      return;
    }
    const isSubscriber = client.channels.size + client.patterns.size > 0 && !client.isResp3;
    if (isSubscriber && command.isForSubscribers !== true) {
      this.#reply.refuse("subscriberOnly");
      return;
    }
    if (transaction !== undefined && command.isNotQueued !== true) {
      this.#queue(transaction, args);
      return;
    }
    const keys = this.#keysOf(command, args);
    if (keys === undefined) return;
    if (command.name === "exec") addKeysOfTransaction(keys, client);
    if (!this.#isLocal && keys.length > 0 && isConditional(command, args)) {
      this.#runAtomically(command, args, keys, client);
    } else if (keys.some(this.#isUnknown)) this.#fetchThenRun(command, args, keys, client);
    else this.#runAndReplicate(command, args, keys, client);
  }

  #fetchThenRun(command: Command, args: Arguments, keys: string[], client: ClientState): void {
    client.isBlocked = true;
    fetchThenRun(this.#service, client.connection, keys, undefined, (isKnown) => {
      client.isBlocked = false;
      if (isKnown) this.#runAndReplicate(command, args, keys, client);
      else this.#refuseLate(command, "stillJoining", client);
    });
  }

  #runAndReplicate(command: Command, args: Arguments, keys: string[], client: ClientState): void {
    const saves = this.#service.saves();
    this.#run(command, args, keys, client);
    if (this.#isLocal || this.#service.saves() === saves) return;
    this.#service.replicate(limits.confirmMsMax, client.connection.holdReplies());
  }

  #runAtomically(command: Command, args: Arguments, keys: string[], client: ClientState): void {
    const { connection } = client;
    client.isBlocked = true;
    runAtomically(this.#service, connection, keys, (lease) => {
      client.isBlocked = false;
      if (lease === undefined) {
        const reason = this.#service.knowsAll() ? "leaseMissing" : "stillJoining";
        return this.#refuseLate(command, reason, client);
      }
      this.#run(command, args, keys, client);
      const send = connection.holdReplies();
      // Clients of Redis take an error for "not done", and a lost connection for "perhaps".
      lease.release((isCertain) => (isCertain ? send() : connection.drop("outcome uncertain")));
    });
  }

  #refuseLate(command: Command, reason: Refusal, client: ClientState): void {
    // Whatever became of EXEC, its client believes that the transaction has ended.
    client.transaction = undefined;
    if (command.name === "exec") client.watched.clear();
    this.#reply.refuse(reason);
  }

  #run(
    command: Command,
    args: Arguments,
    keys: string[],
    client: ClientState,
    isQueued = false,
  ): void {
    if (command.isAboutAll === true && !this.#service.knowsAll()) {
      this.#reply.refuse("stillJoining");
      return;
    }
    const call: Call = {
      args,
      keys,
      client,
      reply: this.#reply,
      keyspace: this.#keyspace,
      service: this.#service,
      cursors: this.#cursors,
      scripts: this.#scripts,
      channels: this.#channels,
      events: this.#events,
      isQueued,
      runQueued: this.#runQueued,
      runScripted: this.#runScripted,
    };
    command.run(call);
  }

  readonly #runQueued = (args: Arguments, client: ClientState): void => {
    const command = findCommand(args);
    const keys = command && this.#keysOf(command, args);
    if (command !== undefined && keys !== undefined) this.#run(command, args, keys, client, true);
  };

  readonly #runScripted: Call["runScripted"] = (args, client, declared) => {
    const command = findCommand(args);
    if (command === undefined || !hasArity(command, args.count)) {
      return this.#refuseUnknown(args, command);
    }
    const keys = this.#keysOf(command, args);
    if (keys === undefined) return;
    if (keys.every((key) => declared.has(key))) this.#run(command, args, keys, client, true);
    else this.#reply.refuse("keyUndeclared");
  };

  #keysOf(command: Command, args: Arguments): string[] | undefined {
    const keys = keysOf(command, args);
    if (keys === undefined) this.#reply.refuse("keyInvalid");
    return keys;
  }

  /** Whether this node cannot answer for a key by itself. */
  readonly #isUnknown = (key: string): boolean => !this.#service.knows(key);

  #queue(transaction: Transaction, args: Arguments): void {
    const { queue } = transaction;
    transaction.bytes += args.bytes;
    if (queue.length >= limits.redisQueueMax || transaction.bytes > limits.redisCommandBytesMax) {
      transaction.isBroken = true;
      this.#reply.refuse("queueTooLong");
      return;
    }
    queue.push(args.copy());
    this.#reply.status("QUEUED");
  }

  #refuseUnknown(args: Arguments, command: Command | undefined): void {
    if (command !== undefined) {
      const text = `ERR wrong number of arguments for '${command.name}' command`;
      this.#reply.refuse("wrongArguments", text);
      return;
    }
    let shown = "";
    for (let index = 1; index < args.count && shown.length < shownBytesMax; index++) {
      shown += `'${args.raw(index).slice(0, shownBytesMax - shown.length)}' `;
    }
    const name = args.raw(0).slice(0, shownBytesMax);
    const text = `ERR unknown command '${name}', with args beginning with: ${shown}`;
    this.#reply.refuse("unknownCommand", text);
  }
}

function addKeysOfTransaction(keys: string[], { transaction, watched }: ClientState): void {
  if (transaction === undefined) return;
  const all = new Set(watched.keys());
  for (const queued of transaction.queue) {
    const command = findCommand(queued);
    for (const key of (command && keysOf(command, queued)) ?? []) all.add(key);
  }
  for (const key of all) keys.push(key);
}

function hasArity({ arity }: Command, count: number): boolean {
  return arity < 0 ? count >= -arity : count === arity;
}

/** The keys that a command names; undefined: one of them can be no session's id. */
function keysOf(command: Command, args: Arguments): string[] | undefined {
  const places = placesOfKeys(command, args);
  if (places === oneKey) {
    const key = keyAt(args, 1);
    return key === undefined ? undefined : [key];
  }
  const keys: string[] = [];
  if (places === undefined) return keys;
  const [first, last, step] = places;
  const end = last < 0 ? args.count + last : Math.min(last, args.count - 1);
  for (let index = first; index <= end; index += step) {
    const key = keyAt(args, index);
    if (key === undefined) return undefined;
    keys.push(key);
  }
  return keys;
}

function keyAt(args: Arguments, index: number): string | undefined {
  const bytes = args.bytesOf(index);
  return bytes === 0 || bytes > limits.sessionIdBytesMax ? undefined : args.text(index);
}
