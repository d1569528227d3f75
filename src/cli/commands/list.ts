import { printable } from "../../base/shown-text.ts";
import type { Command } from "../arguments/command.ts";
import {
  fullOption,
  jsonOption,
  readPositiveInteger,
  socketOption,
  stringOption,
} from "../arguments/shared-options.ts";
import { count } from "../output/format.ts";
import type { keyOriginOf } from "../output/key-origin.ts";
import { print, printError, printJson } from "../output/output.ts";
import { formatEnd } from "../output/session-output.ts";
import { idField, shownId } from "../output/short-id.ts";
import { formatTable } from "../output/table.ts";
import { ownerAdvice } from "../session-ids/owner-advice.ts";
import type { UserListing } from "../session-ids/owner-names.ts";
import { type Listing, listWithOwners, withClient } from "../sidecar-client.ts";

const limitDefault = 50;

const options = {
  ...socketOption,
  ...jsonOption,
  prefix: stringOption("Only ids with this prefix, or with --owner the prefix of the app's store"),
  owner: stringOption("Only sessions of this user"),
  limit: { ...stringOption("Maximum number of sessions to show"), default: String(limitDefault) },
  ...fullOption,
} as const;

export const listCommand: Command<typeof options> = {
  command: "list",
  options,
  describe: "List the sessions in the local sidecar or its backing store",
  builder: (yargs) =>
    yargs
      .example("$0 list --limit 10", "show ten sessions")
      .example("$0 list --prefix cart- --full", "show full ids that start with cart-")
      .example("$0 list --owner ada", "show one user's sessions")
      .example("$0 list --json", "print JSON; add --full for full ids"),
  handler: async (argv) => {
    const limit = readPositiveInteger("limit", argv.limit);
    const { socket, owner, prefix } = argv;
    const { listOfUser, localOnlyAdvice } = await import("../session-ids/owner-names.ts");
    const { listing, total } = await withClient(socket, async (client) => {
      const listing: UserListing = await (owner === undefined
        ? listWithOwners(socket, { prefix }, limit)
        : listOfUser({ socket, owner, prefix }, limit));
      return { listing, total: await client.count() };
    });
    const { keyOriginOf } = await import("../output/key-origin.ts");
    const sessions = listing.sessions.map((each) => ({ ...each, ...keyOriginOf(each.id) }));
    if (argv.json) printJson({ ...listingJson({ ...listing, sessions }, argv.full), total });
    else printListing(sessions, { ...listing, total, isFull: argv.full });
    const isUnknown = owner !== undefined && listing.sessions.length === 0 && !listing.localOnly;
    if (isUnknown && !argv.json) printError(ownerAdvice);
    if (!listing.localOnly) return;
    process.exitCode = 1;
    printError(localOnlyAdvice);
  },
};

function listingJson({ sessions, ...rest }: UserListing, isFull: boolean): object {
  return {
    sessions: sessions.map(({ id, ...fields }) => ({ ...idField(id, isFull), ...fields })),
    ...rest,
  };
}

type Row = Listing["sessions"][number] & ReturnType<typeof keyOriginOf>;

function printListing(sessions: Row[], listing: { more: boolean; total: number; isFull: boolean }) {
  const nowMs = Date.now();
  const hasDatabases = sessions.some(({ database }) => database);
  const cells = sessions.map(({ id, prefix = "", database = 0, expiresAt, owner = "" }) => ({
    session: shownId(id, listing.isFull),
    prefix: printable(prefix),
    database: hasDatabases ? String(database) : "",
    ends: formatEnd(expiresAt, nowMs),
    owner: printable(owner),
  }));
  const columns = (["session", "prefix", "database", "ends", "owner"] as const).filter((title) =>
    cells.some((row) => row[title] !== ""),
  );
  const rows = cells.map((row) => columns.map((title) => row[title]));
  if (rows.length > 0) print(formatTable(columns, rows));
  const more = listing.more ? "; --limit shows more" : "";
  print(`${rows.length} shown of ${count(listing.total, "session")} held${more}`);
}
