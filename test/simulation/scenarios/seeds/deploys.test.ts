import { test } from "node:test";
import { Deploys, drawDeploy } from "../../workloads/deploys.ts";

for (let seed = 1; seed <= 12; seed++) {
  test(`no visitor notices the deploys of seed ${seed}`, () => new Deploys(drawDeploy(seed)).run());
}
