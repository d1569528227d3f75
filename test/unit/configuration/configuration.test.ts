import assert from "node:assert/strict";
import { describe, test } from "node:test";
import {
  type ConfigurationSources,
  resolveNodeName,
} from "../../../src/configuration/configuration.ts";
import {
  type ConfigurationKey,
  configurationKeys,
  schema,
} from "../../../src/configuration/configuration-schema.ts";
import { environmentName } from "../../../src/configuration/configuration-sources.ts";
import { fileOf, load, refusal } from "../../support/configuration-sources.ts";

describe("defaults", () => {
  test("every default is valid for its setting", () => {
    for (const key of configurationKeys) {
      assert.deepEqual(schema[key].read(schema[key].default), schema[key].default, key);
    }
  });

  test("the nested configuration holds each key under its own name", () => {
    const environment = Object.fromEntries(
      configurationKeys.map((key) => [environmentName(key), otherValueOf(key)]),
    );
    const { configuration, entries, origins } = load({ environment });
    for (const { key, value, origin } of entries) {
      const [section = "", name] = key.split(".");
      const top: Record<string, unknown> = { ...configuration };
      const found =
        name === undefined ? top[section] : (top[section] as Record<string, unknown>)[name];
      assert.deepEqual(found, value, key);
      assert.equal(String(value), otherValueOf(key), key);
      assert.equal(origin, "environment");
      assert.equal(origins[key], "environment");
    }
  });
});

/** A valid value that no other key has, so that two mixed up keys are seen. */
function otherValueOf(key: ConfigurationKey): string {
  const at = configurationKeys.indexOf(key);
  // A secret excludes its file; secret-variables.test.ts has those.
  if (schema[key].isSecret) return "";
  if (key === "gossip.group") return "224.0.1.9";
  if (key === "gossip.mode") return "unicast";
  if (key === "local.redisConsistency") return "local";
  if (key === "local.redisDatabases") return "shared";
  if (key === "local.redisLogoutRules") return "never=shop:*";
  if (key === "sessions.evictLast") return "token:*";
  if (key === "local.redisPort") return "6380";
  if (key === "backing.url") return "redis://engine";
  if (key === "log.level") return "warn";
  if (key === "gossip.faultDropRate") return "0.25";
  if (key === "gossip.ttl") return "77";
  if (key === "gossip.nodesExpected") return "7";
  if (key === "gossip.nodesMin") return "4";
  if (key === "local.busyPollMicros") return "777";
  if (key === "local.socketMode") return "0600";
  if (key === "local.statsSocketMode") return "0640";
  if (key === "local.directoryMode") return "0700";
  const value = schema[key].default;
  if (typeof value === "boolean") return String(!value);
  return typeof value === "number"
    ? String(key === "gossip.port" ? 1_000 + at : 4_000_000 + at)
    : `other-${at}`;
}

describe("precedence", () => {
  const file = fileOf({ cluster: "of-file", gossip: { port: 1001 }, log: { level: "warn" } });
  const environment = { SESSIONCAST_GOSSIP_PORT: "1002", SESSIONCAST_LOG_LEVEL: "error" };
  const flags = { "log.level": "debug" } as const;

  test("defaults < file < environment < flags, and each value's source is reported", () => {
    const { configuration, origins } = load({ file, environment, flags });
    assert.equal(configuration.sessions.idleMs, 1_800_000);
    assert.equal(configuration.cluster, "of-file");
    assert.equal(configuration.gossip.port, 1002);
    assert.equal(configuration.log.level, "debug");
    assert.equal(origins["sessions.idleMs"], "default");
    assert.equal(origins.cluster, "file");
    assert.equal(origins["gossip.port"], "environment");
    assert.equal(origins["log.level"], "flag");
  });

  test("SESSIONCAST_CONFIG names the file; --config wins over it", () => {
    const other = fileOf({ cluster: "of-flag" });
    const named = { SESSIONCAST_CONFIG: file };
    assert.equal(load({ environment: named }).configuration.cluster, "of-file");
    assert.equal(load({ environment: named, file: other }).configuration.cluster, "of-flag");
    assert.equal(
      load({ environment: { SESSIONCAST_CONFIG: "" } }).configuration.cluster,
      "default",
    );
  });

  test("a flag that was not given does not hide weaker sources", () => {
    const { configuration } = load({ file, flags: { cluster: undefined } });
    assert.equal(configuration.cluster, "of-file");
  });

  test("a wrong value is an error even where a stronger source overrides it", () => {
    const wrong = fileOf({ gossip: { port: "10,01" } });
    assert.match(refusal({ file: wrong, environment }).fact, /^gossip\.port is "10,01"/);
  });
});

