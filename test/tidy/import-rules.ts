import { builtinModules } from "node:module";
import { posix } from "node:path";
import { folderOf, type SourceRule, type Violation } from "./rule.ts";
import { importsOf, lineAt } from "./source-text.ts";
import type { SourceFile } from "./tree.ts";

interface Allowed {
  /** Folders, or folders and files in them. */
  readonly folders: readonly string[];
  readonly packages: readonly string[];
  readonly builtins: readonly string[] | "any";
}

const pureFolders = ["base", "session", "protocol"];

/** What each folder of src may import, besides its own files. */
const allowedImports: Readonly<Record<string, Allowed>> = {
  base: { folders: [], packages: ["lru-cache"], builtins: [] },
  session: { folders: ["base"], packages: [], builtins: [] },
  protocol: { folders: ["base", "session"], packages: [], builtins: [] },
  core: { folders: pureFolders, packages: [], builtins: [] },
  wire: {
    folders: pureFolders,
    packages: [],
    builtins: ["node:crypto", "node:buffer", "node:zlib"],
  },
  net: {
    folders: [...pureFolders, "core", "wire"],
    packages: [],
    builtins: ["node:dgram", "node:dns/promises", "node:events", "node:os", "node:fs"],
  },
  disk: { folders: [...pureFolders, "core", "wire", "files"], packages: [], builtins: "any" },
  files: { folders: ["base"], packages: [], builtins: "any" },
  local: {
    folders: [...pureFolders, "core", "files"],
    packages: ["lru-cache", "wasmoon"],
    builtins: "any",
  },
  keys: { folders: [...pureFolders, "wire", "files"], packages: [], builtins: "any" },
  "redis-connector": { folders: [], packages: ["ioredis"], builtins: ["node:tls"] },
  backing: {
    folders: [...pureFolders, "core", "wire", "redis-connector"],
    packages: ["ioredis"],
    builtins: "any",
  },
  configuration: {
    folders: [...pureFolders, "redis-connector/engine-url.ts", "core", "net", "files", "keys"],
    packages: [],
    builtins: "any",
  },
  client: {
    folders: [
      ...pureFolders,
      "files",
      "local/protocol",
      "local/socket/socket-path.ts",
      "local/socket/connect-failure.ts",
      "local/socket/project-files.ts",
    ],
    packages: ["lru-cache", "msgpackr"],
    builtins: "any",
  },
  adapters: { folders: ["client", "base"], packages: ["express-session"], builtins: "any" },
  daemon: {
    folders: [
      ...pureFolders,
      "core",
      "wire",
      "net",
      "disk",
      "files",
      "local",
      "keys",
      "configuration",
      "backing",
      "redis-connector",
    ],
    packages: [],
    builtins: "any",
  },
  monitor: {
    folders: ["client", "daemon", "base", "files", "local", "protocol"],
    packages: [],
    builtins: "any",
  },
  migration: {
    // A check before the move has to know the sidecar's commands and the size of its records.
    folders: [
      "base",
      "files/ioredis-version.ts",
      "protocol",
      "redis-connector",
      "local/redis/key-facts.ts",
      "local/redis/command-facts.ts",
    ],
    packages: ["ioredis"],
    builtins: "any",
  },
  build: { folders: ["files"], packages: ["esbuild"], builtins: "any" },
  cli: {
    folders: [
      "migration",
      "redis-connector",
      "client",
      "disk",
      "daemon",
      "base",
      "local",
      "monitor",
      "files",
      "keys",
      "configuration",
    ],
    packages: ["yargs", "tar"],
    builtins: "any",
  },
};

/**
 * An entry of `src/core` imports only from those before it. The other files at the top of the core
 * connect the parts, and come last.
 */
const coreOrder = [
  "counters.ts",
  "outbox.ts",
  "membership",
  "store",
  "latency",
  "stream",
  "peer-view.ts",
  "reconcile",
  "time",
  "renewals",
  "commands",
  "consistency",
  "messages",
  "lifecycle",
  "backing",
  "reads",
  "leases",
];

/** The same for the Redis server. Its entries for the rest of the program come last. */
const redisOrder = [
  "limits.ts",
  "resp",
  "keyspace",
  "collections",
  "pubsub",
  "sessions",
  "call",
  "lua",
  "commands",
  "execution",
  "server",
];
const redisFolder = "src/local/redis/";
const redisEntries = [`${redisFolder}key-facts.ts`, `${redisFolder}command-facts.ts`];

