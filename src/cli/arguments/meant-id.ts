import { OperatorError } from "../../base/operator-error.ts";
import type { Client } from "../../client/connect.ts";
import { shortId } from "../output/short-id.ts";
import { collect } from "../sidecar-client/listing.ts";

/**
 * The id of the session that is meant: as it was typed or, if that is how commands show ids, the
 * one that is shown so. Throws an OperatorError (E_SESSION_ID) when there is none, or several.
 */
export async function meantId(client: Client, typed: string): Promise<string> {
  const [, prefix, digest] = /^(.{0,4})(?:…|\.{3})([0-9a-f]{6})$/su.exec(typed) ?? [];
  if (prefix === undefined) return typed;
  const shown = `${prefix}…${digest}`;
  const { sessions } = await collect({ client, prefix, limit: Number.POSITIVE_INFINITY });
  const [found, other] = sessions.filter(({ id }) => shortId(id) === shown);
  if (found !== undefined && other === undefined) return found.id;
  throw new OperatorError(
    "E_SESSION_ID",
    `${found === undefined ? "no session" : "more than one session"} here is shown as ${shown}`,
    "sessioncast list shows what this node holds, and with --full whole ids",
  );
}
