import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { inspect } from "node:util";
import { fileOf, given, refusal } from "../../support/configuration-sources.ts";

describe("tolerated file syntax", () => {
  const plain = '{\n  "cluster": "shop",\n  "local": { "socket": "/run/café.sock" }\n}\n';
  const meant = { cluster: "shop", "local.socket": "/run/café.sock" };
  const written: Readonly<Record<string, string | Uint8Array>> = {
    "as it should be": plain,
    "with a byte order mark": `\ufeff${plain}`,
    "with line ends of Windows": plain.replaceAll("\n", "\r\n"),
    "with comments": `// of the "shop"\n# and\n/* more,\n } */${plain.replace(",", ", // a")}`,
    "with a mark, comments and line ends of Windows": `\ufeff// café\n${plain}`
      .replace("}\n}", "}, // the last\n}")
      .replaceAll("\n", "\r\n"),
    "with commas behind the last entries": plain.replace('" }', '", }').replace("}\n}", "},\n}"),
    "with a comment behind such a comma": plain.replace("}\n}", "}, // the last\n}"),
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
  const secret = "5ec7e7".repeat(10);
  const malformed: readonly (readonly [string, string])[] = [
    ['{ "node": "a"\n  "cluster": "b" }', " at line 2"],
    ['/* a\n b */ {\r\n\t"gossip": { "port": 01 } }', " at line 3"],
    ['{ "cluster": "\\q" }', " at line 1"],
    ["{ 'node': 'a' }", " at line 1"],
    [`{ "a": [true, -1.5e3],\n  "node": 'a' }`, " at line 2"],
    ['{\n  "gossip": {\n    "insecurePlaintext": TRUE } }', " at line 3"],
    [`# a key file\n${secret}\n`, " at line 2"],
    [`key ${secret}`, " at line 1"],
    [`{ "node": x${secret} }`, " at line 1"],
    [`{"a":${"[".repeat(200_000)}`, ""],
    ['{ "node": "a" }\n/* "cluster": "b"', " at line 2"],
    ['{\n"node": "a // b\n}', " at line 2"],
    // A search that begins again inside an unclosed comment or string needs minutes for these two.
    ["/* ".repeat(87_000), " at line 1"],
    [`"${'\\"'.repeat(130_000)}`, " at line 1"],
    ["", ""],
    ["\n // nothing yet\n", ""],
    ["gossip:\n  port: 21311\n", " at line 1"],
    ["SESSIONCAST_CLUSTER=shop\n", " at line 1"],
  ];
  for (const [content, place] of malformed) {
    test(`the error quotes nothing: ${JSON.stringify(content.slice(0, 30))}`, () => {
      const file = fileOf(content);
      const error = refusal({ file });
      assert.equal(error.code, "E_CONFIG_JSON");
      assert.equal(error.fact, `the configuration file ${file} is not valid JSON${place}`);
      assert.match(error.remedy, /^Write it as \{/);
      assert.doesNotMatch(inspect(error), /5ec7e7/);
    });
  }

  test("JSON that is no object is refused", () => {
    for (const content of ["null", "7", `"${secret}"`, '[{ "node": "a" }]']) {
      assert.match(refusal({ file: fileOf(content) }).fact, /json does not begin with \{$/);
    }
  });

  test("a name that stands twice is refused", () => {
    for (const [content, fact] of [
      ['{ "gossip": {},\n  "gossip": {} }', '"gossip" a second time at line 2'],
      ['{ "node": "}", "n\\u006fde" : "b" }', '"node" a second time at line 1'],
      ['{ "log": { "level": 1, "level": 2 } }', '"log.level" a second time at line 1'],
      ['{ "log.level": 1, "log": { "level": 2 } }', '"log.level" a second time at line 1'],
    ]) {
      const file = fileOf(content);
      assert.equal(refusal({ file }).fact, `the configuration file ${file} has ${fact}`);
    }
  });

  test("another encoding than UTF-8 is refused", () => {
    const marked = Buffer.from('\ufeff{ "node": "a" }', "utf16le");
    const bigEndian = Buffer.from(marked).swap16();
    const latin = Buffer.from('{ "node": "caf\xe9" }', "latin1");
    for (const bytes of [marked, marked.subarray(2), bigEndian, bigEndian.subarray(2), latin]) {
      assert.equal(refusal({ file: fileOf(bytes) }).remedy, "Save it as UTF-8");
    }
  });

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
