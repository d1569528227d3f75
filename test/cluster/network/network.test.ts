import { strict as assert } from "node:assert";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import type { AckOptions } from "../../../src/client/options.ts";
import { pathFaultWords } from "../../../src/daemon/health/peer-reachability.ts";
import { withoutLongTests } from "../../support/long-tests.ts";
import { type Load, LoadWriter } from "../../support/processes/load-writer.ts";
import { NetworkLab, withoutLab, withoutThrottle } from "../../support/processes/network-lab.ts";
import {
  ProcessCluster,
  type SidecarProcess,
  type Stats,
} from "../../support/processes/sidecar-process.ts";
import { eventually } from "../../support/until.ts";

const skip = withoutLab();
const sessions = 200;
const inFlight = 200;

interface Site {
  readonly lab: NetworkLab;
  readonly cluster: ProcessCluster;
  readonly nodes: readonly SidecarProcess[];
}

/** So many hosts, each with a sidecar that is not started yet. */
async function site(
  t: { after(run: () => Promise<void>): void },
  hosts: number,
  environment: Record<string, string> = {},
): Promise<Site> {
  const lab = new NetworkLab(hosts);
  const cluster = await ProcessCluster.open();
  t.after(async () => {
    await cluster.close();
    lab.remove();
  });
  const nodes = lab.hosts.map(({ address, prefix }, index) =>
    cluster.add(
      `host-${index}`,
      {
        SESSIONCAST_GOSSIP_INTERFACE: address,
        SESSIONCAST_GOSSIP_INSECURE_PLAINTEXT: "true",
        ...environment,
      },
      prefix,
    ),
  );
  return { lab, cluster, nodes };
}

async function startAll({ nodes }: Site): Promise<void> {
  await Promise.all(nodes.map((node) => node.start()));
  for (const node of nodes) {
    await eventually(
      async () => standings(await node.stats(), "up") === nodes.length - 1,
      `${node.node} knows all others`,
    );
  }
}

/** How many peers are in this state, as a node sees them. */
function standings({ peers }: Stats, state: string): number {
  return peers.filter((peer) => peer.state === state).length;
}

/** A node that is short of CPU holds warnings about its network back for a while. */
function warns(node: SidecarProcess, words: string): Promise<void> {
  const isSaid = async () => (await node.stats()).warnings.join().includes(words);
  return eventually(isSaid, `${node.node} warns: ${words}`);
}

async function createSessions(
  node: SidecarProcess,
  count = sessions,
  options: AckOptions = {},
): Promise<void> {
  const client = await node.client();
  for (let from = 0; from < count; from += inFlight) {
    const ids = Array.from({ length: Math.min(inFlight, count - from) }, (_, at) => from + at);
    await Promise.all(
      ids.map((id) => client.create(`load-${id}`, { text: "x".repeat(100) }, options)),
    );
  }
}

/** One writer on each of these nodes, all writing to the same sessions. */
async function load(nodes: readonly SidecarProcess[], options: Load = {}): Promise<LoadWriter[]> {
  const clients = await Promise.all(nodes.map((node) => node.client()));
  return clients.map((client, index) => new LoadWriter(client, `by-${index}`, sessions, options));
}

async function untilWritten(writers: readonly LoadWriter[], writes: number): Promise<void> {
  await eventually(() => writers.every((writer) => writer.writes >= writes), "much is written");
}

/** Equal digests, and every acknowledged write on every node. */
async function demandWhole(
  { cluster, nodes }: Site,
  writers: readonly LoadWriter[],
): Promise<void> {
  for (const writer of writers) await writer.stop();
  await cluster.converged();
  for (const node of nodes) {
    for (const writer of writers) assert.deepEqual(await writer.lackedBy(await node.client()), []);
  }
}

// A node that has missed an awaited write asks its peers before it answers. At 30 % loss their
// answers sometimes come too late, and the node refuses the call, so those writes do not wait.
for (const [percent, ack] of [
  [10, "all"],
  [30, "local"],
] as const) {
  test(`no write with ack "${ack}" is lost at ${percent} % datagram loss`, { skip }, async (t) => {
    const place = await site(t, 3);
    await startAll(place);
    await createSessions(place.nodes[0] as SidecarProcess, sessions, { ack });
    await place.cluster.converged(sessions);
    place.lab.lose(percent);
    const writers = await load(place.nodes, { ack });
    await untilWritten(writers, 3_000);
    await demandWhole(place, writers);
    const asked = await place.nodes[1]?.stats();
    assert((asked?.naks.sequencesAsked ?? 0) > 0, "there was something to repair");
  });
}

