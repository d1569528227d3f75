/**
 * Since 11.2, `@fastify/session` keeps a regenerated session under its first id, and detects old
 * cookies by a generation stored in the session. That is safe only in a store that never merges:
 * after a partition, a write for one generation would end up in another. So this store gives each
 * generation its own record, under its `sessionId`, as for all other frameworks. store-ids.ts keeps the
 * first id usable.
 *
 * The plugin has no interface for that. If a later version lacks the private fields that `moveTo`
 * sets, the store keeps all generations in one record, and replaces it as a whole.
 */

import { fastifyMetadataName as metadataName } from "../../base/stored-names.ts";

interface Signer {
  sign(value: string): string;
}

export function generationOf(session: object, id: string): unknown {
  return Object(Reflect.get(session, metadataName)).generation ?? id;
}

export function isMovable(session: object): boolean {
  return fieldsOf(session) !== undefined;
}

/** Makes the plugin use this id for the store and in the cookie. */
export function moveTo(session: object, id: string): void {
  const fields = fieldsOf(session);
  if (fields === undefined) return;
  const signer: Signer = Reflect.get(session, fields.signer);
  const ids = Buffer.from(JSON.stringify([id, id])).toString("base64url");
  Reflect.set(session, fields.storeId, id);
  Reflect.set(session, fields.cookie, signer.sign(`@fastify/session:v1.${ids}`));
}

/** The plugin does not pass the request to its store. During `regenerate`, the request still has the old session. */
export function requestOf(session: object): {
  session?: object | null;
  raw?: { upgrade?: boolean };
} {
  const { request } = symbolsOf(session);
  return Object(request && Reflect.get(session, request));
}

/** The error by which the plugin learns that a session is gone, or has another generation. */
export function sessionGone(): Error {
  const error = new Error("the session has ended, or has got a new id in another request");
  return Object.assign(error, { code: "ENOENT" });
}

function fieldsOf(session: object): Record<"storeId" | "cookie" | "signer", symbol> | undefined {
  const {
    sessionStoreId: storeId,
    encryptedSessionId: cookie,
    cookieSignerKey: signer,
  } = symbolsOf(session);
  return storeId && cookie && signer && { storeId, cookie, signer };
}

type Symbols = Partial<Record<string, symbol>>;
const symbolsByClass = new WeakMap<object, Symbols>();

/** The keys of the plugin's private fields, by their description. Only a plain copy has no class that tells them. */
export function symbolsOf(session: object): Symbols {
  const find = (): Symbols =>
    Object.fromEntries(Object.getOwnPropertySymbols(session).map((key) => [key.description, key]));
  if (!("regenerate" in session)) return find();
  return symbolsByClass.getOrInsertComputed(Object.getPrototypeOf(session), find);
}
