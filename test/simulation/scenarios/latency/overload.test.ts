import { test } from "node:test";
import { withoutLongTests } from "../../../support/long-tests.ts";
import { causes, Overload } from "./overload.ts";

for (const [index, cause] of causes.entries()) {
  const skip = cause !== "neighbour" && withoutLongTests;
  test(`16 nodes on two cores recover from the overload "${cause}"`, { skip }, () => {
    new Overload({ seed: index + 5, nodes: 16, isUnicast: index % 2 === 0, cause }).run();
  });
}
