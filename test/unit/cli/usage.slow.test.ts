import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { describe, test } from "node:test";
import { socketPathFor } from "../../support/client/local-server.ts";
import { runCommand as run } from "../../support/processes/command-line.ts";

/** Nearly all the time goes into starting processes. */
const together = { concurrency: 4 };

const verbs = [
  ..."start run wait drain health doctor stats metrics exporter peers get set destroy".split(" "),
  ..."rotate list logout why watch export import preload keygen keys config demo completion".split(
    " ",
  ),
];

describe("help", together, () => {
  test("the overview names every command", async () => {
    const { code, stdout, stderr } = await run(["--help"]);
    assert.equal(code, 0);
    assert.equal(stderr, "");
    for (const verb of verbs) assert.match(stdout, new RegExp(`^ {2}sessioncast ${verb}\\b`, "m"));
  });

  for (const words of [["--help"], ["list", "--help"], ["doctor", "--socket", "/nowhere/x.sock"]]) {
    test(`${words.join(" ")} fits a narrow terminal`, async () => {
      const { stdout } = await run(words, { COLUMNS: "44" });
      assert.match(stdout, /sessioncast/);
      for (const line of stdout.split("\n")) assert.ok(line.length <= 44, line);
    });
  }

  for (const verb of verbs) {
    test(`${verb} has examples and stays within 100 columns`, async () => {
      const { code, stdout } = await run([verb, "--help"]);
      assert.equal(code, 0);
      assert.match(stdout, new RegExp(`^Examples:\\n {2}sessioncast ${verb}`, "m"));
      for (const line of stdout.split("\n")) assert.ok(line.length <= 100, line);
    });
  }

  test("every way of asking for the version prints the package version", async () => {
    for (const words of [["--version"], ["-v"]]) {
      const { code, stdout } = await run(words);
      assert.equal(code, 0);
      assert.match(stdout, /^\d+\.\d+\.\d+\n$/);
    }
  });

  test("every way of asking for help prints the help", async () => {
    const { stdout: overview } = await run(["--help"]);
    const { stdout: ofGet } = await run(["get", "--help"]);
    assert.equal((await run(["-h"])).stdout, overview);
    assert.equal((await run(["help"])).stdout, overview);
    assert.equal((await run(["get", "-h"])).stdout, ofGet);
  });
});

