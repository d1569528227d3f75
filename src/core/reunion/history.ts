import type { Contact, Past } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { limits } from "./limits.ts";

/**
 * What a node's state descends from: when it last shared the state of each boot, and when clients
 * last changed it. A node inherits the history of the peers that it joins, and keeps it on its disk.
 * So two nodes can tell when their states parted, even if neither was running then. All times are
 * cluster time.
 */
export class History {
  readonly #tag: number;
  /** The time of the last contact, by the tag of the boot. */
  readonly #contacts = new Map<number, number>();
  /** The last change in each of the latest periods that had any, oldest first. */
  #usedMs: readonly number[] = [];

  constructor(tag: number) {
    this.#tag = tag;
  }

  met(tag: number, atMs: number): void {
    if (tag === this.#tag || atMs <= (this.#contacts.get(tag) ?? 0)) return;
    this.#contacts.set(tag, Math.floor(atMs));
    if (this.#contacts.size <= limits.contactsMax) return;
    this.#contacts.delete((this.#latestFirst().at(-1) as Contact).tag);
  }

  /** Notes a change. The periods are so long that the remembered ones cover `spanMs`. */
  used(wallMs: number, spanMs: number): void {
    const periodOf = (ms: number) => Math.floor((ms * protocolLimits.historyUsesMax) / spanMs);
    const earlier = this.#usedMs.filter((ms) => periodOf(ms) < periodOf(wallMs));
    this.#usedMs = [...earlier, Math.floor(wallMs)].slice(-protocolLimits.historyUsesMax);
  }

  get usedMs(): readonly number[] {
    return this.#usedMs;
  }

  /** The last time at which both had contact with the same boot, or undefined if they never had. */
  partedMs({ contacts }: Past, wallMs: number): number | undefined {
    const shared = contacts.map(({ tag, atMs }) =>
      Math.min(atMs, tag === this.#tag ? wallMs : (this.#contacts.get(tag) ?? 0)),
    );
    return Math.max(0, ...shared) || undefined;
  }

  /** Adds the history of a node whose state this one shares. */
  merge({ contacts, usedMs }: Past, wallMs: number): void {
    for (const { tag, atMs } of contacts) this.met(tag, Math.min(atMs, wallMs));
    if (usedMs.length > this.#usedMs.length) this.#usedMs = usedMs;
  }

  clear(): void {
    this.#contacts.clear();
    this.forgetUses();
  }

  forgetUses(): void {
    this.#usedMs = [];
  }

  /** Applies a step of the cluster time. */
  shift(shifted: (ms: number) => number): void {
    for (const [tag, atMs] of this.#contacts) this.#contacts.set(tag, shifted(atMs));
    this.#usedMs = this.#usedMs.map(shifted);
  }

  /**
   * Returns as much as fits a frame: this boot, the receiver's, the latest contacts, and those that
   * were followed by the longest gap for their age. The last contact before a split is one of those.
   */
  excerpt(wallMs: number, receiverTag?: number): Past {
    const all = this.#latestFirst();
    const rankOf = ({ tag, atMs }: Contact, place: number): number => {
      if (tag === receiverTag || place < limits.latestContactsTold) return 2;
      return ((all[place - 1] as Contact).atMs - atMs) / Math.max(1, wallMs - atMs);
    };
    const chosen = all
      .map((contact, place) => ({ contact, rank: rankOf(contact, place) }))
      .sort((one, other) => other.rank - one.rank)
      .slice(0, protocolLimits.historyContactsMax - 1);
    const own = { tag: this.#tag, atMs: Math.floor(wallMs) };
    return { contacts: [own, ...chosen.map(({ contact }) => contact)], usedMs: this.#usedMs };
  }

  #latestFirst(): Contact[] {
    const contacts = Array.from(this.#contacts, ([tag, atMs]) => ({ tag, atMs }));
    return contacts.sort((one, other) => other.atMs - one.atMs);
  }
}
