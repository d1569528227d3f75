/**
 * Session libraries for Redis save whole sessions unconditionally, so a slow request that read a
 * session before its logout would bring it back. A plain write to a deleted session key is therefore
 * dropped. Some libraries reuse an id after a logout: their write is accepted if its client was told
 * that the session is gone. A slow request also cannot overwrite the new session that the page after
 * a logout starts under the same id.
 *
 * Locks, caches and all other keys can be recreated at any time. A prefix alone does not identify a
 * library, because apps keep one login per user under keys such as `session:42`. So a default rule
 * also requires a random id. A user's id may be random too, so under a prefix that apps use too, it
 * also requires the library's signature in the value.
 */
import { importNotePrefix } from "../../../base/import-marks.ts";
import type { Value } from "../../../session/record.ts";
import { Glob } from "../keyspace/glob.ts";
import type { Change } from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import type { Arguments } from "../resp/arguments.ts";
import { rawOf } from "../resp/stored-value.ts";
import { type LogoutRule, libraries, type SessionLibrary, springKeys } from "./libraries.ts";

/** A rule, and a pattern for the keys that it covers. The pattern reveals no session id. */
export interface RuleMatch {
  readonly rule: LogoutRule;
  readonly keys: string;
}

const forms = libraries.flatMap((each) => formOf(each) ?? []);
const ruled = forms.filter(({ rule }) => rule !== "off");

/** Every read runs this test, and most keys fail it. */
const reused = anyOf(forms.filter(({ rule }) => isReusing(rule)));
const logins = anyOf(libraries.map((each) => each.logins));
/** Every write runs this test. A library's `logins` include all keys of its form. */
const known = anyOf(
  libraries.flatMap((each) => [each.logins ?? formOf(each), each.namespace, each.indexes]),
);
const related = anyOf(libraries.flatMap((each) => [each.namespace, each.indexes]));
const lockSuffixes = libraries.flatMap(({ lockSuffix }) => lockSuffix ?? []);
const lock = new RegExp(`(?:${lockSuffixes.map(RegExp.escape).join("|")})$`);
const lockedByFields = libraries.flatMap((each) =>
  each.lockFields ? [{ fields: each.lockFields, keys: anyOf([formOf(each)]) }] : [],
);

/**
 * This has one group per rule, in the table's order. One expression costs a process that has just
 * woken much less than ten. An import's notes are excluded, because they end with a session's key.
 */
const firstRule = new RegExp(
  `^(?!${importNotePrefix})(?:${ruled
    .map(({ source }) => (source.startsWith("^") ? `(${source})` : `([^]*?${source})`))
    .join("|")})`,
);

/** The form of each group of `firstRule`, from the first on. A row's own groups follow that of the row. */
const formOfGroup = ruled.flatMap((form) =>
  Array.from(new RegExp(`${form.source}|`).exec("") ?? [], () => form),
);

interface Form {
  /** It matches the prefix of the library's session keys, if a valid id follows it. */
  readonly source: string;
  readonly rule: LogoutRule;
  readonly signature: SessionLibrary["signature"];
}

function formOf({ key, signature }: SessionLibrary): Form | undefined {
  if (key === undefined) return undefined;
  const prefix =
    typeof key.prefix === "string" ? `^${RegExp.escape(key.prefix)}` : key.prefix.source;
  return { source: `${prefix}(?=(?:${key.id})$)`, rule: key.rule, signature };
}

/** Anchored patterns share one `^`, so that they are not tried at every position of a key. */
function anyOf(
  patterns: readonly ({ readonly source: string } | undefined)[],
): Pick<RegExp, "test"> {
  const sources = patterns.flatMap((each) => each?.source ?? []);
  const anchored = sources.flatMap((source) => (source.startsWith("^") ? source.slice(1) : []));
  const others = sources.filter((source) => !source.startsWith("^"));
  const any = new RegExp([`^(?:${anchored.join("|") || "(?!)"})`, ...others].join("|"));
  return { test: (key) => mayBeOfLibrary(key) && any.test(key) };
}

