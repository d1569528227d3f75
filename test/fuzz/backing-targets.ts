import assert from "node:assert/strict";
import { KeyChain } from "../../src/backing/key-chain.ts";
import { decodeNotice, encodeNotice } from "../../src/core/backing/notice.ts";
import { readEngineUrl } from "../../src/redis-connector/engine-url.ts";
import { testKey } from "../support/generators/test-keys.ts";
import type { FuzzTarget } from "./target.ts";

const notices: FuzzTarget = {
  name: "backing-notices",
  about: "messages between nodes with a backing store: refused, or read as they would be written",
  bytesMax: 64,
  executions: 5_000,
  corpus: () => [
    Buffer.from(
      encodeNotice({
        kind: "notice",
        storeId: 7,
        stored: 300,
        released: 310,
        savedTime: 2 ** 45,
        unsentTime: 0,
        isSound: true,
      }),
    ),
    Buffer.from(encodeNotice({ kind: "copies", time: 2 ** 45, block: Uint8Array.of(1, 2, 3) })),
  ],
  run(input) {
    const message = decodeNotice(Uint8Array.from(input));
    if (message === undefined) return ["refused"];
    const sent =
      message.kind === "notice" ? { ...message, released: message.released ?? 0 } : message;
    assert.deepEqual(decodeNotice(encodeNotice(message)), sent);
    return [message.kind];
  },
};

const chain = new KeyChain({ use: testKey(1), open: [], olderCount: 0 });
const content = Buffer.from("a record");

const values: FuzzTarget = {
  name: "backing-values",
  about: "values of an engine: only what was sealed opens",
  bytesMax: 128,
  executions: 3_000,
  corpus: () => [chain.sealer.seal("name", content)],
  run(input) {
    const opened = chain.opener.open("name", Buffer.from(input));
    if (typeof opened === "string") return [opened];
    assert.deepEqual(opened, content);
    return ["opened"];
  },
};

const urls: FuzzTarget = {
  name: "backing-urls",
  about: "the URL of an engine: refused, or hosts with valid ports",
  bytesMax: 128,
  executions: 5_000,
  corpus: () =>
    ["redis://a", "rediss://me:p%40@a:1,[::1]:2/3?db=3", "redis+sentinel://a,b/main/1"].map((url) =>
      Buffer.from(url),
    ),
  run(input) {
    const address = readEngineUrl(input.toString());
    if (typeof address === "string") return ["refused"];
    assert(address.hosts.every(({ host, port }) => host !== "" && port > 0 && port < 65_536));
    return [`${address.hosts.length} hosts ${address.master !== undefined}`];
  },
};

export const backingTargets: readonly FuzzTarget[] = [notices, values, urls];
