/** The part of the plan that makes, installs or updates the key file. */
import { statSync } from "node:fs";
import { OperatorError } from "../../../base/operator-error.ts";
import type { Configuration } from "../../../configuration/configuration.ts";
import { decodeText } from "../../../files/text-file.ts";
import { defaultKeyFile } from "../../../keys/key-file.ts";
import { newKeyFile } from "../../../keys/key-file-edit.ts";
import { parseKeyFile } from "../../../keys/key-file-text.ts";
import { readIfPresent, type Service } from "../../service/service.ts";
import { readStats } from "../../sidecar-client.ts";
import { heldKeys, type KeyHolder } from "../keys/key-rotation.ts";
import { type JoinFile, joinFilePath, ownJoinFile } from "./join-file.ts";
import { hasSameKeys, isOutdated, isSameCluster, retiredKeys } from "./key-history.ts";
import { accessOf, type Step } from "./steps.ts";

export interface KeyPlan {
  /** What the key file holds afterwards. */
  readonly text: string;
  /** These steps come before the check, which needs a key. */
  readonly steps: readonly Step[];
  /** This step replaces working keys, so it comes after the check. */
  readonly update?: Step;
  readonly remark?: string;
}

/** Returns the file that operators edit. For a credential, the service reads a copy of it. */
export function keyPathOf({ credentials }: Service, { gossip }: Configuration): string {
  return credentials[gossip.keyFile] ?? (gossip.keyFile || defaultKeyFile);
}

export async function planKey(
  service: Service,
  configuration: Configuration,
  joinFile: JoinFile | undefined,
): Promise<KeyPlan> {
  const configured = configuration.gossip.keyFile;
  const path = keyPathOf(service, configuration);
  const [user = "sessioncast"] = service.unit("User");
  const bytes = readIfPresent(path);
  if (bytes === undefined) {
    if (configured !== "" && joinFile === undefined) {
      const fact = `the service's key ${path} is missing, and a new one would leave its cluster`;
      const remedy = "Use --join, or make the key of a new cluster with sessioncast keygen";
      throw new OperatorError("E_KEY_FILE", fact, remedy);
    }
    const text = joinFile?.keyText ?? newKeyFile().text;
    return { text, steps: [{ write: path, content: text, mode: 0o600, owner: `${user}:` }] };
  }
  const text = decodeText(bytes, "E_KEY_FILE", `the key file ${path}`);
  parseKeyFile(text, path);
  // keygen and scp leave a key that only root can read.
  const isRoots =
    user !== "root" && !(configured in service.credentials) && statSync(path).uid === 0;
  const steps = isRoots ? [{ run: ["chown", `${user}:`, path] }] : [];
  if (joinFile === undefined) return { text, steps };
  const offered = joinFile.keyText;
  if (!isSameCluster(offered, text)) {
    throw new OperatorError(
      "E_KEY_IDENTITY",
      `${path} is the key of another cluster than that of the join file`,
      `To give up this server's cluster and its sessions, run mv ${path} ${path}.old, and repeat this command`,
    );
  }
  if (hasSameKeys(offered, text)) return { text, steps };
  const own = { keyText: text, retired: retiredKeys(text, [ownJoinFile()]) };
  if (isOutdated(offered, own, await peersOf(service, configuration))) {
    const remark = `This server keeps its keys, because those of the join file are older or do not fit its peers. For current ones, copy ${joinFilePath} again.`;
    return { text, steps, remark };
  }
  if (path.startsWith("/run/credentials/")) {
    const fact = "the join file has newer keys, but the service takes its keys from a credential";
    throw new OperatorError("E_KEY_FILE", fact, "Put them into that, and repeat this command");
  }
  const access = { mode: 0o600, ...accessOf(path), ...(isRoots && { owner: `${user}:` }) };
  return { text: offered, steps, update: { write: path, content: offered, ...access } };
}

async function peersOf({ unit }: Service, { local }: Configuration): Promise<KeyHolder[]> {
  // A connection would start a service that is stopped.
  if (!(Number(unit("MainPID")) > 0)) return [];
  const stats = await readStats(local.socket).catch(() => undefined);
  const held = stats && heldKeys(stats);
  return held?.holders.filter(({ state }) => state === "up") ?? [];
}
