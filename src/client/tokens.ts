import { hash, randomBytes } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { returnedMarkName } from "../base/stored-names.ts";
import { limits } from "./limits.ts";
import { checkNames, type Duration, durationOption } from "./option-values.ts";
import type {
  AckOptions,
  PatchOptions,
  RenewOptions,
  SessionOptions,
  TokenOptions,
  TouchOptions,
  WriteResult,
} from "./options.ts";
import { ackNames, requireText } from "./request-arguments.ts";
import type { Session } from "./session.ts";

/** The calls of the client that tokens need. */
interface Client {
  create(id: string, attributes: object, options: SessionOptions): Promise<WriteResult>;
  get<T extends object>(id: string): Promise<Session<T> | undefined>;
  patch(id: string, changes: PatchOptions): Promise<WriteResult>;
  touch(id: string, options: TouchOptions): Promise<WriteResult>;
  destroy(id: string, options?: AckOptions): Promise<WriteResult>;
}

/** This prefix lets secret scanners find a token in code, logs and chats. */
const beginning = "sct_";
const secretBytes = 32;

/**
 * Bearer tokens. Each is stored as a session whose id is the token's hash. So ids, values and a
 * node's memory reveal no usable token, and neither does the timing of a lookup. See
 * local/protocol/TOKENS.md.
 */
export class Tokens {
  readonly #client: Client;
  readonly #prefix: string;

  constructor(client: Client, prefix: string) {
    this.#client = client;
    this.#prefix = prefix;
  }

  async issue(attributes: object, lifetime: Duration, options: TokenOptions): Promise<string> {
    checkNames("issue()", options, ["owner", ...ackNames]);
    const token = beginning + randomBytes(secretBytes).toString("base64url");
    const absoluteMs = durationOption("lifetime", lifetime);
    await this.#client.create(this.#idOf(token), attributes, {
      ...confirmed(options),
      idleMs: 0,
      absoluteMs,
    });
    // A refresh token may lie unused for weeks, while a full node evicts one-time visitors.
    if (options.owner !== undefined) await this.#protect(token);
    return token;
  }

  async verify<T extends object>(token: string): Promise<Session<T> | undefined> {
    const id = this.#idOf(token);
    const known = await this.#client.get<T>(id);
    if (known !== undefined) return known;
    // An issuer with another `ack` has not waited for this node.
    await pause(limits.tokenArrivalMs);
    return this.#client.get<T>(id);
  }

  async renew(
    token: string,
    lifetime: Duration,
    options: RenewOptions,
  ): Promise<string | undefined> {
    checkNames("renew()", options, ["graceMs", ...ackNames]);
    const { graceMs = limits.tokenGraceMsDefault, ...ack } = options;
    const graceEndMs = Date.now() + durationOption("graceMs", graceMs);
    const old = await this.verify(token);
    if (old === undefined) return undefined;
    const renewed = await this.issue(old.attributes, lifetime, { ...ack, owner: old.owner });
    const endMs = Math.min(graceEndMs, old.expiresAt ?? graceEndMs);
    const [, { applied }] = await Promise.all([
      old.owner === undefined && this.#protect(renewed),
      this.#endAt(old.id, endMs, confirmed(ack)),
    ]);
    if (applied) return renewed;
    // The old token was revoked meanwhile, so its successor is revoked too.
    await this.revoke(renewed, ack);
    return undefined;
  }

  async revoke(token: string, options: AckOptions): Promise<WriteResult> {
    checkNames("revoke()", options, ackNames);
    return this.#client.destroy(this.#idOf(token), confirmed(options));
  }

  /** The token is valid already, so a failure here must not cost the user that token. */
  async #protect(token: string): Promise<void> {
    const changes: PatchOptions = { unset: [returnedMarkName], ack: "local" };
    await this.#client.patch(this.#idOf(token), changes).catch(() => {});
  }

  /** Sets the idle timeout so that the token ends at `endMs`. Verifying it does not renew that. */
  #endAt(id: string, endMs: number, ack: AckOptions): Promise<WriteResult> {
    const idleMs = endMs - Date.now();
    return idleMs > 0 ? this.#client.touch(id, { ...ack, idleMs }) : this.#client.destroy(id, ack);
  }

  #idOf(token: string): string {
    requireText("the token", token);
    return this.#prefix + hash("sha256", token);
  }
}

/** Writes of tokens wait for all nodes unless the caller says otherwise. */
function confirmed<O extends AckOptions>(options: O): O {
  return { ...options, ack: options.ack ?? "all" };
}
