/** Runs a command whose waits are over, once, and bounds its reply. */

import type { BackingService } from "../../service.ts";
import { lostIds } from "../call/atomic-steps.ts";
import { type Call, isWrite, markInUse } from "../call/command.ts";
import { LeaseNeeded } from "../call/lease-needed.ts";
import { IndexPending, KeyTooLarge } from "../collections/indexes.ts";
import { isOvertaken } from "../commands/overtaken-commands.ts";
import { flushesId } from "../keyspace/key-ids.ts";
import { PageMissing } from "../keyspace/pages.ts";
import { limits } from "../limits.ts";
import { advance } from "../sessions/lock-state.ts";
import { deletedOwnLock } from "./lock-releases.ts";

/** A command throws one of these before its first write, and then runs again or is refused. */
export type Obstacle = PageMissing | IndexPending | LeaseNeeded | KeyTooLarge;

export class Executor {
  /** Whether the backlog has taken a write of the running transaction or script. */
  #isAdmitted = false;

  /** Runs a client's command. After an obstacle it has no reply yet. */
  run(call: Call): Obstacle | undefined {
    this.#isAdmitted = false;
    if (call.ids.length > 1 && call.service.keys.isCache) markInUse(call, [flushesId, ...call.ids]);
    // The command is still in memory, and both together must not get the client dropped.
    return this.runBounded(call, limits.redisReplyBytesMax - call.args.bytes);
  }

  /** Runs a command of a transaction, which cannot wait, and so is refused after an obstacle. */
  runAtOnce(call: Call): void {
    const { position } = call.reply;
    const obstacle = this.#run(call);
    if (obstacle === undefined) return;
    call.reply.truncate(position);
    refuseAtOnce(call, obstacle);
  }

  /** A command whose reply is too long runs to its end all the same, so that its writes are whole. */
  runBounded(call: Call, bytesMax: number): Obstacle | undefined {
    const { command, reply } = call;
    const { position, positionMax } = reply;
    let obstacle: Obstacle | undefined;
    let isOver: boolean;
    reply.positionMax = position + bytesMax;
    try {
      obstacle = this.#run(call);
    } finally {
      isOver = reply.isOver;
      reply.positionMax = positionMax;
    }
    if (obstacle !== undefined || isOver) reply.truncate(position);
    if (obstacle !== undefined || !isOver) return obstacle;
    const start = command.access === "read" ? "ERR the" : "ERR the command was run, but its";
    reply.command = call.args;
    reply.refuse(
      "replyTooLarge",
      `${start} reply exceeds the limit of ${bytesMax} bytes; read less at once`,
    );
    return undefined;
  }

  /** Whether the backlog has room. After one write of a transaction or script it takes the rest. */
  #admits(backing: BackingService, { command }: Call): boolean {
    if (!isWrite(command)) return true;
    this.#isAdmitted ||= !backing.refuses(command.access === "remove");
    return this.#isAdmitted;
  }

  #run(call: Call): Obstacle | undefined {
    const { command, reply, service } = call;
    const { backing } = service;
    const calls = call.activity.callsOf(command.name);
    const startMs = calls.begin();
    // A DEL in a transaction or a script is first seen here.
    const lock = deletedOwnLock(call);
    if (lock !== undefined) advance(lock, "releaseSent");
    try {
      if (command.isAboutAll && !service.knowsAll()) reply.refuse("stillJoining");
      else if (backing && !this.#admits(backing, call)) reply.refuse("backlogFull");
      else if (backing && command.runStored !== undefined) {
        reply.refuse(
          "notSupported",
          "ERR with a backing store, this command is not allowed in MULTI or a script",
        );
      } else if (call.isQueued && lostIds(call).length > 0) reply.refuse("keysDoNotFit");
      else if (!call.isQueued && isOvertaken(call)) reply.refuse("writeOvertaken");
      else {
        command.run(call);
        if (command.access === "read" || command.showsValue)
          call.client.connection.arrivals.shown(call.ids);
      }
      calls.end(startMs);
      return undefined;
    } catch (error) {
      if (isObstacle(error)) return error;
      throw error;
    }
  }
}

/** It is too late to wait for a missing page, but the client's next try finds it. */
export function refuseAtOnce({ client, loader, reply }: Call, obstacle: Obstacle): void {
  if (obstacle instanceof PageMissing) loader.resolve(obstacle.ids, "linked", () => {});
  if (obstacle instanceof KeyTooLarge) reply.refuse("keyTooLarge");
  else reply.refuse(client.inUse?.isBroken ? "keysDoNotFit" : "keyUndeclared");
}

function isObstacle(thrown: unknown): thrown is Obstacle {
  return [LeaseNeeded, PageMissing, IndexPending, KeyTooLarge].some(
    (kind) => thrown instanceof kind,
  );
}
