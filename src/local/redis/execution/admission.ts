/** Checks a command as it arrives, and queues it if its client is in a transaction. */
import type { ClientState, Transaction } from "../call/client-state.ts";
import {
  type Command,
  fitsOneStep,
  refuseCount,
  type ServerParts,
  writtenItems,
} from "../call/command.ts";
import { findCommand } from "../commands/command-table.ts";
import { limits } from "../limits.ts";
import type { Arguments } from "../resp/arguments.ts";
import type { ReplyWriter } from "../resp/reply-writer.ts";

/** An error repeats at most this much of an unknown command. */
const shownBytesMax = 128;

export class Admission {
  readonly #parts: ServerParts;
  readonly #reply: ReplyWriter;

  constructor(parts: ServerParts, reply: ReplyWriter) {
    this.#parts = parts;
    this.#reply = reply;
  }

  /** Returns the command if it is to run now. Otherwise it has been refused or queued, with a reply. */
  admit(args: Arguments, client: ClientState): Command | undefined {
    const command = findCommand(args);
    const { transaction } = client;
    if (command === undefined || !hasArity(command, args.count)) {
      if (command?.name === "exec") this.#abortExec(client);
      else this.#refuseUnknown(args, command);
      if (transaction !== undefined) transaction.isBroken = true;
      return undefined;
    }
    if (client.isSubscribed && !client.isResp3 && command.isForSubscribers !== true)
      return void this.#reply.refuse("subscriberOnly");
    if (client.caching === "asked" && this.#refusesCached(command, client)) return undefined;
    command.prepare?.(args);
    if (transaction === undefined) client.stepItems = 0;
    else if (command.isNotQueued !== true)
      return void this.#queue(transaction, command, args, client);
    return command;
  }

  /** The same for a command of a script, which is never queued. */
  admitScripted(args: Arguments): Command | undefined {
    const command = findCommand(args);
    if (command !== undefined && hasArity(command, args.count)) return command;
    return void this.#refuseUnknown(args, command);
  }

  /** Refuses what a client would cache, since nothing would tell it of a logout. */
  #refusesCached({ name, isNotQueued }: Command, client: ClientState): boolean {
    const { transaction } = client;
    const isLast =
      transaction === undefined ? name !== "multi" : name === "exec" || name === "discard";
    if (isLast) client.caching = "optIn";
    if (isNotQueued === true) return false;
    if (transaction !== undefined) transaction.isBroken = true;
    this.#reply.refuse("clientCaching");
    return true;
  }

  #queue(transaction: Transaction, command: Command, args: Arguments, client: ClientState): void {
    client.stepItems += writtenItems(command, args);
    const hasTooMany = !fitsOneStep(client.stepItems, this.#parts);
    const bytes = transaction.bytes + args.bytes + limits.redisQueuedCommandBytes;
    if (hasTooMany || bytes > limits.redisQueueBytesMax) {
      transaction.isBroken = true;
      this.#reply.refuse(hasTooMany ? "itemsTooMany" : "queueTooLong");
      return;
    }
    transaction.bytes = bytes;
    transaction.queue.push(args.copy());
    this.#reply.status("QUEUED");
  }

  /** As in Redis, an EXEC with arguments ends the transaction, or later commands would be queued. */
  #abortExec(client: ClientState): void {
    client.transaction = undefined;
    client.watched.clear();
    this.#reply.refuse(
      "wrongArguments",
      "EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command",
    );
  }

  #refuseUnknown(args: Arguments, command: Command | undefined): void {
    if (command !== undefined) {
      refuseCount({ args, reply: this.#reply });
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

function hasArity({ arity }: Command, count: number): boolean {
  return arity < 0 ? count >= -arity : count === arity;
}
