import { LRUCache } from "lru-cache";
import { limits } from "../limits.ts";

export interface Script {
  readonly sha: string;
  /** Lua's memory is reset for each run, and loading this takes less time than compiling. */
  readonly bytecode: string;
  /** Its first line has the flag `no-writes`. */
  readonly isReadOnly: boolean;
  /** See `keyArgumentsOf`. */
  readonly keyArguments: readonly number[];
  /** Whether every run begins with a conditional command, so that no trial could succeed. */
  readonly needsLease: boolean;
}

/** The scripts that clients have sent to this node, by their SHA-1. */
export type ScriptCache = LRUCache<string, Script>;

export function scriptCache(): ScriptCache {
  return new LRUCache({
    max: limits.scriptsMax,
    maxSize: limits.scriptCacheBytesMax,
    sizeCalculation: ({ bytecode }) => Math.max(1, bytecode.length),
  });
}
