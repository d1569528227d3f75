/**
 * Problems that are made for real: the log, `doctor` and the metrics call each by one name, and say
 * so when it is mended. The status page shows what `doctor` does.
 */
import { strict as assert } from "node:assert";
import { type TestContext, test } from "node:test";
import { withoutLongTests } from "../../support/long-tests.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { problemsOf } from "../../support/processes/host-warnings.ts";
import { type LabHost, NetworkLab, withoutLab } from "../../support/processes/network-lab.ts";
import { ProcessCluster, type SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { eventually } from "../../support/until.ts";

const skip = withoutLab();

interface Site {
  readonly cluster: ProcessCluster;
  readonly lab: NetworkLab;
  readonly one: SidecarProcess;
  readonly two: SidecarProcess;
  readonly hosts: readonly [LabHost, LabHost];
}

/** Two nodes that know each other, each on a host of its own. */
async function siteOf(t: TestContext): Promise<Site> {
  const lab = new NetworkLab(2);
  const cluster = await ProcessCluster.open();
  t.after(async () => {
    await cluster.close();
    lab.remove();
  });
  const [first, second] = lab.hosts;
  assert(first && second);
  const add = (name: string, { address, prefix }: LabHost) => {
    const environment = {
      SESSIONCAST_GOSSIP_INTERFACE: address,
      SESSIONCAST_GOSSIP_INSECURE_PLAINTEXT: "true",
    };
    return cluster.add(name, environment, prefix);
  };
  const [one, two] = [await add("one", first).start(), await add("two", second).start()];
  return { cluster, lab, one, two, hosts: [first, second] };
}

/** What a node is said to suffer from; plain text is what these tests need. */
async function codesOf({ socket }: SidecarProcess): Promise<string[]> {
  const ending = await runCommand(["doctor", "--json", "--socket", socket]);
  return problemsOf(ending.code, ending.stdout).filter((code) => code !== "plaintext");
}

interface Trouble {
  readonly code: string;
  readonly name: string;
  readonly make: (site: Site) => unknown;
  readonly mend: (site: Site) => unknown;
}

const troubles: readonly Trouble[] = [
  {
    code: "name_taken",
    name: "two nodes have one name",
    make: ({ cluster, hosts: [, second] }) => {
      const environment = {
        SESSIONCAST_NODE: "one",
        SESSIONCAST_GOSSIP_INTERFACE: second.address,
        SESSIONCAST_GOSSIP_INSECURE_PLAINTEXT: "true",
      };
      return cluster.add("three", environment, second.prefix).start();
    },
    mend: ({ cluster }) => cluster.nodes.at(-1)?.kill(),
  },
  {
    code: "multicast_lost",
    name: "multicast does not arrive",
    make: ({ lab, hosts: [first] }) => lab.deafen(first),
    mend: ({ lab }) => lab.heal(),
  },
  {
    code: "multicast_unheard",
    name: "multicast does not get out",
    make: ({ lab, hosts: [, second] }) => lab.deafen(second),
    mend: ({ lab }) => lab.heal(),
  },
  {
    code: "network_lost",
    name: "the interface is gone",
    make: ({ lab, hosts: [first] }) => lab.unplug(first),
    mend: ({ lab, hosts: [first] }) => lab.plug(first),
  },
];

for (const { code, name, make, mend } of troubles) {
  const options = { skip: skip || (/^(?:multicast|name_taken)/.test(code) && withoutLongTests) };
  test(`${name}: all outputs report ${code} until it is fixed`, options, async (t) => {
    const site = await siteOf(t);
    const { one } = site;
    assert.deepEqual(await codesOf(one), []);
    await make(site);
    // The log is awaited first, since each run of doctor costs a process.
    await eventually(() => one.log.includes(` warn ${code} `), `the log tells of ${code}`);
    await eventually(async () => (await codesOf(one)).includes(code), `doctor tells of ${code}`);
    const sample = new RegExp(`^sessioncast_warning\\{code="${code}",.*\\} 1$`, "m");
    const metrics = async () => (await runCommand(["metrics", "--socket", one.socket])).stdout;
    await eventually(async () => sample.test(await metrics()), `the metrics tell of ${code}`);
    await mend(site);
    await eventually(() => one.log.includes(` info ${code}_over `), "the log says that it is over");
    await eventually(async () => (await codesOf(one)).length === 0, "doctor finds nothing");
  });
}

test("a missing sidecar is reported with the same code everywhere", async (t) => {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  const node = await cluster.add("one").start();
  await node.kill("SIGKILL");
  assert.equal((await codesOf(node))[0], "SESSIONCAST_UNAVAILABLE");
  const { stdout } = await runCommand(["metrics", "--socket", node.socket]);
  assert.match(stdout, /^sessioncast_warning\{code="SESSIONCAST_UNAVAILABLE",.*\} 1$/m);
  await node.start();
  assert.deepEqual(await codesOf(node), []);
});
