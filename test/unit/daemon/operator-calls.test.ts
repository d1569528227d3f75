/** A call's argument comes from a client, and its answers from peers. Both may be anything. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { loadConfiguration } from "../../../src/configuration/configuration.ts";
import { Topic } from "../../../src/core/messages/questions.ts";
import { watchApps } from "../../../src/daemon/health/app-warnings.ts";
import { Warnings } from "../../../src/daemon/health/warnings.ts";
import { createLog } from "../../../src/daemon/log/log.ts";
import { StoryTeller } from "../../../src/daemon/stats/session-story.ts";
import { Preload } from "../../../src/daemon/storage/preload.ts";
import { Verb } from "../../../src/local/protocol/messages.ts";
import { KeySurvey } from "../../../src/local/redis/key-facts.ts";
import type { Driver } from "../../../src/net/driver.ts";
import { serveFake } from "../../support/client/local-server.ts";
import { RawClient } from "../../support/client/raw-client.ts";
import { virtualRedis } from "../../support/redis/virtual-redis.ts";

test("a call with an unknown name or a wrong argument is refused, and the connection stays", async (t) => {
  const { path } = await serveFake(t);
  const client = await RawClient.greet(t, path);
  const unknown = /PROTOCOL,.* upgrade the older of the sidecar and the command/;
  const refused: [string, string, RegExp][] = [
    ["ofLaterRelease", "", unknown],
    ["constructor", "", unknown],
    ["why", "7", unknown],
    ["why", '"cut', unknown],
    ["why", '""', /INVALID,the session id must be/],
    ["why", JSON.stringify("é".repeat(128)), /INVALID,the session id must be/],
    ["whyOwner", '"\\ud800"', /INVALID,the owner must be/],
    ["preload", "null", unknown],
    ["logRemoval", '{"isOfOwner":true,"count":"a text for the log","complete":true}', unknown],
    ["logoutAll", "", unknown],
  ];
  for (const [name, json, reason] of refused)
    assert.match(String(await client.ask([2, Verb.call, name, json])), reason, `${name} ${json}`);
  assert.deepEqual(await client.ask([2, Verb.ping]), [2, 0, null]);
});

test("a joining node logs nobody out", async (t) => {
  const { path, service } = await serveFake(t);
  service.state = "joining";
  const logOutAll = t.mock.method(service.callParts, "logOutAll");
  const client = await RawClient.greet(t, path);
  assert.match(String(await client.ask([2, Verb.call, "logoutAll", "0"])), /it is not ready/);
  assert.equal(logOutAll.mock.callCount(), 0);
});

/** A node whose only peer answers each question of the topic with this text. */
function besidePeer(t: TestContext, topic: Topic, answer: string) {
  const { cluster, sides } = virtualRedis(t);
  const [{ node }, peer] = sides;
  const questions: string[] = [];
  peer.node.replica.messages.questions.answerWith(topic, (question) => {
    questions.push(Buffer.from(question).toString());
    return Buffer.from(answer);
  });
  const host = { replica: node.replica, now: () => node.now, wake: () => node.wake() };
  async function settled<T>(asked: Promise<T>): Promise<T> {
    let isOver = false;
    const ended = asked.finally(() => {
      isOver = true;
    });
    for (; !isOver; await turn()) cluster.advance(10);
    return ended;
  }
  return { driver: host as unknown as Driver, questions, settled };
}

const survey = new KeySurvey({ peek: () => undefined }, []);
const log = createLog({ level: "error", write: assert.fail, now: Date.now });
const wrongAnswers = [
  "",
  "{",
  "null",
  "[]",
  '{"node":"b","warnings":[null],"settings":{},"logins":[null],"live":[],"sinceMs":0}',
  '{"node":"b","warnings":[],"settings":{"cluster":{"toString":0}},"state":"done"}',
];

test("a peer whose answer has another shape counts as silent", async (t) => {
  const sockets = { apps: undefined, stats: undefined, redis: undefined };
  const loaded = loadConfiguration({ environment: {}, flags: {} });
  for (const answer of wrongAnswers) {
    const ofApps = besidePeer(t, Topic.warnings, answer);
    const ask = watchApps(new Warnings(log), ofApps.driver, "a", sockets, survey.rules, loaded);
    assert.deepEqual(await ofApps.settled(ask()), [], answer);

    const ofLoad = besidePeer(t, Topic.preload, answer);
    const asked = new Preload(ofLoad.driver, "a", 1).ask({ job: 1, mayLoad: true });
    const { peers, answers } = await ofLoad.settled(asked);
    assert.deepEqual([peers, answers], [1, []], answer);

    const { driver, settled } = besidePeer(t, Topic.endings, answer);
    const teller = new StoryTeller(driver, { name: "a", boot: driver.replica.boot }, survey);
    const { nodes, silent } = await settled(teller.tellOfOwner("ada"));
    assert.deepEqual([nodes.length, silent.length], [1, 1], answer);
  }
});

test("a preload that only measures asks the empty question, since any other makes peers load", async (t) => {
  const { driver, questions, settled } = besidePeer(t, Topic.preload, "");
  await settled(new Preload(driver, "a", 1).ask({ job: 1, mayLoad: false }));
  assert.deepEqual(questions, [""]);
});
