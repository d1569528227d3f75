import type { Redis } from "ioredis";
import type { Endpoint } from "./endpoint.ts";

/** Yields the matching keys of one server, page by page. */
export async function* scan(
  endpoint: Endpoint,
  connection: Redis,
  pattern: string,
  { type, count = 1_000 }: { type?: string; count?: number } = {},
): AsyncGenerator<Buffer[]> {
  let cursor = "0";
  do {
    const page =
      type === undefined
        ? connection.scanBuffer(cursor, "MATCH", pattern, "COUNT", count)
        : connection.scanBuffer(cursor, "MATCH", pattern, "COUNT", count, "TYPE", type);
    const [next, keys] = await endpoint.ask(page);
    cursor = next.toString();
    yield keys;
  } while (cursor !== "0");
}
