/** What clients asked and were told, and the two judges of it. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { inCheckout } from "../../../support/checkout.ts";
import { judgedPerExcused } from "../../../support/processes/judged-rounds.ts";
import { overlaps, type Span } from "../../../support/processes/stall-watch.ts";

const checker = inCheckout("test/cluster/consistency/linearizability");

/** These add or remove a key or a member, as the first word of the key says, and return the count. */
export type Claim = "add" | "remove";

/** These take no lease. A reset sets a counter while others increment it. */
type Plain = "set" | "get" | "delete" | "reset";

/** The manual lets a plain write that is slower than this lose against a conditional command. */
const arrivalMsMax = 200;

/** A command that the sidecar has refused has done nothing, and is not recorded. */
export interface Operation {
  readonly key: string;
  readonly node: string;
  readonly kind: Plain | "take" | "increment" | "lock" | "unlock" | Claim;
  /** What is written or compared. A session's values count its writes from 1. */
  readonly value: string;
  readonly callMs: number;
  /** Undefined: the outcome is uncertain. The empty value is that of a missing key. */
  readonly reply: { readonly value: string; readonly atMs: number } | undefined;
}

/** Returns the reason why Porcupine cannot be had here, or false if it can. */
export function withoutPorcupine(): string | false {
  const { status } = spawnSync("go", ["mod", "download"], { cwd: checker });
  return status === 0 ? false : "Go is not installed, or cannot fetch Porcupine";
}

/** A judge's findings. The manual's failure-cases.md names the excuses for unreachable nodes. */
export interface Verdict {
  /** The answers that were held to the whole promise. */
  readonly judged: readonly Operation[];
  /** The keys with wrong answers, all of which have an excuse. */
  readonly excused: readonly string[];
  readonly broken: readonly string[];
}

function spanOf({ callMs, reply }: Operation): Span {
  return { fromMs: callMs, toMs: reply?.atMs ?? callMs };
}

export function isStarved(operation: Operation, starved: readonly Span[]): boolean {
  return starved.some((span) => overlaps(span, spanOf(operation)));
}

function keysNotLinearizable(history: readonly Operation[]): string[] {
  const input = JSON.stringify(history);
  // Without optimisation it is compiled sooner.
  const argv = ["run", "-buildvcs=false", "-gcflags=all=-N -l -dwarf=false", "."];
  return JSON.parse(execFileSync("go", argv, { cwd: checker, input, encoding: "utf8" }));
}

/**
 * Judges locks, counters, codes and claims. A starved node may miss writes, and later answers build on its
 * own. So a key has to be linearizable until it meets a stall, and must never show more than was
 * written.
 */
export function judgeConditional(all: readonly Operation[], starved: readonly Span[]): Verdict {
  const isLate = (each: Operation) =>
    each.kind === "reset" && spanOf(each).toMs >= each.callMs + arrivalMsMax;
  const history = all.map((each) => (isLate(each) ? { ...each, reply: undefined } : each));
  const keys = byKey(history);
  const calm = [...keys.values()].flatMap((operations) => beforeStall(operations, starved));
  const faulty = keysNotLinearizable(history);
  const broken = new Set(keysNotLinearizable(calm.filter(({ key }) => faulty.includes(key))));
  for (const key of faulty) {
    const operations = keys.get(key) ?? [];
    if (operations.some((each) => isInvented(each, operations))) broken.add(key);
  }
  return {
    judged: calm.filter(({ reply }) => reply !== undefined),
    excused: faulty.filter((key) => !broken.has(key)),
    broken: [...broken],
  };
}

/** The history of a key up to its first stall. What is under way then has no reply yet. */
function beforeStall(operations: readonly Operation[], starved: readonly Span[]): Operation[] {
  const met = starved.filter((span) => operations.some((each) => isStarved(each, [span])));
  const endMs = Math.min(...met.map(({ fromMs }) => fromMs));
  return operations
    .filter(({ callMs }) => callMs < endMs)
    .map((each) => (spanOf(each).toMs < endMs ? each : { ...each, reply: undefined }));
}

