import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { codeOf } from "../../base/error-code.ts";
import { OperatorError } from "../../base/operator-error.ts";
import { hasKey, type LoadedConfiguration } from "../../configuration/configuration.ts";
import { createKeyFile } from "../../keys/key-file.ts";
import { limits } from "../../local/socket/limits.ts";
import { type ProjectFiles, projectFiles } from "../../local/socket/project-files.ts";
import { UsageError } from "../arguments/command.ts";
import { isOnLoopback, joinsOthers, loneGossip } from "./isolation.ts";
import { announceProject } from "./running-projects.ts";

/** Applies `--persist`: the working directory gets the key, disk and socket that its settings lack. */
export async function persistent(
  loaded: LoadedConfiguration,
  command: "run" | "start",
): Promise<LoadedConfiguration> {
  const { configuration } = loaded;
  const { local, sessions } = configuration;
  let { gossip } = configuration;
  if (!hasKey(gossip) && (joinsOthers(loaded) || !isOnLoopback(gossip))) {
    throw new UsageError(
      "--persist makes a key only for a node that runs alone: add the cluster's --key-file",
    );
  }
  // `run` tells its app the socket, so only the apps of `start` need the claim.
  const { directory, socket, disk } = prepare(command === "start" && local.socket === "");
  if (!hasKey(gossip)) {
    gossip = { ...(await loneGossip(loaded)), keyFile: join(directory, "key") };
    if (!existsSync(gossip.keyFile)) createKeyFile(gossip.keyFile);
  }
  if (local.socket === "") announceProject(socket);
  const own = {
    gossip,
    local: { ...local, socket: local.socket || socket },
    sessions: { ...sessions, directory: sessions.directory || disk },
  };
  return { ...loaded, configuration: { ...configuration, ...own } };
}

function prepare(claims: boolean): ProjectFiles {
  let place = "the home directory";
  try {
    const files = projectFiles(process.cwd());
    place = files.directory;
    // The lock of the disk is a socket too, whose path is as long.
    if (Buffer.byteLength(files.socket) > limits.localSocketPathBytesMax) {
      throw Object.assign(new Error(), { code: "ENAMETOOLONG" });
    }
    mkdirSync(files.directory, { recursive: true, mode: 0o700 });
    if (claims) writeFileSync(files.claim, `${process.cwd()}\n`);
    return files;
  } catch (cause) {
    const fact = `--persist cannot keep its files in ${place} (${codeOf(cause)})`;
    const remedy =
      "Set XDG_STATE_HOME to a short path that this user may write to, also for the app";
    throw new OperatorError("E_CONFIG_VALUE", fact, remedy, { cause });
  }
}
