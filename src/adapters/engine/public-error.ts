import { SessioncastError } from "../../client/errors.ts";

/** Fastify sends an error's message to the visitor. An outage's may name the socket, or other nodes. */
export function withoutDetails(error: unknown): unknown {
  if (!(error instanceof SessioncastError) || error.status === undefined) return error;
  return new SessioncastError(error.code, "the session store is unavailable", { cause: error });
}