/** Whether a reply is one that no missed write explains. */
function isInvented(operation: Operation, all: readonly Operation[]): boolean {
  const { kind, reply } = operation;
  if (reply === undefined) return false;
  const others = (wanted: Operation["kind"]) =>
    all.filter((each) => each !== operation && each.kind === wanted && each.callMs <= reply.atMs);
  const followsFrom = (start: number) =>
    Number(reply.value) > start && Number(reply.value) <= start + others("increment").length + 1;
  if (kind === "increment")
    return ![0, ...others("reset").map(({ value }) => Number(value))].some(followsFrom);
  if (kind === "add") return !["0", "1"].includes(reply.value);
  if (kind === "remove") return reply.value !== "0" && others("add").length === 0;
  if (kind === "take")
    return !["", ...others("set").map(({ value }) => value)].includes(reply.value);
  if (reply.value === "false") return kind === "set" || others("lock").length === 0;
  return reply.value !== "true";
}

/**
 * Judges sessions, whose writes follow one another and end with a delete. A read has to show the
 * last write that was answered before it began, or a later one that had begun before it ended.
 * Beside a starved node it may show an earlier one.
 */
export function judgeSessions(history: readonly Operation[], starved: readonly Span[]): Verdict {
  const [excused, broken] = [new Set<string>(), new Set<string>()];
  for (const [key, operations] of byKey(history)) {
    const writes = operations.filter(({ kind }) => kind !== "get");
    for (const read of operations) {
      const { kind, callMs, reply } = read;
      if (kind !== "get" || reply === undefined) continue;
      const begun = writes.filter((write) => write.callMs <= reply.atMs);
      const answered = begun.map((write) => write.reply !== undefined && write.reply.atMs < callMs);
      const values = ["", ...begun.map(({ value }) => value)];
      if (values.slice(answered.lastIndexOf(true) + 1).includes(reply.value)) continue;
      (values.includes(reply.value) && isStarved(read, starved) ? excused : broken).add(key);
    }
  }
  const isJudged = (each: Operation) =>
    each.kind === "get" && each.reply !== undefined && !isStarved(each, starved);
  return {
    judged: history.filter(isJudged),
    excused: [...excused].filter((key) => !broken.has(key)),
    broken: [...broken],
  };
}

/** A run on any machine has more, because the test goes on until it has enough calm answers. */
const judgedMin = { keys: 20, answers: 300 };

/**
 * Fails if a key is broken, if too little was judged, or if too much was excused or uncertain.
 * Returns the counts in words.
 */
export function assertHolds(history: readonly Operation[], verdict: Verdict): string {
  const { judged, excused, broken } = verdict;
  const first = byKey(history).get(broken[0] ?? "") ?? [];
  assert(broken.length === 0, `${broken.length} keys are wrong:\n${first.map(show).join("\n")}`);
  const keys = byKey(judged).size;
  const uncertain = history.filter(({ reply }) => reply === undefined).length;
  const summary =
    `${history.length} operations, ${uncertain} uncertain; ${judged.length} answers of ${keys} ` +
    `keys judged; ${excused.length} wrong keys excused beside a starved node`;
  assert(keys >= judgedMin.keys && judged.length >= judgedMin.answers, `too few: ${summary}`);
  assert(excused.length * judgedPerExcused <= keys, `too many excused: ${summary}`);
  assert(uncertain * judgedPerExcused <= judged.length, `too many uncertain: ${summary}`);
  return summary;
}

/** The operations of each key, in the order of their calls. */
function byKey(history: readonly Operation[]): Map<string, Operation[]> {
  const groups = new Map<string, Operation[]>();
  for (const each of [...history].sort((one, other) => one.callMs - other.callMs)) {
    const group = groups.get(each.key) ?? [];
    group.push(each);
    groups.set(each.key, group);
  }
  return groups;
}

function show({ key, node, kind, value, callMs, reply }: Operation): string {
  const outcome = reply ? `"${reply.value}" at ${reply.atMs.toFixed(1)}` : "uncertain";
  return `${callMs.toFixed(1)} ${node}: ${kind} ${key} ${value} -> ${outcome}`;
}
