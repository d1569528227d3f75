import { test } from "node:test";
import { causes, Overload } from "./overload.ts";

for (const [index, cause] of causes.entries()) {
  test(`16 nodes on two cores recover from the overload "${cause}"`, () => {
    new Overload({ seed: index + 5, nodes: 16, isUnicast: index % 2 === 0, cause }).run();
  });
}
