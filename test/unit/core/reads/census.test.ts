import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "../../../../src/base/prng.ts";
import { PeerEntry } from "../../../../src/core/membership/peer.ts";
import { Census } from "../../../../src/core/reads/census.ts";
import { Tag } from "../../../../src/protocol/frames.ts";
import { limits } from "../../../support/limits.ts";
import { RecordingOutbox } from "../../../support/replica/recording-outbox.ts";

test("peers are asked until they answer, and replies after the end are ignored", () => {
  const outbox = new RecordingOutbox();
  const census = new Census(new Prng(1), outbox);
  const [one, two] = ["a", "b"].map((digit) => {
    return new PeerEntry(digit.repeat(24), `${digit}:1`, 0, new Prng(1));
  });
  assert(one && two);
  const question = census.open("s-1");
  assert(question);
  assert(census.ask(question, [one, two]));
  const asked = [{ tag: Tag.fetch, nonce: question.nonce, id: "s-1" }];
  assert.deepEqual(
    outbox.takeSent().map(({ to, frames }) => [to, frames]),
    [
      ["a:1", asked],
      ["b:1", asked],
    ],
  );
  assert(census.onAnswer(one, question.nonce, "held"));
  assert(!census.onAnswer(two, question.nonce + 1, "held"));
  assert(census.ask(question, [one, two]));
  assert.deepEqual(
    outbox.takeSent().map(({ to }) => to),
    ["b:1"],
  );
  assert(census.onAnswer(two, question.nonce, "absent"));
  assert(!census.ask(question, [one, two]));
  assert.deepEqual([...question.answers.values()], ["held", "absent"]);
  census.close(question);
  assert(!census.onAnswer(one, question.nonce, "held"));
});

test("the number of open requests is bounded", () => {
  const census = new Census(new Prng(1), new RecordingOutbox());
  const open = Array.from({ length: limits.censusesMax }, () => census.open("s-1"));
  assert.equal(census.open("s-1"), undefined);
  if (open[0]) census.close(open[0]);
  assert.notEqual(census.open("s-1"), undefined);
});
