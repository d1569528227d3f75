import { limits } from "../limits.ts";

export interface Script {
  readonly sha: string;
  /** The source in Lua 5.4; see `translate`. */
  readonly source: string;
  /** Its first line has the flag `no-writes`. */
  readonly isReadOnly: boolean;
  /** See `keyArgumentsOf`. */
  readonly keyArguments: readonly number[];
}

/** An LRU cache of the scripts that clients have sent to this node. */
export class ScriptCache {
  readonly #scripts = new Map<string, Script>();
  #bytes = 0;

  get(sha: string): Script | undefined {
    const script = this.#scripts.get(sha);
    if (script !== undefined) {
      this.#scripts.delete(sha);
      this.#scripts.set(sha, script);
    }
    return script;
  }

  /** The script must not be in the cache yet. */
  add(script: Script): void {
    this.#scripts.set(script.sha, script);
    this.#bytes += script.source.length;
    for (const { sha, source } of this.#scripts.values()) {
      const isFull = this.#scripts.size > limits.scriptsMax;
      if (!isFull && this.#bytes <= limits.scriptCacheBytesMax) break;
      this.#scripts.delete(sha);
      this.#bytes -= source.length;
    }
  }

  clear(): void {
    this.#scripts.clear();
    this.#bytes = 0;
  }
}
