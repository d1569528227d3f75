/** What users notice when one of three servers fails. Timeouts decide the result, and CPU does not. */
import { strict as assert } from "node:assert";
import { writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { preparePhp } from "../../cluster/redis-apps/php-app.ts";
import { tomcat } from "../../cluster/redis-apps/tomcat-app.ts";
import { type LabHost, NetworkLab, withoutLab } from "../../support/processes/network-lab.ts";
import { NodeProcess } from "../../support/processes/node-process.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { chosen, markdownTable, median, withSpread } from "../measure.ts";
import { chartOf } from "./chart.ts";
import { type History, type Outcome, outcomeOf } from "./outcome.ts";
import { appPort, type Site } from "./stores.ts";
import { type Subject, subjects } from "./subjects.ts";
import type { Order, UsersSettings } from "./users.ts";

export interface FailoverOptions {
  readonly rows: readonly string[] | undefined;
  readonly faults: readonly string[];
  readonly repeats: number;
  /** So many runs go side by side, each in a network of its own. */
  readonly parallel: number;
  /** Users browse for so long after the fault, and again after a partition has healed. */
  readonly faultMs: number;
  readonly warmUpSaves: number;
  /** The file for the chart of the first fault. */
  readonly chart: string | undefined;
  readonly checkout: string | undefined;
}

interface Fault {
  readonly title: string;
  readonly signal?: NodeJS.Signals;
  readonly cutsNetwork?: boolean;
  readonly heals?: boolean;
}

const faults: Readonly<Record<string, Fault>> = {
  crash: { title: "one of three servers crashes", signal: "SIGKILL" },
  silent: { title: "one of three servers goes silent", signal: "SIGSTOP", cutsNetwork: true },
  partition: { title: "one of three servers is cut off", cutsNetwork: true, heals: true },
  none: { title: "nothing fails" },
};

export interface Row {
  readonly name: string;
  readonly subject: Subject;
  readonly fault: Fault;
  readonly runs: Outcome[];
}

const usersProgram = fileURLToPath(new URL("./users.ts", import.meta.url));

/** Starts the servers and the users of one run, and returns the function that measures it. */
async function prepare(row: Row, options: FailoverOptions, closers: Site["closers"]) {
  const { subject, fault } = row;
  const lab = new NetworkLab(4);
  closers.push(() => lab.remove());
  const [victim, second, third, balancer] = lab.hosts as [LabHost, LabHost, LabHost, LabHost];
  const servers = [victim, second, third];
  if (subject.isTomcat) for (const host of servers) lab.routeMulticast(host);
  const leader = subject.victim === "replica" || subject.victim === "other node" ? second : victim;
  const bin = options.checkout && resolve(options.checkout, "bin/sessioncast.js");
  const leads = await subject.start({ servers, leader, bin, closers });
  const settings: UsersSettings = {
    urls: servers.map(({ address }) => `http://${address}:${appPort}`),
    hasLogin: subject.isTomcat === true,
    warmUpSaves: options.warmUpSaves,
  };
  const users = await NodeProcess.start(
    usersProgram,
    [JSON.stringify(settings)],
    {},
    balancer.prefix,
  );
  closers.push(() => users.process.kill());
  const tell = (order: Order) => users.process.ask<History[]>(order);

  return async () => {
    await tell({ to: "browse" });
    // The fault must not always meet the heartbeats in the same phase.
    await sleep(3_000 + 1_000 * Math.random());
    assert((await leads?.()) !== false, "the leader changed before the fault");
    const pids = lab.processesOf(victim);
    await tell({ to: "fail", pids, ...(fault.signal && { signal: fault.signal }) });
    if (fault.cutsNetwork) lab.part([victim], [second, third]);
    await sleep(options.faultMs);
    if (fault.heals) {
      lab.heal();
      await sleep(options.faultMs);
    }
    const outcome = outcomeOf(await tell({ to: "finish" }));
    if (subject === subjects.control) checkControl(outcome);
    row.runs.push(outcome);
  };
}

/** Without replication, exactly the saves that the dead server has acknowledged are lost. */
function checkControl({ saves, lostSticky, lostRoaming }: Outcome): void {
  const doomed = saves.filter(({ server, isAcknowledged }) => server === 0 && isAcknowledged);
  assert(doomed.length > 0, "the dead server has acknowledged saves");
  assert.equal(lostSticky + lostRoaming, doomed.length, "the count of lost saves is wrong");
}

/** No run is measured while another starts. One that breaks fails the bench, but spares the others. */
async function runTogether(rows: readonly Row[], options: FailoverOptions): Promise<void> {
  const closers: Site["closers"] = [];
  const report = (row: Row | undefined) => (error: unknown) => {
    process.stderr.write(`not measured: ${row?.name}, ${row?.fault.title}: ${error}\n`);
    process.exitCode = 1;
  };
  const runs = await Promise.all(
    rows.map((row) => prepare(row, options, closers).catch(report(row))),
  );
  await Promise.all(runs.map((measure, at) => measure?.().catch(report(rows[at]))));
  for (const close of closers.reverse()) await close();
}

function cellsOf({ subject, runs }: Row): string[] {
  const sum = (of: (run: Outcome) => number) => runs.reduce((all, run) => all + of(run), 0);
  const pauses = runs.map(({ pauseMs }) => pauseMs / 1_000);
  const diverged = sum((run) => run.diverged.length);
  const lost = `${sum((run) => run.lostSticky)} : ${sum((run) => run.lostRoaming)}`;
  return [
    subject.title,
    subject.victim ?? "any",
    median(runs.map(({ usualMs }) => usualMs)).toFixed(1),
    runs.length > 1 ? withSpread(pauses, 2) : median(pauses).toFixed(2),
    `${sum((run) => run.failed)} of ${sum((run) => run.saves.length)}`,
    diverged > 0 ? `${lost}, and ${diverged} sessions differ` : lost,
  ];
}

const columns = [
  "its role",
  "median before, ms",
  "longest pause, s",
  "failed requests",
  "lost saves, sticky : roaming",
];

export async function benchFailover(options: FailoverOptions, print: (line: string) => void) {
  const [wanted, planned] = [chosen(subjects, options.rows), chosen(faults, options.faults)];
  const lack = withoutLab() || withoutRedis();
  const noTomcat = !lack && wanted.some(([, { isTomcat }]) => isTomcat) && tomcat.prepare();
  const noPhp = !lack && wanted.some(([, { isPhp }]) => isPhp) && preparePhp();
  for (const reason of [lack, noTomcat, noPhp]) if (reason) print(`not measured: ${reason}`);
  const results: Row[] = [];
  for (const [kind, fault] of lack ? [] : planned) {
    const rows = wanted
      .filter(([, { soleFault = kind, isTomcat }]) => soleFault === kind && !(isTomcat && noTomcat))
      .filter(([, { isPhp }]) => !(isPhp && noPhp))
      .map(([name, subject]): Row => ({ name, subject, fault, runs: [] }));
    // A JVM that compiles would disturb the other rows.
    for (const isTomcat of [undefined, true]) {
      const alike = rows.filter(({ subject }) => subject.isTomcat === isTomcat);
      const queue = Array.from({ length: options.repeats }, () => alike).flat();
      while (queue.length > 0)
        await runTogether(queue.splice(0, Math.max(1, options.parallel || 1)), options);
    }
    const measured = rows.filter(({ runs }) => runs.length > 0);
    print(markdownTable([fault.title, ...columns], measured.map(cellsOf)));
    if (options.chart && results.length === 0) writeFileSync(options.chart, chartOf(measured));
    results.push(...measured);
  }
  return results;
}
