import {
  argumentsFrom,
  type Call,
  type Command,
  keyOf,
  type Run,
  readsKey,
  writesKey,
} from "../call/command.ts";
import type { Entry } from "../keyspace/record-layout.ts";
import { claim, claimKeys } from "./claims.ts";
import { type ExpiryUnit, pastMs, readExpiry } from "./expiry-option.ts";
import { findFor } from "./reads.ts";
import { deleteKey } from "./writes.ts";

type Condition = (newMs: number, oldMs: number) => boolean;

/** Each option says when a new expiry time replaces the old one. Infinity means no expiry. */
const conditions: ReadonlyMap<string, Condition> = new Map<string, Condition>([
  ["NX", (_, oldMs) => oldMs === Number.POSITIVE_INFINITY],
  ["XX", (_, oldMs) => oldMs !== Number.POSITIVE_INFINITY],
  ["GT", (newMs, oldMs) => newMs > oldMs],
  ["LT", (newMs, oldMs) => newMs < oldMs],
]);

const noOptions: readonly string[] = [];

/** Returns the error in Redis' words, if there is one. */
function faultOfOptions(given: readonly string[]): string | undefined {
  const unknown = given.find((option) => !conditions.has(option.toUpperCase()));
  if (unknown !== undefined) return `ERR Unsupported option ${unknown}`;
  const options = new Set(given.map((option) => option.toUpperCase()));
  if (options.has("NX") && options.size > 1) {
    return "ERR NX and XX, GT or LT options at the same time are not compatible";
  }
  const isBoth = options.has("GT") && options.has("LT");
  return isBoth ? "ERR GT and LT options at the same time are not compatible" : undefined;
}

/** Sets the expiry time of a key. `pastMs` deletes the key, and 0 makes it persistent. */
export function expireAt(call: Call, found: Entry, endMs: number): void {
  if (endMs === pastMs) deleteKey(call, found.key);
  else if (endMs > 0 || found.held.expiresAtMs > 0) call.keyspace.expire(found, endMs);
}

function expire(unit: ExpiryUnit): Run {
  return (call) => {
    const { keyspace, reply } = call;
    const options = call.args.count > 3 ? argumentsFrom(call, 3) : noOptions;
    const fault = options.length > 0 ? faultOfOptions(options) : undefined;
    if (fault !== undefined) return reply.refuse("syntax", fault);
    const endMs = readExpiry(call, unit, 2, true);
    if (endMs === undefined) return;
    if (endMs === pastMs) claimKeys(call);
    const found = keyspace.find(keyOf(call));
    const oldMs = found?.held.expiresAtMs || Number.POSITIVE_INFINITY;
    const isMet = options.every((option) => conditions.get(option.toUpperCase())?.(endMs, oldMs));
    if (found !== undefined && isMet) expireAt(call, found, endMs);
    reply.integer(found !== undefined && isMet ? 1 : 0);
  };
}

function persist(call: Call): void {
  const found = call.keyspace.find(keyOf(call));
  if (found?.held.expiresAtMs) claim(call);
  if (found !== undefined) expireAt(call, found, 0);
  call.reply.integer(found?.held.expiresAtMs ? 1 : 0);
}

/** Makes TTL or a relative. With `isTime` the reply counts from 1970. */
function timeLeft(unitMs: number, isTime: boolean): Run {
  return (call) => {
    const { keyspace, reply } = call;
    const endMs = findFor(call, keyOf(call))?.held.expiresAtMs;
    if (endMs === undefined || endMs === 0) return reply.integer(endMs === 0 ? -1 : -2);
    // A session of the native socket may outlive its idle timeout a little.
    reply.integer(Math.round(Math.max(1, endMs - (isTime ? 0 : keyspace.keys.nowMs())) / unitMs));
  };
}

const readsTtl = { ...readsKey, showsTtl: true } as const;

export const expiryCommands: readonly Command[] = [
  { name: "expire", arity: -3, ...writesKey, conditionsAt: 3, run: expire("EX") },
  { name: "pexpire", arity: -3, ...writesKey, conditionsAt: 3, run: expire("PX") },
  { name: "expireat", arity: -3, ...writesKey, conditionsAt: 3, run: expire("EXAT") },
  { name: "pexpireat", arity: -3, ...writesKey, conditionsAt: 3, run: expire("PXAT") },
  { name: "persist", arity: 2, ...writesKey, run: persist },
  { name: "ttl", arity: 2, ...readsTtl, run: timeLeft(1_000, false) },
  { name: "pttl", arity: 2, ...readsTtl, run: timeLeft(1, false) },
  { name: "expiretime", arity: 2, ...readsTtl, run: timeLeft(1_000, true) },
  { name: "pexpiretime", arity: 2, ...readsTtl, run: timeLeft(1, true) },
];
