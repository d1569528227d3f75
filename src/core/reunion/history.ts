import type { Contact, Past, Use } from "../../protocol/frames.ts";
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
  readonly #contacts = new Map<number, Contact>();
  #uses: readonly Use[] = [];

  constructor(tag: number) {
    this.#tag = tag;
  }

  met(tag: number, atMs: number, isLost = false): void {
    if (tag === this.#tag || Math.floor(atMs) <= (this.#contacts.get(tag)?.atMs ?? 0)) return;
    this.#contacts.set(tag, { tag, atMs: Math.floor(atMs), isLost });
    if (this.#contacts.size <= limits.contactsMax) return;
    const all = this.#latestFirst();
    this.#contacts.delete((all.findLast(({ isLost }) => !isLost) ?? (all.at(-1) as Contact)).tag);
  }

  /** Notes that the boot has fallen silent since the last contact. */
  lost(tag: number): void {
    const known = this.#contacts.get(tag);
    if (known?.isLost === false) this.#contacts.set(tag, { ...known, isLost: true });
  }

  /** Counts changes in the present period. The remembered periods together cover `spanMs`. */
  used(count: number, wallMs: number, spanMs: number): void {
    const periodOf = (ms: number) => Math.floor((ms * protocolLimits.historyUsesMax) / spanMs);
    const earlier = this.#uses.filter(({ atMs }) => periodOf(atMs) < periodOf(wallMs));
    const changes = Math.min(count + (this.#uses[earlier.length]?.changes ?? 0), limits.changesMax);
    const use = { atMs: Math.floor(wallMs), changes };
    this.#uses = [...earlier, use].slice(-protocolLimits.historyUsesMax);
  }

  get uses(): readonly Use[] {
    return this.#uses;
  }

  /** The last time at which both had contact with the same boot, or undefined if they never had. */
  partedMs({ contacts }: Past, wallMs: number): number | undefined {
    const shared = contacts.map(({ tag, atMs }) =>
      Math.min(atMs, tag === this.#tag ? wallMs : (this.#contacts.get(tag)?.atMs ?? 0)),
    );
    return Math.max(0, ...shared) || undefined;
  }

  /** Adds the history of a node whose state this one shares. */
  merge({ contacts, uses }: Past, wallMs: number): void {
    for (const { tag, atMs, isLost } of contacts) this.met(tag, Math.min(atMs, wallMs), isLost);
    if (uses.length > this.#uses.length) this.#uses = uses;
  }

  clear(): void {
    this.#contacts.clear();
    this.forgetUses();
  }

  forgetUses(): void {
    this.#uses = [];
  }

  /** Applies a step of the cluster time. */
  shift(shifted: (ms: number) => number): void {
    for (const [tag, contact] of this.#contacts) {
      this.#contacts.set(tag, { ...contact, atMs: shifted(contact.atMs) });
    }
    this.#uses = this.#uses.map((use) => ({ ...use, atMs: shifted(use.atMs) }));
  }

  /**
   * Returns as much as fits a frame: this boot, the receiver's, the latest contacts, the latest lost
   * ones, and those that were followed by the longest gap for their age. The last contact before a
   * split is one of those.
   */
  excerpt(wallMs: number, receiverTag?: number): Past {
    const all = this.#latestFirst();
    const lost = all.filter(({ isLost }) => isLost).slice(0, limits.lostContactsTold);
    const rankOf = (contact: Contact, place: number): number => {
      const { tag, atMs } = contact;
      if (tag === receiverTag || place < limits.latestContactsTold || lost.includes(contact))
        return 2;
      return ((all[place - 1] as Contact).atMs - atMs) / Math.max(1, wallMs - atMs);
    };
    const chosen = all
      .map((contact, place) => ({ contact, rank: rankOf(contact, place) }))
      .sort((one, other) => other.rank - one.rank)
      .slice(0, protocolLimits.historyContactsMax - 1);
    const own = { tag: this.#tag, atMs: Math.floor(wallMs), isLost: false };
    return { contacts: [own, ...chosen.map(({ contact }) => contact)], uses: this.#uses };
  }

  #latestFirst(): Contact[] {
    return [...this.#contacts.values()].sort((one, other) => other.atMs - one.atMs);
  }
}