function judgeOrder(folder: string, order: readonly string[], path: string, target: string) {
  const [from = "", to = ""] = [path, target].map(
    (each) => each.slice(folder.length).split("/")[0],
  );
  const name = folder.slice("src/".length);
  const rankOf = (entry: string) => (order.includes(entry) ? order.indexOf(entry) : order.length);
  if (!to.endsWith(".ts") && !order.includes(to)) return `${name}${to} has no place in the order`;
  if (rankOf(to) <= rankOf(from)) return undefined;
  return `${name}${from} must not import from ${name}${to}`;
}

function judgeCoreOrder(path: string, target: string): string | undefined {
  return judgeOrder("src/core/", coreOrder, path, target);
}

function judgeRedisImport(path: string, target: string): string | undefined {
  if (path.startsWith(redisFolder)) return judgeOrder(redisFolder, redisOrder, path, target);
  if (path.startsWith("src/local/") || redisEntries.includes(target)) return undefined;
  const startsServer = path === "src/daemon/local-sockets.ts" && target.endsWith("redis-server.ts");
  return startsServer ? undefined : `imports ${target}; use local/redis/key-facts.ts`;
}

/**
 * The entries of `src/core` that may touch a peer's raw state: its owner, and the files that drive
 * it by sequence numbers or frames. All others ask `peer-view.ts`.
 */
const peerStateUsers: Readonly<Record<string, readonly string[]>> = {
  latencyOf: ["latency/", "peer-view.ts", "peer-observer.ts"],
  streamOf: [
    "stream/",
    "peer-view.ts",
    "dispatch.ts",
    "intake.ts",
    "reconcile/base-misses.ts",
    "backing/peer-backlog.ts",
    "reads/receipts.ts",
  ],
};

function peerStateLeaks(path: string, text: string): Violation[] {
  return Object.entries(peerStateUsers).flatMap(([name, users]) => {
    const offset = text.search(new RegExp(`import \\{[^}]*\\b${name}\\b`));
    if (offset < 0 || users.some((user) => path.startsWith(`src/core/${user}`))) return [];
    return { path, line: lineAt(text, offset), fact: `imports ${name}; ask core/peer-view.ts` };
  });
}

/** The same for the stores. The files that the package exports come last. */
const storeOrder = [
  "limits.ts",
  "engine",
  "login",
  "imports",
  "http",
  "connect",
  "express",
  "fastify",
  "web",
];

/** Only the stores' engine changes a baseline, and only the stores that replace connect-redis know of imports. */
const storeImporters: Readonly<Record<string, readonly string[]>> = {
  "engine/tracked-baseline.ts": ["engine/session-engine.ts", "engine/session-writes.ts"],
  "imports/": ["imports/", "express.ts", "fastify.ts"],
};

function judgeStoreImport(path: string, target: string): string | undefined {
  const disorder = judgeOrder("src/adapters/", storeOrder, path, target);
  if (disorder !== undefined) return disorder;
  const isIn = (file: string, place: string) => file.startsWith(`src/adapters/${place}`);
  const [place, importers] =
    Object.entries(storeImporters).find(([each]) => isIn(target, each)) ?? [];
  if (importers === undefined || importers.some((each) => isIn(path, each))) return undefined;
  return `only ${importers.join(", ")} may import adapters/${place}`;
}

/** This file only checks the syntax of settings, and opens no socket. */
const addressChecker = "src/configuration/numeric-address.ts";

const packageOwners: ReadonlyMap<string, string> = new Map([
  // A general decoder builds what bytes name: nothing reaches it but by the file that guards it.
  ["msgpackr", "src/client/values.ts"],
  // The app may not have it, and then has to be told.
  ["express-session", "src/adapters/express/express-base.ts"],
  ["wasmoon", "src/local/redis/lua/lua-vm.ts"],
  // A development dependency: only a checkout has it.
  ["tar", "src/cli/bundle/tar.ts"],
]);

/**
 * A sidecar has local connections only: a stream socket is opened by the local servers and by the
 * client. The exporter and the bridge are processes of their own.
 */
