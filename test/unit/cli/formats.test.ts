import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { shellWord } from "../../../src/base/shell-word.ts";
import { printable } from "../../../src/base/shown-text.ts";
import { formatBytes } from "../../../src/base/size.ts";
import { UsageError } from "../../../src/cli/arguments/command.ts";
import { readDuration } from "../../../src/cli/arguments/shared-options.ts";
import { FatalError, until } from "../../../src/cli/commands/demo/deadline.ts";
import { parseAssignments, parseValue } from "../../../src/cli/commands/set.ts";
import { formatCounters } from "../../../src/cli/output/counters.ts";
import { commandName, formatDuration } from "../../../src/cli/output/format.ts";
import { jsonValue } from "../../../src/cli/output/output.ts";
import { formatWarnings } from "../../../src/cli/output/overview.ts";
import { formatEnd } from "../../../src/cli/output/session-output.ts";
import { idField, shortId, shownId } from "../../../src/cli/output/short-id.ts";
import { formatPairs, formatTable } from "../../../src/cli/output/table.ts";
import { statsWith } from "../../support/sample-stats.ts";

describe("durations", () => {
  test("each unit is parsed", () => {
    const read = ["500ms", "30s", "30m", "12h", "7d", "1w", "0", "0s"].map(readDuration);
    assert.deepEqual(read, [500, 30_000, 1_800_000, 43_200_000, 604_800_000, 604_800_000, 0, 0]);
  });

  test("words, spaces, fractions and sums are understood", () => {
    const texts = ["1.5h", "90 min", "2 days", "1 second", "1h30m", "1m 30s", "2.2 m", "0.1ms"];
    const read = [5_400_000, 5_400_000, 172_800_000, 1_000, 5_400_000, 90_000, 132_000, 1];
    assert.deepEqual(texts.map(readDuration), read);
  });

  test("any other input is a usage error", () => {
    for (const text of [
      "",
      "30",
      "m",
      "-1s",
      "1S",
      "1M",
      "30 m 5",
      "1 fortnight",
      "PT30M",
      "1e3s",
      "999999999999999d",
    ]) {
      assert.throws(() => readDuration(text), UsageError, text);
    }
  });

  test("durations are shown in at most two units", () => {
    const shown = [
      0, 0.25, 12, 999, 3_450, 59_999, 60_000, 312_000, 3_600_000, 12_000_000, 187_200_000,
    ];
    assert.deepEqual(shown.map(formatDuration), [
      "0 ms",
      "0.2 ms",
      "12 ms",
      "999 ms",
      "3.4 s",
      "59.9 s",
      "1m",
      "5m 12s",
      "1h",
      "3h 20m",
      "2d 4h",
    ]);
    assert.equal(formatDuration(-3_450), "-3.4 s");
  });

  test("a session's expiry is shown as a relative time, or as never", () => {
    assert.equal(formatEnd(61_000, 1_000), "in 1m");
    assert.equal(formatEnd(new Date(61_000), 1_000), "in 1m");
    assert.equal(formatEnd(1_800_000, 3), "in 30m");
    assert.equal(formatEnd(1_250, 1_000), "in 250 ms");
    assert.equal(formatEnd(500, 1_000), "in 0 ms");
    assert.equal(formatEnd(0, 1_000), "never");
    assert.equal(formatEnd(undefined, 1_000), "never");
    assert.equal(formatEnd(Number.POSITIVE_INFINITY, 1_000), "never");
  });
});