test("at 30 % datagram loss, few awaited writes are refused, and no other is lost", {
  skip: skip || withoutLongTests,
}, async (t) => {
  const place = await site(t, 3);
  await startAll(place);
  await createSessions(place.nodes[0] as SidecarProcess);
  await place.cluster.converged(sessions);
  place.lab.lose(30);
  const writers = await load(place.nodes, { ack: "all", mayBeRefused: true });
  for (let writes = 500; writes <= 3_000; writes += 500) await untilWritten(writers, writes);
  for (const writer of writers) await writer.stop();
  // The reads that check the writes could be refused too.
  place.lab.heal();
  await demandWhole(place, writers);
  for (const { refusals, writes } of writers) {
    t.diagnostic(`${refusals} of ${writes} writes were refused`);
    assert(refusals <= writes / 20, `${refusals} of ${writes} writes were refused`);
  }
});

test("a partitioned cluster heals with the writes of both sides", { skip }, async (t) => {
  const place = await site(t, 4);
  await startAll(place);
  const [first, ...others] = place.nodes;
  assert(first);
  await createSessions(first);
  await place.cluster.converged(sessions);
  const writers = await load(place.nodes);
  place.lab.part(place.lab.hosts.slice(0, 2), place.lab.hosts.slice(2));
  for (const node of place.nodes) {
    const down = async () => (await node.stats()).peers.filter(({ state }) => state === "down");
    await eventually(async () => (await down()).length === 2, "the other side is down");
  }
  await untilWritten(writers, Math.max(...writers.map(({ writes }) => writes)) + 1_000);
  place.lab.heal();
  await demandWhole(place, writers);
  assert.equal(others.length, 3);
});

test("a read of an unreachable write fails, and succeeds after the partition heals", {
  skip,
}, async (t) => {
  const place = await site(t, 2);
  await startAll(place);
  const [one, two] = place.nodes;
  assert(one && two);
  const [writer, reader] = [await one.client(), await two.client()];
  place.lab.part(place.lab.hosts.slice(0, 1), place.lab.hosts.slice(1));
  const { stamp, confirmations } = await writer.create("s", { a: 1 }, { ack: 1 });
  assert.equal(confirmations, 0);
  await assert.rejects(reader.get("s", { atLeast: stamp }), { code: "SESSIONCAST_BEHIND" });
  assert.equal(await reader.get("s"), undefined);
  place.lab.heal();
  await place.cluster.converged(1);
  assert.deepEqual((await reader.get("s", { atLeast: stamp }))?.attributes, { a: 1 });
});

test("a peer that only others hear is vouched for, and not down", { skip }, async (t) => {
  const place = await site(t, 3);
  await startAll(place);
  const [one, two] = place.nodes;
  assert(one && two);
  place.lab.part(place.lab.hosts.slice(0, 1), place.lab.hosts.slice(1, 2));
  for (const node of [one, two]) {
    await eventually(
      async () => standings(await node.stats(), "vouched") === 1,
      `${node.node} hears that the other lives`,
    );
  }
  await (await one.client()).set("s", { a: 1 });
  await place.cluster.converged(1);
  place.lab.heal();
  for (const node of [one, two]) {
    await eventually(async () => standings(await node.stats(), "up") === 2, "both are heard again");
    assert.doesNotMatch(node.log, /peer_down/);
  }
});

test("a host that is cut off from several peers detects its isolation", { skip }, async (t) => {
  const place = await site(t, 3);
  await startAll(place);
  const [alone, other] = place.nodes;
  assert(alone && other);
  const cutOff = () => place.lab.part(place.lab.hosts.slice(0, 1), place.lab.hosts.slice(1));
  const heal = () => {
    place.lab.heal();
    return eventually(
      async () => standings(await alone.stats(), "up") === 2,
      "it hears them again",
    );
  };
  cutOff();
  await eventually(async () => standings(await other.stats(), "down") === 1, "others miss it");
  assert.deepEqual(
    (await alone.stats()).peers.map(({ state }) => state),
    ["suspected", "suspected"],
  );
  await heal();
  assert.doesNotMatch(alone.log, /peer_down/);
  // The warning has a partition of its own, since it may come only when the peers count as down.
  cutOff();
  await warns(alone, "no peer is reachable");
  await heal();
  assert.doesNotMatch((await alone.stats()).warnings.join(), /no peer is reachable/);
});

