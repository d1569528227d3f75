import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { fileOf, given, refusal } from "../../support/configuration-sources.ts";

describe("tolerated file syntax", () => {
  const plain = '{\n  "cluster": "shop",\n  "local": { "socket": "/run/café.sock" }\n}\n';
  const meant = { cluster: "shop", "local.socket": "/run/café.sock" };
  const bigEndian = Buffer.from(`\ufeff${plain}`, "utf16le").swap16();
  const written: Readonly<Record<string, string | Uint8Array>> = {
    "as it should be": plain,
    "with a byte order mark": `\ufeff${plain}`,
    "in UTF-16": Buffer.from(`\ufeff${plain}`, "utf16le"),
    "in UTF-16, without a mark": Buffer.from(plain, "utf16le"),
    "in UTF-16, the other way round": bigEndian,
    "the same without a mark": bigEndian.subarray(2),
    "with line ends of Windows": plain.replaceAll("\n", "\r\n"),
    "with comments": `// of the "shop"\n# and\n/* more,\n } */${plain.replace(",", ", // a")}`,
    "with a comment in Windows-1252": Buffer.concat([
      Buffer.from("# caf\xe9\n", "latin1"),
      Buffer.from(plain),
    ]),
    "with commas behind the last entries": plain.replace('" }', '", }').replace("}\n}", "},\n}"),
    "with a comment behind such a comma": plain.replace("}\n}", "}, // the last\n}"),
    "with curly quotes": plain.replaceAll(/"([^"]*)"/g, "“$1”"),
    "with single quotes": plain.replaceAll('"', "'"),
    "out of a page in Markdown": `\`\`\`json\n${plain}\`\`\`\n`,
    "with a dot for the section": '{ "cluster": "shop", "local.socket": "/run/café.sock" }',
  };
  for (const [how, content] of Object.entries(written)) {
    test(how, () => assert.deepEqual(given({ file: fileOf(content) }), meant));
  }

  test("strings that look like comments or syntax stay unchanged", () => {
    const socket = "/run/a // b, ] # c /* ‘d’ TRUE */.sock";
    assert.deepEqual(given({ file: fileOf({ local: { socket } }) }), { "local.socket": socket });
  });
});

