/**
 * What each store costs a real app, beside the Redis store that its users would choose.
 *
 * The app's one thread limits a site, so the figure that counts is the CPU of its process. The
 * sides take short turns, and each ratio is of two turns that followed each other.
 */
import { basename, join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { limits } from "../../../src/adapters/limits.ts";
import { ownCheckout } from "../../support/checkout.ts";
import { withoutDelay } from "../../support/processes/network-lab.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { chosen, cpuMicrosOf, markdownTable, median, pipelined, withSpread } from "../measure.ts";
import type { ProfileOrder } from "./app.ts";
import { installPackages, type RunningApp, startApp, startSides } from "./sides.ts";
import { type Page, Visitor } from "./visitors.ts";

export interface StoresOptions {
  readonly stores: readonly string[] | undefined;
  readonly sizes: readonly string[] | undefined;
  readonly rows: readonly string[] | undefined;
  readonly parts: readonly string[] | undefined;
  readonly pairsMin: number;
  /** Scales the number of pages in each turn. */
  readonly share: number;
  /** How long the apps of one store take turns. The first half is their warm-up. */
  readonly storeMs: number;
  /** Other built checkouts, whose stores and sidecars take turns with ours. */
  readonly checkouts: readonly string[];
  /** A folder for a CPU profile of each app's measured turns. */
  readonly profile: string | undefined;
}

/** The pages in a turn of views or saves with small sessions. Slower apps get fewer. */
const stores: Readonly<Record<string, number>> = {
  express: 400,
  fastify: 400,
  koa: 400,
  web: 400,
  hono: 400,
  "react-router": 300,
  unstorage: 400,
  "better-auth": 100,
};

/** With its user, a session has about 0.7 or 10 kB of JSON. */
const sizes = { small: { items: 2, share: 1 }, large: { items: 50, share: 0.5 } };

/** `reload` is a view by a visitor who has just had one, so that a store may skip its renewal. */
const kinds: Readonly<Record<string, Page>> = {
  view: "view",
  save: "save",
  login: "login",
  reload: "view",
};
const usualKinds = ["view", "save", "login"];

const inFlight = 16;
/** A visitor reads a page for this long, so that no store can skip the next renewal. */
const pauseMs = limits.touchNeedlessMsMax + 250;
const delayMs = 1;
/** The pages of a turn between zones, which arrive one by one. */
const lonePages = 10;

/** The visitors of one row in one app, and what their turns have cost. */
class Crowd {
  readonly app: RunningApp;
  readonly samples: Record<"appMicros" | "serverMicros" | "ms", number[]> = {
    appMicros: [],
    serverMicros: [],
    ms: [],
  };
  readonly #kind: string;
  readonly #items: number;
  readonly count: number;
  #visitors: Visitor[] = [];
  #restedAtMs = 0;

  constructor(app: RunningApp, kind: string, items: number, count: number) {
    this.app = app;
    this.#kind = kind;
    this.#items = items;
    this.count = count;
  }

  /** Does what comes before a turn, and is not measured. */
  async prepare(): Promise<void> {
    if (this.#kind === "login" || this.#visitors.length === 0) {
      const arrive = () => new Visitor(this.app.address, this.#items);
      const length = this.#kind === "reload" ? Math.min(inFlight, this.count) : this.count;
      this.#visitors = Array.from({ length }, arrive);
      await this.#visit("guest", length, inFlight);
      if (this.#kind !== "login") await this.#visit("login", length, inFlight);
    }
    if (this.#kind === "view" || this.#kind === "save")
      await sleep(Math.max(0, this.#restedAtMs - performance.now()));
  }

  async takeTurn(parallel: number): Promise<void> {
    const { pid } = this.app.process;
    const before = cpuMicrosOf(pid);
    const times = await this.#visit(kinds[this.#kind] as Page, this.count, parallel);
    this.samples.appMicros.push((cpuMicrosOf(pid) - before) / this.count);
    this.samples.ms.push(median(times));
  }

  async #visit(page: Page, count: number, parallel: number): Promise<number[]> {
    const times: number[] = [];
    await pipelined(count, parallel, async (at) => {
      const beganMs = performance.now();
      await this.#visitors[at % this.#visitors.length]?.visit(page);
      times.push(performance.now() - beganMs);
    });
    this.#restedAtMs = performance.now() + pauseMs;
    return times;
  }
}

interface Row {
  readonly name: string;
  /** One for each app. That of Redis is the last. */
  readonly crowds: readonly Crowd[];
}

function rowsOf(apps: readonly RunningApp[], options: StoresOptions, pages: number): Row[] {
  return chosen(sizes, options.sizes).flatMap(([size, { items, share }]) =>
    chosen(kinds, options.rows ?? usualKinds).map(([kind]) => {
      const shares = options.share * share * (kind === "login" ? 0.25 : 1);
      const count = Math.max(lonePages, Math.round(pages * shares));
      const crowds = apps.map((app) => new Crowd(app, kind, items, count));
      return { name: `${size}, ${kind}`, crowds };
    }),
  );
}

/**
 * The rows take turns too, so that V8 compiles the apps for a mix of pages, as on a real site.
 * Returns how many turns each had.
 */
async function run(rows: readonly Row[], ms: number, turnsMin: number, parallel: number) {
  const serverMicrosOf = ({ app }: Crowd) =>
    app.side.pids.reduce((sum, pid) => sum + cpuMicrosOf(pid), 0);
  const endMs = performance.now() + ms;
  let turns = 0;
  for (; turns < turnsMin || performance.now() < endMs; turns++) {
    for (const { crowds } of rows) {
      await Promise.all(crowds.map((crowd) => crowd.prepare()));
      const before = crowds.map(serverMicrosOf);
      for (const crowd of crowds) await crowd.takeTurn(parallel);
      // Sidecars send their renewals a little later, while the next app has its turn.
      for (const [at, crowd] of crowds.entries())
        crowd.samples.serverMicros.push((serverMicrosOf(crowd) - (before[at] ?? 0)) / crowd.count);
    }
  }
  return turns;
}

type Figure = keyof Crowd["samples"];

interface Part {
  readonly delayMs?: number;
  readonly head: readonly string[];
  /** The first figure gets a ratio. */
  readonly figures: readonly [Figure, ...Figure[]];
  readonly digits: number;
}

const parts: Readonly<Record<string, Part>> = {
  cpu: {
    head: ["CPU for a page", "of the app, µs", "ratio", "of two sidecars : Redis, µs"],
    figures: ["appMicros", "serverMicros"],
    digits: 0,
  },
  zones: { delayMs, head: ["a page between zones", "ms", "ratio"], figures: ["ms"], digits: 1 },
};

/** Returns a line for each side but Redis. The turns before the last `pairs` were the warm-up. */
function linesOf(store: string, { name, crowds }: Row, part: Part, pairs: number): string[][] {
  const redis = crowds.at(-1) as Crowd;
  const of = (crowd: Crowd, figure: Figure) => crowd.samples[figure].slice(-pairs);
  return crowds.slice(0, -1).map((crowd, at) => {
    const [first = "", ...others] = part.figures.map((figure) =>
      [crowd, redis].map((each) => median(of(each, figure)).toFixed(part.digits)).join(" : "),
    );
    const theirs = of(redis, part.figures[0]);
    const ratios = of(crowd, part.figures[0]).map((ours, turn) => ours / (theirs[turn] ?? 0));
    const title = `${store}, ${name}${at === 0 ? "" : ` (${crowd.app.side.name})`}`;
    return [title, first, withSpread(ratios, 2), ...others];
  });
}

async function measure(apps: RunningApp[], store: string, part: Part, options: StoresOptions) {
  const { pairsMin, storeMs, profile } = options;
  const pages = stores[store] ?? 0;
  // The delayed wire is a program, which carries few pages a second.
  const busy = rowsOf(apps, options, part.delayMs ? pages / 8 : pages);
  const rows = part.delayMs ? rowsOf(apps, options, 0) : busy;
  await run(busy, storeMs / 2, 0, inFlight);
  const order = (fileOf: (app: RunningApp) => ProfileOrder) =>
    Promise.all(apps.map((app) => app.process.ask(fileOf(app))));
  if (profile) await order(() => ({}));
  const pairs = await (part.delayMs
    ? run(rows, 0, pairsMin, 1)
    : run(rows, storeMs / 2, pairsMin, inFlight));
  if (profile)
    await order(({ side }) => ({
      file: join(resolve(profile), `${store}-${side.name}.cpuprofile`),
    }));
  return rows.flatMap((row) => linesOf(store, row, part, pairs));
}

export async function benchStores(
  options: StoresOptions,
  print: (line: string) => void,
): Promise<string[][]> {
  const checkouts = {
    sessioncast: ownCheckout,
    ...Object.fromEntries(options.checkouts.map((folder) => [basename(folder), resolve(folder)])),
  };
  const results: string[][] = [];
  for (const [name, part] of chosen(parts, options.parts)) {
    const lack = withoutRedis() || (part.delayMs !== undefined && withoutDelay());
    if (lack) {
      print(`${name} is not measured: ${lack}`);
      continue;
    }
    await using ofPart = new AsyncDisposableStack();
    const packages = installPackages(ofPart);
    const sides = await startSides(ofPart, checkouts, part.delayMs);
    print(markdownTable(part.head, []));
    for (const [store] of chosen(stores, options.stores)) {
      await using ofStore = new AsyncDisposableStack();
      const starts = sides.map((side) => startApp(ofStore, side, { store, packages }));
      const lines = await measure(await Promise.all(starts), store, part, options);
      for (const cells of lines) print(`| ${cells.join(" | ")} |`);
      results.push(...lines);
    }
  }
  return results;
}
