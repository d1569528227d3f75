import { test } from "node:test";
import { Absences, drawAbsences } from "../workloads/absences.ts";

for (let seed = 1; seed <= 16; seed++) {
  const options = drawAbsences(seed);
  test(`a ${options.story} undoes no logout and loses no save, seed ${seed}`, () =>
    new Absences(options).run());
}
