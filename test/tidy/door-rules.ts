import { builtinModules } from "node:module";
import { posix } from "node:path";
import { roomOf, type SourceRule, type Violation } from "./rule.ts";
import { importsOf, lineAt } from "./source-text.ts";
import type { SourceFile } from "./tree.ts";

interface Door {
  /** Rooms, or folders and files in them. */
  readonly rooms: readonly string[];
  readonly packages: readonly string[];
  readonly builtins: readonly string[] | "any";
}

const pureRooms = ["base", "session", "protocol"];

/** Which room may import from which, and from where outside. A room is always open to itself. */
const doors: Readonly<Record<string, Door>> = {
  base: { rooms: [], packages: [], builtins: [] },
  session: { rooms: ["base"], packages: [], builtins: [] },
  protocol: { rooms: ["base", "session"], packages: [], builtins: [] },
  core: { rooms: pureRooms, packages: [], builtins: [] },
  wire: { rooms: pureRooms, packages: [], builtins: ["node:crypto", "node:buffer", "node:zlib"] },
  net: {
    rooms: [...pureRooms, "core", "wire"],
    packages: [],
    builtins: ["node:dgram", "node:dns", "node:os", "node:fs"],
  },
  disk: { rooms: [...pureRooms, "core", "wire"], packages: [], builtins: "any" },
  files: { rooms: ["base"], packages: [], builtins: "any" },
  local: { rooms: [...pureRooms, "core", "files"], packages: ["wasmoon"], builtins: "any" },
  keys: { rooms: [...pureRooms, "wire", "files"], packages: [], builtins: "any" },
  engine: { rooms: [], packages: ["ioredis"], builtins: ["node:tls"] },
  backing: {
    rooms: [...pureRooms, "core", "wire", "engine"],
    packages: ["ioredis"],
    builtins: "any",
  },
  configuration: {
    rooms: [...pureRooms, "engine/engine-url.ts", "core", "net", "files", "keys"],
    packages: [],
    builtins: "any",
  },
  client: {
    rooms: [...pureRooms, "files", "local/protocol", "local/socket/socket-path.ts"],
    packages: ["lru-cache", "msgpackr"],
    builtins: "any",
  },
  adapters: { rooms: ["client", "base"], packages: ["express-session"], builtins: "any" },
  daemon: {
    rooms: [
      ...pureRooms,
      "core",
      "wire",
      "net",
      "disk",
      "files",
      "local",
      "keys",
      "configuration",
      "backing",
      "engine",
    ],
    packages: [],
    builtins: "any",
  },
  monitor: {
    rooms: ["client", "daemon", "base", "local", "protocol"],
    packages: [],
    builtins: "any",
  },
  migration: {
    // A check before the move has to know the sidecar's commands and the size of its records.
    rooms: ["base", "protocol", "engine", "local/redis", "core/store/stored-record.ts"],
    packages: ["ioredis"],
    builtins: "any",
  },
  cli: {
    rooms: [
      "migration",
      "engine",
      "client",
      "daemon",
      "base",
      "local",
      "monitor",
      "files",
      "keys",
      "configuration",
    ],
    packages: ["yargs"],
    builtins: "any",
  },
};

const packageOwners: ReadonlyMap<string, string> = new Map([
  // A general decoder builds what octets name: nothing reaches it but by the file that guards it.
  ["msgpackr", "src/client/values.ts"],
  // The app may not have it, and then has to be told.
  ["express-session", "src/adapters/express-base.ts"],
  ["wasmoon", "src/local/redis/lua/lua-vm.ts"],
]);

/**
 * A sidecar has local connections only: a stream socket is opened by the local servers and by the
 * client. The exporter and the bridge are processes of their own.
 */
const streamModules = ["node:net", "node:tls", "node:http", "node:https", "node:http2"];
const streamRooms = ["local", "client", "monitor", "engine"];

/** `@scope/name/part` and `name/part` belong to the packages `@scope/name` and `name`. */
function packageOf(specifier: string): string {
  const parts = specifier.split("/");
  return parts.slice(0, specifier.startsWith("@") ? 2 : 1).join("/");
}

function judgeRelative(path: string, room: string, door: Door, specifier: string) {
  if (!specifier.endsWith(".ts")) return `relative import "${specifier}" does not end in .ts`;
  const target = posix.join(posix.dirname(path), specifier);
  const targetRoom = roomOf(target);
  if (targetRoom === undefined) return `imports ${target}, which is in no room of src`;
  if ([room, ...door.rooms].some((open) => `${target}/`.startsWith(`src/${open}/`)))
    return undefined;
  return `room ${room} has no door to ${targetRoom} (${specifier})`;
}

function judgeBuiltin(room: string, door: Door, specifier: string): string | undefined {
  if (!specifier.startsWith("node:")) return `write "node:${specifier}"`;
  if (streamModules.includes(specifier) && !streamRooms.includes(room)) {
    return `room ${room} must not import ${specifier}; only ${streamRooms.join(" and ")} may`;
  }
  if (door.builtins === "any" || door.builtins.includes(specifier)) return undefined;
  return `room ${room} must not import ${specifier}`;
}

function judge(path: string, room: string, door: Door, specifier: string): string | undefined {
  if (specifier.startsWith(".")) return judgeRelative(path, room, door, specifier);
  if (specifier.startsWith("node:") || builtinModules.includes(specifier)) {
    return judgeBuiltin(room, door, specifier);
  }
  const owner = packageOwners.get(packageOf(specifier)) ?? path;
  if (owner !== path) return `only ${owner} may import package ${packageOf(specifier)}`;
  if (door.packages.includes(packageOf(specifier))) return undefined;
  return `room ${room} must not import package ${packageOf(specifier)}`;
}

/** Type-only imports count as well: a type that a room knows is knowledge that it has. */
export const roomDoors: SourceRule = (path, text) => {
  if (!path.startsWith("src/") || !path.endsWith(".ts")) return [];
  const room = roomOf(path);
  const door = room === undefined ? undefined : doors[room];
  if (room === undefined || door === undefined) {
    return [{ path, line: 1, fact: "is in no room that the table of doors knows" }];
  }
  const violations: Violation[] = [];
  for (const { specifier, offset } of importsOf(text)) {
    const line = lineAt(text, offset);
    const fact =
      specifier === undefined
        ? "imports a computed target, which no door can watch"
        : judge(path, room, door, specifier);
    if (fact !== undefined) violations.push({ path, line, fact });
  }
  return violations;
};

/** Finds each import that closes a circle, by a depth-first search. */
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
