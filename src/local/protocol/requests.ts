import type {
  Ack,
  Lifetime,
  ListQuery,
  NamedValue,
  PatchTerms,
  Replacement,
  Update,
} from "../../core/commands/commands.ts";
import type { Value } from "../../session/record.ts";
import type { Stamp } from "../../session/stamp.ts";
import { type EndReason, type RefusalReason, Verb } from "./messages.ts";
import type { Versions } from "./versions.ts";

interface Numbered {
  readonly requestId: number;
}

export interface HelloRequest extends Numbered {
  readonly verb: typeof Verb.hello;
  /** The versions that the client speaks. */
  readonly versions: Versions;
}

/** A request about one session. */
export interface Addressed extends Numbered {
  readonly id: string;
}

interface Write extends Addressed {
  /** The reply waits until peers have applied the write. */
  readonly ack: Ack | undefined;
  /** The write is checked and done under a lease; only of create and patch. */
  readonly atomic?: true;
}

export interface Load {
  /** Whether the read also restarts the idle timeout. */
  readonly renews: boolean;
}

export interface Replaces extends Replacement {
  /** A note that is to name the new session. */
  readonly alias: { readonly id: string; readonly idleMs: number } | undefined;
}

export interface GetRequest extends Addressed {
  readonly verb: typeof Verb.get;
  /** The reply waits until the state here includes this write. */
  readonly atLeast: Stamp | undefined;
  /** Set for the verb `load`, whose reply to a miss tells more. */
  readonly load?: Load;
}

export interface DestroyRequest extends Write {
  readonly verb: typeof Verb.destroy;
  /** Set for the verb `end`. */
  readonly reason?: EndReason;
}

export interface RotateRequest extends Write {
  readonly verb: typeof Verb.rotate;
  readonly newId: string;
}

export interface StoreRequest extends Write {
  readonly verb: typeof Verb.create | typeof Verb.set;
  readonly attributes: readonly NamedValue[];
  readonly lifetime: Lifetime;
  /** Only of set. */
  readonly update?: Update;
  /** Set for the verb `replace`, which is a create with this addition. */
  readonly replaces?: Replaces;
}

export interface PatchRequest extends Write, PatchTerms {
  readonly verb: typeof Verb.patch;
  readonly set: readonly NamedValue[];
  readonly unset: readonly string[];
}

export interface TouchRequest extends Write {
  readonly verb: typeof Verb.touch;
  readonly idleMs: number | undefined;
}

export interface IncrementRequest extends Addressed {
  readonly verb: typeof Verb.increment;
  readonly name: string;
  readonly by: number;
  /** The lifetime of the session, if this request starts it. */
  readonly lifetime: Lifetime;
}

export interface TakeRequest extends Addressed {
  readonly verb: typeof Verb.take;
}

export interface LockRequest extends Addressed {
  readonly verb: typeof Verb.lock | typeof Verb.extendLock;
  readonly holder: Value;
  /** How long the lock lasts from now on. With `extendLock`, 0 releases it. */
  readonly ttlMs: number;
}

/** The verbs that always run under a lease. */
export type AtomicRequest = IncrementRequest | TakeRequest | LockRequest;

export interface ListRequest extends Numbered {
  readonly verb: typeof Verb.list;
  readonly query: ListQuery;
}

export interface DestroyAllRequest extends Numbered {
  readonly verb: typeof Verb.destroyAll;
  readonly owner: Value;
  readonly except: string | undefined;
  readonly ack?: Ack;
}

/** An operator's call; see daemon/operator-calls.ts. */
export interface CallRequest extends Numbered {
  readonly verb: typeof Verb.call;
  readonly name: string;
  /** The argument in JSON. It is empty if the call has none. */
  readonly json: string;
}

/** Asks for the next piece of a file with all sessions. `job` 0: the first. */
export interface ExportRequest extends Numbered {
  readonly verb: typeof Verb.exportState;
  readonly job: number;
}

/** Has the sidecar merge the next piece of such a file. `job` 0: the first; no bytes: the end. */
export interface ImportRequest extends Numbered {
  readonly verb: typeof Verb.importState;
  readonly job: number;
  /** Takes it even if it is so old that nobody remembers who has logged out since. */
  readonly evenOld: boolean;
  readonly bytes: Value;
}

/** Requests that change what a connection is told of. */
export type FeedRequest =
  | { readonly requestId: number; readonly verb: typeof Verb.watch; readonly prefix: string }
  | { readonly requestId: number; readonly verb: typeof Verb.unwatch; readonly watch: number }
  | { readonly requestId: number; readonly verb: typeof Verb.track; readonly countMax: number };

/** The verbs without arguments. */
export const plainVerbs = [
  Verb.count,
  Verb.countUnprefixed,
  Verb.stats,
  Verb.ping,
  Verb.reloadKeys,
  Verb.operator,
] as const;
export type PlainVerb = (typeof plainVerbs)[number];

export type WriteRequest =
  StoreRequest | PatchRequest | TouchRequest | DestroyRequest | RotateRequest;

/** The requests that the service can get once the client has been greeted. */
export type ServiceRequest =
  | GetRequest
  | WriteRequest
  | AtomicRequest
  | ListRequest
  | DestroyAllRequest
  | CallRequest
  | ExportRequest
  | ImportRequest
  | FeedRequest
  | (Numbered & { readonly verb: PlainVerb });

export type Request = HelloRequest | ServiceRequest;

/** A frame that is no valid request. `requestId` 0: not even the id could be read. */
export interface BadRequest extends Numbered {
  readonly verb: 0;
  readonly reason: RefusalReason;
}
