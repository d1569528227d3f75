/** Keeps the keys in the server's join file equal to those of its service. */
import { existsSync } from "node:fs";
import { OperatorError } from "../../../base/operator-error.ts";
import { decodeText } from "../../../files/text-file.ts";
import { editKeyFile } from "../../../keys/key-file.ts";
import { parseKeyFile } from "../../../keys/key-file-text.ts";
import { printError } from "../../output/output.ts";
import { settingsOf } from "../../service/next-start.ts";
import { readIfPresent, readService } from "../../service/service.ts";
import { hasSystemd } from "../../service/systemd.ts";
import { joinFilePath, joinText, parseJoinFile } from "./join-file.ts";
import { retiredKeys } from "./key-history.ts";
import { keyPathOf } from "./key-plan.ts";

/** Returns "no_join_file" also if this user is not root. */
export function renewJoinFile(): "current" | "no_join_file" | "no_key_file" {
  if (process.getuid?.() !== 0 || !hasSystemd() || !existsSync(joinFilePath)) return "no_join_file";
  const service = readService();
  const path = keyPathOf(service, settingsOf(service.environment).configuration);
  // systemd misses a change that comes while this runs, so the file is read until it stays the same.
  for (let copied: Buffer | undefined; ;) {
    const bytes = readIfPresent(path);
    if (bytes === undefined) return "no_key_file";
    if (copied?.equals(bytes)) return "current";
    if (copyKeys(decodeText(bytes, "E_KEY_FILE", `the key file ${path}`), path)) copied = bytes;
  }
}

/** Returns false if another process has written the join file meanwhile. */
function copyKeys(keyText: string, path: string): boolean {
  parseKeyFile(keyText, path);
  try {
    editKeyFile(joinFilePath, (text) => {
      const old = parseJoinFile(text, joinFilePath);
      return { text: joinText({ ...old, keyText, retired: retiredKeys(keyText, [old]) }) };
    });
    return true;
  } catch (error) {
    if (error instanceof OperatorError && error.code === "E_KEY_CHANGED") return false;
    throw error;
  }
}

/** The keys have changed already, so a failure here does not fail the command that changed them. */
export function followKeyChange(): void {
  try {
    renewJoinFile();
  } catch (error) {
    if (!(error instanceof OperatorError)) throw error;
    const remedy = "Correct that, and run sessioncast setup";
    printError(`sessioncast: ${joinFilePath} may have outdated keys: ${error.fact}. ${remedy}`);
  }
}