test("a node killed under load comes back with everything", { skip }, async (t) => {
  const place = await site(t, 3);
  await startAll(place);
  const [one, two, three] = place.nodes;
  assert(one && two && three);
  await createSessions(one);
  const writers = await load([one, two]);
  await untilWritten(writers, 500);
  await three.kill("SIGKILL");
  await untilWritten(writers, 1_000);
  await three.start();
  await untilWritten(writers, 2_000);
  await demandWhole(place, writers);
});

test("confirmed writes survive a writer that is cut off under load", { skip }, async (t) => {
  const place = await site(t, 3);
  await startAll(place);
  const [writer, ...survivors] = place.nodes;
  const [host, ...others] = place.lab.hosts;
  assert(writer && host);
  const client = await writer.client();
  const confirmed: string[] = [];
  const write = async (id: string) => {
    const { confirmations = 0 } = await client.create(id, {}, { ack: 1, ackTimeoutMs: 10_000 });
    if (confirmations > 0) confirmed.push(id);
  };
  const load = (name: string) =>
    Array.from({ length: inFlight }, (_, at) => write(`${name}-${at}`));
  for (let burst = 0; burst < 10; burst++) await Promise.all(load(`heard-${burst}`));
  const last = [...load("last")];
  place.lab.part([host], others);
  last.push(...load("unheard"));
  const outcomes = Promise.allSettled(last);
  await eventually(
    async () => ((await writer.stats()).confirmations.asked ?? 0) === 12 * inFlight,
    "all is written there",
  );
  await writer.kill("SIGKILL");
  await outcomes;
  assert(confirmed.length >= 10 * inFlight, "those before were confirmed");
  assert(!confirmed.some((id) => id.startsWith("unheard")), "nobody heard those");
  for (const survivor of survivors) {
    const reader = await survivor.client();
    for (const id of confirmed) assert(await reader.get(id), `${id} is on ${survivor.node}`);
  }
});

test("a node frozen under load catches up when it thaws", { skip }, async (t) => {
  const place = await site(t, 3);
  await startAll(place);
  const [one, two, three] = place.nodes;
  assert(one && two && three);
  await createSessions(one);
  await place.cluster.converged(sessions);
  const writers = await load([one, two]);
  three.signal("SIGSTOP");
  await pause(5_000);
  three.signal("SIGCONT");
  await demandWhole(place, writers);
});

test("a node joins 100 000 sessions under load", { skip: skip || withoutLongTests }, async (t) => {
  const place = await site(t, 2);
  const [one, two] = place.nodes;
  assert(one && two);
  await one.start();
  await createSessions(one, 100_000);
  const writers = await load([one]);
  await two.start();
  await demandWhole(place, writers);
  assert.equal((await two.stats()).sessions.count, 100_000);
});

test("a host that multicast does not reach gets copies, and says why", { skip }, async (t) => {
  const place = await site(t, 3);
  await startAll(place);
  const [one, two, three] = place.nodes;
  const [, , host] = place.lab.hosts;
  assert(one && two && three && host);
  await createSessions(one);
  place.lab.deafen(host);
  // Of the first peer that is missed it thinks for a moment that it is that one's fault.
  await eventually(async () => {
    const { peers } = await three.stats();
    const stopped = peers.filter(
      ({ multicast, multicastFault }) =>
        multicast === false && multicastFault === pathFaultWords.stopped,
    );
    return stopped.length === 2;
  }, "it knows that it is deaf, and that it was not before");
  await warns(three, pathFaultWords.stopped);
  const { copiesSent = 0 } = (await one.stats()).paths;
  const writers = await load(place.nodes);
  await untilWritten(writers, 1_000);
  await demandWhole(place, writers);
  const stats = await one.stats();
  assert((stats.paths.copiesSent ?? 0) > copiesSent, "copies went out");
});

test("a firewall needs only one open port", { skip: skip || withoutLongTests }, async (t) => {
  const place = await site(t, 3);
  const [first, walled] = place.nodes;
  assert(first && walled);
  for (const host of place.lab.hosts) place.lab.admitOnly(place.cluster.port, host);
  await startAll(place);
  await createSessions(first);
  await place.cluster.converged(sessions);
  for (const { warnings } of await Promise.all(place.nodes.map((node) => node.stats()))) {
    assert.doesNotMatch(warnings.join(), /UDP port/);
  }
  // It has the address of the start before, which peers still take for up.
  for (let count = 0; count < 5; count++) {
    await walled.kill("SIGKILL");
    await walled.start();
    assert.equal((await walled.stats()).sessions.count, sessions);
  }
  await place.cluster.converged(sessions);
});

