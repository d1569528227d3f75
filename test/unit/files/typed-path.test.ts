import assert from "node:assert/strict";
import { homedir } from "node:os";
import { test } from "node:test";
import { Client } from "../../../src/client/client.ts";
import { expandPath, pathFault } from "../../../src/files/typed-path.ts";
import { clientSocketPath } from "../../../src/local/socket/socket-path.ts";
import { fileOf, given, refusal } from "../../support/configuration-sources.ts";

const home = homedir();

test("a path is expanded as a shell would expand it", () => {
  const typed: readonly (readonly [string, string])[] = [
    ["/run/a.sock", "/run/a.sock"],
    ['"/run/a.sock"', "/run/a.sock"],
    ["'/run/a b.sock'", "/run/a b.sock"],
    ["“/run/a.sock”", "/run/a.sock"],
    [" /run/a.sock\r\n", "/run/a.sock"],
    ["~/a.sock", `${home}/a.sock`],
    ['"~/a.sock"', `${home}/a.sock`],
    ["~", home],
    ["a.sock", "a.sock"],
    ["/run/ada's app.sock", "/run/ada's app.sock"],
    ["/run/شبکه‌ها/👩‍💻.sock", "/run/شبکه‌ها/👩‍💻.sock"],
  ];
  for (const [text, path] of typed) {
    assert.equal(expandPath(text), path);
    assert.equal(pathFault(path), undefined, path);
  }
});

const invalid: readonly string[] = [
  "/run/a\u0007.sock",
  "/run/a\nb.sock",
  "/run/\u200ba.sock",
  "/run/caf\ufffd.sock",
  "/run/\ud800.sock",
  '"/run/a.sock',
  "/run/a.sock'",
  "~ada/a.sock",
  `\${HOME}/a.sock`,
  "$HOME/a.sock",
  "/run/my\\ app.sock",
  "unix:/run/a.sock",
  "file:///etc/a.json",
];

test("an invalid path is rejected with the reason, wherever it is given", () => {
  const fault = /is no plain path/;
  for (const text of invalid) {
    for (const key of ["local.socket", "local.statsSocket", "gossip.keyFile"]) {
      assert.match(refusal({ file: fileOf({ [key]: text }) }).message, fault);
      assert.match(refusal({ flags: { [key]: text } }).fact, fault);
    }
    assert.match(refusal({ environment: { SESSIONCAST_SOCKET: text } }).fact, fault);
    assert.match(refusal({ file: text }).fact, fault);
    assert.match(refusal({ environment: { SESSIONCAST_CONFIG: text } }).fact, fault);
    assert.throws(() => new Client({ socket: text }), {
      code: "SESSIONCAST_INVALID",
      message: fault,
    });
  }
});

test("apps and the sidecar agree on a variable that still has its quotes", () => {
  const environment = { SESSIONCAST_SOCKET: '"~/a.sock"' };
  const meant = `${home}/a.sock`;
  assert.deepEqual(given({ environment }), { "local.socket": meant });
  const surroundings = { environment, userId: 1, temporaryDirectory: "/nowhere" };
  assert.equal(clientSocketPath(surroundings), meant);
});

test("a relative runtime directory is ignored", () => {
  const environment = { XDG_RUNTIME_DIR: '"/run/user/7"' };
  const surroundings = { environment, userId: 54_321, temporaryDirectory: "/nowhere" };
  assert.equal(clientSocketPath(surroundings), "/run/sessioncast/sessioncast.sock");
});
