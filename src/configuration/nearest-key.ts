import { nameDistance, nearest } from "../base/nearest-name.ts";
import { configurationKeys } from "./configuration-schema.ts";

/** `port` is meant for `gossip.port`: a right last word counts as one mistake, not as seven. */
export function nearestKey(key: string): string {
  const sections = configurationKeys
    .filter((known) => known.includes("."))
    .map((known) => known.slice(0, known.indexOf(".")));
  const lastWord = (dotted: string) => dotted.slice(dotted.lastIndexOf(".") + 1);
  const score = (candidate: string) =>
    Math.min(nameDistance(key, candidate), nameDistance(lastWord(key), lastWord(candidate)) + 1);
  return nearest([...configurationKeys, ...sections], score);
}
