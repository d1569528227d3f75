/**
 * Groups probable sessions by the form of their keys, and judges whether a rule for a form is safe. An
 * operator pastes the pattern, so it is as narrow as the keys allow, and any other use of a key that it
 * covers makes it doubtful.
 */
import { type Lru, lru } from "../../../base/lru.ts";
import { limits } from "../../limits.ts";
import { Glob } from "../keyspace/glob.ts";
import { limits as redisLimits } from "../limits.ts";
import { afterName, patternOf, patternOfHead, prefixOf } from "./key-patterns.ts";

/**
 * A `ruled` key has a default rule. A `vague` pattern has neither a literal prefix nor one length.
 * `prefixed` keys share a start that the pattern lacks, because its end is not known.
 */
export type Exclusion = "ruled" | "vague" | "prefixed";

export interface FoundForm {
  /** It reveals no id. */
  readonly pattern: string;
  /** Why a rule for it might do harm. */
  readonly doubt?: Exclusion;
}

interface Form {
  readonly head: string;
  readonly pattern: string;
  readonly glob: Glob;
  /** Some keys, by the start of their ids. Keys that begin with one hash of a whole site count once. */
  readonly keys: Map<string, string>;
  /** A cache may be renewed too, so it takes a telling name, or a deletion that may be a logout. */
  isLikely: boolean;
  seenMs: number;
  unfit: Unfit | undefined;
}

interface Unfit {
  readonly key: string;
  readonly doubt: Exclusion;
  readonly seenMs: number;
}

const sessionNames = /(?:sess(?:ion)?|sid|token|login|auth|ticket)s?(?:[_-]?id)?[^a-z]*$/i;
const limiterNames = /(?<![a-z])(?:rl|rate|attempts?)(?![a-z])/i;

export class SessionForms {
  /** Each head has its own table of patterns, so that keys of many lengths displace no other head. */
  readonly #heads = lru<string, Lru<string, Form>>(limits.surveyPrefixesMax);
  /** This has one key of each kind, for the forms that appear later. */
  readonly #unfit = lru<string, Unfit>(limits.surveyUnfitMax);

  /** Records a probable session whose id begins at `at`. */
  renewed(key: string, at: number, nowMs: number): void {
    const { head, pattern, id } = formOf(key, at);
    if (head === "*" || limiterNames.test(head)) return;
    const forms = this.#heads.peek(head) ?? lru<string, Form>(limits.surveyLengthsMax);
    const form = forms.peek(pattern) ?? this.#begin(head, pattern);
    const start = id.slice(0, redisLimits.redisRandomIdCharsMin);
    if (form.keys.size < limits.surveyKeysMin) form.keys.set(start, key);
    form.seenMs = nowMs;
    this.#heads.set(head, forms.set(pattern, form));
  }

  deleted(key: string, at: number): void {
    const { head, pattern } = formOf(key, at);
    const form = this.#heads.peek(head)?.peek(pattern);
    if (form !== undefined) form.isLikely = true;
  }

  /** Records a key that no rule may cover. */
  exclude(key: string, doubt: Exclusion, seenMs: number): void {
    const unfit = { key, doubt, seenMs };
    this.#unfit.set(`${key.length} ${patternOf(key)}`, unfit);
    for (const form of this.#forms()) if (form.glob.matches(key)) form.unfit = unfit;
  }

  has(key: string): boolean {
    for (const form of this.#forms()) if (isSessions(form) && form.glob.matches(key)) return true;
    return false;
  }

  found(sinceMs: number): FoundForm[] {
    const found: FoundForm[] = [];
    const safe: Glob[] = [];
    // An id that happens to begin like a word makes a longer head, which the shorter one covers.
    const all = [...this.#forms()].reverse().sort((a, b) => a.head.length - b.head.length);
    for (const form of all) {
      const { pattern } = form;
      const covers = (glob: Glob) => form.keys.values().every((key) => glob.matches(key));
      if (!isSessions(form) || form.seenMs < sinceMs || safe.some(covers)) continue;
      const doubt = doubtOf(form, sinceMs);
      found.push(doubt === undefined ? { pattern } : { pattern, doubt });
      if (doubt === undefined) safe.push(form.glob);
    }
    return found;
  }

  *#forms(): Iterable<Form> {
    for (const forms of this.#heads.values()) yield* forms.values();
  }

  #begin(head: string, pattern: string): Form {
    const glob = new Glob(pattern);
    const unfit = this.#unfit.find(({ key }) => glob.matches(key));
    const isLikely = sessionNames.test(head);
    return { head, pattern, glob, keys: new Map(), isLikely, seenMs: 0, unfit };
  }
}

/**
 * A `*` for the id would also cover locks, and keys such as `login:failures:ada`. Without a prefix, any
 * word may have the id's length, so hex digits are spelled out.
 */
function formOf(key: string, randomAt: number): { head: string; pattern: string; id: string } {
  const at = afterName(key, randomAt);
  const head = at === 0 ? "" : (patternOfHead(key.slice(0, at)) ?? `${prefixOf(key)}*`);
  const character = at === 0 && /^[\da-f]+$/.test(key) ? "[0-9a-f]" : "?";
  return { head, pattern: head + character.repeat(key.length - at), id: key.slice(at) };
}

function isSessions({ isLikely, keys }: Form): boolean {
  return isLikely && keys.size >= limits.surveyKeysMin;
}

/** After a head, ids that start with the same digits start with their time, as a ULID does. */
function sharesPrefix({ head, keys }: Form): boolean {
  const [first = "", ...others] = keys.keys();
  // A few ids may share one character by chance.
  const start = first.slice(0, 2);
  return (head === "" || /^\D/.test(start)) && others.every((id) => id.startsWith(start));
}

function doubtOf(form: Form, sinceMs: number): Exclusion | undefined {
  const { head, glob, unfit } = form;
  if (head.includes("*") && !/[A-Za-z]/.test(glob.prefix)) return "vague";
  if (sharesPrefix(form)) return "prefixed";
  return unfit !== undefined && unfit.seenMs >= sinceMs ? unfit.doubt : undefined;
}
