import { codeOf } from "../../../base/error-code.ts";
import { printable } from "../../../base/shown-text.ts";
import type { LoadedConfiguration } from "../../../configuration/configuration.ts";
import type { Stats } from "../../../daemon/stats/stats.ts";
import { describeBacking } from "../../../monitor/backing-figures.ts";
import { presentPeers, upPeers } from "../../../monitor/present-peers.ts";
import {
  askReport,
  type Problem,
  problemOf,
  problemOfError,
  remarksIn,
} from "../../../monitor/problems.ts";
import { isHeldWithoutAnswer, isServiceDown } from "../../../monitor/remedies.ts";
import { askSurvey } from "../../operator-requests.ts";
import { count } from "../../output/format.ts";
import { formatHeading } from "../../output/overview.ts";
import { isTransient } from "../../output/report-error.ts";
import { wrap } from "../../output/table.ts";
import { terminalColumns } from "../../output/terminal.ts";
import type { NextStart } from "../../service/next-start.ts";
import { readStats } from "../../sidecar-client.ts";
import { compareSettings } from "./differing-settings.ts";
import { flushRemarks, unruledRemarks } from "./key-remarks.ts";
import { examinePeers } from "./peer-problems.ts";

export interface Examination {
  /** The sidecar's state, or "unknown" if it does not respond. */
  readonly state: string;
  readonly node?: string;
  readonly cluster?: string;
  readonly problems: readonly Problem[];
  /** Facts that are not problems but may surprise the user. */
  readonly remarks: readonly string[];
}

/** Examines the service's node and its next start. Returns undefined if no service is meant. */
export async function examineService(
  check: () => Promise<NextStart | undefined>,
): Promise<Examination | undefined> {
  // A user who may not read the settings can still ask the node.
  const next = await check().catch((error: unknown) => ({
    loaded: undefined,
    findings: [],
    remarks: [`The service's next start was not checked: ${problemOfError(error).text}.`],
  }));
  if (next === undefined) return undefined;
  const found = await examine(async () => undefined, next.loaded?.configuration.local.socket);
  return {
    ...found,
    problems: [...next.findings.map(problemOf), ...found.problems],
    remarks: [...found.remarks, ...next.remarks],
  };
}

/**
 * Asks the running node for its problems. If none is running, checks whether one could start with
 * this configuration.
 */
export async function examine(
  load: () => Promise<LoadedConfiguration | undefined>,
  givenSocket: string | undefined,
): Promise<Examination> {
  const problems: Problem[] = [];
  const loaded = await load().catch((error: unknown) => {
    problems.push(problemOfError(error));
    return undefined;
  });
  const socket = (loaded?.configuration.local.socket ?? givenSocket) || undefined;
  let absence: Error | undefined;
  const report = await askReport(() =>
    readStats(socket).catch((error: unknown) => {
      // Without a system error code, a sidecar is listening but is suspended or busy.
      if (isTransient(error) && codeOf(error.cause) !== undefined) absence = error;
      throw error;
    }),
  );
  problems.unshift(...report.problems);
  const { stats } = report;
  if (stats !== undefined) {
    const { node, cluster, state } = stats;
    const ofPeers = await examinePeers(socket, stats);
    problems.push(...remarksIn(stats), ...ofPeers.problems);
    const remarks = [...remarksOn(stats), ...ofPeers.remarks, ...unconfirmedRemarks(stats)];
    const harmless = isTrial(stats)
      ? problems.filter(({ code }) => trialWarnings.includes(code))
      : [];
    if (stats.backing !== undefined)
      remarks.push(`Its backing store is ${describeBacking(stats.backing)}.`);
    // The stats socket refuses the request, and is meant to show less.
    const survey = await askSurvey(socket).catch(() => undefined);
    const ofSettings = compareSettings(stats, survey, ofPeers);
    problems.push(...ofSettings.problems);
    remarks.push(...ofSettings.remarks, ...flushRemarks(survey?.flush));
    remarks.push(...unruledRemarks(survey?.forms));
    return withRemarksApart({
      state,
      node,
      cluster,
      problems: problems.filter((problem) => !harmless.includes(problem)),
      remarks: [...remarks, ...harmless.map(({ text }) => `Before you add a server: ${text}`)],
    });
  }
  const unchecked = { state: "unknown", problems, remarks: [] };
  if (absence === undefined || loaded === undefined) return unchecked;
  // A check would take the socket that systemd holds for that of another sidecar.
  if (isHeldWithoutAnswer(absence)) return unchecked;
  const own = loaded.entries.filter(({ origin }) => origin !== "default").map(({ key }) => key);
  // The service has its own settings, so findings about the defaults would mislead.
  if (own.length === 0 && isServiceDown(absence)) return unchecked;
  const { checkStart } = await import("../../../daemon/start-check.ts");
  const findings = await checkStart(loaded);
  problems.push(...findings.map(problemOf));
  const isStartable = !findings.some(({ code }) => code.startsWith("E_"));
  const remarks = isStartable ? ["Nothing prevents a sidecar from starting."] : [];
  return withRemarksApart({
    state: "unknown",
    problems,
    remarks: [...remarks, settingsRemark(own)],
  });
}

function withRemarksApart(found: Examination): Examination {
  const harmless = found.problems.filter(({ severity }) => severity === "remark");
  return {
    ...found,
    problems: found.problems.filter((problem) => !harmless.includes(problem)),
    remarks: [...found.remarks, ...harmless.map(({ text, code }) => `Remark: ${text} (${code})`)],
  };
}

function settingsRemark(own: readonly string[]): string {
  const settings = own.length === 0 ? "the defaults" : `your ${own.join(", ")}`;
  return (
    `Checked with ${settings}, as the current user. A service has its own settings and user: ` +
    "journalctl --unit sessioncast shows why it exited."
  );
}

/** A developer's first sidecar cannot avoid these warnings. */
const trialWarnings = ["no_key", "receive_buffer_small"];

function isTrial(stats: Stats): boolean {
  return isOnLoopback(stats) && presentPeers(stats).length === 0;
}

function isOnLoopback({ datagrams }: Stats): boolean {
  return /^(?:127\.|\[::1\])/.test(String(datagrams.address));
}

function remarksOn(stats: Stats): string[] {
  const up = upPeers(stats).length;
  if (up > 0) return [`It has ${count(up, "peer")}.`];
  return [
    isOnLoopback(stats)
      ? "It has no peers. On loopback, only sidecars on this machine can find it (see --interface)."
      : "It has no peers.",
  ];
}

function unconfirmedRemarks({ consistency }: Stats): string[] {
  const { writes, unconfirmed } = consistency;
  if (unconfirmed === 0) return [];
  const all = count(writes, "write");
  return [`Since startup, ${unconfirmed} of ${all} returned before every peer had confirmed.`];
}

export function formatExamination(found: Examination): string {
  const { problems, remarks, node, cluster = "", state } = found;
  const heading =
    node === undefined ? [] : [formatHeading({ node, cluster, state }, problems.length, "problem")];
  const listed = problems.map(({ text, code }, at) => `${at + 1}. ${text} (${code})`);
  const gap = listed.length === 0 || remarks.length === 0 ? [] : [""];
  const lines = [...heading, ...listed, ...gap, ...remarks].map(printable);
  return lines.flatMap((line) => wrap(line, terminalColumns())).join("\n");
}
