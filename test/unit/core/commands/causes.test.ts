import assert from "node:assert/strict";
import { test } from "node:test";
import { ownerName } from "../../../../src/base/stored-names.ts";
import { Causes } from "../../../../src/core/commands/causes.ts";
import { limits } from "../../../support/limits.ts";
import { created, type LoneReplica, withReadyPeer } from "../../../support/replica/lone-replica.ts";

const forEver = { idleMs: 0, absoluteMs: 0 };

function logIn({ replica, now }: LoneReplica, ...users: string[]): void {
  for (const user of users)
    replica.sessions.create(user, [{ name: ownerName, value: user }], forEver, now);
}

function causesOf({ replica }: LoneReplica, ...ids: string[]): string[] {
  return ids.map((id) => {
    const life = replica.store.peek(id)?.life;
    assert(life?.alive === false, `${id} has a tombstone`);
    return replica.writer.causes.of(life.stamp.time);
  });
}

test("endings within one millisecond keep their own causes", () => {
  const lone = withReadyPeer();
  const { writer, sessions } = lone.replica;
  const users = ["ada", "bob", "eve", "kim", "lee"];
  logIn(lone, ...users);
  sessions.destroyAll("ada", undefined, lone.now);
  sessions.destroy("bob", lone.now);
  sessions.destroyAll("eve", undefined, lone.now);
  writer.because("operator", lone.now, () => sessions.destroyAll("kim", undefined, lone.now));
  sessions.destroy("lee", lone.now);
  const everywhere = "logout_everywhere";
  assert.deepEqual(causesOf(lone, ...users), [everywhere, "app", everywhere, "operator", "app"]);
});

test("a session that is ended on arrival gets the cause of the command that it had missed", () => {
  const lone = withReadyPeer();
  const { writer, sessions } = lone.replica;
  const time = lone.peerTime;
  lone.nowMs += 10;
  sessions.destroy("ada", lone.now);
  sessions.destroyAll("bob", undefined, lone.now);
  writer.because("operator", lone.now, () => sessions.destroy("eve", lone.now));
  lone.nowMs += 10;
  const users = ["ada", "bob", "eve"];
  const logins = users.map((user) => {
    const delta = created(user, time);
    const stamp = delta.life?.stamp ?? assert.fail();
    return { ...delta, attributes: [{ name: ownerName, stamp, value: user }] };
  });
  lone.receiveDeltas(1, ...logins);
  assert.deepEqual(causesOf(lone, ...users), ["app", "logout_everywhere", "operator"]);
});

test("commands that follow each other take one range, however many they are [slow]", () => {
  const lone = withReadyPeer();
  const { writer, sessions } = lone.replica;
  const users = Array.from({ length: limits.causeRangesMax + 1 }, (_, at) => `user-${at}`);
  logIn(lone, ...users);
  const [first] = users.map((user) => {
    lone.nowMs += 1;
    return writer.because("operator_all", lone.now, () => sessions.destroy(user, lone.now)).stamp;
  });
  assert.equal(writer.causes.of(first?.time ?? 0), "operator_all");
});

test("a cause that was forgotten is unknown, and is not taken for the app's", () => {
  const causes = new Causes(2);
  for (const time of [10, 20, 30]) causes.note(time, time + 1, "operator");
  const told = [5, 10, 11, 12, 20, 31, 32].map((time) => causes.of(time));
  assert.deepEqual(told, ["unknown", "unknown", "unknown", "app", "operator", "operator", "app"]);
});

test("after stamps have been shifted, the causes of those stamps are unknown", () => {
  const causes = new Causes();
  causes.note(100, 110, "operator");
  causes.restamped(50);
  assert.deepEqual(
    [45, 105, 111].map((time) => causes.of(time)),
    ["unknown", "unknown", "app"],
  );
});
