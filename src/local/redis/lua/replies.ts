import { limits } from "../limits.ts";
import type { ReplyWriter } from "../resp/reply-writer.ts";
import { ScriptEnded } from "./lua-vm.ts";

/** A reply on its way to or from a script. Its strings are byte strings. */
export type Reply =
  | null
  | boolean
  | bigint
  | string
  | Reply[]
  | { readonly kind: "ok" | "err" | "double"; readonly text: string }
  | { readonly kind: "big_number" | "verbatim_string"; readonly text: string }
  /** In a map, keys and values alternate. */
  | { readonly kind: "map" | "set"; readonly items: Reply[] };

export type ErrorReply = { readonly kind: "err"; readonly text: string };

export function errorReply(text: string): ErrorReply {
  return { kind: "err", text };
}

export function isError(reply: Reply): reply is ErrorReply {
  return typeof reply === "object" && reply !== null && "kind" in reply && reply.kind === "err";
}

/** Parses the first reply in what a `ReplyWriter` has written. */
export function parseReply(bytes: string): Reply {
  let at = 0;
  let left: number = limits.scriptElementsMax;
  function many(count: number): Reply[] {
    left -= count;
    if (left < 0) throw new ScriptEnded("scriptTooLarge");
    return Array.from({ length: count }, next);
  }
  function next(): Reply {
    const tag = bytes[at];
    const end = bytes.indexOf("\r\n", at);
    const text = bytes.slice(at + 1, end);
    at = end + 2;
    if (tag === ":") return BigInt(text);
    if (tag === "+") return { kind: "ok", text };
    if (tag === "-") return errorReply(text);
    if (tag === ",") return { kind: "double", text };
    const count = Number(text);
    if (tag === "_" || count < 0) return null;
    if (tag === "*") return many(count);
    if (tag === "%") return { kind: "map", items: many(2 * count) };
    if (tag === "~") return { kind: "set", items: many(count) };
    const bulk = bytes.slice(at, at + count);
    at += count + 2;
    return tag === "=" ? { kind: "verbatim_string", text: bulk } : bulk;
  }
  return next();
}

export function writeReply(writer: ReplyWriter, reply: Reply): void {
  if (reply === null) writer.null();
  else if (typeof reply === "boolean") writer.boolean(reply);
  else if (typeof reply === "bigint") writer.integer(reply);
  else if (typeof reply === "string") writer.bulk(reply);
  else if (Array.isArray(reply)) {
    writer.array(reply.length);
    for (const item of reply) writeReply(writer, item);
  } else if ("items" in reply) {
    if (reply.kind === "map") writer.map(reply.items.length / 2);
    else writer.set(reply.items.length);
    for (const item of reply.items) writeReply(writer, item);
  } else if (reply.kind === "verbatim_string") {
    writer.verbatim(reply.text.slice(4), reply.text.slice(0, 3));
  } else {
    const line = reply.text.replace(/[\r\n]/g, " ");
    if (reply.kind === "ok") writer.status(line);
    else if (reply.kind === "double") writer.double(line);
    else if (reply.kind === "big_number") writer.bigNumber(line);
    else writer.refuse("scriptFailed", line);
  }
}