describe("attributes", () => {
  test("a value is JSON when it parses, else text", () => {
    const texts = ["3", "true", "null", '"3"', '{"a":[1]}', "ada", "", "01", "{a:1}", "a=b"];
    assert.deepEqual(texts.map(parseValue), [
      3,
      true,
      null,
      "3",
      { a: [1] },
      "ada",
      "",
      "01",
      "{a:1}",
      "a=b",
    ]);
  });

  test("a number that would lose digits stays a string", () => {
    assert.equal(parseValue("9007199254740993"), "9007199254740993");
    assert.equal(parseValue("1e999"), "1e999");
    assert.equal(parseValue("9007199254740991"), 9_007_199_254_740_991);
    assert.equal(parseValue("0.1"), 0.1);
  });

  test("the first equals sign separates name and value", () => {
    assert.deepEqual(parseAssignments(["a=b=c", "n=1", "empty="]), { a: "b=c", n: 1, empty: "" });
  });

  test("a missing name, a missing equals sign or a repeated name is a usage error", () => {
    for (const words of [["a"], ["=1"], [""], ["a=1", "a=2"]]) {
      assert.throws(() => parseAssignments(words), UsageError, words.join(" "));
    }
  });

  test("__proto__ is an ordinary name", () => {
    const attributes = parseAssignments(['__proto__={"admin":true}']);
    assert.deepEqual(Object.keys(attributes), ["__proto__"]);
    assert.equal("admin" in attributes, false);
  });
});

describe("polling", () => {
  const signal = new AbortController().signal;
  const options = { timeoutMs: 50, everyMs: 1, signal };

  test("polling ends as soon as the condition holds", async () => {
    let asked = 0;
    const obstacle = async () => (++asked >= 3 ? undefined : "it is not there");
    await until(obstacle, { ...options, timeoutMs: 10_000 });
    assert.equal(asked, 3);
  });

  test("polling gives up at the deadline and reports the last error", async () => {
    const check = () => Promise.reject(new Error("refused"));
    await assert.rejects(until(check, options), {
      message: "gave up after 0.05 s: refused",
    });
  });

  test("polling stops at once on a permanent error", async () => {
    let asked = 0;
    const check = () => {
      asked += 1;
      return Promise.reject(new FatalError("ended"));
    };
    await assert.rejects(until(check, options), FatalError);
    assert.equal(asked, 1);
  });
});

describe("tables", () => {
  test("columns are as wide as their longest cell, without trailing spaces", () => {
    const columns = ["node", { title: "sent", align: "right" as const }, "state"];
    const table = formatTable(columns, [
      ["a", "1", "up"],
      ["longest", "12345", ""],
    ]);
    assert.equal(table, "node      sent  state\na            1  up\nlongest  12345");
  });

  test("a table may have more rows than a call has arguments", () => {
    const rows = Array.from({ length: 200_000 }, () => ["a"]);
    assert.equal(formatTable(["b"], rows).length, 1 + 2 * rows.length);
  });

  test("a missing cell is empty and a table may have no rows", () => {
    assert.equal(formatTable(["a", "b"], [["1"]]), "a  b\n1");
    assert.equal(formatTable(["a"], []), "a");
  });

  test("pairs align their values", () => {
    assert.equal(
      formatPairs(
        [
          ["a", "1"],
          ["long", "2"],
        ],
        "  ",
      ),
      "  a     1\n  long  2",
    );
  });
});

describe("sizes, ids and untrusted text", () => {
  test("sizes are exact and rounded", () => {
    const shown = [0, 1_023, 1_024, 1_536, 268_435_456, 1_099_511_627_776].map(formatBytes);
    assert.deepEqual(shown, [
      "0 B",
      "1023 B",
      "1024 B (1 KiB)",
      "1536 B (1.5 KiB)",
      "268435456 B (256 MiB)",
      "1099511627776 B (1 TiB)",
    ]);
  });

  test("a short id is a quarter of the id, at most four characters, plus a hash", () => {
    assert.equal(shortId("0123456789abcdef"), "0123…9f9f51");
    assert.equal(shortId("0123456789abcdef".repeat(10)), "0123…c84e56");
    assert.equal(shortId("01234567"), "01…924592");
    assert.equal(shortId("abc"), "…ba7816");
    assert.match(shortId("😀".repeat(9)), /^😀😀…[0-9a-f]{6}$/u);
  });

  test("a full id is shown only on request, and only then labelled as an id", () => {
    assert.equal(shownId("0123456789abcdef", true), "0123456789abcdef");
    assert.equal(shownId("0123456789abcdef", false), "0123…9f9f51");
    assert.deepEqual(idField("abc", true), { id: "abc" });
    assert.deepEqual(idField("abc", false), { shortId: "…ba7816" });
  });

  test("control characters are escaped", () => {
    assert.equal(printable("a\u001b[2J\n\u202eb"), "a\\u001b[2J\\u000a\\u202eb");
    assert.doesNotMatch(shortId("\u001b\u009b\nabcdefghi"), /\p{Cc}/u);
    assert.equal(printable("👩‍💻 می‌خواهم"), "👩‍💻 می‌خواهم");
  });

  test("JSON output handles values that JSON has no type for", () => {
    const value = {
      n: 1n,
      bytes: new Uint8Array([1]),
      buffer: Buffer.from([2]),
      set: new Set([3]),
    };
    assert.equal(
      JSON.stringify({ ...value, map: new Map([["a", 4]]) }, jsonValue),
      '{"n":"1","bytes":"AQ==","buffer":"Ag==","set":[3],"map":{"a":4}}',
    );
  });
});

