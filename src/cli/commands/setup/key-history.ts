/**
 * Tells an outdated copy of a join file from a newer one. A script may repeat `setup --join` with
 * the same copy for years, and that must neither cut the server off nor revive a retired key.
 */
import { nameOfKey, parseKeyFile, readKeyLines } from "../../../keys/key-file-text.ts";
import type { KeyHolder } from "../keys/key-rotation.ts";
import { type JoinFile, joinFilePath } from "./join-file.ts";
import { limits } from "./limits.ts";

type Keys = Pick<JoinFile, "keyText" | "retired">;

/** Returns the fingerprints in the order of the file, in which a new key comes last. */
function namesOf(keyText: string): { held: string[]; uses: string } {
  const lines = readKeyLines(keyText, joinFilePath).filter(({ word }) => word !== "identity");
  const uses = nameOfKey(parseKeyFile(keyText, joinFilePath).use);
  return { held: lines.map(({ key }) => nameOfKey(key)), uses };
}

export function isSameCluster(left: string, right: string): boolean {
  return parseKeyFile(left, joinFilePath).identity.equals(
    parseKeyFile(right, joinFilePath).identity,
  );
}

export function hasSameKeys(left: string, right: string): boolean {
  const [one, other] = [namesOf(left), namesOf(right)];
  return one.uses === other.uses && one.held.sort().join() === other.held.sort().join();
}

/** Returns the keys that these join files have known, and that `keyText` no longer has. */
export function retiredKeys(keyText: string, earlier: readonly (Keys | undefined)[]): string[] {
  const { held } = namesOf(keyText);
  const known = earlier.flatMap((each) =>
    each && isSameCluster(each.keyText, keyText)
      ? [...each.retired, ...namesOf(each.keyText).held]
      : [],
  );
  return [...new Set(known)].filter((key) => !held.includes(key)).slice(-limits.retiredKeysMax);
}

/** Whether the offered keys undo a step of a rotation here, or do not fit a peer that is up. */
export function isOutdated(offered: string, own: Keys, peers: readonly KeyHolder[]): boolean {
  const [theirs, ours] = [namesOf(offered), namesOf(own.keyText)];
  const history = [...own.retired, ...ours.held];
  const ageOf = (key: string) => (history.includes(key) ? history.indexOf(key) : history.length);
  // Retiring, using and adding a key each move one of these forward.
  const marksOf = ({ held, uses }: typeof ours) => [
    Math.min(...held.map(ageOf)),
    ageOf(uses),
    Math.max(...held.map(ageOf)),
  ];
  const reached = marksOf(ours);
  const fits = ({ uses, opens }: KeyHolder) =>
    theirs.held.includes(uses) && [uses, ...opens].includes(theirs.uses);
  return marksOf(theirs).some((mark, at) => mark < (reached[at] ?? 0)) || !peers.every(fits);
}
