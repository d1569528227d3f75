/**
 * The app of one server. `/?user=U&save=N` appends N to the list in the user's session, and without
 * `save` it only reads. The response is that list. `saves.jsp` and `saves.php` are the same page.
 */
import { createServer } from "node:http";
import { Redis } from "ioredis";
import { content, phpKey, ttlSeconds } from "../apps/everyday-pages.ts";

export interface AppSettings {
  readonly address: string;
  readonly port: number;
  readonly store: { path: string } | { name: string; sentinels: { host: string; port: number }[] };
}

const { address, port, store }: AppSettings = JSON.parse(process.argv[2] ?? "");
/** With its defaults, ioredis would add seconds to a failover. */
const promptFailover = {
  retryStrategy: () => 50,
  maxRetriesPerRequest: null,
  connectTimeout: 500,
  sentinelCommandTimeout: 500,
  reconnectOnError: ({ message }: Error) => message.startsWith("READONLY") && 2,
} as const;

const redis = new Redis({ ...store, ...promptFailover }).on("error", () => {});
await redis.ping();

// The app leaves a silent primary as soon as a Sentinel names its successor. ioredis has
// `failoverDetector` for that, but gives up for good if the news comes while it reconnects.
for (const sentinel of "sentinels" in store ? store.sentinels : []) {
  const news = new Redis(sentinel).on("error", () => {});
  news.on("message", (_, message: string) => {
    const { stream } = redis;
    if (stream.remoteAddress !== message.split(" ")[3]) stream.destroy();
  });
  await news.subscribe("+switch-master");
}

async function page(key: string, save: string | null): Promise<string> {
  const saves = (await redis.get(key))?.slice(content.length) ?? "";
  if (save === null) return saves;
  await redis.setex(key, ttlSeconds, `${content}${saves} ${save}`);
  return `${saves} ${save}`;
}

createServer((request, response) => {
  const query = new URLSearchParams(request.url?.split("?")[1]);
  const [user, save] = [Number(query.get("user")), query.get("save")];
  page(phpKey(user), save).then(
    (list) => response.end(`saves:${list}`),
    (error) => response.writeHead(500).end(String(error)),
  );
}).listen(port, address, () => process.send?.("listening"));
