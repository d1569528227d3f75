import { strict as assert } from "node:assert";
import { join } from "node:path";
import { test } from "node:test";
import { withoutLongTests } from "../../support/long-tests.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { withoutHostWarnings } from "../../support/processes/host-warnings.ts";
import { ProcessCluster, type SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { eventually } from "../../support/until.ts";

interface Mistake {
  readonly name: string;
  /** Of the second node, whose key file was made on its own host. */
  readonly settings: (ownKey: string, rightKey: string) => Record<string, string>;
  /** What the first node and the second are told. */
  readonly told: readonly [first: RegExp, second: RegExp];
}

const otherCluster = /datagrams from 127\.0\.0\.1 are refused.*--cluster.*checksum/;
const mistakes: readonly Mistake[] = [
  {
    name: "keygen was run on each host",
    settings: (ownKey) => ({ SESSIONCAST_GOSSIP_KEY_FILE: ownKey }),
    told: [otherCluster, otherCluster],
  },
  {
    name: "a node has another --cluster",
    settings: (_, rightKey) => ({
      SESSIONCAST_GOSSIP_KEY_FILE: rightKey,
      SESSIONCAST_CLUSTER: "another",
    }),
    told: [otherCluster, otherCluster],
  },
  {
    name: "a node has no key",
    settings: () => ({ SESSIONCAST_GOSSIP_INSECURE_PLAINTEXT: "true" }),
    told: [/not sealed: start that node with --key-file/, /this node has no key: start it with/],
  },
];

/** The key files of two hosts, made by the command as an operator would. */
async function keygenOnEach({ directory }: ProcessCluster): Promise<[string, string]> {
  const files: [string, string] = [join(directory, "key-one"), join(directory, "key-two")];
  for (const file of files) assert.equal((await runCommand(["keygen", file])).code, 0);
  return files;
}

async function isTold(node: SidecarProcess, words: RegExp): Promise<void> {
  await eventually(
    async () => (await node.stats()).warnings.some((text) => words.test(text)),
    `${node.node} warns: ${words}`,
  );
}

for (const [at, { name, settings, told }] of mistakes.entries()) {
  const skip = at > 0 && withoutLongTests;
  test(`${name}: both nodes warn until it is fixed`, { skip }, async (t) => {
    const cluster = await ProcessCluster.open();
    t.after(() => cluster.close());
    const [rightKey, ownKey] = await keygenOnEach(cluster);
    const right = { SESSIONCAST_GOSSIP_KEY_FILE: rightKey };
    const one = await cluster.add("one", right).start();
    const wrong = await cluster.add("two", settings(ownKey, rightKey)).start();
    await isTold(one, told[0]);
    await isTold(wrong, told[1]);
    const { stdout } = await runCommand(["stats", "--socket", one.socket]);
    const [, count, list = ""] = /; (\d+) warnings?:\n(.*?)\n\n/s.exec(stdout) ?? [];
    const codes = list.match(/(?<=\()\w+(?=\)$)/gm) ?? [];
    assert.deepEqual(
      [Number(count), withoutHostWarnings(codes)],
      [codes.length, ["datagrams_refused"]],
      stdout,
    );
    assert.match(list, /^ {2}datagrams from /m);

    await wrong.kill();
    const two = await cluster.add("two", right).start();
    for (const node of [one, two]) {
      await eventually(async () => {
        const { peers, warningCodes } = await node.stats();
        return (
          peers.some(({ state }) => state === "up") &&
          withoutHostWarnings(warningCodes).length === 0
        );
      }, `${node.node} has a peer and nothing to warn of`);
    }
    await eventually(() => /info datagrams_refused_over/.test(one.log), "the log says so, too");
    assert.equal(one.log.match(/datagrams_refused /g)?.length, 1, one.log);
  });
}

test("the warnings about a node's own settings say what to do", async (t) => {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  const settings = {
    SESSIONCAST_GOSSIP_MODE: "unicast",
    SESSIONCAST_GOSSIP_PEERS: "",
    SESSIONCAST_GOSSIP_FAULT_DROP_RATE: "0.1",
  };
  const node = await cluster.add("alone", settings).start();
  const said = (await node.stats()).warnings.join("\n");
  assert.match(said, /gossip\.peers is empty.*: list the other nodes/);
  assert.match(said, /gossip\.faultDropRate .*: remove that setting/);
});
