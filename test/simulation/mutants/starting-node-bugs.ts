import type { PlantedBug } from "./planted-bugs.ts";

const loading = "simulation/scenarios/membership/loading-reads";
const byOwner = "simulation/scenarios/membership/calls-by-owner";

export const startingNodes: readonly PlantedBug[] = [
  {
    name: "starting nodes: any peer's word counts while the disk is read",
    file: "core/reads/fetcher.js",
    find: "fetch.isCovered ||= this.#parts.successors.coversDisk(peer);",
    replace: "fetch.isCovered = true;",
    why: "a peer's old copy undoes a logout that is on the disk",
    test: loading,
  },
  {
    name: "starting nodes: a successor is known by its name alone",
    file: "core/lifecycle/successors.js",
    find: "this.#tags.has(tag)",
    replace: "true",
    why: "a member that has restarted without a disk logs users out",
    test: loading,
  },
  {
    name: "starting nodes: a peer is a successor before it is in sync",
    file: "core/lifecycle/successors.js",
    find: "return !mayKnowLess(peer);",
    replace: "return true;",
    why: "a new node logs users out at the second restart",
    test: loading,
  },
  {
    name: "starting nodes: a boot that has left counts as dead after its restart",
    file: "core/membership/peer-table.js",
    find: 'other.state === "left" ? "left" : "down"',
    replace: '"down"',
    why: "peers answer no fetch of a restarted node for five seconds",
    test: loading,
  },
  {
    name: "starting nodes: the time for reading the disk counts against the peers",
    file: "core/lifecycle/join.js",
    find: "nowMs >= this.#readingMs + limits.joinStalledMs ? sources : []",
    replace: "sources",
    why: "a warning blames the firewall for a slow disk",
    test: loading,
  },
  {
    name: "starting nodes: one that served alone never waits again",
    file: "core/membership/evidence.js",
    find: "agoMs < limits.aloneResumeMsMax + limits.aloneNoteMsMax",
    replace: "true",
    why: "a node that was away for long serves its old disk",
    test: "simulation/scenarios/membership/discovery",
  },
  {
    name: "starting nodes: a fetch gives up while its answer waits in the socket",
    file: "core/reads/fetcher.js",
    find: "!this.#prolong(fetch, nowMs)",
    replace: "true",
    why: "a restart on a busy host fails requests",
    test: loading,
  },
  {
    name: "calls by owner: a full node asks no peer",
    file: "core/reads/owner-search.js",
    find: "store.isIncomplete && !store.isCache)",
    replace: "false)",
    why: "log out everywhere misses evicted sessions",
    test: byOwner,
  },
  {
    name: "calls by owner: a call is complete although no node holds everything",
    file: "core/reads/owner-search.js",
    find: "trusted.some(({ holdsAll }) => holdsAll)",
    replace: "true",
    why: "a call that has missed sessions is reported as complete",
    test: byOwner,
  },
  {
    name: "calls by owner: a failed fetch is skipped",
    file: "core/reads/owner-search.js",
    find: 'hasFailed ? "failed" : ofAnswers',
    replace: "ofAnswers",
    why: "on a busy host, a list lacks sessions and a logout leaves some",
    test: byOwner,
  },
];
