import { statSync } from "node:fs";
import { OperatorError } from "../base/operator-error.ts";
import type { Configuration } from "../configuration/configuration.ts";
import { isMountPoint } from "../files/container.ts";
import { readKeyFile } from "../keys/key-file.ts";
import {
  type KeyFileContent,
  keyVariable,
  nameOfKey,
  parseKeyVariable,
} from "../keys/key-file-text.ts";
import type { KeyNames } from "../local/protocol/reply-codec.ts";
import type { KeyMaterial } from "../wire/keyring.ts";
import type { Log } from "./log/log.ts";

/** Holds this node's keys, as last read from the key file or the variable. */
export class NodeKeys {
  readonly #file: string;
  readonly #credentialsDirectory: string | undefined;
  #content: KeyFileContent;

  /** Throws OperatorError; see `readKeyFile`. */
  constructor(file: string, credentialsDirectory?: string, variable = "") {
    this.#file = file;
    this.#credentialsDirectory = credentialsDirectory;
    this.#content = variable ? parseKeyVariable(variable) : readKeyFile(file, credentialsDirectory);
  }

  static of({ key, keyFile }: Configuration["gossip"], credentials?: string): NodeKeys | undefined {
    return key || keyFile ? new NodeKeys(keyFile, credentials, key) : undefined;
  }

  get material(): KeyFileContent {
    return this.#content;
  }

  get names(): KeyNames {
    const { use, open } = this.#content;
    return { uses: nameOfKey(use), opens: open.map(nameOfKey) };
  }

  /** The names of the open keys that the active key has replaced. They precede it in the file. */
  get older(): readonly string[] {
    return this.#content.open.slice(0, this.#content.olderCount).map(nameOfKey);
  }

  /** Reads the file again. On an OperatorError the previous keys stay in effect. */
  reload(): void {
    if (this.#file === "") {
      const fact = `the keys come from ${keyVariable}, which cannot change while the sidecar runs`;
      throw new OperatorError("E_KEY_FILE", fact, "Restart it with the new value");
    }
    const content = readKeyFile(this.#file, this.#credentialsDirectory);
    if (isMountPoint(this.#file) && statSync(this.#file).nlink === 0) {
      const fact = `the key file was replaced, but the old one is still mounted at ${this.#file}`;
      throw new OperatorError("E_KEY_FILE", fact, "Restart the container, or mount the directory");
    }
    if (!content.identity.equals(this.#content.identity)) {
      throw new OperatorError(
        "E_KEY_IDENTITY",
        `the identity in the key file ${this.#file} is not the one that this node started with`,
        "Restore the key file that all nodes share; changing the identity needs a restart",
      );
    }
    this.#content = content;
  }
}

/**
 * Reloads the key file, passes the keys to `use`, and logs the result. Returns their fingerprints,
 * or an error message if the file is unusable, in which case nothing changes.
 */
export function reloadNodeKeys(
  keys: NodeKeys | undefined,
  log: Log,
  use: (material: KeyMaterial) => void,
): KeyNames | string {
  try {
    if (keys === undefined) {
      const remedy = "Make one with sessioncast keygen, and start the sidecar with --key-file";
      throw new OperatorError("E_KEY_NONE", "this sidecar was started without a key file", remedy);
    }
    keys.reload();
  } catch (error) {
    if (!(error instanceof OperatorError)) throw error;
    log.warn("keys_not_reloaded", { code: error.code, text: error.message });
    return error.message;
  }
  use(keys.material);
  const { names } = keys;
  log.info("keys_reloaded", { uses: names.uses, opens: names.opens.join(" ") });
  return names;
}