describe("environment", () => {
  test("variable names are the keys in upper snake case", () => {
    assert.equal(
      environmentName("gossip.receiveBufferBytes"),
      "SESSIONCAST_GOSSIP_RECEIVE_BUFFER_BYTES",
    );
    assert.equal(environmentName("sessions.idleMs"), "SESSIONCAST_SESSIONS_IDLE_MS");
  });

  test("SESSIONCAST_SOCKET is local.socket", () => {
    const { configuration } = load({ environment: { SESSIONCAST_SOCKET: "/run/s.sock" } });
    assert.equal(configuration.local.socket, "/run/s.sock");
  });

  test("CREDENTIALS_DIRECTORY sets the credentials directory", () => {
    const directory = (environment: ConfigurationSources["environment"]) =>
      load({ environment }).credentialsDirectory;
    const given = "/run/credentials/sessioncast.service";
    assert.equal(directory({ CREDENTIALS_DIRECTORY: given }), given);
    assert.equal(directory({ CREDENTIALS_DIRECTORY: "" }), undefined);
    assert.equal(directory({}), undefined);
  });

  test("the two socket variables must agree", () => {
    const environment = { SESSIONCAST_SOCKET: "/a", SESSIONCAST_LOCAL_SOCKET: "/b" };
    assert.match(refusal({ environment }).fact, /SESSIONCAST_SOCKET.*SESSIONCAST_LOCAL_SOCKET/);
    assert.equal(
      load({ environment: { ...environment, SESSIONCAST_SOCKET: "/b" } }).configuration.local
        .socket,
      "/b",
    );
  });

  test("an unknown variable is an error that suggests the closest name", () => {
    const error = refusal({ environment: { SESSIONCAST_GOSIP_PORT: "1" } });
    assert.equal(error.code, "E_CONFIG_KEY");
    assert.match(error.fact, /SESSIONCAST_GOSIP_PORT/);
    assert.match(error.remedy, /SESSIONCAST_GOSSIP_PORT$/);
  });

  test("variables of other programs are left alone", () => {
    const { origins } = load({ environment: { SESSIONCASTER: "1", PATH: "/bin" } });
    assert.deepEqual(new Set(Object.values(origins)), new Set(["default"]));
  });
});

