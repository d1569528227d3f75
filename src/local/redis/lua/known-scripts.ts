// Session libraries use these one-key scripts for locks and counters. They are ported here, so that
// they need no Lua.
import { floatOf } from "../resp/numbers.ts";
import { isError, type Reply } from "./replies.ts";
import type { RunCommand } from "./script-commands.ts";

export type KnownScript = (run: RunCommand, key: string, values: readonly string[]) => Reply;

/** A script that acts only if the key holds the first value, and returns 0 otherwise. */
function ifOwner(script: KnownScript): KnownScript {
  return (run, key, values) => {
    const owner = run(["get", key]);
    if (isError(owner)) return owner;
    return owner === values[0] ? script(run, key, values) : 0n;
  };
}

export const release = ifOwner((run, key) => run(["del", key]));

/** A text that is no number goes on to the command, which fails as the script would. */
const isUsedUp = (time: string): boolean => (floatOf(time) ?? 1) <= 0;

const refresh = ifOwner((run, key, [, seconds = ""]) => {
  const reply = run(isUsedUp(seconds) ? ["persist", key] : ["expire", key, seconds]);
  return isError(reply) ? reply : 1n;
});

const reacquire = ifOwner((run, key, [, ms = ""]) => run(["pexpire", key, ms]));

const reacquireIfPositive = ifOwner((run, key, [, ms = ""]) =>
  isUsedUp(ms) ? 1n : run(["pexpire", key, ms]),
);

function extend(keepsLock: boolean): KnownScript {
  return ifOwner((run, key, [, ms = "", replaces]) => {
    const leftMs = Number(run(["pttl", key]));
    if (leftMs < 0) return 0n;
    const newMs = replaces === "0" ? String((floatOf(ms) ?? Number.NaN) + leftMs) : ms;
    return keepsLock && isUsedUp(newMs) ? 1n : run(["pexpire", key, newMs]);
  });
}

const addIfNew: KnownScript = (run, key, [value = "", seconds = ""]) =>
  run(["exists", key]) === 0n ? run(["setex", key, seconds, value]) : null;

const increment: KnownScript = (run, key, [seconds = ""]) => {
  const count = run(["incr", key]);
  const expired = count === 1n ? run(["expire", key, seconds]) : null;
  return isError(expired) ? expired : count;
};

/** The key is the SHA-1 of the script's text. */
export const knownScripts: ReadonlyMap<string, KnownScript> = new Map([
  ["b70c2384248f88e6b75b9f89241a180f856ad852", release], // phpredis
  ["647c65a442733a1aa440f99908d249d13b4d6c4a", release], // Laravel
  ["d5f94f1848f0c54fff99d99dbc4d54184a157c02", refresh], // Laravel
  ["a08c9c69b7c07ae2485190873b90d128a23e502d", addIfNew], // Laravel
  ["c3f8721cbb97f72bc19e972846bd7aaf91901658", release], // redis-py
  ["a4e8783852e6b949f9ef3a97212805108459a890", extend(false)], // redis-py
  ["1cac51482acf5858da00f6d685d68f886cd6b6b2", reacquire], // redis-py
  ["f335028e570b0f7f958d558097d9857b8dd9b09b", extend(true)], // redis-py 8.2
  ["86adac77e1e4eac7090cbbe12386ad98a2b4124c", reacquireIfPositive], // redis-py 8.2
  ["ebd3cc05b1e73798b9e59a5db2d6c5dc10c862cc", increment], // Better Auth
]);