/** Some patterns take quadratic time, so long keys are not tried. */
function mayBeOfLibrary(key: string): boolean {
  return key.length <= limits.redisLibraryKeyCharsMax;
}

function defaultMatchOf(key: string): (RuleMatch & Pick<Form, "signature">) | undefined {
  const groups = (mayBeOfLibrary(key) && firstRule.exec(key)) || [];
  for (let at = 1; at < groups.length; at++) {
    const prefix = groups[at];
    const form = formOfGroup[at - 1];
    if (prefix === undefined || form === undefined) continue;
    const { rule, signature } = form;
    return lock.test(key) ? undefined : { rule, keys: `${prefix}*`, signature };
  }
  return undefined;
}

function isReusing(rule: LogoutRule | undefined): boolean {
  return rule === "connection" || rule === "request" || rule === "pool";
}

/** Returns the line that sets these rules, in a shell or in a file of systemd. It replaces all others. */
export function settingOf(entries: readonly string[]): string {
  return `SESSIONCAST_LOCAL_REDIS_LOGOUT_RULES='${entries.join(",").replaceAll("'", `'"'"'`)}'`;
}

export class LogoutRules {
  readonly #configured: readonly (RuleMatch & { readonly glob: Glob })[];

  /** `configured` has valid entries of the form `rule=pattern`, which override the defaults. */
  constructor(configured: readonly string[] = []) {
    this.#configured = configured.map((entry) => {
      const at = entry.indexOf("=");
      const keys = entry.slice(at + 1);
      return { rule: entry.slice(0, at).toLowerCase() as LogoutRule, keys, glob: new Glob(keys) };
    });
  }

  /** The patterns that the operator has configured as sessions. */
  get patterns(): string[] {
    return this.#configured.filter(({ rule }) => rule !== "off").map(({ keys }) => keys);
  }

  ruleOf(key: string): LogoutRule {
    const rule = this.#configured.length > 0 ? this.#configuredFor(key)?.rule : undefined;
    if (rule === "spring" && key.includes(springKeys.expiresInfix)) return "off";
    return rule ?? defaultMatchOf(key)?.rule ?? "off";
  }

  /** Returns the rule that has dropped a write to this key. */
  matchOf(key: string): RuleMatch {
    const match = this.#configuredFor(key) ?? defaultMatchOf(key);
    return match ?? { rule: "spring", keys: `${springKeys.session.exec(key)?.[0] ?? ""}*` };
  }

  /**
   * Returns the entries under which these keys can be written again. An entry that is to blame goes,
   * since `off` behind it would change nothing, and in its place it would hide the default rules.
   */
  entriesFreeing(keys: readonly string[]): string[] {
    const kept = this.#configured.filter(
      ({ rule, glob }) => rule === "off" || !keys.some((key) => glob.matches(key)),
    );
    const entries = kept.map(({ rule, keys }) => `${rule}=${keys}`);
    for (const key of keys) {
      const rest = new LogoutRules(entries);
      const after = rest.ruleOf(key);
      // These two drop only a write that follows no read, so one in place of the other frees nothing.
      const isLenient = (rule: LogoutRule) => rule === "connection" || rule === "pool";
      if (after === "off" || (isLenient(after) && !isLenient(this.ruleOf(key)))) continue;
      // The prefix is a client's text, which may have wildcards and the setting's separators.
      const prefix = rest.matchOf(key).keys.slice(0, -1);
      entries.push(`off=${prefix.replace(/[^\w:.{}-]/g, "?")}*`);
    }
    return entries;
  }

  /** Returns the key's rule if its library reuses the id after a logout. */
  reuseOf(key: string): LogoutRule | undefined {
    const rule = this.#configured.length > 0 || reused.test(key) ? this.ruleOf(key) : "off";
    return isReusing(rule) ? rule : undefined;
  }

  /** Whether a rule keeps the key from coming back after its deletion. */
  isProtected(key: string): boolean {
    return this.ruleOf(key) !== "off" || this.dropsPartialSave(key, true);
  }

  /**
   * Whether the key's default rule asks for a signature that this write lacks. `content` is a string,
   * or the fields written to a hash. A set or a list has none.
   */
  isOtherUse(key: string, content?: Value | readonly Change[]): boolean {
    const signature = this.#configuredFor(key) ? undefined : defaultMatchOf(key)?.signature;
    if (signature === undefined) return false;
    if (typeof content !== "string")
      return !content?.some(({ name }) => signature.fields?.includes(name));
    const text = rawOf(content);
    return !signature.strings.some((pattern) => pattern.test(text));
  }

  /** Whether the operator has configured the key as not being a session. */
  isOff(key: string): boolean {
    return this.#configuredFor(key)?.rule === "off";
  }

  /** Whether an `off` entry names the key. `off=*` only turns the rules off, and says nothing of any key. */
  isOffByName(key: string): boolean {
    return this.#configured.some(
      ({ rule, keys, glob }) => rule === "off" && keys !== "*" && glob.matches(key),
    );
  }

  /** Whether the key has a rule, or the prefix of a library's sessions before any id. */
  isLogin(key: string): boolean {
    if (this.isProtected(key)) return true;
    const isLogin = logins.test(key) || key.includes(springKeys.infix);
    if (!isLogin || lock.test(key) || key.startsWith(importNotePrefix)) return false;
    return this.#configuredFor(key) === undefined;
  }

  /** Whether the key is the lock that a request holds on its session. */
  isSessionLock(key: string): boolean {
    return lock.test(key) && this.isLogin(this.sessionOfLock(key));
  }

  /** The key of the session whose lock this is. */
  sessionOfLock(key: string): string {
    return key.replace(lock, "");
  }

  /** Whether the key is a session or a related key of its library, such as an index. */
  belongsToSessions(key: string): boolean {
    const rule = this.#configured.length > 0 ? this.#configuredFor(key)?.rule : undefined;
    if (rule !== undefined) return rule !== "off";
    return known.test(key) || (key.includes(springKeys.infix) && this.isProtected(key));
  }

  /** Whether the key is in a library's namespace, but has no form that is known to hold a login. */
  isOnlyRelated(key: string): boolean {
    return related.test(key) && !this.isLogin(key);
  }

  /** Under an unconfigured namespace, only a deleted key is certain to be a Spring session. */
  dropsPartialSave(key: string, wasDeleted: boolean): boolean {
    if (this.ruleOf(key) === "spring") return true;
    return wasDeleted && springKeys.session.test(key) && this.#configuredFor(key) === undefined;
  }

  #configuredFor(key: string): RuleMatch | undefined {
    return this.#configured.find(({ glob }) => glob.matches(key));
  }
}

/** Whether this field of a hash is part of the lock that a request holds on its session. */
export function isLockField(key: string, field: string): boolean {
  return lockedByFields.some(({ fields, keys }) => fields.includes(field) && keys.test(key));
}

/**
 * Spring saves only the fields that a request has changed, even if the session has ended meanwhile.
 * That would leave an incomplete session, perhaps without a TTL. A first save has a `creationTime`.
 */
export function isPartialSpringSave(fields: readonly Change[]): boolean {
  return fields.every(({ name }) =>
    /^(?:lastAccessedTime$|maxInactiveInterval$|sessionAttr:)/.test(name),
  );
}

/** Whether an `HSET` is the first save of a Spring session. A piece of it would look like a partial save. */
export function isFirstSpringSave(args: Arguments): boolean {
  const field = "creationTime";
  for (let index = 2; index < args.count; index++) {
    if (args.bytesOf(index) === field.length && args.raw(index) === field) return true;
  }
  return false;
}
