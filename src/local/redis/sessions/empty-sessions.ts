/** Recognises a save that leaves a session without values, which is a logout like a deletion. */
import type { Value } from "../../../session/record.ts";
import { limits } from "../limits.ts";
import { rawOf } from "../resp/stored-value.ts";

const emptySessions: ReadonlySet<string> = new Set([
  // PHP's formats `php`, `php_serialize` and `igbinary`.
  "",
  "a:0:{}",
  "\0\0\0\x02\x14\0",
  // JSON, MessagePack, Ruby's Marshal, and Python's pickle in the protocols 4 and 5.
  "{}",
  "\x80",
  "\x04\x08{\0",
  "\x80\x04}\x94.",
  "\x80\x05}\x94.",
]);

/** express-session and @fastify/session always save their cookie, which is a flat object. */
const onlyCookie = /^\{"cookie":\{[^{}]*\}\}$/;

export function isEmptySession(value: Value): boolean {
  if (value.length > limits.redisEmptySessionBytesMax) return false;
  const raw = rawOf(value);
  return emptySessions.has(raw) || onlyCookie.test(raw);
}
