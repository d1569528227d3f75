import type { Replaces } from "../local/protocol/requests.ts";

/** The session that a new one replaces, with its stamps as apps know them. */
export interface OldSession extends Omit<Replaces, "loadedTime" | "ifStamp"> {
  /** The stamp of the session that the request has loaded, if any. */
  readonly loadedStamp: string | undefined;
  readonly ifStamp: string | undefined;
}
