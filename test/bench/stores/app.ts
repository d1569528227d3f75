/** A program that serves one of the apps. It sends its address, and profiles itself on request. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { Session } from "node:inspector/promises";
import type { App, AppSettings } from "./shop.ts";

/** Without a file, the profile begins. */
export interface ProfileOrder {
  readonly file?: string;
}

const settings: AppSettings = JSON.parse(process.argv[2] ?? "");
const { app }: { app: App } = await import(`./apps/${settings.store}.ts`);
const server = createServer({ keepAliveTimeout: 0 }, await app(settings));
await once(server.listen(settings.path ?? { host: "127.0.0.1", port: 0 }), "listening");

const inspector = new Session();
process.on("message", async ({ file }: ProfileOrder) => {
  if (file === undefined) {
    inspector.connect();
    await inspector.post("Profiler.enable");
    await inspector.post("Profiler.start");
  } else writeFileSync(file, JSON.stringify((await inspector.post("Profiler.stop")).profile));
  process.send?.({});
});
process.on("disconnect", () => process.exit());
process.send?.(server.address());