describe("wrong usage exits with 2 and one line that says why", together, () => {
  const cases: readonly (readonly [readonly string[], RegExp])[] = [
    [[], /name a command first\. See sessioncast --help/],
    [["--bogus"], /name a command first/],
    [["-XySecret"], /^sessioncast: name a command first/],
    [["bogus-command"], /Unknown argument: bogus-command\. See sessioncast --help/],
    [["--cluster", "list"], /name a command first/],
    [["--full", "destroy", "get"], /name a command first/],
    [["statz"], /no such command\. Did you mean stats\? See sessioncast --help/],
    [["status"], /Did you mean stats\?/],
    [["lsit"], /Did you mean list\?/],
    [["stop"], /no command stop\. Run systemctl stop sessioncast/],
    [["restart"], /Run systemctl restart sessioncast, on one host at a time/],
    [["reload"], /Run sessioncast keys reload/],
    [["logs"], /journalctl/],
    [["rm", "a"], /Unknown argument: rm\./],
    [["del", "a"], /Unknown argument: del\./],
    [["why"], /why needs either a session's id or cookie, or --owner/],
    [["why", "s-1", "--owner", "ada"], /why needs either/],
    [["list", "--no-owner"], /list has no option --no-owner/],
    [["logout", "ada", "--except", "-v"], /--except needs a value/],
    [["3kQzSecret"], /Unknown argument: 3k…076a0b\./],
    [["stats", "--bogus"], /stats has no option --bogus\. See sessioncast stats --help/],
    [["stats", "--sokcet", "/s"], /Did you mean --socket\?/],
    [["stats", "-socket", "/s"], /no option -socket\. Did you mean --socket\?/],
    [["stats", "—json"], /no option —json\. Did you mean --json\?/],
    [["keygen", "—add"], /no option —add\. Did you mean --add\?/],
    [["stats", "-s", "/s"], /stats has no option -s\./],
    [["stats", "--SOCKET=/secret"], /no option \S*\. Did you mean --socket\?/],
    [["stats", "--socket"], /Not enough arguments following: socket/],
    [["stats", "--socket", "--json"], /Not enough arguments following: socket/],
    [["stats", "--socket", "--", "a"], /--socket needs a value/],
    [["get"], /Not enough non-option arguments.*sessioncast get --help/],
    [["get", "a", "--bogus"], /bogus/],
    [["set", "a", "n=1", "--bogus"], /bogus/],
    [["get", "a", "b"], /Unknown argument: b\./],
    [["set", "a"], /Not enough non-option arguments.*sessioncast set --help/],
    [["set", "a", "word"], /attribute 1 is not of the form name=value/],
    [["set", "a", "n=1", "--idle", "30"], /"30" is not a duration/],
    [["set", "--", "-Xy7", "word"], /attribute 1 is not of the form name=value/],
    [["set", "a", "--", "n=1", "-word"], /attribute 2 is not of the form name=value/],
    [["set", "a", "n=1", "word", "m=1"], /attribute 2 is not of the form name=value/],
    [["get", "--", "-a", "-b"], /Unknown argument: -b\./],
    [["get", "a", "3kQzSecret"], /Unknown argument: 3k…076a0b\./],
    [["get", "a", "-XySecret"], /Unknown argument: -X…\w{6}\./],
    [["stats", "-XySecret"], /no option -X…\w{6}\./],
    [["config", "--node", "a", "--node", "b"], /--node is given twice/],
    [["list", "--limit", "0"], /--limit "0"/],
    [["list", "--limit", "-5"], /--limit "-5"/],
    [["keygen", "--add", "--use", "1a2b3c4d"], /mutually exclusive/],
    [["keygen", "--use", "1a2b3c4d", "--retire", "1a2b3c4d"], /mutually exclusive/],
    [["keygen", "--retire", "1a2b"], /eight hex digits/],
    [["keys", "relaod"], /Choices: "reload"/],
    [["config", "--json=yes"], /--json takes no value/],
    [
      ["import", "redis://localhost:1", "--check", "--ca-file", "/c"],
      /--ca-file needs a URL with TLS/,
    ],
    [["keygen", "a", "b"], /Unknown argument: b\./],
  ];
  for (const [words, reason] of cases) {
    test(`sessioncast ${words.join(" ")}`, async () => {
      const { code, stdout, stderr } = await run(words);
      assert.equal(code, 2, stderr);
      assert.equal(stdout, "");
      assert.match(stderr, /^sessioncast: .*\(E_USAGE\)\n$/);
      assert.match(stderr, reason);
    });
  }
});

describe("config", together, () => {
  test("config prints every value and its source", async () => {
    const { code, stdout } = await run(["config", "--port", "1234", "--insecure-plaintext"], {
      SESSIONCAST_CLUSTER: "007",
    });
    assert.equal(code, 0);
    assert.match(stdout, /^key +value +from$/m);
    assert.match(stdout, /^gossip\.port +1234 +flag$/m);
    assert.match(stdout, /^gossip\.insecurePlaintext +true +flag$/m);
    assert.match(stdout, /^cluster +007 +environment$/m);
    assert.match(stdout, /^node +"" +default$/m);
    assert.match(stdout, /^sessions\.bytesMax +268435456 \(256 MiB\) +default$/m);
    assert.match(stdout, /^sessions\.idleMs +1800000 \(30m\) +default$/m);
  });

  test("the value of an option may be spelled like a command", async () => {
    const { stdout } = await run(["config", "--cluster", "list", "--node", "config", "--json"]);
    const { cluster, node } = JSON.parse(stdout);
    assert.deepEqual([cluster.value, node.value], ["list", "config"]);
  });

  test("a string that looks like a number keeps its zeros", async () => {
    const { stdout } = await run(["config", "--json", "--node", "007", "--cluster", "1e3"]);
    const parsed = JSON.parse(stdout);
    assert.deepEqual(parsed.node, { value: "007", origin: "flag" });
    assert.deepEqual(parsed.cluster, { value: "1e3", origin: "flag" });
    assert.deepEqual(parsed["gossip.ttl"], { value: 1, origin: "default" });
  });

  test("a mistake exits with 1, the fact, the remedy and the code, without a stack", async () => {
    const { code, stdout, stderr } = await run(["config", "--port", "x"]);
    assert.equal(code, 1);
    assert.equal(stdout, "");
    assert.equal(
      stderr,
      'sessioncast: gossip.port is "x" (flag: --port). Set it to an integer from 1 to 65535' +
        " (E_CONFIG_VALUE)\n",
    );
  });

  test("start rejects the same mistake before it starts anything", async () => {
    const { code, stderr } = await run(["start"], { SESSIONCAST_BOGUS: "1" });
    assert.equal(code, 1);
    assert.match(stderr, /SESSIONCAST_BOGUS.*\(E_CONFIG_KEY\)\n$/);
  });
});

describe("without a sidecar", together, () => {
  for (const words of [
    ["stats"],
    ["peers"],
    ["keys"],
    ["keys", "reload"],
    ["get", "a"],
    ["get", "-Xy7Secret"],
    ["get", "--Xy7Secret"],
    ["destroy", "a"],
    ["set", "a", "n=1"],
    ["list", "--prefix", "-Xy"],
  ]) {
    test(`${words.join(" ")} exits with 1 and says what to do`, async () => {
      const { code, stdout, stderr } = await run([...words, "--socket", "/nowhere/x.sock"]);
      assert.equal(code, 1);
      assert.equal(stdout, "");
      assert.match(stderr, /^sessioncast: .*sessioncast start.*\(SESSIONCAST_UNAVAILABLE\)\n$/);
      assert.doesNotMatch(stderr, /SESSIONCAST_SOCKET/, "the advice for apps is left out");
    });
  }
});

test("run passes the app's options to the app, with and without --", async () => {
  for (const divider of [[], ["--"]]) {
    const { stderr } = await run(["run", "--port", "x", ...divider, "node", "--port", "80"]);
    assert.match(stderr, /gossip\.port is "x" \(flag: --port\)/);
  }
});

test("an exited sidecar is distinguished from a suspended one", async (t) => {
  const left = socketPathFor(t);
  writeFileSync(left, "");
  const ended = await run(["stats", "--socket", left]);
  assert.match(ended.stderr, /Nobody listens there any more: .*start it again/);
  const path = socketPathFor(t);
  const silent = createServer(() => {}).listen(path);
  t.after(() => silent.close());
  const stopped = await run(["stats", "--socket", path]);
  assert.match(stopped.stderr, /It is stopped or has too much to do/);
});