describe("counters", () => {
  test("single values, then groups, then lists; each sorted, with units", () => {
    const text = formatCounters({
      version: "1",
      uptimeMs: 61_000,
      sessions: { count: 2, bytes: 2_048 },
      datagrams: { sent: 7, rejected: { bad_seal: 1 }, bytesSent: 10 },
      peers: [{ state: "up", node: "b", boot: "0123456789abcdef", naks: { sent: 1 } }],
      local: {},
    });
    assert.equal(
      text,
      [
        "uptimeMs  1m 1s",
        "version   1",
        "",
        "datagrams:",
        "  bytesSent          10 B",
        "  rejected.bad_seal  1",
        "  sent               7",
        "",
        "sessions:",
        "  bytes  2048 B (2 KiB)",
        "  count  2",
        "",
        "peers b:",
        "  boot       01234567",
        "  naks.sent  1",
        "  node       b",
        "  state      up",
      ].join("\n"),
    );
  });

  test("a datagram count is not formatted as a duration", () => {
    assert.equal(formatCounters({ datagrams: 7, lagMs: 7 }), "datagrams  7\nlagMs      7 ms");
    assert.equal(formatCounters({ delayMs: { max: 7 } }), "delayMs:\n  max  7 ms");
  });

  test("an empty list is shown as a value", () => {
    assert.equal(formatCounters({ peers: [] }), "peers  []");
  });
});

describe("warnings", () => {
  test("each warning has a line with its log name", () => {
    const warnings = ["it is hot", "it is\n\u001b[31mloud"];
    const text = formatWarnings(statsWith({ warnings, warningCodes: ["no_key", "isolated"] }));
    assert.equal(text, "warnings:\n  it is hot (no_key)\n  it is\\u000a\\u001b[31mloud (isolated)");
  });

  test("the output says so when there are no warnings", () => {
    assert.equal(formatWarnings(statsWith({})), "warnings  none");
  });
});

describe("the suggested command line", () => {
  test("the suggested command matches how the program was started", () => {
    assert.equal(commandName("/usr/bin/sessioncast", "/"), "sessioncast");
    assert.equal(commandName("/p/bin/sessioncast.js", "/p"), "node bin/sessioncast.js");
  });

  test("a dependency is named by its path, since npx would ask the registry elsewhere", () => {
    const bin = "node_modules/.bin/sessioncast";
    assert.equal(commandName(`/p/${bin}`, "/p"), bin);
    assert.equal(commandName(`/srv/shop/current/${bin}`, "/srv/shop"), `current/${bin}`);
    assert.equal(commandName(`/p/${bin}`, "/home/ada"), `/p/${bin}`);
  });

  test("a path is quoted if a shell would split it", () => {
    assert.equal(shellWord("/run/a.sock"), "/run/a.sock");
    assert.equal(shellWord("/run/my app's.sock"), "'/run/my app'\\''s.sock'");
  });
});
