/** Stops one test sidecar, and has to end by itself while a second one runs. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { startTestSidecar } from "sessioncast/testing";
import { SessioncastStore } from "sessioncast/web";

const sidecar = await startTestSidecar();
const [store, cookies] = [new SessioncastStore({ prefix: "", timeoutMs: 60_000 }), new Map()];
await (await store.open(cookies)).login({ user: "ada" });
assert.equal((await store.open(cookies)).data.user, "ada");
await sidecar.stop();
assert.equal(existsSync(sidecar.socket), false);
await startTestSidecar();
assert.equal((await store.open(cookies)).data.user, undefined);
