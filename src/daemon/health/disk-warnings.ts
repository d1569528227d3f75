import { hexWord } from "../../base/hex-word.ts";
import { OperatorError } from "../../base/operator-error.ts";
import { shellWord } from "../../base/shell-word.ts";
import type { DiskLog } from "../../disk/disk-log.ts";
import type { FileReport } from "../../disk/restore.ts";
import type { Key } from "../../wire/keyring.ts";
import type { Warning } from "./warnings.ts";

/** The problems found when the directory was opened and read. */
export interface DiskTrouble {
  /** Why the directory cannot be used. */
  readonly refused: OperatorError | undefined;
  readonly reports: readonly FileReport[];
  /** Whether some files are missing. */
  readonly isPartial: boolean;
  /** The folder with files that could undo logouts, if there is one. */
  readonly outdatedIn?: string | undefined;
}

const remedies: Readonly<Record<string, string>> = {
  ENOSPC: "free disk space there",
  EDQUOT: "free disk space there, or raise the quota",
  EROFS: "mount its file system so that it can be written",
  EACCES: "give this user write access",
  EPERM: "give this user write access",
  EIO: "replace the failing device",
  SLOW: "move it to a faster device; this one cannot keep up",
};

function remedyOf(fault: string): string {
  return remedies[fault] ?? "look at its file system";
}

/** The error of a node that stops without its changes on disk. `cause` is a fault or a refusal. */
export function diskLoss(path: string, cause: string | OperatorError): OperatorError {
  const isFault = typeof cause === "string";
  return new OperatorError(
    "E_DISK_WRITE",
    `the latest changes could not be written to ${path} (${isFault ? cause : cause.fact}), and no ` +
      "running node has them: those logins are lost, and the next start may undo those logouts",
    `${isFault ? `Before that start, ${remedyOf(cause)}` : cause.remedy}. ` +
      "Then repeat the logouts that matter",
  );
}

export function diskWarnings(
  path: string,
  { fault, lateMs = 0 }: Pick<DiskLog, "fault"> & { readonly lateMs?: number },
  { refused, reports, outdatedIn, isPartial }: DiskTrouble,
): Warning[] {
  const warnings: Warning[] = [];
  const lost = "if all nodes stop now, sessions are lost";
  if (refused !== undefined) {
    const text = `sessions are not kept on disk, and ${lost}: ${refused.message}`;
    warnings.push({ code: "disk_failing", text, about: [refused.code] });
  } else if (fault !== undefined) {
    const text = `changes do not reach ${path} (${fault}), and ${lost}: ${remedyOf(fault)}`;
    warnings.push({ code: "disk_failing", text, about: [fault] });
  } else if (lateMs > 0) {
    const text =
      `changes have waited ${Math.round(lateMs / 1_000)} s for ${path}, and if all nodes stop now, ` +
      "these logins are lost and these logouts undone: look at the device, which hangs or is slow";
    warnings.push({ code: "disk_failing", text, about: ["HUNG"] });
  }
  if (isPartial) {
    const text =
      `snapshots are missing in ${path}, and the sessions there are lost if no other node has ` +
      "them: find out who removes files";
    warnings.push({ code: "disk_damaged", text, about: ["snapshots"] });
  }
  if (outdatedIn !== undefined) {
    const text =
      `the old files in ${outdatedIn} were not loaded, since they may undo logouts that the ` +
      "cluster has forgotten: remove them. If users lack their sessions, first run " +
      `sessioncast import --even-old ${shellWord(outdatedIn)}`;
    warnings.push({ code: "disk_too_old", text });
  }
  const damaged = reports.filter((report) => !isUnread(report) && isDamaged(report));
  return [
    ...warnings,
    ...unreadWarnings(path, reports),
    ...damaged.map((report) => damageWarning(path, report)),
  ];
}

/** Makes one warning for each group of unread files that have the same remedy. */
function unreadWarnings(path: string, reports: readonly FileReport[]): Warning[] {
  const unread = Map.groupBy(reports.filter(isUnread), unreadReason);
  return [...unread].map(([reason, files]) => {
    const names = files.map(({ name }) => name);
    const [first] = names;
    const more = names.length === 1 ? "" : ` and ${names.length - 1} more of its files`;
    const text = `this node cannot read the sessions in ${path}/${first}${more}: ${reason}`;
    return { code: "disk_unread", text, about: names };
  });
}

function damageWarning(path: string, { name, faults }: FileReport): Warning {
  const text =
    `${path}/${name} had ${faults.damagedBytes} damaged bytes, and the sessions there are lost ` +
    "if no other node has them: look at the device";
  return { code: "disk_damaged", text, about: [name] };
}

/** Whether the file holds data that this node cannot read, so that it must be kept. */
export function isUnread(report: FileReport): boolean {
  return unreadReason(report) !== undefined;
}

/** Returns why a file was not fully read and how to fix that, or undefined if it was read. */
function unreadReason({ blocks, faults, code }: FileReport): string | undefined {
  if (code !== undefined) {
    const isDenied = code === "EACCES" || code === "EPERM";
    const remedy = isDenied ? "give this user read access" : "look at the device";
    return `${remedy} and restart the node, or remove the files (${code})`;
  }
  if (blocks > 0) return undefined;
  if (faults.keylessBytes > 0) {
    const key = hexWord(faults.missingKey);
    const remedy = `add the key ${key} to the key file as open and restart the node`;
    return `${remedy}, or remove the files`;
  }
  if (faults.foreignBytes > 0) {
    return "they belong to another cluster; set another sessions.directory, or remove the files";
  }
  if (faults.newerBytes > 0) return "a later release wrote them; use that one, or remove the files";
  return undefined;
}

/** Whether a file is corrupt. A torn write at the end of a journal is normal after a crash. */
function isDamaged({ name, faults, isWhole }: FileReport): boolean {
  if (faults.damagedBytes > faults.tornBytes) return true;
  return name.endsWith(".snapshot") && !isWhole;
}

/** Whether a new snapshot should replace the file, because it is damaged or uses another key. */
export function needsRewriting(report: FileReport, { fingerprint }: Key): boolean {
  const hasOtherKey = [...report.keys].some((key) => key !== fingerprint);
  return report.code !== undefined || isDamaged(report) || hasOtherKey;
}
