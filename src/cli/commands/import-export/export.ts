import { rename, unlink } from "node:fs/promises";
import { dirname } from "node:path";
import { codeOf } from "../../../base/error-code.ts";
import { OperatorError } from "../../../base/operator-error.ts";
import { formatSize } from "../../../base/size.ts";
import type { StateStream } from "../../../client/state-stream.ts";
import { openFile, syncFile } from "../../../files/file-handles.ts";
import { syncDirectory } from "../../../files/sync-directory.ts";
import { isUrl } from "../../../redis-connector/engine-url.ts";
import { type Command, UsageError } from "../../arguments/command.ts";
import { socketOption } from "../../arguments/shared-options.ts";
import { count } from "../../output/format.ts";
import { Progress, printError } from "../../output/output.ts";
import { moveOptionNames, moveOptions, runMove } from "./redis-keys.ts";

const options = { ...socketOption, ...moveOptions } as const;

export const exportCommand: Command<typeof options, { file?: string }> = {
  command: "export [file]",
  options,
  describe: "Export all sessions to an encrypted file, or all Redis keys to a Redis server",
  builder: (yargs) =>
    yargs
      .positional("file", {
        type: "string",
        describe: "File (replaced when complete), - for stdout, or redis://host:port/0",
      })
      .example("$0 export backup.sessions", "make a backup for sessioncast import")
      .example("$0 export | ssh new-1 sessioncast import -", "copy sessions to another host"),
  modeOf: ({ file = "" }) =>
    isUrl(file) ? ["an export to Redis", moveOptionNames] : ["an export to a file", ["socket"]],
  handler: async (given) => {
    const { file: named, socket } = given;
    if (named !== undefined && isUrl(named)) return await runMove("export", named, given);
    const file = named === "-" ? undefined : named;
    if (file === undefined && process.stdout.isTTY === true) {
      throw new UsageError(
        "an export cannot be printed to a terminal: name a file, or redirect it",
      );
    }
    const { StateStream: Stream } = await import("../../../client/state-stream.ts");
    using stream = new Stream(socket);
    if (file === undefined) await copy(stream, writeOut, "standard output");
    else await writeFile(stream, file);
  },
};

async function copy(
  stream: StateStream,
  write: (bytes: Uint8Array) => Promise<unknown>,
  target: string,
): Promise<void> {
  using progress = new Progress();
  let records = 0;
  let size = 0;
  for await (const piece of stream.take()) {
    await write(piece.bytes);
    records += piece.records;
    size += piece.bytes.length;
    progress.show(`${records} of ${piece.recordsInAll} sessions, ${formatSize(size)}`);
  }
  progress.end();
  const what = count(records, "session");
  printError(`wrote ${what} to ${target} (${formatSize(size)}), destroyed ones included`);
}

function writeOut(bytes: Uint8Array): Promise<void> {
  return new Promise((resolve) => {
    process.stdout.write(bytes, () => resolve());
  });
}

/** An existing file is replaced only when the new one is complete. */
async function writeFile(stream: StateStream, path: string): Promise<void> {
  const part = `${path}.part`;
  try {
    await using file = await openFile(part, "w", 0o600);
    await copy(stream, (bytes) => file.appendFile(bytes), path);
    await syncFile(file);
    await rename(part, path);
    syncDirectory(dirname(path));
  } catch (cause) {
    await unlink(part).catch(() => {});
    if (!(cause instanceof Error && "syscall" in cause)) throw cause;
    const fact = `${path} cannot be written (${codeOf(cause)})`;
    const remedy = "Choose a path that has free space and is writable by this user";
    throw new OperatorError("E_EXPORT_FILE", fact, remedy, { cause });
  }
}
