import type { InferredOptionTypes } from "yargs";
import { shellWord } from "../../base/shell-word.ts";
import { requirePath } from "../../files/typed-path.ts";
import { type Command, UsageError } from "../arguments/command.ts";
import { stringOption } from "../arguments/shared-options.ts";
import { commandName } from "../output/format.ts";
import { print } from "../output/output.ts";

const options = {
  add: { type: "boolean", describe: "Rotation step 1: add a key that only decrypts" },
  use: stringOption("Step 2: encrypt with this key (a fingerprint)"),
  retire: stringOption("Step 3: remove this key (a fingerprint)"),
} as const;

export const keygenCommand: Command<typeof options, { file?: string }> = {
  command: "keygen [file]",
  options,
  describe: "Create the key file for a new cluster, or rotate its keys",
  builder: (yargs) =>
    yargs
      .positional("file", {
        type: "string",
        describe: "Key file (default: /etc/sessioncast/key)",
      })
      .conflicts({ add: ["use", "retire"], use: "retire" })
      .example("$0 keygen", "create a key file, then copy it to all nodes")
      .example("$0 keygen --add", "add a new key; see sessioncast keys")
      .example("$0 keygen --use 1a2b3c4d", "once all nodes have the new key")
      .example("$0 keygen --retire 5e6f7a8b", "once all nodes use the new one"),
  handler: async (argv) => {
    const { defaultKeyFile } = await import("../../keys/key-file.ts");
    const file = requirePath(argv.file ?? defaultKeyFile, "the key file");
    if (argv.add !== true && argv.use === undefined && argv.retire === undefined) {
      await create(file);
    } else {
      await change(file, argv);
    }
    (await import("./setup/renew-join.ts")).followKeyChange();
  },
};

async function create(file: string): Promise<void> {
  const { createKeyFile } = await import("../../keys/key-file.ts");
  const { fingerprint } = createKeyFile(file);
  const path = shellWord(file);
  print(
    [
      `key ${fingerprint} is in ${file}, which nobody but its owner may read`,
      "copy it to each other node, by a way that you trust:",
      `  scp -p ${path} app-2:${path}`,
      "and start every node with it:",
      `  ${commandName()} start --key-file ${path} --interface auto`,
    ].join("\n"),
  );
}

async function change(file: string, argv: InferredOptionTypes<typeof options>): Promise<void> {
  const { editKeyFile } = await import("../../keys/key-file.ts");
  const { addKey, retireKey, useKey } = await import("../../keys/key-file-edit.ts");
  const say = (fact: string) => print([fact, ...nextSteps()].join("\n"));
  if (argv.use !== undefined) {
    const named = requireFingerprint("use", argv.use);
    const { fingerprint } = editKeyFile(file, (text) => useKey(text, file, named));
    say(`key ${fingerprint} of ${file} seals from the next reload on`);
  } else if (argv.retire !== undefined) {
    const named = requireFingerprint("retire", argv.retire);
    const { fingerprint } = editKeyFile(file, (text) => retireKey(text, file, named));
    say(`key ${fingerprint} is gone from ${file}; it opens nothing from the next reload on`);
  } else {
    const { fingerprint } = editKeyFile(file, (text) => addKey(text, file));
    say(
      `key ${fingerprint} is in ${file}; it opens from the next reload on, and seals nothing yet`,
    );
  }
}

function nextSteps(): string[] {
  return [
    "on each node, once it has the file:",
    `  ${commandName()} keys reload`,
    "and when that is done on all of them, see what comes next:",
    `  ${commandName()} keys`,
  ];
}

/** The error does not quote the word, which may be a secret key pasted by mistake. */
function requireFingerprint(option: string, word: string): string {
  if (/^[0-9a-f]{8}$/i.test(word)) return word;
  throw new UsageError(
    `--${option} takes a fingerprint, eight hex digits as sessioncast keys shows`,
  );
}
