/** The runner's order and shards save time, and must never leave a test file out. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { allLayers, jobsOf, layerOf, shardOf, testFilesIn } from "../runner/plan.ts";
import { slowestFiles } from "../runner/slowest-files.ts";

const files = testFilesIn("cluster");
const jobs = jobsOf(files);

test("the list of the slowest files names only files that exist", () => {
  const all = allLayers.flatMap(testFilesIn);
  assert.deepEqual(
    slowestFiles.filter((file) => !all.includes(file)),
    [],
  );
});

test("the slowest files start first", () => {
  const slowest = slowestFiles.filter((file) => files.includes(file));
  assert.deepEqual(
    jobs.slice(0, slowest.length).map(({ name }) => name),
    slowest,
  );
});

test("files that share processes each run once, in a job of their own layer", () => {
  const all = allLayers.flatMap(testFilesIn);
  const planned = jobsOf(all).flatMap((job) => job.files.map((file) => [layerOf(job.name), file]));
  assert.deepEqual(planned.sort(), all.map((file) => [layerOf(file), file]).sort());
});

test("two shards have each file once, and share the slowest ones", () => {
  const shards = [shardOf(jobs, "1/2"), shardOf(jobs, "2/2")];
  assert.deepEqual(shards.flatMap((shard) => shard.flatMap((job) => job.files)).sort(), files);
  assert.deepEqual(
    shards.map(([first]) => first),
    jobs.slice(0, 2),
  );
});

test("a shard that does not exist is refused", () => {
  for (const shard of ["0/2", "3/2", "1", "half"]) {
    assert.throws(() => shardOf(jobs, shard), /there is no shard/);
  }
});
