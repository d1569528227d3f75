import { limits as frameLimits } from "../local/protocol/limits.ts";
import { type EndReason, Verb } from "../local/protocol/messages.ts";
import type {
  encodeDestroyAll,
  encodeList,
  encodePatch,
  encodeStore,
  encodeTouch,
  WriteExtras,
} from "../local/protocol/request-encoder.ts";
import { limits } from "../protocol/limits.ts";
import { type Encode, flatRequest } from "./connection.ts";
import { invalid } from "./errors.ts";
import { checkNames, countOption, durationOption, wrongOption } from "./option-values.ts";
import type {
  AckOptions,
  AtomicOptions,
  CreateOptions,
  DestroyAllOptions,
  IncrementOptions,
  LifetimeOptions,
  ListOptions,
  PatchOptions,
  TouchOptions,
  WatchOptions,
} from "./options.ts";
import { parseStamp } from "./stamp-text.ts";
import { asReplacement, asUpdate } from "./store-switches.ts";
import { packAttributes, requireName } from "./values.ts";

/** Validates the arguments of the client's methods, and converts them to requests. */

export const ackNames = ["ack", "ackTimeoutMs"];
const storeNames = ["idleMs", "absoluteMs", "owner", ...ackNames];
const createNames = [...storeNames, "atomic"];
const touchNames = ["idleMs", ...ackNames];
const patchNames = ["set", "unset", "owner", "ifStamp", "touch", "atomic", ...ackNames];
const listNames = ["prefix", "owner", "limit", "cursor"];

export interface Write extends WriteExtras {
  /** Whether an atomic write has the errors of a plain one; see `requestLikePlain`. */
  readonly failsLikePlain?: boolean | undefined;
  /** Set for the verb `end`, which has a reply of its own. */
  readonly reason?: EndReason | undefined;
}

export function storeRequest(
  verb: typeof Verb.create | typeof Verb.set,
  id: string,
  attributes: object,
  options: CreateOptions,
  clientTimeoutMs: number,
): Parameters<typeof encodeStore>[2] & Write {
  requireId(id);
  if (verb === Verb.create) checkNames("create()", options, createNames);
  else checkNames("set()", options, storeNames);
  const replaces = Object(options)[asReplacement];
  const mayBeAtomic = verb === Verb.create && replaces === undefined;
  const atomic = mayBeAtomic ? atomicOf(options, options.ack === undefined) : undefined;
  requireOwner(options.owner);
  return {
    verb,
    id,
    attributes: packAttributes(attributes).attributes,
    lifetime: lifetimeOf(options),
    owner: options.owner,
    update: Object(options)[asUpdate],
    replaces,
    atomic,
    failsLikePlain: atomic && options.atomic === undefined,
    ack: atomic ? undefined : ackOf(options, clientTimeoutMs),
  };
}

export function patchRequest(
  id: string,
  changes: PatchOptions,
  clientTimeoutMs: number,
): Parameters<typeof encodePatch>[2] {
  requireId(id);
  checkNames("patch()", changes, patchNames, "use { set: { name: value }, unset: [name] }");
  const { set = {}, unset = [], owner, ifStamp, touch = true } = changes;
  if (typeof touch !== "boolean") throw wrongOption("touch", touch, "true or false");
  const packed = packAttributes(set);
  const removed = [unset, packed.absent].flat();
  for (const name of removed) {
    requireText("a name in unset", name);
    requireName(name);
  }
  requireOwner(owner);
  // An atomic call waits for other nodes, which `ack: "local"` declines.
  const atomic = atomicOf(changes, ifStamp !== undefined && changes.ack !== "local");
  return {
    id,
    set: packed.attributes,
    unset: removed,
    owner,
    ifStamp: ifStamp === undefined ? undefined : parseStamp("ifStamp", ifStamp),
    touch,
    atomic,
    ack: atomic ? undefined : ackOf(changes, clientTimeoutMs),
  };
}

export function touchRequest(
  id: string,
  options: TouchOptions,
  clientTimeoutMs: number,
): Parameters<typeof encodeTouch>[2] {
  requireId(id);
  checkNames("touch()", options, touchNames);
  const idleMs = durationOf("idleMs", options.idleMs);
  return { id, idleMs, ack: ackOf(options, clientTimeoutMs, "local") };
}

export function incrementRequest(id: string, name: string, options: IncrementOptions): Encode {
  requireId(id);
  requireText("the name of the counter", name);
  requireName(name);
  checkNames("increment()", options, ["by", "idleMs", "absoluteMs"]);
  const { by = 1 } = options;
  if (!Number.isSafeInteger(by)) throw wrongOption("by", by, "a whole number");
  const { idleMs, absoluteMs } = lifetimeOf(options);
  return flatRequest(Verb.increment, id, name, by, idleMs, absoluteMs);
}