test("a second node of a host names the port that it needs", { skip }, async (t) => {
  const place = await site(t, 1);
  const [host] = place.lab.hosts;
  assert(host);
  const environment = {
    SESSIONCAST_GOSSIP_INTERFACE: host.interface,
    SESSIONCAST_GOSSIP_INSECURE_PLAINTEXT: "true",
  };
  place.cluster.add("second", environment, host.prefix);
  for (const node of place.cluster.nodes) await node.start();
  await place.cluster.converged();
  const [first, second] = await Promise.all(place.cluster.nodes.map((node) => node.stats()));
  assert.equal(first?.datagrams.address, `${host.address}:${place.cluster.port}`);
  assert.equal(second?.datagrams.address, `${host.address}:${place.cluster.port + 1}`);
  assert.doesNotMatch(first.warnings.join(), /UDP port/);
  assert.match(second.warnings.join(), new RegExp(`this node has ${place.cluster.port + 1}`));
});

const byName = { SESSIONCAST_GOSSIP_INTERFACE: "eth0" };
const byIpv6 = { ...byName, SESSIONCAST_GOSSIP_GROUP: "ff15::5343" };
const families = [
  { family: "IPv4", environment: byName, at: (host: number) => `198.18.83.${host}`, bits: 24 },
  { family: "IPv6", environment: byIpv6, at: (host: number) => `fd00:5343::${host}`, bits: 64 },
];

/** Resolves when each node sees all others up, and these at these addresses. */
async function untilMet({ nodes }: Site, moved: ReadonlyMap<SidecarProcess, string>) {
  for (const node of nodes) {
    await eventually(async () => {
      const { peers } = await node.stats();
      const up = peers.filter(({ state }) => state === "up");
      return (
        up.length === nodes.length - 1 &&
        up.every(({ node: name, address }) => {
          const wanted = [...moved].find(([one]) => one.node === name)?.[1];
          return wanted === undefined || address.includes(wanted);
        })
      );
    }, `${node.node} sees all others up:\n${node.log}`);
  }
}

for (const { family, environment, at, bits } of families) {
  test(`nodes whose addresses change are heard again, over ${family}`, { skip }, async (t) => {
    const place = await site(t, 3, environment);
    // An address that changes behind a firewall is no other case.
    for (const host of place.lab.hosts) place.lab.admitOnly(place.cluster.port, host);
    await startAll(place);
    await createSessions(place.nodes[0] as SidecarProcess);
    await place.cluster.converged(sessions);
    const writers = await load(place.nodes);
    const moved = new Map<SidecarProcess, string>();
    for (const together of [[0], [1, 2]]) {
      for (const index of together) {
        const [node, host] = [place.nodes[index], place.lab.hosts[index]];
        assert(node && host);
        moved.set(node, at(51 + index));
        place.lab.renumber(host, `${at(51 + index)}/${bits}`);
      }
      await untilMet(place, moved);
    }
    await demandWhole(place, writers);
    for (const { log } of place.nodes) {
      assert.equal(log.match(/ network_changed /g)?.length, 1, log);
      assert.doesNotMatch(log, /peer_restarted|network_lost/);
    }
  });

  test(`a node takes up an address that comes late, over ${family}`, { skip }, async (t) => {
    const place = await site(t, 2, environment);
    await startAll(place);
    const [node] = place.nodes;
    const [host] = place.lab.hosts;
    assert(node && host);
    place.lab.unnumber(host);
    const sign = family === "IPv4" ? " network_lost " : " network_changed address=[fe80:";
    await eventually(() => node.log.includes(sign), "the node sees that its address is gone");
    await (await node.client()).create("meanwhile", { a: 1 });
    place.lab.renumber(host, `${at(51)}/${bits}`);
    await untilMet(place, new Map([[node, at(51)]]));
    await place.cluster.converged(1);
  });
}

test("a recreated interface with the same name is used again", { skip }, async (t) => {
  const place = await site(t, 3, byName);
  await startAll(place);
  const [node, other] = place.nodes;
  const [host] = place.lab.hosts;
  assert(node && other && host);
  // Mostly too fast to be missed: then only its number tells.
  place.lab.unplug(host);
  place.lab.plug(host);
  await eventually(() => node.log.includes("network_changed"), "the node sees it");
  await untilMet(place, new Map());
  await (await other.client()).create("after", { a: 1 });
  await place.cluster.converged(1);
  const hearsAll = async () => (await node.stats()).peers.every(({ multicast }) => multicast);
  await eventually(hearsAll, "multicast arrives again");
});

