/** The requests of the session stores for Node: `load`, `replace` and `end`. PROTOCOL.md describes them. */
import {
  currentIdName,
  cutoffName,
  cutoffNoteId,
  endName,
  returnedMarkName,
} from "../../base/stored-names.ts";
import type { WriteOutcome } from "../../core/commands/commands.ts";
import { unnamedSuccessor } from "../../session/tombstone.ts";
import type { Miss } from "../protocol/reply-codec.ts";
import type { DestroyRequest, Replaces, StoreRequest } from "../protocol/requests.ts";
import type { SessionService } from "../service.ts";
import { packText, unpackNumber } from "./packed-values.ts";

const cutOff: WriteOutcome = { applied: false, stamp: undefined, refusal: undefined };

/** Restarts a session's idle timeout, unless the session would then outlast its fixed end. */
export function renew(service: SessionService, id: string): void {
  const held = service.keys.lookUp(id, false);
  if (!held?.isVisible || service.backing?.refuses(false)) return;
  const end = held.record.attribute(endName)?.value;
  const renewedEndMs = service.keys.nowMs() + held.record.expiry.idleMs;
  if (end === undefined || renewedEndMs <= unpackNumber(end)) service.touch(id, undefined);
}

export function missOf(service: SessionService, id: string): Miss {
  return { replacedAgoMs: service.replacedAgoMs(id), mayBeImported: service.mayHaveImport() };
}

/** `applied` is false if `logout --all` has ended the session since the request has loaded it. */
export function replace(
  service: SessionService,
  { id, attributes, lifetime, ack }: StoreRequest,
  replaces: Replaces,
): WriteOutcome {
  const { loadedTime, alias } = replaces;
  if (loadedTime > 0 && loadedTime < cutoffOf(service)) return cutOff;
  const ending = { isConfirmed: ack?.peers === "all" };
  const outcome = service.replace(id, attributes, lifetime, replaces, ending);
  if (alias === undefined || outcome.refusal !== undefined) return outcome;
  const current = [{ name: currentIdName, value: packText(id) }];
  service.set(alias.id, current, { idleMs: alias.idleMs, absoluteMs: 0 });
  // The note must not be evicted before its session.
  service.patch(alias.id, [], [returnedMarkName]);
  return outcome;
}

export function end(service: SessionService, { id, ack, reason }: DestroyRequest): WriteOutcome {
  const isConfirmed = ack?.peers === "all";
  if (reason === "logout") return service.logOut(id, { isConfirmed });
  if (reason !== "replacement") return service.destroy(id, { isConfirmed });
  return service.destroy(id, { isConfirmed, successors: [unnamedSuccessor] });
}

/** The records besides the request's own that `replace` reads or writes. */
export function idsOfReplacement(service: SessionService, replaces: Replaces): string[] {
  const { oldId, needs, loadedTime, alias } = replaces;
  const ids = needs === "user" ? [oldId, ...service.successorsOf(oldId)] : [oldId];
  if (loadedTime > 0) ids.push(cutoffNoteId);
  if (alias !== undefined) ids.push(alias.id);
  return ids;
}

function cutoffOf(service: SessionService): number {
  const note = service.keys.lookUp(cutoffNoteId, true);
  const cutoff = note?.isVisible ? note.record.attribute(cutoffName)?.value : undefined;
  return cutoff === undefined ? 0 : unpackNumber(cutoff);
}
