import { limits as protocolLimits } from "../../protocol/limits.ts";
import { limits } from "./limits.ts";

/**
 * The vocabulary of the local protocol. A request is `[requestId, verb, ...arguments]`, its reply
 * `[requestId, 0, result]` or `[requestId, 1, code, message]`; a watch goes on with
 * `[requestId, 2, events]`. PROTOCOL.md has all of it.
 *
 * The numbers are the protocol: only append, never renumber or reuse. Those that are missing have been used.
 */
export const Verb = {
  hello: 1,
  get: 2,
  create: 3,
  set: 4,
  patch: 5,
  touch: 6,
  destroy: 7,
  list: 8,
  count: 9,
  stats: 10,
  ping: 11,
  rotate: 12,
  destroyAll: 13,
  watch: 14,
  unwatch: 15,
  track: 16,
  reloadKeys: 17,
  exportState: 19,
  importState: 20,
  increment: 21,
  take: 22,
  lock: 23,
  extendLock: 24,
  listWithOwners: 27,
  listWithKinds: 30,
  countUnprefixed: 32,
  operator: 34,
  call: 37,
  listLogins: 38,
  load: 39,
  replace: 40,
  end: 41,
} as const;

export type Verb = (typeof Verb)[keyof typeof Verb];

/** The name of a verb, for log lines. */
export function nameOf(verb: Verb | 0): string {
  return Object.entries(Verb).find(([, number]) => number === verb)?.[0] ?? "nothing";
}

/** The verbs of the stats socket. They tell nothing of sessions and change none. */
export const statsVerbs: ReadonlySet<Verb> = new Set([Verb.hello, Verb.stats, Verb.ping]);

export const Status = { done: 0, refused: 1, event: 2 } as const;

/** The options that may follow the arguments of a write, in a map with these numbers as keys. */
export const Option = {
  ack: 1,
  ifStamp: 2,
  owner: 3,
  ackAll: 4,
  atomic: 5,
  update: 6,
  touch: 7,
} as const;

/** The values of the argument `needs` of the verb `replace`. Each is sent as its index. */
export const needsByNumber = ["nothing", "noLogout", "user", "session"] as const;

/** The same for the argument `reason` of the verb `end`. */
export const endReasons = ["revocation", "logout", "replacement"] as const;
export type EndReason = (typeof endReasons)[number];

/** Clients may look for this among the `features` of hello before they use `ackAll` or atomic requests. */
export const consistencyFeature = "consistency";

/** The same for the option `update`. */
export const updateFeature = "update";

/** The same for the verbs `load`, `replace` and `end`. */
export const storesFeature = "stores";

/** It stands for nothing, but a client of the last release refuses a sidecar without it. */
export const lateTouchFeature = "lateTouch";

/** This feature says that the socket serves the verb `operator`. */
export const operatorFeature = "operator";

/** The client library begins the ids of its locks with this. */
export const lockIdPrefix = "lock:";

/** The events that a watch reports. `missed`: there were more than the client took in. */
export const EventKind = { missed: 0, created: 1, changed: 2, destroyed: 3, expired: 4 } as const;

/** Request ids are 1 to this number. 0 in a reply means that the id could not be read. */
export const requestIdMax = 4_294_967_295;

/** The error codes of a sidecar. Apps may rely on them. */
export const ErrorCode = {
  invalid: "SESSIONCAST_INVALID",
  conflict: "SESSIONCAST_CONFLICT",
  tooLarge: "SESSIONCAST_TOO_LARGE",
  protocol: "SESSIONCAST_PROTOCOL",
  unavailable: "SESSIONCAST_UNAVAILABLE",
  behind: "SESSIONCAST_BEHIND",
  forbidden: "SESSIONCAST_FORBIDDEN",
  keys: "SESSIONCAST_KEYS",
  notDone: "SESSIONCAST_NOT_DONE",
  uncertain: "SESSIONCAST_UNCERTAIN",
} as const;

export type ErrorCode = (typeof ErrorCode)[keyof typeof ErrorCode];

