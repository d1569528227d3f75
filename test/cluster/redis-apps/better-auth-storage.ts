import type { Server } from "./app-site.ts";

/** Returns a module that exports Better Auth's storage for Redis, on this server's socket. */
export function redisStorageModule({ socket }: Server): string {
  return `import { redisStorage } from "@better-auth/redis-storage";
import { Redis } from "ioredis";

const client = new Redis(${JSON.stringify(socket)}, { commandTimeout: 7000 });
export const secondaryStorage = redisStorage({ client });
`;
}
