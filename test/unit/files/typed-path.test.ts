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
    ["unix:/run/a.sock", "/run/a.sock"],
    ["unix:///run/a.sock", "/run/a.sock"],
    ["file:///etc/a.json", "/etc/a.json"],
    ["a.sock", "a.sock"],
    ["/run/ada's app.sock", "/run/ada's app.sock"],
    ["/run/شبکه‌ها/👩‍💻.sock", "/run/شبکه‌ها/👩‍💻.sock"],
  ];
  for (const [text, path] of typed) {
    assert.equal(expandPath(text), path);
    assert.equal(pathFault(path), undefined, path);
  }
});

const faults: readonly (readonly [string, RegExp])[] = [
  ["/run/a\u0007.sock", /nobody sees \(U\+0007\)/],
  ["/run/a\nb.sock", /nobody sees \(U\+000A\)/],
  ["/run/\u200ba.sock", /nobody sees \(U\+200B\)/],
  ["/run/caf\ufffd.sock", / letters? /],
  ["/run/\ud800.sock", / letters? /],
  ['"/run/a.sock', /quote that belongs to no pair/],
  ["/run/a.sock'", /quote that belongs to no pair/],
  ["~ada/a.sock", /whose home directory/],
  [`\${HOME}/a.sock`, /a variable in it/],
  ["$HOME/a.sock", /a variable in it/],
  ["/run/my\\ app.sock", /a backslash as a shell needs it/],
];

test("an invalid path is rejected with the reason, wherever it is given", () => {
  for (const [text, fault] of faults) {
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
