import type { ClientState } from "../call/client-state.ts";
import {
  argumentsFrom,
  type Call,
  type Command,
  checkPatterns,
  controlsClient,
  type Run,
  refuseCount,
} from "../call/command.ts";
import { databaseCount } from "../keyspace/key-ids.ts";
import { writeReply } from "../lua/replies.ts";
import { eventsKey } from "../pubsub/key-events.ts";
import { redisVersion } from "../resp/redis-version.ts";
import { configurationLike, describeServer } from "./server-report.ts";

/** Clients send AUTH when they get this exact error of Redis. */
const helloWithoutPassword =
  "NOAUTH HELLO must be called with the client already authenticated, otherwise the " +
  "HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select " +
  "the RESP protocol version at the same time";

/**
 * Returns false if it has replied with a refusal. The Unix socket is like a Redis without a
 * password: the user `default` may give any.
 */
function logIn({ client, reply }: Call, user: string, password: string): boolean {
  const refusal =
    user === "default" ? client.logins?.logIn(client.connection, password) : "wrongPassword";
  if (refusal === undefined) client.isAuthenticated = true;
  else reply.refuse(refusal);
  return refusal === undefined;
}

const hello: Run = (call) => {
  const { args, client, reply, service } = call;
  let isResp3 = client.isResp3;
  let { name } = client;
  let authAt = 0;
  if (args.count > 1) {
    const version = args.integer(1);
    if (version !== 2 && version !== 3) return reply.refuse("protocolUnsupported");
    isResp3 = version === 3;
  }
  for (let index = 2; index < args.count; index++) {
    const word = args.word(index);
    if (word === "SETNAME" && index + 1 < args.count) {
      index += 1;
      name = args.raw(index);
    } else if (word === "AUTH" && index + 2 < args.count) {
      authAt = index;
      index += 2;
    } else return reply.refuse("syntax", `ERR Syntax error in HELLO option '${args.raw(index)}'`);
  }
  if (authAt > 0 && !logIn(call, args.raw(authAt + 1), args.raw(authAt + 2))) return;
  if (!client.isAuthenticated) return reply.refuse("passwordMissing", helloWithoutPassword);
  client.isResp3 = isResp3;
  client.name = name;
  reply.isResp3 = isResp3;
  const fields = {
    server: "redis",
    version: redisVersion,
    proto: isResp3 ? 3n : 2n,
    id: BigInt(client.id),
    mode: "standalone",
    role: "master",
    modules: [],
    // This extra field shows which server really answers.
    sessioncast: service.hello().version,
  };
  writeReply(reply, { kind: "map", items: Object.entries(fields).flat() });
};

const auth: Run = (call) => {
  const { args, client, reply } = call;
  if (args.count > 3) return reply.refuse("syntax");
  if (args.count === 2 && client.logins === undefined) return reply.refuse("noPassword");
  const user = args.count === 2 ? "default" : args.raw(1);
  if (logIn(call, user, args.raw(args.count - 1))) reply.ok();
};

function ping(call: Call): void {
  const { args, client, reply } = call;
  if (client.isSubscribed && !reply.isResp3)
    writeReply(reply, ["pong", args.count > 1 ? args.raw(1) : ""]);
  else if (args.count > 2) refuseCount(call);
  else if (args.count === 2) reply.bulk(args.raw(1));
  else reply.status("PONG");
}

/** With OPTIN a client caches nothing until a read asks for it, so no invalidation is owed. */
const tracking: Run = ({ args, client, reply }) => {
  const options = Array.from({ length: args.count - 2 }, (_, at) => args.word(at + 2));
  const mode = options.filter((option) => option !== "NOLOOP").join(" ");
  if (mode === "OFF") client.caching = "off";
  else if (mode === "ON OPTIN") client.caching = "optIn";
  else return reply.refuse("clientCaching");
  reply.ok();
};

/** rueidis ignores this error and caches the next reply anyway, so the runner refuses that too. */
function caching({ client, isQueued, reply }: Call): void {
  if (client.caching === "optIn" && !isQueued) client.caching = "asked";
  reply.refuse("clientCaching");
}