/** The reasons to refuse a request or a connection. Each has a counter, a code and a sentence. */
export const refusals = {
  oversizeFrame: [ErrorCode.protocol, "the frame exceeds the size limit of the protocol"],
  malformedFrame: [ErrorCode.protocol, "the frame is not a well-formed request"],
  helloMissing: [ErrorCode.protocol, "the first request of a connection must be hello"],
  versionUnknown: [ErrorCode.protocol, "client and sidecar have no version in common"],
  verbUnknown: [
    ErrorCode.protocol,
    "this sidecar does not support the request: if the client and the sidecar are over one release apart, upgrade the older one",
  ],
  callUnknown: [
    ErrorCode.protocol,
    "this sidecar knows no call with this name and argument: upgrade the older of the sidecar and the command",
  ],
  verbForbidden: [ErrorCode.forbidden, "not allowed on the stats socket"],
  idInvalid: [
    ErrorCode.invalid,
    `the session id must be 1 to ${protocolLimits.sessionIdBytesMax} bytes of UTF-8`,
  ],
  nameInvalid: [
    ErrorCode.invalid,
    `an attribute name must be 1 to ${protocolLimits.attributeNameBytesMax} bytes of UTF-8`,
  ],
  nameRepeated: [ErrorCode.invalid, "the request names an attribute twice"],
  numberInvalid: [
    ErrorCode.invalid,
    "a duration must be a whole number of milliseconds, from 0 to ten years",
  ],
  ownerInvalid: [
    ErrorCode.invalid,
    `the owner must be 1 to ${protocolLimits.ownerBytesMax} bytes of UTF-8`,
  ],
  optionInvalid: [ErrorCode.invalid, "unknown or repeated option for this write"],
  ackInvalid: [
    ErrorCode.invalid,
    `an ack needs 1 to ${protocolLimits.peersMax} peers and a timeout of 1 to ${protocolLimits.confirmMsMax} ms`,
  ],
  stampInvalid: [ErrorCode.invalid, "the stamp must be one that an earlier write returned"],
  listInvalid: [
    ErrorCode.invalid,
    `invalid prefix, cursor or limit for list; the limit must be 1 to ${limits.listPageMax}`,
  ],
  watchInvalid: [
    ErrorCode.invalid,
    `the prefix is invalid, or the connection exceeds the limit of ${limits.watchesPerClientMax} watches`,
  ],
  trackInvalid: [
    ErrorCode.invalid,
    `a connection can track at most ${limits.trackedPerClientMax} sessions`,
  ],
  attributesTooMany: [
    ErrorCode.tooLarge,
    `the session exceeds the limit of ${protocolLimits.attributesPerSessionMax} attributes`,
  ],
  sessionTooLarge: [ErrorCode.tooLarge, "the session exceeds the limit"],
  replyTooLarge: [ErrorCode.tooLarge, "the reply exceeds the size limit of a frame"],
  sessionExists: [ErrorCode.conflict, "a session with this id already exists"],
  sessionChanged: [ErrorCode.conflict, "another write came first: the stamp is not the latest"],
  sessionEnded: [ErrorCode.conflict, "the session to replace has ended"],
  ownerChanged: [ErrorCode.conflict, "the session has another user than the one that saves it"],
  acksTooMany: [
    ErrorCode.unavailable,
    "the write is stored, but too many writes are waiting for confirmation by peers",
  ],
  stillJoining: [ErrorCode.unavailable, "the sidecar cannot tell yet: it is not ready"],
  peersSilent: [ErrorCode.unavailable, "the sidecar cannot tell: its peers have not answered"],
  writeNotHere: [ErrorCode.behind, "the requested write has not arrived at this node in time"],
  keysRefused: [ErrorCode.keys, "the key file cannot be used; the keys are unchanged"],
  stateRefused: [ErrorCode.conflict, "this state cannot be imported"],
  clientsTooMany: [ErrorCode.unavailable, "the sidecar has reached its limit of connections"],
  counterInvalid: [
    ErrorCode.invalid,
    "a counter, its step and their sum must be whole numbers between -2^53 and 2^53",
  ],
  lockInvalid: [
    ErrorCode.invalid,
    `a lock needs a holder of 1 to ${protocolLimits.ownerBytesMax} bytes and a TTL of 1 ms to ten years`,
  ],
  leaseMissing: [
    ErrorCode.notDone,
    "nothing was done, since the other nodes have not agreed in time: try again",
  ],
  writeOvertaken: [
    ErrorCode.notDone,
    "nothing was written, since the write has waited for seconds, and another node may have saved the session meanwhile: read it again",
  ],
  outcomeUncertain: [
    ErrorCode.uncertain,
    "the write may or may not take effect, since the other nodes have not confirmed it in time",
  ],
  backingUnavailable: [
    ErrorCode.unavailable,
    "the sidecar cannot tell: the backing store has not answered",
  ],
  backlogFull: [
    ErrorCode.unavailable,
    "nothing was written, since too many changes wait for the backing store",
  ],
  cursorInvalid: [
    ErrorCode.invalid,
    "the cursor is not valid, or the backing store has changed its nodes: list from the start",
  ],
} as const satisfies Record<string, readonly [ErrorCode, string]>;

export type RefusalReason = keyof typeof refusals;
