import { ownerName } from "../../base/stored-names.ts";
import type { Ack, Update } from "../../core/commands/commands.ts";
import { limits } from "../../protocol/limits.ts";
import type { Value } from "../../session/record.ts";
import type { Stamp } from "../../session/stamp.ts";
import { Option, type RefusalReason, Verb } from "./messages.ts";
import type { MsgpackReader } from "./msgpack-reader.ts";
import { atEnd, isName, isOwner, isStamp, isWithin } from "./request-rules.ts";
import type { DestroyAllRequest, StoreRequest, WriteRequest } from "./requests.ts";

/** The options at the end of a write; see `Option`. */
interface WriteOptions {
  ack?: Ack;
  ifStamp?: Stamp;
  /** Null: the session has no owner from now on. */
  owner?: Value | null;
  atomic?: true;
  update?: Update;
  touch?: boolean;
}

/** Adds the options that follow its arguments to a write. */
export function withOptions(
  reader: MsgpackReader,
  hasOptions: boolean,
  write: WriteRequest,
): WriteRequest | RefusalReason {
  if (!hasOptions) return write;
  const options = decodeOptions(reader);
  if (typeof options === "string") return options;
  const { ack, ifStamp, owner, atomic, update, touch } = options;
  const isAllowed =
    ((ifStamp ?? touch) === undefined || write.verb === Verb.patch) &&
    (update === undefined || write.verb === Verb.set) &&
    (owner === undefined || write.verb === Verb.patch || isStart(write)) &&
    (!atomic || (ack === undefined && mayBeAtomic(write)));
  if (!isAllowed) return atEnd(reader, "optionInvalid");
  const owned = owner === undefined ? write : withOwner(write, owner);
  // Nobody else has the request yet, and a copy would cost more than the rest of its decoding.
  Object.assign(owned, { ack });
  if (ifStamp !== undefined) Object.assign(owned, { ifStamp });
  if (update !== undefined) Object.assign(owned, { update });
  if (touch !== undefined) Object.assign(owned, { touch });
  return atomic ? { ...owned, atomic } : owned;
}

/** Adds the only option that destroyAll has. */
export function withAckAll(
  reader: MsgpackReader,
  request: DestroyAllRequest,
): DestroyAllRequest | RefusalReason {
  const options = decodeOptions(reader);
  if (typeof options === "string") return options;
  const { ack, ...others } = options;
  const isAllowed = typeof ack?.peers !== "number" && Object.keys(others).length === 0;
  if (!isAllowed) return atEnd(reader, "optionInvalid");
  return ack === undefined ? request : { ...request, ack };
}

/** A lease covers one id, and `replace` writes two. */
function mayBeAtomic(write: WriteRequest): boolean {
  return write.verb === Verb.patch || (write.verb === Verb.create && write.replaces === undefined);
}

function isStart(write: WriteRequest): write is StoreRequest {
  return write.verb === Verb.create || write.verb === Verb.set;
}

/** Adds the owner, which is an attribute to the core. */
function withOwner(write: WriteRequest, owner: Value | null): WriteRequest {
  const named = owner === null ? [] : [{ name: ownerName, value: owner }];
  if (write.verb === Verb.patch) {
    const unset = owner === null ? [...write.unset, ownerName] : write.unset;
    return { ...write, set: [...write.set, ...named], unset };
  }
  return isStart(write) ? { ...write, attributes: [...write.attributes, ...named] } : write;
}

function decodeOptions(reader: MsgpackReader): WriteOptions | RefusalReason {
  const count = reader.mapHeader();
  const options: WriteOptions = {};
  let seen = 0;
  for (let index = 0; index < count && !reader.failed; index++) {
    const option = reader.number();
    if (!isWithin(option, Option.touch) || seen & (1 << option)) {
      return "optionInvalid";
    }
    seen |= 1 << option;
    const decoded = decodeOption(reader, option);
    if (typeof decoded === "string") return decoded;
    if (options.ack !== undefined && decoded.ack !== undefined) return "optionInvalid";
    Object.assign(options, decoded);
  }
  return options;
}

function decodeOption(reader: MsgpackReader, option: number): WriteOptions | RefusalReason {
  if (option === Option.owner) {
    if (reader.nil()) return { owner: null };
    const owner = reader.textAsBytes();
    return isOwner(reader) ? { owner } : "ownerInvalid";
  }
  if (option === Option.update) {
    const ifMark = reader.nil() ? undefined : reader.text();
    return ifMark === undefined || isName(reader) ? { update: { ifMark } } : "nameInvalid";
  }
  if (option === Option.atomic) return reader.boolean() ? { atomic: true } : {};
  if (option === Option.touch) return { touch: reader.boolean() };
  if (option === Option.ackAll) {
    const ack = { peers: "all", timeoutMs: reader.number() } as const;
    return isWithin(ack.timeoutMs, limits.confirmMsMax) ? { ack } : "ackInvalid";
  }
  if (reader.arrayHeader() !== 2) reader.fail();
  const [first, second] = [reader.number(), reader.number()];
  if (option === Option.ifStamp) {
    const ifStamp = { time: first, tag: second };
    return isStamp(ifStamp) ? { ifStamp } : "stampInvalid";
  }
  const isValid = isWithin(first, limits.peersMax) && isWithin(second, limits.confirmMsMax);
  return isValid ? { ack: { peers: first, timeoutMs: second } } : "ackInvalid";
}