/** Libraries parse these fields of Redis as numbers. Those of its buffers have no counterpart here. */
function infoOf(client: ClientState): string {
  const { id, name, database, channels, patterns, connection } = client;
  const age = Math.floor((performance.now() - connection.openedMs) / 1_000);
  return (
    `id=${id} name=${name} age=${age} idle=0 db=${database} sub=${channels.size} psub=${patterns.size} ` +
    `multi=-1 qbuf=0 qbuf-free=0 argv-mem=0 obl=0 oll=0 omem=0 tot-mem=0 resp=${client.isResp3 ? 3 : 2}\n`
  );
}

function clientCommand(call: Call): void {
  const { args, client, reply } = call;
  const word = args.word(1);
  if (word === "SETNAME" && args.count === 3) {
    client.name = args.raw(2);
    reply.ok();
  } else if (word === "GETNAME") {
    if (client.name === "") reply.null();
    else reply.bulk(client.name);
  } else if (word === "ID") reply.integer(client.id);
  else if (word === "INFO" || word === "LIST") reply.verbatim(infoOf(client));
  else if (word === "SETINFO" || word === "NO-EVICT" || word === "NO-TOUCH") reply.ok();
  else if (word === "TRACKING") tracking(call);
  else if (word === "CACHING") caching(call);
  else {
    const text = `ERR unknown subcommand '${args.raw(1).slice(0, 128)}'. Try CLIENT HELP.`;
    reply.refuse("unknownSubcommand", text);
  }
}

const config: Run = (call) => {
  const { args, reply, service } = call;
  const word = args.word(1);
  if (word === "SET" && args.count === 4 && args.word(2) === eventsKey.toUpperCase()) {
    return reply.ok();
  }
  if (word !== "GET" || args.count < 3) {
    const text = "ERR the configuration of sessioncast is in its own file";
    return reply.refuse("notSupported", text);
  }
  if (!checkPatterns(call, 2, args.count)) return;
  const found = configurationLike(argumentsFrom(call, 2), service);
  writeReply(reply, { kind: "map", items: found.flat() });
};

const select: Run = ({ args, client, events, reply }) => {
  const database = args.integer(1);
  if (database === undefined) return reply.refuse("notInteger");
  if (database < 0 || database >= databaseCount) return reply.refuse("databaseInvalid");
  client.database = database;
  events.selected(database);
  reply.ok();
};

function time({ reply }: Call): void {
  const nowMs = Date.now();
  writeReply(reply, [Math.floor(nowMs / 1_000), (nowMs % 1_000) * 1_000].map(String));
}

const info: Run = (call) => {
  const sections = argumentsFrom(call, 1).map((section) => section.toUpperCase());
  call.reply.verbatim(describeServer(call, sections));
};

const role: Run = ({ reply }) => writeReply(reply, ["master", 0n, []]);

const quit: Run = ({ client, reply }) => {
  reply.ok();
  client.connection.close();
};

const reset: Run = ({ channels, client, reply }) => {
  channels.unsubscribeAll(client);
  client.transaction = undefined;
  client.watched.clear();
  client.database = 0;
  client.name = "";
  client.caching = "off";
  client.isAuthenticated = client.logins === undefined;
  client.isResp3 = false;
  reply.isResp3 = false;
  reply.status("RESET");
};

const anyTime = { needsNoPassword: true, isForSubscribers: true, isNotQueued: true } as const;

export const connectionCommands: readonly Command[] = [
  { name: "hello", arity: -1, ...controlsClient, needsNoPassword: true, run: hello },
  { name: "auth", arity: -2, ...controlsClient, needsNoPassword: true, run: auth },
  { name: "ping", arity: -1, access: "none", isForSubscribers: true, run: ping },
  { name: "echo", arity: 2, access: "none", run: ({ args, reply }) => reply.bulk(args.raw(1)) },
  { name: "select", arity: 2, access: "none", lease: "endsSharing", run: select },
  {
    name: "client",
    arity: -2,
    ...controlsClient,
    subcommands: [
      "setname",
      "getname",
      "id",
      "info",
      "list",
      "setinfo",
      "no-evict",
      "no-touch",
      "tracking",
    ],
    run: clientCommand,
  },
  { name: "config", arity: -2, ...controlsClient, subcommands: ["get", "set"], run: config },
  { name: "info", arity: -1, access: "none", run: info },
  { name: "role", arity: 1, ...controlsClient, run: role },
  { name: "time", arity: 1, access: "none", run: time },
  { name: "quit", arity: -1, ...controlsClient, ...anyTime, run: quit },
  { name: "reset", arity: 1, ...controlsClient, ...anyTime, lease: "endsSharing", run: reset },
];