describe("a file that cannot be parsed", () => {
  const malformed: readonly (readonly [string | Uint8Array, string, RegExp])[] = [
    ['{\n  "cluster": x\n}', "line 2, column 14", /text needs double quotes/],
    ['{ "cluster": "a"', "line 1, column 17", /missing at the end/],
    ['{ "cluster": "a" } {', "line 1, column 20", /put all of it into one/],
    ['{ "cluster": "\\q" }', "line 1, column 14", /each backslash in it twice/],
    ['{ "cluster": "a\n" }', "line 1, column 14", /End this text/],
    ['{ "node": "a"\n  "cluster": "b" }', "line 2, column 3", /Write a comma/],
    ["{ node: 1 }", "line 1, column 3", /key in double quotes/],
    ['{ "node" "a" }', "line 1, column 10", /colon/],
    ['{\r\n\t"gossip": { "port": 01 } }', "line 2, column 22", /Write a value/],
    [`{"a":${"[".repeat(200_000)}`, "line 1, column 200006", /missing at the end/],
    ['{ "gossip": {},\n  "gossip": {} }', "line 2, column 3", /"gossip" was there before/],
    ['{ "log": { "level": 1, "level": 2 } }', "line 1, column 24", /"log\.level" was there before/],
    ['{ "log.level": 1, "log": { "level": 2 } }', "line 1, column 28", /"log\.level" was there/],
    [Buffer.from('{\n "node": "caf\xe9" }', "latin1"), "line 2, column 14", /UTF-8/],
  ];
  for (const [content, position, remedy] of malformed) {
    test(`the error has a position: ${JSON.stringify(String(content).slice(0, 30))}`, () => {
      const file = fileOf(content);
      const error = refusal({ file });
      assert.equal(error.code, "E_CONFIG_JSON");
      assert.equal(error.fact, `the configuration file ${file} is not valid JSON at ${position}`);
      assert.match(error.remedy, remedy);
    });
  }

  const others: readonly (readonly [string, RegExp])[] = [
    ["", /is empty$/],
    ["\n // nothing yet\n", /is empty$/],
    ["gossip:\n  port: 21311\n", /is YAML and not JSON$/],
    ["---\ncluster: shop\n", /is YAML and not JSON$/],
    ["SESSIONCAST_CLUSTER=shop\n", /has lines with = and is not JSON$/],
    ["[gossip]\nport = 21311\n", /has lines with = and is not JSON$/],
    ['"log": { "level": "warn" }', /does not begin with \{$/],
    ["\u007fELF", /does not begin with \{$/],
    ['[{ "node": "a" }, { "node": "b" }]', /does not begin with \{$/],
    ["null", /does not begin with \{$/],
  ];
  for (const [content, fact] of others) {
    test(`the error names the mistake: ${JSON.stringify(content)}`, () => {
      const error = refusal({ file: fileOf(content) });
      assert.equal(error.code, "E_CONFIG_JSON");
      assert.match(error.fact, fact);
      assert.match(error.remedy, /\{.*\}/);
    });
  }

  test("a missing file, a directory and an oversized file are reported with the reason", () => {
    for (const [file, reason] of [
      ["/nowhere/missing.json", "/nowhere/missing.json cannot be read (ENOENT)"],
      ["/tmp/", "/tmp cannot be read (EISDIR)"],
      ["/dev/zero", "/dev/zero has more than 262144 bytes"],
    ] as const) {
      const error = refusal({ file });
      assert.equal(error.code, "E_CONFIG_FILE");
      assert.ok(error.fact.endsWith(reason), error.fact);
    }
  });
});

describe("keys of the file", () => {
  const unknownKeys: readonly (readonly [unknown, string, string])[] = [
    [{ gossip: { prot: 1 } }, "gossip.prot = 1", "gossip.port"],
    [{ port: 7 }, "port = 7", "gossip.port"],
    [{ gosip: { port: 1 } }, 'gosip = {"port":1}', "gossip"],
    [{ Cluster: "a" }, 'Cluster = "a"', "cluster"],
    [{ sessions: { idleMS: 5 } }, "sessions.idleMS = 5", "sessions.idleMs"],
  ];
  for (const [content, shown, nearest] of unknownKeys) {
    test(`an unknown key is an error: ${JSON.stringify(content)}`, () => {
      const file = fileOf(content);
      const error = refusal({ file });
      assert.equal(error.code, "E_CONFIG_KEY");
      assert.equal(error.fact, `${shown} (file: ${file}, line 1) is not a known key`);
      assert.ok(error.remedy.endsWith(` ${nearest}`), error.remedy);
    });
  }

  test("built-in JavaScript property names are not valid keys", () => {
    for (const name of ["__proto__", "constructor", "toString"]) {
      const file = fileOf(`{ "${name}": { "x": 1 } }`);
      assert.equal(refusal({ file }).code, "E_CONFIG_KEY", name);
    }
  });

  test("a section that is not an object is an error", () => {
    assert.match(refusal({ file: fileOf({ gossip: 7 }) }).fact, /^gossip is 7 .*section$/);
  });

  test("a wrong value is reported with its line", () => {
    const file = fileOf('{\n "gossip": {\n "ttl": 1,\n "port": 0 } }');
    assert.equal(refusal({ file }).fact, `gossip.port is 0 (file: ${file}, line 4)`);
  });

  test("a control character in a key does not reach the terminal", () => {
    for (const key of ["\u001b[2J", "\u007f", "\u009b2J", "\u2028", "\u202eedon"]) {
      const inFile = refusal({ file: fileOf({ [key]: 1 }) });
      const inSection = refusal({ file: fileOf({ gossip: { [key]: key } }) });
      const inEnvironment = refusal({ environment: { [`SESSIONCAST_${key}`]: "1" } });
      for (const { message } of [inFile, inSection, inEnvironment]) {
        assert.doesNotMatch(message, /[\p{Cc}\p{Cf}\p{Zl}]/u);
      }
    }
  });
});
