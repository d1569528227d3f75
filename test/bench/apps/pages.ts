import { resolve } from "node:path";
import { ownCheckout } from "../../support/checkout.ts";
import { withoutLab } from "../../support/processes/network-lab.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { median, round, withSpread } from "../measure.ts";
import { libraries } from "./pages-libraries.ts";
import { type Run, Site } from "./pages-sites.ts";

export interface PagesOptions {
  /** Undefined: all of them. */
  readonly libraries: readonly string[] | undefined;
  readonly sizes: readonly number[];
  readonly savesEvery: readonly number[];
  readonly pairs: number;
  readonly sliceMs: number;
  readonly warmUpPages: number;
  readonly sessionsMax: number;
  /** Another built checkout, whose sidecars run in turns with ours. */
  readonly checkout: string | undefined;
  /** Sidecars that keep their sessions on disk run in turns with the others. */
  readonly disks: boolean;
}

interface Subject {
  readonly name: string;
  readonly site: Site;
}

/** Costs are those of one page. */
interface Figures {
  readonly subject: string;
  readonly pagesPerSecond: number;
  /** The median of the ratios to Redis of runs that followed each other. */
  readonly ratio: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly loneP50Ms: number;
  readonly loneP99Ms: number;
  readonly serverMicros: number;
  readonly appMicros: number;
  readonly networkBytes: number;
}

interface PagesResult extends Figures {
  readonly library: string;
  readonly bytes: number;
  readonly savesEvery: number;
}

const inFlight = 64;
const sessionsBytesMax = 32 * 1_024 * 1_024;

/**
 * The pages of an app as its session library serves them, on hosts with an MTU of 1500: two sealed
 * sidecars, and Redis with a replica, in turns.
 *
 * CPU limits the result. The app's Redis client sends its next batch only when the last is answered, so
 * the times of the app, the sidecar and its peer add up. The time is spread over parsing, merging, making differences, sealing and
 * system calls. A value that changes throughout is sent whole, and then datagrams are the limit:
 * Node seals and sends each by itself, where TCP hands the kernel many segments at once. Holding
 * writes back until the last ones are confirmed (Nagle's algorithm) gains nothing that can be
 * measured.
 */
export async function benchPages(
  options: PagesOptions,
  print: (line: string) => void,
): Promise<PagesResult[]> {
  const missing = withoutRedis() || withoutLab();
  if (missing !== false) {
    print(`skipped: ${missing}`);
    return [];
  }
  const subjects: Subject[] = [];
  const add = (name: string) => {
    const site = new Site();
    subjects.push({ name, site });
    return site;
  };
  try {
    await add("Redis").withRedis();
    await add("sessioncast").withSidecars(ownCheckout);
    if (options.disks) await add("with disks").withSidecars(ownCheckout, true);
    if (options.checkout !== undefined)
      await add("checkout").withSidecars(resolve(options.checkout));
    const results: PagesResult[] = [];
    for (const library of options.libraries ?? Object.keys(libraries)) {
      await warmUp(subjects, library, options);
      for (const bytes of options.sizes) {
        const sessions = Math.min(options.sessionsMax, Math.ceil(sessionsBytesMax / bytes));
        for (const { site } of subjects) await site.logIn({ library, bytes, sessions });
        for (const savesEvery of options.savesEvery) {
          print(`${library}, ${bytes} bytes, 1 page in ${savesEvery} saves`);
          const all = await inTurns(subjects, savesEvery, options, print);
          results.push(...all.map((figures) => ({ library, bytes, savesEvery, ...figures })));
        }
      }
    }
    return results;
  } finally {
    for (const { site } of subjects) await site.close();
  }
}

/** Node needs some ten thousand pages to compile what they run. */
async function warmUp(
  subjects: readonly Subject[],
  library: string,
  { sliceMs, warmUpPages }: PagesOptions,
): Promise<void> {
  for (const { site } of subjects) {
    await site.logIn({ library, bytes: 2_048, sessions: 2 * inFlight });
    for (let pages = 0; pages < warmUpPages;) {
      pages += (await site.run({ savesEvery: 2, inFlight, durationMs: sliceMs })).pages;
    }
  }
}

async function inTurns(
  subjects: readonly Subject[],
  savesEvery: number,
  { pairs, sliceMs }: PagesOptions,
  print: (line: string) => void,
): Promise<Figures[]> {
  const busy = { savesEvery, inFlight, durationMs: sliceMs };
  for (const { site } of subjects) await site.run(busy);
  const runs = subjects.map((): Run[] => []);
  for (let pair = 0; pair < pairs; pair++) {
    for (const [at, { site }] of subjects.entries()) runs[at]?.push(await site.run(busy));
  }
  const rateOf = ({ pages, elapsedMs }: Run) => (1_000 * pages) / elapsedMs;
  const all: Figures[] = [];
  for (const [at, { name, site }] of subjects.entries()) {
    const own = runs[at] ?? [];
    const lone = await site.run({ ...busy, inFlight: 1, durationMs: sliceMs / 4 });
    const ratios = own.map((run, pair) => rateOf(run) / rateOf(runs[0]?.[pair] ?? run));
    const perPage = (cost: keyof Run) => median(own.map((run) => run[cost] / run.pages));
    const figures = {
      subject: name,
      pagesPerSecond: Math.round(median(own.map(rateOf))),
      ratio: round(median(ratios), 2),
      p50Ms: round(median(own.map(({ p50Ms }) => p50Ms)), 2),
      p99Ms: round(median(own.map(({ p99Ms }) => p99Ms)), 2),
      loneP50Ms: round(lone.p50Ms, 3),
      loneP99Ms: round(lone.p99Ms, 3),
      serverMicros: round(perPage("serverMicros")),
      appMicros: round(perPage("appMicros")),
      networkBytes: Math.round(perPage("networkBytes")),
    };
    print(lineOf(figures, ratios));
    all.push(figures);
  }
  return all;
}

function lineOf(figures: Figures, ratios: readonly number[]): string {
  const parts = [
    `${figures.pagesPerSecond} pages/s, ${withSpread(ratios, 2)} of Redis`,
    `p50, p99 ${figures.p50Ms}, ${figures.p99Ms} ms, alone ${figures.loneP50Ms}, ${figures.loneP99Ms}`,
    `CPU of servers ${figures.serverMicros}, of app ${figures.appMicros} us`,
    `${figures.networkBytes} bytes`,
  ];
  return `  ${figures.subject.padEnd(12)}${parts.join("; ")}`;
}
