/** Says which overdue requests of Node apps are refused; see ../overtaken-writes.ts. */
import { ownerName, reusableMarkName } from "../../base/stored-names.ts";
import type { NamedValue } from "../../core/commands/commands.ts";
import { names } from "../../session/record.ts";
import type { Stamp } from "../../session/stamp.ts";
import {
  isAppValue,
  isDeletedMeanwhile,
  replacesNewerPart,
  replacesNewerWhole,
} from "../overtaken-writes.ts";
import { Verb } from "../protocol/messages.ts";
import type { PatchRequest, ServiceRequest, StoreRequest } from "../protocol/requests.ts";
import type { SessionService } from "../service.ts";

/** express-session and @fastify/session keep this attribute in a session that is otherwise empty. */
const cookieName = "cookie";

/** Whether the request writes values without a condition on the stored ones. */
export function isPlainSave(request: ServiceRequest): request is StoreRequest | PatchRequest {
  if (request.verb === Verb.set) return true;
  if (request.verb === Verb.create) return request.replaces !== undefined;
  return request.verb === Verb.patch && request.atomic !== true && request.ifStamp === undefined;
}

/** The id of the record whose values a save may replace. */
export function idAtRisk(request: StoreRequest | PatchRequest): string {
  return (request.verb === Verb.create && request.replaces?.oldId) || request.id;
}

/** Whether the save would replace a value that another node has changed since `sentMs`, or is a login that its client has given up. */
export function isOvertaken(
  service: SessionService,
  request: StoreRequest | PatchRequest,
  sentMs: number,
  isGivenUp: boolean,
): boolean {
  if (request.verb === Verb.create) {
    const old = service.keys.lookUp(idAtRisk(request), false);
    // The browser of a login that has timed out never gets the new id, and goes on with the old one.
    return (
      old?.isVisible === true && (isGivenUp || service.isOfPeerSince(old.record.newest, sentMs))
    );
  }
  const isPatch = request.verb === Verb.patch;
  const values = isPatch ? request.set : request.attributes;
  // The save only renews the session, removes values, or empties the session.
  if (!values.some(isOfUser)) return false;
  // Without the backing store, this node cannot rule out a newer value.
  if (service.backing?.isUsable(request.id) === false) return true;
  const held = service.keys.lookUp(request.id, false);
  if (held === undefined) return false;
  const { record } = held;
  const isNewer = (stamp: Stamp): boolean => service.isOfPeerSince(stamp, sentMs);
  if (!held.isVisible) {
    const startsAgain = !isPatch && request.update === undefined && record.has(reusableMarkName);
    return startsAgain && isDeletedMeanwhile(record, isNewer);
  }
  const owner = record.attribute(ownerName);
  if (owner?.value !== undefined && removesOwner(request)) return false;
  if (isPatch) return replacesNewerPart(record, values, isNewer);
  // A `set` keeps the owner unless it names one.
  const keepsOwner = owner !== undefined && !names(values, ownerName);
  return replacesNewerWhole(record, keepsOwner ? [...values, owner] : values, isNewer);
}

function isOfUser({ name }: NamedValue): boolean {
  return isAppValue(name) && name !== cookieName && name !== ownerName;
}

function removesOwner(request: StoreRequest | PatchRequest): boolean {
  if (request.verb === Verb.patch) return request.unset.includes(ownerName);
  return request.update !== undefined && !names(request.attributes, ownerName);
}
