import { testSeeds } from "./demand-passed.ts";

// Seeds take the seven kinds of impairment in turn.
testSeeds(7, { slow: "any" });
// A peer that no longer hears a node asks it again and again, and echoes an old COMMIT.
testSeeds(44_000_046, { slow: "any" }, 44_000_046);
// With jitter on all links, the reports of a slow peer must not keep confirming each other.
testSeeds(97, {}, 97);
// A conditional command still waits when a lossy node recovers.
testSeeds(7_200_063, { slow: "any" }, 7_200_063);
