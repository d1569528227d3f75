/** A rule that cannot fail proves nothing: each meets a planted fault, and a look-alike of it. */
import { equal } from "node:assert/strict";
import { test } from "node:test";
import { importCircles, importsAreAllowed } from "./import-rules.ts";
import { pureFoldersStayPure } from "./purity-rules.ts";
import type { SourceRule } from "./rule.ts";
import { assertionsTellNoState } from "./secret-rules.ts";
import { filesAreNamedAfterTheirContent, noBarrels, nothingLeftBehind } from "./shape-rules.ts";

/** In two parts, so that whoever searches for exclusive tests does not find this file. */
const exclusive = ["test", "only"].join(".");

type Plant = readonly [path: string, text: string];

/** Every fault is exactly one violation; a look-alike is none. */
function plant(name: string, rule: SourceRule, faults: readonly Plant[], fine: readonly Plant[]) {
  test(name, () => {
    for (const [path, text] of faults) equal(rule(path, text).length, 1, `${path}: ${text}`);
    for (const [path, text] of fine) equal(rule(path, text).length, 0, `${path}: ${text}`);
  });
}

plant(
  "a forbidden import is noticed",
  importsAreAllowed,
  [
    ["src/base/prng.ts", 'import { limits } from "../protocol/limits.ts";'],
    ["src/session/stamp.ts", 'import type { Frame } from "../protocol/frames.ts";'],
    ["src/protocol/frames.ts", 'export type { Replica } from "../core/replica.ts";'],
    ["src/core/store/store.ts", 'import { seal } from "../../wire/seal.ts";'],
    [
      "src/local/redis/keyspace/keyspace.ts",
      'import { libraries } from "../sessions/libraries.ts";',
    ],
    ["src/local/redis/call/command.ts", 'import type { Logins } from "../server/logins.ts";'],
    ["src/local/redis/server/logins.ts", 'import { help } from "../helpers/help.ts";'],
    ["src/local/redis/commands/keys.ts", 'import { idOf } from "../key-facts.ts";'],
    ["src/cli/commands/logout.ts", 'import { idOf } from "../../local/redis/keyspace/key-ids.ts";'],
    ["src/core/replica.ts", 'import { createSocket } from "node:dgram";'],
    ["src/core/replica.ts", 'import { pack } from "msgpackr/pack";'],
    ["src/client/connection.ts", 'import { unpack } from "msgpackr";'],
    ["src/local/framing.ts", 'import { Unpackr } from "msgpackr/unpack";'],
    ["src/core/replica.ts", 'type Driver = import("../net/driver.ts").Driver;'],
    ["src/core/replica.ts", 'import { assert } from "../base/assert.js";'],
    ["src/core/replica.ts", 'export * from "../local/service.ts";'],
    ["src/core/replica.ts", 'import { plan } from "../../test/support/plan.ts";'],
    ["src/wire/seal.ts", 'import { createSocket } from "node:dgram";'],
    ["src/wire/seal.ts", 'import { randomBytes } from "crypto";'],
    ["src/core/store/store.ts", 'import { LRUCache } from "lru-cache";'],
    ["src/net/driver.ts", 'import { connect } from "node:net";'],
    ["src/net/driver.ts", 'import { Server } from "../local/server.ts";'],
    ["src/daemon/start.ts", 'import { createServer } from "node:http";'],
    ["src/daemon/start.ts", 'import { main } from "../cli/main.ts";'],
    ["src/client/connect.ts", 'import { Replica } from "../core/replica.ts";'],
    ["src/client/connect.ts", 'import "../local/native/server.ts";'],
    ["src/adapters/koa.ts", 'import "./engine/tracked-baseline.ts";'],
    ["src/adapters/engine/session-engine.ts", 'import "../imports/with-imports.ts";'],
    ["src/adapters/engine/owners.ts", 'import "../login/inheritance.ts";'],
    ["src/adapters/http/socket-hold.ts", 'import "../express/held-response.ts";'],
    ["src/adapters/web/web-cookie.ts", 'import "../web.ts";'],
    ["src/adapters/express.ts", 'import session from "express-session";'],
    ["src/local/redis/keyspace/glob.ts", 'require.resolve("wasmoon/dist/glue.wasm");'],
    ["src/cli/main.ts", "const verb = await import(place);"],
    ["src/cli/main.ts", `const verb = await import(${"`./commands/$"}{name}.ts${"`"});`],
    ["src/cli/main.ts", 'import "../net/driver.ts";'],
    ["src/core/leases/leases.ts", 'import { streamOf } from "../stream/peer-stream.ts";'],
    ["src/daemon/start.ts", 'import { latencyOf } from "../core/latency/peer-latency.ts";'],
    ["src/attic/relic.ts", ""],
    ["src/loose.ts", ""],
  ],
  [
    ["src/base/lru.ts", 'import { assert } from "./assert.ts";'],
    ["src/core/store/store.ts", 'import { stampOrder } from "../../session/stamp.ts";'],
    ["src/core/replica.ts", '// from "../wire/seal.ts"\nconst text = Array.from("../wire/a.ts");'],
    ["src/core/replica.ts", "const text = 'import \"node:net\"';"],
    ["src/wire/seal.ts", 'import { createCipheriv } from "node:crypto";'],
    ["src/client/connect.ts", 'import { connect } from "node:net";'],
    ["src/client/values.ts", 'import { Packr, Unpackr } from "msgpackr";'],
    ["src/client/near-cache.ts", 'import { LRUCache } from "lru-cache";'],
    ["src/daemon/start.ts", 'import { Driver } from "../net/driver.ts";'],
    ["src/cli/main.ts", 'const { default: yargs } = await import("yargs/helpers");'],
    ["test/cluster/namespace.ts", 'import { connect } from "node:net";'],
  ],
);

