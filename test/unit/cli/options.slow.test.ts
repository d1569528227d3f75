/** An option is applied or refused. A new option fails the first test until it has a place in the table. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SessioncastStore } from "../../../src/adapters/express.ts";
import { type CommandWords, nameOfCommand } from "../../../src/cli/arguments/command.ts";
import { loadFromArguments } from "../../../src/cli/arguments/configuration-options.ts";
import { markWords } from "../../../src/cli/arguments/words.ts";
import { createParser } from "../../../src/cli/main.ts";
import { isolated } from "../../../src/cli/process/isolation.ts";
import { connect } from "../../../src/client/connect.ts";
import { serveFake } from "../../support/client/local-server.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { storyWith, surveyWith } from "../../support/sample-reports.ts";

const settings =
  "config node cluster socket mode peers group port interface key-file insecure-plaintext backing-url log-level";
const ofRedis = "match password-file ca-file";

/** Each mode of each command, and the options that it applies. It has to refuse all others. */
const applied = {
  start: `${settings} persist`,
  "run app": `${settings} persist`,
  setup: "join peers interface cluster app-user redis-socket redis-port disk timeout dry-run",
  wait: "socket timeout pid",
  drain: "socket timeout",
  config: `${settings} json`,
  demo: "",
  completion: "",
  doctor: `${settings} json`,
  health: "socket ready",
  stats: "socket json all watch",
  peers: "socket json all",
  metrics: "socket",
  exporter: "socket port host",
  why: "socket json full prefix owner",
  "get id": "socket json full prefix",
  list: "socket json full prefix owner limit",
  watch: "socket json full prefix",
  "set id a=1": "socket json full idle owner",
  "destroy id": "socket json full prefix",
  logout: "socket json prefix except all yes",
  "logout --all": "socket json all yes",
  "rotate id new": "socket json full",
  export: "socket",
  "export file": "socket",
  "export rediss://host/0": `${ofRedis} redis-socket fresh`,
  "import file": "socket even-old",
  "import rediss://host": `${ofRedis} redis-socket fresh evict check`,
  "import rediss://host --check": `${ofRedis} check`,
  preload: "socket check timeout",
  keygen: "add use retire",
  keys: "socket json",
  "keys reload": "socket json",
  "keys renew-join": "json",
};

test("each mode of each command refuses the options that it does not apply", async (t) => {
  const commands: CommandWords[] = [];
  createParser(commands);
  for (const command of commands)
    t.mock.method(command as CommandWords & { handler(): unknown }, "handler", async () => {});
  let parser = createParser([]).fail(false);
  for (const command of commands) {
    const name = nameOfCommand(command);
    const modes = Object.entries(applied).filter(([line]) => line.split(" ")[0] === name);
    const listed = new Set(modes.flatMap(([, options]) => options.match(/\S+/g) ?? []));
    assert.deepEqual([...listed].sort(), Object.keys(command.options).sort(), name);
    for (const [line, options] of modes) {
      for (const [option, { type }] of Object.entries(command.options)) {
        const given = type === "boolean" ? `--${option}` : `--${option}=7`;
        const words = [name, given, ...line.split(" ").slice(1)];
        const parse = async () => parser.parseAsync(markWords(words, command));
        if (options.split(" ").includes(option)) await parse();
        else {
          await assert.rejects(parse, new RegExp(`--${option} does not`), words.join(" "));
          // A parser that has failed stays inside its command.
          parser = createParser([]).fail(false);
        }
      }
    }
  }
});

test("a sidecar that runs alone takes the port that it is given", async () => {
  const { configuration } = await isolated(await loadFromArguments({ port: "7", socket: "/s" }));
  assert.equal(configuration.gossip.port, 7);
});

test("an id or an owner that lacks its prefix is completed or refused", async (t) => {
  const { path, service } = await serveFake(t);
  const client = await connect({ socket: path, timeoutMs: 60_000 });
  t.after(() => client.close());
  service.callParts.survey = () => surveyWith({ lacksOwners: false });
  service.callParts.teller.tell = async (id) =>
    storyWith({ state: service.get(id) ? "alive" : "unknown" });
  const store = new SessioncastStore({ client, prefix: "shop:", owner: () => "ada" });
  const [kept, other] = ["3kQzT0aXv2Lm9PqR7sWd4YbN", "8fHjK1cVb5Nm2ZxQ6tYu3WeR"];
  for (const id of [kept, other]) await store.set(id, { cookie: {} });
  const run = (line: string) => runCommand([...line.split(" "), "--socket", path]);
  const refusals = {
    "logout ada": /may still be logged in.*--prefix 'shop:'/,
    "logout ada --prefix shop": /may still be logged in.*--prefix 'shop:'/,
    "logout ada --prefix shop: --except unknown": /nothing was ended/,
    [`set ${kept} admin=true`]: /lacks the prefix/,
    [`set shop:${kept} admin=true --owner bob`]: /--owner 'shop::bob'/,
    [`rotate shop:${kept} bare`]: /lacks the prefix shop:/,
  };
  const refuse = async ([line, reason]: [string, RegExp]) => {
    const { code, stderr } = await run(line);
    assert.equal(code, 1, line);
    assert.match(stderr, reason);
  };
  await Promise.all(Object.entries(refusals).map(refuse));
  assert.equal(await client.count(), 2);
  for (const id of [kept, `shop:${kept}`]) {
    const { code, stderr } = await run(`logout ada --prefix shop: --except ${id}`);
    assert.equal(code, 0, stderr);
    assert.deepEqual(await store.ids(), [kept]);
  }
});
