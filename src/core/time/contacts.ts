import type { Contact, Past } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { limits } from "./limits.ts";

/**
 * When this node last shared the cluster time with each boot. A node inherits the contacts of its
 * peers, and keeps them on its disk. So two nodes whose times differ can tell which stamps they have
 * in common, even if neither was running when they parted.
 */
export class Contacts {
  readonly #tag: number;
  readonly #contacts = new Map<number, Contact>();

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

  /** The last time at which both had contact with the same boot, or undefined if they never had. */
  partedMs({ contacts }: Past, wallMs: number): number | undefined {
    const shared = contacts.map(({ tag, atMs }) =>
      Math.min(atMs, tag === this.#tag ? wallMs : (this.#contacts.get(tag)?.atMs ?? 0)),
    );
    return Math.max(0, ...shared) || undefined;
  }

  merge({ contacts }: Past, wallMs: number): void {
    for (const { tag, atMs, isLost } of contacts) this.met(tag, Math.min(atMs, wallMs), isLost);
  }

  /** Applies a step of the cluster time. */
  shift(shifted: (ms: number) => number): void {
    for (const [tag, contact] of this.#contacts) {
      this.#contacts.set(tag, { ...contact, atMs: shifted(contact.atMs) });
    }
  }

  /** Returns what fits a frame: this boot, the receiver's, the latest ones, and then lost ones first. */
  excerpt(wallMs: number, receiverTag?: number): Contact[] {
    const all = this.#latestFirst();
    const first = all.filter(
      ({ tag }, at) => tag === receiverTag || at < limits.latestContactsTold,
    );
    const own = { tag: this.#tag, atMs: Math.floor(wallMs), isLost: false };
    const ranked = new Set([own, ...first, ...all.filter(({ isLost }) => isLost), ...all]);
    return [...ranked].slice(0, protocolLimits.historyContactsMax);
  }

  #latestFirst(): Contact[] {
    return [...this.#contacts.values()].sort((one, other) => other.atMs - one.atMs);
  }
}
