import { createReadStream, fstatSync, type Stats, statSync } from "node:fs";
import { codeOf } from "../../../base/error-code.ts";
import { OperatorError } from "../../../base/operator-error.ts";
import { printable } from "../../../base/shown-text.ts";
import { formatSize } from "../../../base/size.ts";
import { Directory } from "../../../disk/directory.ts";
import type { ImportOutcomes } from "../../../local/protocol/reply-codec.ts";
import { isUrl } from "../../../redis-connector/engine-url.ts";
import type { Command } from "../../arguments/command.ts";
import { socketOption } from "../../arguments/shared-options.ts";
import { count } from "../../output/format.ts";
import { Progress, print, printError } from "../../output/output.ts";
import { moveOptionNames, moveOptions, runCheck, runMove } from "./redis-keys.ts";

const options = {
  ...socketOption,
  ...moveOptions,
  evict: { type: "boolean", describe: "With a URL: let a full sidecar evict other keys" },
  check: {
    type: "boolean",
    describe: "With a URL: dry run (exit code 1 if some keys cannot be imported)",
  },
  "even-old": {
    type: "boolean",
    default: false,
    describe: "Accept a file that is older than forgotten logouts; this may undo them",
  },
} as const;

export const importCommand: Command<typeof options, { file: string }> = {
  command: "import <file>",
  options,
  describe: "Import sessions from a file or a Redis server (exit code 1 if incomplete)",
  builder: (yargs) =>
    yargs
      .positional("file", {
        type: "string",
        demandOption: true,
        describe:
          "File from sessioncast export, folder of set-aside files, - for stdin, or redis://host:port",
      })
      .example("$0 import backup.sessions", "restore a backup; newer changes are kept")
      .example(
        "$0 import --check redis://redis.internal",
        "show what can be imported and the memory needed",
      )
      .example(
        "$0 import redis://redis.internal",
        "copy the keys; stop the apps, and run it again",
      ),
  modeOf: ({ file, check }) => {
    if (!isUrl(file)) return ["the import of a file", ["socket", "even-old"]];
    if (check) return ["import --check", ["check", "match", "password-file", "ca-file"]];
    return ["an import from Redis", [...moveOptionNames, "evict"]];
  },
  handler: async (given) => {
    const { file, evenOld, socket } = given;
    if (isUrl(file)) {
      return await (given.check ? runCheck(file, given) : runMove("import", file, given));
    }
    const { StateStream } = await import("../../../client/state-stream.ts");
    const found = statOf(file);
    const isFolder = file !== "-" && found.isDirectory();
    const size = found.isFile() ? found.size : undefined;
    using stream = new StateStream(socket);
    using progress = new Progress();
    let read = 0;
    const pieces = async function* (): AsyncGenerator<Uint8Array> {
      const source = isFolder
        ? new Directory(file).readAll()
        : file === "-"
          ? process.stdin
          : createReadStream(file);
      for await (const piece of source as AsyncIterable<Uint8Array>) {
        read += piece.length;
        yield piece;
      }
    };
    const tell = ({ records }: { readonly records: number }) => {
      const share = size === undefined ? "" : ` (${Math.floor((read / size) * 100)} %)`;
      progress.show(`${formatSize(read)}${share}, ${count(records, "session")}`);
    };
    const imported = await stream.give(pieces(), evenOld, tell);
    const { withoutRoom, damagedBytes, isWhole, lacking = [] } = imported;
    progress.end();
    tellOutcomes(imported);
    if (lacking.length > 0) {
      process.exitCode = 1;
      printError(
        `sessioncast: some sessions may not have reached ${printable(lacking.join(", "))}. ` +
          "Mend what sessioncast doctor reports, and import the file again",
      );
    }
    if (withoutRoom > 0) {
      process.exitCode = 1;
      printError(
        `sessioncast: the file does not fit: the sidecar had no room for ${count(withoutRoom, "session")}. ` +
          "Raise sessions.bytesMax or sessions.countMax on every node, and import the file again",
      );
    }
    // A journal from sessions.directory has no end marker.
    if ((isWhole || (isFolder && read > 0) || file.endsWith(".journal")) && damagedBytes === 0)
      return;
    process.exitCode = 1;
    printError(
      `sessioncast: the file is incomplete (${damagedBytes} damaged bytes): sessions may be ` +
        "missing. Import another copy as well, if there is one",
    );
  },
};

const reasons = [
  ["destroyed", "logged out or deleted since the file was written, and no import undoes a logout"],
  [
    "flushed",
    "deleted by FLUSHDB or FLUSHALL since the file was written, and no import undoes a flush",
  ],
  ["expired", "expired, since lifetimes go on running in a file"],
  ["endedByFile", "alive until now, but the file has a later logout"],
] as const;

function tellOutcomes(outcomes: ImportOutcomes): void {
  const { restored, unchanged, flushed } = outcomes;
  const found = reasons.filter(([name]) => outcomes[name] > 0);
  const ended = found.reduce((sum, [name]) => sum + outcomes[name], 0);
  print(`restored ${count(restored, "session")}, ${unchanged} unchanged, ${ended} ended`);
  for (const [name, reason] of found) print(`  ${outcomes[name]} ${reason}`);
  // Every backup has some sessions that have ended since, but a flush is usually an accident.
  if (flushed === 0 || restored > 0) return;
  process.exitCode = 1;
  printError(
    "sessioncast: nothing was restored. To undo the flush, empty the sidecars (see " +
      '"Empty the sidecars" in config/manual/migrating-from-redis.md), and import the file again. ' +
      "That also undoes the logouts since the file was written",
  );
}

/** A device such as /dev/zero may never end. A pipe is accepted. */
function statOf(file: string): Stats {
  const name = file === "-" ? "the standard input" : file;
  const remedy = "Name a file that sessioncast export has written, or pipe one in";
  let found: Stats;
  try {
    found = file === "-" ? fstatSync(0) : statSync(file);
  } catch (cause) {
    const fact = `${name} cannot be read (${codeOf(cause) ?? "unknown error"})`;
    throw new OperatorError("E_IMPORT_FILE", fact, remedy, { cause });
  }
  if (!found.isCharacterDevice() && !found.isBlockDevice()) return found;
  throw new OperatorError("E_IMPORT_FILE", `${name} is a device, and no file`, remedy);
}
