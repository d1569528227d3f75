// Two app servers of Better Auth in one process, so that they can share the users in its memory.
// Each argument is a port and the module that exports the server's secondary storage.
import { once } from "node:events";
import { createServer } from "node:http";
import { connect } from "node:net";
import { betterAuth } from "better-auth";
import { memoryAdapter } from "better-auth/adapters/memory";
import { toNodeHandler } from "better-auth/node";

const tables = { user: [], account: [], session: [], verification: [] };

for (const argument of process.argv.slice(2)) {
  const [port, file] = argument.split("=");
  const { secondaryStorage } = await import(file);
  const auth = betterAuth({
    baseURL: "http://shop.test",
    secret: process.env.REDIS_PASSWORD,
    telemetry: { enabled: false },
    database: memoryAdapter(tables),
    emailAndPassword: { enabled: true },
    rateLimit: { customRules: { "/sign-in/email": { window: 3600, max: 3 } } },
    session: { additionalFields: { cart: { type: "string", required: false } } },
    secondaryStorage: {
      ...secondaryStorage,
      async set(key, value, ttl) {
        if (value.includes('"cart":"slow"')) {
          await once(connect(process.env.GATE_PORT, "127.0.0.1").resume(), "end");
        }
        return secondaryStorage.set(key, value, ttl);
      },
    },
  });
  createServer(toNodeHandler(auth)).listen(Number(port), "127.0.0.1");
}
