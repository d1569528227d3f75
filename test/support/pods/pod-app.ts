/**
 * The Express app of a pod: `pod-app.ts SOCKET [TIMEOUT [REDIS_URL]]`. Unlike shop-app.ts it has
 * the store's default consistency, so that it hides nothing that a sidecar lacks.
 */
import { setTimeout as pause } from "node:timers/promises";
import express, { type NextFunction, type Request, type Response } from "express";
import session from "express-session";
import { SessioncastStore } from "../../../src/adapters/express.ts";
import { Prng } from "../../../src/base/prng.ts";
import { noiseBytes } from "../generators/noise.ts";

declare module "express-session" {
  interface SessionData {
    user: string;
    profile: string;
    lastPage: string;
  }
}

async function storeInRedis(url: string) {
  const [{ RedisStore }, { createClient }] = [await import("connect-redis"), await import("redis")];
  const client = await createClient({ url }).connect();
  return Object.assign(new RedisStore({ client }), { close: () => client.close() });
}

const [socketPath, timeout, redisUrl] = process.argv.slice(2);
const store = redisUrl
  ? await storeInRedis(redisUrl)
  : new SessioncastStore(timeout ? { timeoutMs: Number(timeout) } : {});
const prng = new Prng(1);
const app = express();
app.use(
  session({ store, secret: "a secret of this test", resave: false, saveUninitialized: false }),
);

app.post("/login/:user", async (request, response) => {
  // Checking a password takes time, so some logins are under way when a signal comes.
  await pause(Number(request.query.ms ?? 100));
  request.session.user = request.params.user;
  // These 2 to 8 kB need several datagrams.
  request.session.profile = noiseBytes(prng.uint32(), 1_500 + prng.below(4_500)).toString("base64");
  response.json({ user: request.session.user });
});

app.get("/", (request, response) => {
  response.json({ user: request.session.user ?? null });
});

app.get("/page/:name", (request, response) => {
  if (request.session.user !== undefined) request.session.lastPage = request.params.name;
  response.json({ user: request.session.user ?? null });
});

app.post("/logout", (request, response, next) => {
  request.session.destroy((error) => (error ? next(error) : response.json({ user: null })));
});

app.use((error: Error, _request: Request, response: Response, _next: NextFunction) => {
  process.stderr.write(`${new Date().toISOString()} ${error}\n`);
  // A session that cannot be saved fails after the status has left.
  if (response.headersSent) response.destroy();
  else response.status(503).send(error.message);
});

const server = app.listen(socketPath, (error?: Error) => {
  if (error) throw error;
  process.stdout.write("listening\n");
});
process.once("SIGTERM", () => server.close(() => void store.close()));
