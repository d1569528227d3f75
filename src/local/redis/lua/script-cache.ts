import { limits } from "../../../protocol/limits.ts";
import type { Script } from "./lua-engine.ts";

export interface CachedScript extends Script {
  /** Its first line has the flag `no-writes`. */
  readonly isReadOnly: boolean;
}

/** The scripts that clients have sent to this node. At a limit the least recently used one goes. */
export class ScriptCache {
  readonly #scripts = new Map<string, CachedScript>();
  #bytes = 0;

  get(sha: string): CachedScript | undefined {
    const script = this.#scripts.get(sha);
    if (script !== undefined) {
      this.#scripts.delete(sha);
      this.#scripts.set(sha, script);
    }
    return script;
  }

  /** `script` is not in the cache yet. */
  add(script: CachedScript): void {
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
