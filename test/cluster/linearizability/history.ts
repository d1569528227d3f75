/** What clients asked and were told, and the two judges of it. */
import { execFileSync, spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";

const checker = fileURLToPath(
  new URL("../../../../test/cluster/linearizability/", import.meta.url),
);

/** A command that the sidecar has refused has done nothing, and is not recorded. */
export interface Operation {
  readonly key: string;
  readonly node: string;
  readonly kind: "set" | "get" | "delete" | "take" | "increment" | "lock" | "unlock";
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

export function keysNotLinearizable(history: readonly Operation[]): string[] {
  const input = JSON.stringify(history);
  // Without optimisation it is compiled sooner.
  const argv = ["run", "-buildvcs=false", "-gcflags=all=-N -l -dwarf=false", "."];
  return JSON.parse(execFileSync("go", argv, { cwd: checker, input, encoding: "utf8" }));
}

/**
 * Judges sessions, whose writes follow one another and end with a delete. A read has to show the
 * last write that was answered before it began, or a later one that had begun before it ended.
 */
export function keysMisread(history: readonly Operation[]): string[] {
  const isMisread = ({ kind, callMs, reply }: Operation, writes: readonly Operation[]) => {
    if (kind !== "get" || reply === undefined) return false;
    const begun = writes.filter((write) => write.callMs <= reply.atMs);
    const answered = begun.map((write) => write.reply !== undefined && write.reply.atMs < callMs);
    const values = ["", ...begun.map(({ value }) => value)];
    return !values.slice(answered.lastIndexOf(true) + 1).includes(reply.value);
  };
  return [...byKey(history)].flatMap(([key, operations]) => {
    const writes = operations.filter(({ kind }) => kind !== "get");
    return operations.some((each) => isMisread(each, writes)) ? [key] : [];
  });
}

/** The operations of each key, in the order of their calls. */
export function byKey(history: readonly Operation[]): Map<string, Operation[]> {
  const groups = new Map<string, Operation[]>();
  for (const each of [...history].sort((one, other) => one.callMs - other.callMs)) {
    const group = groups.get(each.key) ?? [];
    group.push(each);
    groups.set(each.key, group);
  }
  return groups;
}

export function show({ key, node, kind, value, callMs, reply }: Operation): string {
  const outcome = reply ? `"${reply.value}" at ${reply.atMs.toFixed(1)}` : "uncertain";
  return `${callMs.toFixed(1)} ${node}: ${kind} ${key} ${value} -> ${outcome}`;
}