test("a node without its interface serves, says so once, and comes back", { skip }, async (t) => {
  const place = await site(t, 3, byName);
  await startAll(place);
  const [node, other] = place.nodes;
  const [host] = place.lab.hosts;
  assert(node && other && host);
  place.lab.unplug(host);
  await warns(node, '"eth0"');
  const before = (await node.stats()).datagrams.sendErrors;
  await (await node.client()).create("here", { a: 1 });
  await (await other.client()).create("there", { a: 1 });
  await eventually(async () => standings(await other.stats(), "down") === 1, "others miss it");
  assert.equal((await node.stats()).datagrams.sendErrors, before, "it sends nothing meanwhile");
  place.lab.plug(host);
  await untilMet(place, new Map());
  await place.cluster.converged(2);
  assert.deepEqual(
    (await node.stats()).warnings.filter((text) => text.includes('"eth0"')),
    [],
  );
  assert.equal(node.log.match(/warn network_lost /g)?.length, 1, node.log);
});

test("a cluster switches to unicast and back, node by node", {
  skip: skip || withoutLongTests,
}, async (t) => {
  const place = await site(t, 3);
  const { cluster, lab } = place;
  const running = lab.hosts.map(() => cluster.add("not-yet"));
  const peers = lab.hosts.map(({ address }) => address).join();
  let written = 0;
  for (const mode of ["multicast", "unicast", "multicast"]) {
    for (const [index, host] of lab.hosts.entries()) {
      await running[index]?.kill();
      const environment = {
        SESSIONCAST_GOSSIP_MODE: mode,
        SESSIONCAST_GOSSIP_PEERS: peers,
        // The first node starts while the listed others are not there yet.
        ...(written === 0 && { SESSIONCAST_GOSSIP_DISCOVERY_MS: "0" }),
        SESSIONCAST_GOSSIP_INTERFACE: host.address,
        SESSIONCAST_GOSSIP_INSECURE_PLAINTEXT: "true",
      };
      const node = await cluster.add(`mode-${index}`, environment, host.prefix).start();
      running[index] = node;
      await (await node.client()).create(`session-${written}`, { mode });
      written += 1;
      await cluster.converged(written);
    }
  }
  // Each write arrives by itself, whoever has which mode.
  const [first, ...others] = running;
  assert(first);
  const ack = { ack: others.length, ackTimeoutMs: 10_000 };
  const { confirmations } = await (await first.client()).create("last", {}, ack);
  assert.equal(confirmations, others.length);
});

test("a receive buffer of 8 KiB loses bursts and no session", { skip }, async (t) => {
  const small = { SESSIONCAST_GOSSIP_RECEIVE_BUFFER_BYTES: "8192" };
  const place = await site(t, 3, small);
  await startAll(place);
  await createSessions(place.nodes[0] as SidecarProcess, 5_000);
  const writers = await load(place.nodes);
  await untilWritten(writers, 3_000);
  await demandWhole(place, writers);
  const stats = await Promise.all(place.nodes.map((node) => node.stats()));
  const asked = stats.reduce((sum, { naks }) => sum + (naks.sequencesAsked ?? 0), 0);
  assert(asked > 0, "bursts were lost");
});

const skipSlow = withoutThrottle();

const skipLong = skipSlow || withoutLongTests;

test("a datagram that the kernel sends late is not corrupted", { skip: skipLong }, async (t) => {
  const place = await site(t, 2);
  await startAll(place);
  const [writer, reader] = place.nodes;
  const [host] = place.lab.hosts;
  assert(writer && reader && host);
  place.lab.throttle(host, "2mbit");
  const client = await writer.client();
  // Sessions are large, so that even a slow machine writes faster than the link sends.
  const text = "x".repeat(1_000);
  let written = 0;
  await eventually(async () => {
    const ids = Array.from({ length: 1_000 }, () => `load-${written++}`);
    await Promise.all(ids.map((id) => client.create(id, { text }, { ack: "all" })));
    return written >= 2_000 && ((await writer.stats()).pacing.backlogPauses ?? 0) > 0;
  }, "the kernel was not always ready");
  await place.cluster.converged(written);
  const { rejected } = (await reader.stats()).datagrams;
  assert.deepEqual(rejected, {});
});
