import assert from "node:assert/strict";
import { test } from "node:test";
import { joinText, parseJoinFile } from "../../../src/cli/commands/setup/join-file.ts";
import { isOutdated, retiredKeys } from "../../../src/cli/commands/setup/key-history.ts";
import { addKey, newKeyFile, retireKey, useKey } from "../../../src/keys/key-file-edit.ts";

const first = newKeyFile();

/** Returns the key file after each of the three steps. */
function rotation(text: string, old: string) {
  const { text: added, fingerprint } = addKey(text, "key");
  const used = useKey(added, "key", fingerprint).text;
  return { texts: [added, used, retireKey(used, "key", old).text], fingerprint };
}

const second = rotation(first.text, first.fingerprint);
const third = rotation(second.texts[2] ?? "", second.fingerprint);
const stages = [first.text, ...second.texts, ...third.texts];

const ofRelease5 = `${first.text}
SESSIONCAST_CLUSTER=site-35a119
SESSIONCAST_GOSSIP_MODE=unicast
SESSIONCAST_GOSSIP_PEERS=app-1,app-2
SESSIONCAST_GOSSIP_GROUP=239.255.83.67
SESSIONCAST_GOSSIP_PORT=45883
SESSIONCAST_GOSSIP_TTL=1
`;

test("a join file of release 0.5.0 is read, chooses nothing, and is written as it was", () => {
  const joinFile = parseJoinFile(ofRelease5, "join");
  assert.equal(joinFile.keyText, first.text);
  assert.equal(joinFile.settings["gossip.peers"], "app-1,app-2");
  assert.deepEqual(new Set(Object.values(joinFile.choices)), new Set([undefined]));
  assert.equal(joinText(joinFile), ofRelease5);
});

test("choices and retired keys are read as they were written", () => {
  const choices = { appUser: "www-data,shop", redisSocket: true, redisPort: "6380", disk: false };
  const joinFile = { ...parseJoinFile(ofRelease5, "join"), choices, retired: ["1a2b3c4d"] };
  const text = joinText(joinFile);
  assert.deepEqual(parseJoinFile(text, "join"), joinFile);
});

test("a comment in the key file, which the sidecar's user can write, chooses nothing", () => {
  const joinFile = parseJoinFile(ofRelease5, "join");
  for (const end of ["\r", "\u2028", "\u2029"]) {
    const keyText = `${first.text}#${end}SESSIONCAST_SETUP_APP_USER=nobody\n`;
    const { choices } = parseJoinFile(joinText({ ...joinFile, keyText }), "join");
    assert.equal(choices.appUser, undefined);
  }
});

test("a server takes the keys of every later stage of two rotations, and of no earlier one", () => {
  let own = { keyText: first.text, retired: [] as string[] };
  for (const [reached, keyText] of stages.entries()) {
    own = { keyText, retired: retiredKeys(keyText, [own]) };
    const verdicts = stages.map((offered) => isOutdated(offered, own, []));
    assert.deepEqual(
      verdicts,
      stages.map((_, at) => at < reached),
      `stage ${reached}`,
    );
  }
  assert.deepEqual(own.retired, [first.fingerprint, second.fingerprint]);
  assert.deepEqual(retiredKeys(newKeyFile().text, [own]), [], "another cluster has no such past");
});

test("a server that remembers no rotation takes no keys that would cut it off from a peer", () => {
  const own = { keyText: second.texts[2] ?? "", retired: [] };
  const peer = { node: "app-2", state: "up", uses: second.fingerprint, opens: [] };
  assert.equal(isOutdated(first.text, own, [peer]), true);
  assert.equal(isOutdated(third.texts[0] ?? "", own, [peer]), false);
  assert.equal(isOutdated(third.texts[1] ?? "", own, [peer]), true);
});
