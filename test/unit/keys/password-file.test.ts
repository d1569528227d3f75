/** The settings of the TCP port: its address, and the file with its password. */
import { strict as assert } from "node:assert";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { loadConfiguration } from "../../../src/configuration/configuration.ts";
import { redisPortOf } from "../../../src/daemon/local-sockets.ts";
import { readPasswordFile } from "../../../src/keys/password-file.ts";

const directory = mkdtempSync(join(tmpdir(), "sessioncast-password-"));
after(() => rmSync(directory, { recursive: true }));
const password = "correct horse bättery";

function saved(content: string | Buffer, mode = 0o640, name = "password"): string {
  const path = join(directory, name);
  writeFileSync(path, content);
  chmodSync(path, mode);
  return path;
}

function portOf(port: string, file = saved(password)) {
  const environment = {
    SESSIONCAST_LOCAL_REDIS_PORT: port,
    SESSIONCAST_LOCAL_REDIS_PASSWORD_FILE: file,
  };
  return redisPortOf(loadConfiguration({ environment, flags: {} }).configuration.local);
}

test("a password is read the same, however an editor saved it", () => {
  for (const text of [password, `${password}\n`, `\uFEFF${password}\r\n`, ` ${password} \n\n`]) {
    assert.equal(readPasswordFile(saved(text)), password);
  }
});

test("a Kubernetes secret may have its default mode", () => {
  mkdirSync(join(directory, "..2026_01_01"));
  saved(password, 0o644, "..2026_01_01/secret");
  symlinkSync("..2026_01_01", join(directory, "..data"));
  symlinkSync("..data/secret", join(directory, "secret"));
  assert.equal(readPasswordFile(join(directory, "secret")), password);
});

test("a file that cannot protect the port is refused, and its content is not shown", () => {
  for (const [path, fact] of [
    [() => saved(password, 0o644), /open to all users.*chmod o=/s],
    [() => saved(""), /fewer than 16/],
    [() => saved("horse\n"), /fewer than 16/],
    [() => saved(`${password}\nhorse`), /more than one line/],
    [() => saved("horse".repeat(300)), /more than 1024 bytes/],
    [() => saved(Buffer.from(password, "latin1")), /Save it as UTF-8/],
    [() => saved(Buffer.from("horse".repeat(4), "utf16le")), /Save it as UTF-8/],
    [() => directory, /not a regular file/],
    [() => join(directory, "none"), /ENOENT.*openssl rand/s],
    [() => "", /has no password.*local\.redisPasswordFile/s],
  ] as const) {
    assert.throws(
      () => portOf("6379", path()),
      ({ message }: Error) => fact.test(message) && !message.includes("horse"),
    );
  }
});

test("the port is on loopback, and other addresses are refused with the reason", () => {
  assert.equal(portOf(""), undefined);
  for (const [given, host] of [
    ["6379", "localhost"],
    ["LOCALHOST:6379", "localhost"],
    ["127.0.0.2:6379", "127.0.0.2"],
    ["[0::1]:6379", "::1"],
  ] as const) {
    assert.deepEqual(portOf(given), { host, port: 6379, password });
  }
  for (const given of ["0.0.0.0:1", ":6379", "[::]:1", "192.0.2.1:1", "127.example.com:1"]) {
    assert.throws(() => portOf(given), /is not on loopback: the port has no encryption/);
  }
  for (const given of ["0", "65536", "localhost", "::1", "true"]) {
    assert.throws(() => portOf(given), /Set it to a port such as 6379/);
  }
});
