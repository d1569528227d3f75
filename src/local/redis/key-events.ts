import type { Change } from "../../core/store/change.ts";
import type { SessionService } from "../service.ts";
import type { Channels } from "./channels.ts";
import { isPage } from "./keyspace.ts";

/** What Redis calls the end of a key. */
const names: Partial<Record<Change, string>> = { destroyed: "del", expired: "expired" };

/** What `notify-keyspace-events` is always set to: all events, in both kinds of channels. */
export const eventLetters = "AKE";

/**
 * Publishes the end of keys, on whatever node it was caused, to clients of this one. An app that
 * subscribes need not set anything first, as a setting would be gone when this node restarts.
 */
export class KeyEvents {
  readonly #service: SessionService;
  readonly #channels: Channels;

  constructor(service: SessionService, channels: Channels) {
    this.#service = service;
    this.#channels = channels;
  }

  /** A client has subscribed. Until the first does, nobody looks at changes. */
  begin(): void {
    this.#service.observe(this.#onChange);
  }

  readonly #onChange = (id: string, change: Change): void => {
    const name = names[change];
    if (name === undefined || isPage(id)) return;
    const key = Buffer.from(id).toString("latin1");
    this.#channels.publish(`__keyevent@0__:${name}`, key);
    this.#channels.publish(`__keyspace@0__:${key}`, name);
  };
}