describe("values", () => {
  const groups = ["224.0.0.0", "239.255.255.255", "ff02::1", "ff15::5343"];
  const interfaces = ["auto", "eth0", "10.0.0.7", "Ethernet 2", "::1", "fe80::1%eth0"];
  const oddModes = ["", "0", "0x1b0", "00660", "0o660", "rw-rw----", "2660", "1660"];
  const socketModesRefused = [...oddModes, "0666", "0662", "0664", "0661", "0670", "0760", "0060"];
  const directoryModesRefused = [...oddModes, "0755", "0751", "0777", "1750", "0650", "0070"];
  const peersRefused = ["a:0", "a:65536", "a:b", "[::1", "http://a"];
  const cases: readonly (readonly [ConfigurationKey, readonly string[], readonly string[]])[] = [
    ["node", ["", "a", "App-1.example_x", "x".repeat(64)], ["a b", "ä", "x".repeat(65), "a/b"]],
    ["cluster", ["a"], ["", "a b"]],
    ["local.socket", ["", "/run/a b.sock"], ["x".repeat(104)]],
    ["local.socketMode", ["0660", "660", "0600", "0620", "0640"], socketModesRefused],
    ["local.statsSocketMode", ["0660", "600"], socketModesRefused],
    ["local.directoryMode", ["0750", "700", "0710", "0770"], directoryModesRefused],
    ["local.insecureDirectory", ["true", "false"], ["maybe", ""]],
    ["local.statsSocket", ["", "/run/stats.sock"], ["x".repeat(104)]],
    ["local.busyPollMicros", ["0", "10000"], ["10001", "-1", "0.5", "50us", ""]],
    ["gossip.mode", ["multicast", "unicast"], ["", "broadcast"]],
    ["gossip.peers", ["", "a", "a.b-c:1,10.0.0.7", "[::1]:9,::1,[fe80::1%eth0]"], peersRefused],
    ["gossip.group", groups, ["223.1.1.1", "240.0.0.1", "fd00::1", "ff02::1%eth0", "ff02:::1", ""]],
    ["gossip.port", ["1", "65535"], ["0", "65536", "-1", "1.5", "1e3", "", "0x10"]],
    ["gossip.interface", interfaces, ["", "10.0.0", "a\nb", "fe80::g"]],
    ["gossip.ttl", ["0", "255"], ["256"]],
    ["gossip.keyFile", ["", "/etc/sessioncast/key", "a b"], ["x".repeat(4_096)]],
    ["gossip.insecurePlaintext", ["true", "false"], ["2", "", "truth"]],
    ["gossip.faultDropRate", ["0", "0.9", "0.05"], ["0.91", "1", "-0.1", ".", "NaN"]],
    ["sessions.bytesMax", ["2097152"], ["2097151", "1099511627777", "1MB", "256 mice", "1.5"]],
    ["sessions.idleMs", ["0", "1"], ["30x", "315360000001", "11 years", "-1m"]],
    ["log.level", ["debug", "error"], ["trace", ""]],
  ];
  for (const [key, allowed, refused] of cases) {
    test(`${key} accepts only valid values`, () => {
      const variable = environmentName(key);
      for (const value of allowed) {
        const { entries } = load({ environment: { [variable]: value } });
        const entry = entries.find((candidate) => candidate.key === key);
        assert.equal(String(entry?.value), value);
      }
      for (const value of refused) {
        const error = refusal({ environment: { [variable]: value } });
        assert.equal(error.code, "E_CONFIG_VALUE");
        assert.ok(error.fact.startsWith(`${key} is `), error.fact);
        assert.ok(error.fact.endsWith(`(environment: ${variable})`), error.fact);
        assert.equal(error.remedy, `Set it to ${schema[key].allowed}`);
      }
    });
  }

  test("an IPv6 address that begins with ff but is not multicast is refused as the group", () => {
    // The first field of these is 00ff or 0ff2, and multicast needs ff00 or more.
    for (const group of ["ff::1", "ff2::1"]) {
      assert.equal(refusal({ file: fileOf({ gossip: { group } }) }).code, "E_CONFIG_VALUE");
    }
  });

  test("a socket mode open to everyone is rejected, and the remedy suggests a group", () => {
    const { remedy } = refusal({ file: fileOf({ local: { socketMode: "0666" } }) });
    assert.match(remedy, /"0660" \(owner and group\).*nothing for others.*into its group/);
    assert.equal(refusal({ file: fileOf({ local: { socketMode: 666 } }) }).code, "E_CONFIG_VALUE");
  });

  test("the error for a wrong flag names the flag", () => {
    assert.match(refusal({ flags: { "gossip.port": "x" } }).fact, /"x" \(flag: --port\)$/);
  });

  test("a long wrong value is truncated in the error", () => {
    const error = refusal({ flags: { "log.level": "x".repeat(5_000) } });
    assert.ok(error.fact.length < 200);
  });

  test("invalid numbers are rejected in the file too", () => {
    for (const port of [1.5, null, true, [1], 1e99]) {
      assert.equal(refusal({ file: fileOf({ gossip: { port } }) }).code, "E_CONFIG_VALUE");
    }
  });
});

describe("the node name", () => {
  test("the node name defaults to the host name", () => {
    assert.equal(resolveNodeName("", "app-1"), "app-1");
    assert.equal(resolveNodeName("b", "app-1"), "b");
  });

  test("a host name that is not a valid node name is an error with a remedy", () => {
    assert.throws(() => resolveNodeName("", "a b"), { code: "E_NODE_NAME" });
    assert.throws(() => resolveNodeName("", "x".repeat(65)), { code: "E_NODE_NAME" });
  });
});