const streamModules = ["node:net", "node:tls", "node:http", "node:https", "node:http2"];
const streamFolders = ["local", "client", "monitor", "redis-connector"];

/** `@scope/name/part` and `name/part` belong to the packages `@scope/name` and `name`. */
function packageOf(specifier: string): string {
  const parts = specifier.split("/");
  return parts.slice(0, specifier.startsWith("@") ? 2 : 1).join("/");
}

function judgeRelative(path: string, folder: string, allowed: Allowed, specifier: string) {
  if (!specifier.endsWith(".ts")) return `relative import "${specifier}" does not end in .ts`;
  const target = posix.join(posix.dirname(path), specifier);
  const targetFolder = folderOf(target);
  if (targetFolder === undefined) return `imports ${target}, which is in no folder of src`;
  if (folder === "core" && targetFolder === "core") return judgeCoreOrder(path, target);
  if (folder === "adapters" && targetFolder === "adapters") return judgeStoreImport(path, target);
  const fault = target.startsWith(redisFolder) ? judgeRedisImport(path, target) : undefined;
  if (fault !== undefined) return fault;
  if ([folder, ...allowed.folders].some((open) => `${target}/`.startsWith(`src/${open}/`)))
    return undefined;
  return `folder ${folder} must not import from ${targetFolder} (${specifier})`;
}

function judgeBuiltin(folder: string, allowed: Allowed, specifier: string): string | undefined {
  if (!specifier.startsWith("node:")) return `write "node:${specifier}"`;
  if (streamModules.includes(specifier) && !streamFolders.includes(folder)) {
    return `folder ${folder} must not import ${specifier}; only ${streamFolders.join(" and ")} may`;
  }
  if (allowed.builtins === "any" || allowed.builtins.includes(specifier)) return undefined;
  return `folder ${folder} must not import ${specifier}`;
}

function judge(
  path: string,
  folder: string,
  allowed: Allowed,
  specifier: string,
): string | undefined {
  if (specifier.startsWith(".")) return judgeRelative(path, folder, allowed, specifier);
  if (specifier === "node:net" && path === addressChecker) return undefined;
  if (specifier.startsWith("node:") || builtinModules.includes(specifier)) {
    return judgeBuiltin(folder, allowed, specifier);
  }
  const owner = packageOwners.get(packageOf(specifier)) ?? path;
  if (owner !== path) return `only ${owner} may import package ${packageOf(specifier)}`;
  if (allowed.packages.includes(packageOf(specifier))) return undefined;
  return `folder ${folder} must not import package ${packageOf(specifier)}`;
}

/** Type-only imports count as well, because they also couple two folders. */
export const importsAreAllowed: SourceRule = (path, text) => {
  if (!path.startsWith("src/") || !path.endsWith(".ts")) return [];
  const folder = folderOf(path);
  const allowed = folder === undefined ? undefined : allowedImports[folder];
  if (folder === undefined || allowed === undefined) {
    return [
      { path, line: 1, fact: "is in a folder that has no entry in the table of allowed imports" },
    ];
  }
  const violations = peerStateLeaks(path, text);
  for (const { specifier, offset } of importsOf(text)) {
    const line = lineAt(text, offset);
    const fact =
      specifier === undefined
        ? "imports a computed target, which cannot be checked"
        : judge(path, folder, allowed, specifier);
    if (fact !== undefined) violations.push({ path, line, fact });
  }
  return violations;
};

/** Finds each import that closes a cycle. Biome's rule overlooks a type in `import("…").Type`. */
export function importCircles(sources: readonly SourceFile[]): Violation[] {
  const unvisited = new Map(sources.map(({ path, text }) => [path, text]));
  const visit = (path: string, before: readonly string[]): Violation[] => {
    const text = unvisited.get(path) ?? "";
    unvisited.delete(path);
    const trail = [...before, path];
    return importsOf(text).flatMap(({ specifier = "", offset }) => {
      const target = posix.join(posix.dirname(path), specifier);
      if (!trail.includes(target)) return visit(target, trail);
      const fact = `closes the circle ${trail.slice(trail.indexOf(target)).join(", ")}`;
      return [{ path, line: lineAt(text, offset), fact }];
    });
  };
  return sources.flatMap(({ path }) => visit(path, []));
}
