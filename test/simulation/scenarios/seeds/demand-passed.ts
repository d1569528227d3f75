import { strict as assert } from "node:assert";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { withoutLongTests } from "../../../support/long-tests.ts";
import { seedsPerVerdict, type Tally, whyUnproven } from "../../judges/tally.ts";
import { impairments, type Wishes } from "../../options.ts";
import { runSeed } from "../../run.ts";

/** Without the long tests, only the seeds up to this one run. Each kind of slow node needs a seed. */
const shortRunSeedsOf = ({ slow }: Wishes) => (slow ? impairments.length : 4);

/** Runs the seeds `from` to `upTo`. A failure names the broken rule, and how to see it again. */
export function testSeeds(upTo: number, wishes: Wishes = {}, from = 1): void {
  const shortRunSeeds = shortRunSeedsOf(wishes);
  const skip = from > shortRunSeeds && withoutLongTests;
  const to = withoutLongTests && !skip ? Math.min(upTo, shortRunSeeds) : upTo;
  const flags = Object.entries(wishes)
    .map(([name, value]) => (value === true ? ` --${name}` : ` --${name} ${value}`))
    .join("");
  for (let first = from; first <= to; first += seedsPerVerdict) {
    const last = Math.min(to, first + seedsPerVerdict - 1);
    test(`seeds ${first} to ${last}${flags} keep every promise`, { skip }, async () => {
      const tallies: Tally[] = [];
      for (let seed = first; seed <= last; seed++) {
        const { failure, statistics } = runSeed(seed, wishes);
        const replay = `npm run sim -- --seed ${seed}${flags}`;
        assert(failure === undefined, `${failure?.rule}: ${failure?.detail}\nreplay: ${replay}`);
        tallies.push(statistics.judged);
        // Earlier results are reported only when the event loop goes round.
        await turn();
      }
      assert.equal(whyUnproven(tallies, wishes), undefined);
    });
  }
}