plant(
  "a promise or a reference directive in a pure folder is noticed",
  pureFoldersStayPure,
  [
    ["src/core/store/store.ts", "async function load() {}"],
    ["src/core/store/store.ts", "const text = `at ${" + "await now}`;"],
    ["src/core/store/store.ts", '/// <reference types="node" />'],
  ],
  [
    ["src/core/replica.ts", '// We await nothing.\nconst text = "async";'],
    ["src/core/replica.ts", "const pattern = /await|Date/; const asyncGap = 1;"],
    ["src/net/driver.ts", "await sent;"],
  ],
);

plant(
  "an assertion that tells of a session is noticed",
  assertionsTellNoState,
  [
    ["src/core/replica.ts", "assert(held, `no record of ${" + "id}`);"],
    ["src/core/replica.ts", 'assert(held.get(id), "no record of " + id);'],
    ["src/core/replica.ts", "assert(\n  held,\n  id,\n);"],
    ["src/core/replica.ts", "assert(held);"],
    ["src/core/replica.ts", 'assert(has(a, "b"));'],
    ["src/local/server.ts", "throw new AssertionError(id);"],
    ["src/daemon/log/log.ts", "write(inspect(record));"],
  ],
  [
    ["src/core/replica.ts", 'assert(held.get(a, b) !== undefined, "there is a record");'],
    ["src/core/replica.ts", 'assert(\n  [a, b].length > 0,\n  "there is one",\n);'],
    ["src/base/assert.ts", "throw new AssertionError(rule);"],
    ["src/core/replica.ts", "// assert(id)"],
    ["test/unit/replica.test.ts", "assert(held, id);"],
  ],
);

plant(
  "a name that says nothing is noticed",
  filesAreNamedAfterTheirContent,
  [
    ["src/base/utils.ts", ""],
    ["src/core/index.ts", ""],
    ["src/wire/frame-types.ts", ""],
    ["test/support/helpers.ts", ""],
  ],
  [
    ["src/core/replica.ts", ""],
    ["src/session/hybrid-clock.ts", ""],
    ["test/unit/hybrid-clock.test.ts", ""],
    ["bin/sessioncast.js", ""],
  ],
);

plant(
  "a barrel is noticed",
  noBarrels,
  [
    ["src/core/all.ts", 'export { Replica } from "./replica.ts";\nexport * from "./store.ts";\n'],
    ["src/core/all.ts", 'import { Replica } from "./replica.ts";\nexport { Replica };\n'],
    ["src/core/all.ts", '// All of it.\nexport type { Replica } from "./replica.ts";\n'],
  ],
  [
    ["src/core/own.ts", 'export { Replica } from "./replica.ts";\nexport const own = 1;\n'],
    ["src/core/own.ts", "export {};\n"],
    ["bin/sessioncast.js", 'import "../dist/src/cli/main.js";\n'],
  ],
);

plant(
  "what was left behind is noticed",
  nothingLeftBehind,
  [
    ["test/unit/replica.test.ts", `${exclusive}("one", check);`],
    ["test/unit/replica.test.ts", 'test("one", { only: true }, check);'],
    ["src/core/replica.ts", "// TODO: the rest\n"],
    ["src/core/replica.ts", "/* The rest: FIXME */"],
    ["src/core/replica.ts", "const a = 1; // XXX"],
    ["src/core/replica.ts", "const HACK = 1;"],
  ],
  [
    ["src/core/replica.ts", 'const text = "console.log TODO as any .only(";'],
    ["src/core/replica.ts", "const text = `TODO ${" + "one} FIXME`; this.console.write();"],
    ["src/core/replica.ts", "const quote = /[\"'`/]/; // console.log is banned"],
    ["src/core/replica.ts", "const share = total / 2; const other = 'HACK' / 3;"],
  ],
);

test("a folder of the core imports only from those before it, also for types", () => {
  const count = (path: string, from: string) =>
    importsAreAllowed(`src/core/${path}`, `import type { A } from "${from}";`).length;
  equal(count("membership/peer.ts", "../stream/gaps.ts"), 1);
  equal(count("stream/gaps.ts", "../intake.ts"), 1);
  equal(count("replica.ts", "./unlisted/part.ts"), 1);
  equal(count("stream/gaps.ts", "../membership/peer.ts"), 0);
  equal(count("replica.ts", "./leases/leases.ts"), 0);
});

test("an import cycle is noticed, even a type-only one", () => {
  const one = { path: "src/a/one.ts", text: 'import "../two.ts"; import "../three.ts";' };
  const two = { path: "src/two.ts", text: 'import { three } from "./three.ts";' };
  const three = { path: "src/three.ts", text: 'import type { One } from "./a/one.ts";' };
  equal(importCircles([one, two, three]).length, 1);
  equal(importCircles([one, two, { ...three, text: "" }]).length, 0);
});