export function listRequest(options: ListOptions): Parameters<typeof encodeList>[2] {
  checkNames("list()", options, listNames);
  const { prefix = "", owner, limit = frameLimits.listPageMax, cursor = "" } = options;
  requireText("prefix", prefix);
  requireText("cursor", cursor);
  // Unlike a write, a list has no use for null.
  if (owner !== undefined) requireText("owner", owner);
  requireOwner(owner);
  const bounds = { min: 1, max: frameLimits.listPageMax };
  return { prefix, owner, limit: countOption("limit", limit, bounds), cursor };
}

export function destroyAllRequest(
  options: DestroyAllOptions,
  clientTimeoutMs: number,
): Parameters<typeof encodeDestroyAll>[2] {
  checkNames("destroyAll()", options, ["owner", "except", "ack"]);
  const { owner, except, ack = "all" } = options;
  requireText("owner", owner);
  requireOwner(owner);
  if (except !== undefined) requireText("except", except);
  if (ack !== "all" && ack !== "local") throw wrongOption("ack", ack, '"all" or "local"');
  return { owner, except, ack: ackOf({ ack }, clientTimeoutMs) };
}

export function watchedPrefix(options: WatchOptions, listener: unknown): string {
  checkNames("watch()", options, ["prefix"]);
  if (typeof listener !== "function") throw wrongOption("listener", listener, "a function");
  const { prefix = "" } = options;
  requireText("prefix", prefix);
  // The sidecar checks this too, but may not run yet.
  if (Buffer.byteLength(prefix) > limits.sessionIdBytesMax)
    throw invalid(`prefix is longer than ${limits.sessionIdBytesMax} bytes`);
  return prefix;
}

/** `ack` and its time, for writes that take nothing else. */
export function ackRequest(
  place: string,
  options: AckOptions,
  clientTimeoutMs: number,
): WriteExtras["ack"] {
  checkNames(place, options, ackNames);
  return ackOf(options, clientTimeoutMs);
}

function ackOf(
  options: AckOptions,
  clientTimeoutMs: number,
  byDefault: "all" | "local" = "all",
): WriteExtras["ack"] {
  const { ack = byDefault, ackTimeoutMs } = options;
  if (ack === "local") return undefined;
  const timeoutOf = (defaultMs: number) =>
    durationOption("ackTimeoutMs", ackTimeoutMs ?? defaultMs, { min: 1, max: limits.confirmMsMax });
  // This wait may outlast the client's timeout; see `Connection.requestConfirmed`.
  if (ack === "all") return { peers: ack, timeoutMs: timeoutOf(limits.confirmMsMax) };
  const peers = peersOf(ack);
  const timeoutMs = timeoutOf(Math.min(limits.confirmMsDefault, clientTimeoutMs / 2));
  if (timeoutMs < clientTimeoutMs) return { peers, timeoutMs };
  throw invalid(
    "ackTimeoutMs has to be less than the client's timeoutMs: lower it, or raise timeoutMs",
  );
}

function peersOf(ack: unknown): number {
  try {
    return countOption("ack", ack, { min: 1, max: limits.peersMax });
  } catch {
    throw wrongOption("ack", ack, `a whole number from 1 to ${limits.peersMax}, "all" or "local"`);
  }
}

function atomicOf(options: AtomicOptions, byDefault: boolean): true | undefined {
  const { atomic = byDefault } = options;
  if (typeof atomic !== "boolean") throw wrongOption("atomic", atomic, "true or false");
  return atomic || undefined;
}

function lifetimeOf({ idleMs, absoluteMs }: LifetimeOptions) {
  return { idleMs: durationOf("idleMs", idleMs), absoluteMs: durationOf("absoluteMs", absoluteMs) };
}

export function requireId(id: unknown): void {
  requireText("the session id", id);
}

/** The error names only the type of a wrong value, since the value may be a session id. */
export function requireText(what: string, text: unknown): void {
  if (typeof text !== "string") {
    throw invalid(`${what} is of type ${typeof text}, but has to be a string`);
  }
  // A lone surrogate has no UTF-8 form, and would be stored as another character.
  if (!text.isWellFormed()) throw invalid(`${what} was cut in the middle of a character`);
}

function requireOwner(owner: unknown): void {
  if (owner === undefined || owner === null) return;
  requireText("owner", owner);
  if (owner === "") throw invalid("owner is an empty string");
}

function durationOf(name: string, value: unknown): number | undefined {
  return value === undefined ? undefined : durationOption(name, value);
}
