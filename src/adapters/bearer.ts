import "../client/supported-node.ts";
import type { Client, Session } from "../client/connect.ts";
import { checkNames, textOption, wrongOption } from "../client/option-values.ts";
import { settle } from "./engine/callback.ts";
import { withoutDetails } from "./engine/public-error.ts";

/**
 * Options of the bearer middleware. It admits only requests whose `Authorization` header has a
 * valid token from `client.issue`, and rejects others as RFC 6750 specifies. In an outage the
 * request fails with a `SessioncastError` and status 503, so that callers do not discard their
 * tokens.
 */
export interface BearerOptions {
  /** The realm in the `WWW-Authenticate` header. Defaults to "api". */
  readonly realm?: string | undefined;
}

/** A request that the middleware has admitted. In Koa, this is the type of `ctx.state`. */
export interface Authorized<T extends object = Record<string, unknown>> {
  /** The token's session, as returned by `client.verify`. */
  token?: Session<T>;
}

interface Headers {
  readonly authorization?: string | undefined;
}

interface Refusal {
  readonly status: 400 | 401;
  /** The value of the `WWW-Authenticate` header. */
  readonly challenge: string;
}

interface ExpressResponse {
  writeHead(status: number, headers: Record<string, string>): { end(): unknown };
}

interface FastifyReply {
  code(status: number): { header(name: string, value: string): { send(): unknown } };
}

interface KoaContext {
  readonly headers: Headers;
  readonly state: object;
  status: number;
  set(name: string, value: string): unknown;
}

/** Returns Express-style middleware that requires a valid token, and sets `request.token`. */
export function expressBearer(client: Client, options: BearerOptions = {}) {
  const judge = judgeOf(client, options);
  return (
    request: { readonly headers: Headers } & Authorized,
    response: ExpressResponse,
    next: (error?: unknown) => void,
  ): void => {
    settle(judge(request.headers, request), (error, refusal) => {
      if (error) next(error);
      else if (refusal === undefined) next();
      else response.writeHead(refusal.status, { "WWW-Authenticate": refusal.challenge }).end();
    });
  };
}

/** Returns a Fastify `onRequest` hook that requires a valid token, and sets `request.token`. */
export function fastifyBearer(client: Client, options: BearerOptions = {}) {
  const judge = judgeOf(client, options);
  return async (
    request: { readonly headers: Headers } & Authorized,
    reply: FastifyReply,
  ): Promise<unknown> => {
    const refusal = await judge(request.headers, request).catch((error) =>
      Promise.reject(withoutDetails(error)),
    );
    if (refusal === undefined) return undefined;
    return reply.code(refusal.status).header("WWW-Authenticate", refusal.challenge).send();
  };
}

/** Returns Koa middleware that requires a valid token, and sets `ctx.state.token`. */
export function koaBearer(client: Client, options: BearerOptions = {}) {
  const judge = judgeOf(client, options);
  return async (ctx: KoaContext, next: () => Promise<unknown>): Promise<void> => {
    const refusal = await judge(ctx.headers, ctx.state);
    if (refusal === undefined) {
      await next();
      return;
    }
    ctx.status = refusal.status;
    ctx.set("WWW-Authenticate", refusal.challenge);
  };
}

/** The judge returns the refusal to send, or undefined after setting `holder.token` for a valid token. */
function judgeOf(client: Client, options: BearerOptions) {
  const isClient = typeof client?.verify === "function";
  if (!isClient) throw wrongOption("the first argument", client, "a client from connect()");
  checkNames("the middleware for tokens", options, ["realm"]);
  const realm = textOption("realm", options.realm ?? "api");
  if (!/^[ !#-[\]-~]*$/.test(realm)) throw wrongOption("realm", realm, 'ASCII without " and \\');
  const challenge = `Bearer realm="${realm}"`;
  const withError = (error: string) => `${challenge}, error="${error}"`;
  return async (headers: Headers, holder: Authorized): Promise<Refusal | undefined> => {
    const { authorization = "" } = headers;
    // A request without a token, or with another scheme, gets a challenge without an error code.
    if (!/^bearer(?: |$)/i.test(authorization)) return { status: 401, challenge };
    const [, token] = /^bearer +([\w.~+/-]+=*) *$/i.exec(authorization) ?? [];
    if (token === undefined) return { status: 400, challenge: withError("invalid_request") };
    const session = await client.verify(token);
    if (session === undefined) return { status: 401, challenge: withError("invalid_token") };
    holder.token = session;
    return undefined;
  };
}
