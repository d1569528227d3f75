import { backOffMs } from "../../base/back-off.ts";
import type { Address } from "../outbox.ts";
import type { Discovery } from "./discovery.ts";
import type { FormerMembers } from "./former-members.ts";
import type { Greeter } from "./greeter.ts";
import type { KnownMember } from "./known-member.ts";
import { limits } from "./limits.ts";
import type { Uses } from "./uses.ts";

interface Entry {
  member: KnownMember;
  /** Whether the configured names have led to it in this run. */
  readonly wasListed?: boolean;
  greetMs: number;
  pauseMs: number;
}

interface Parts extends Uses<"peers"> {
  readonly greeter: Pick<Greeter, "tryGreet" | "retryMs">;
  readonly former: Pick<FormerMembers, "recallKnown">;
  readonly discovery: Pick<Discovery, "seeds" | "missed">;
}

/**
 * Remembers where members were, also across a restart, and greets those that are away. A stateful
 * firewall admits what comes from an address that this node has just sent to. So the two meet even
 * if this node's port is closed, whichever of them starts last.
 *
 * An address is only a hint: it delays no start, and whoever answers is verified like any peer.
 * Addresses that came from the configured names are kept only while the member is up or missed, since
 * a pod never returns to its old one.
 */
export class Roster {
  readonly #parts: Parts;
  readonly #entries = new Map<Address, Entry>();
  dueMs = Number.POSITIVE_INFINITY;
  #nowMs = 0;
  #wallMs = 0;
  #reviewMs = Number.NEGATIVE_INFINITY;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Restores the `members` of this node's previous run. */
  recall(members: readonly KnownMember[]): void {
    this.#parts.former.recallKnown(members);
    for (const member of members) {
      if (this.#entries.has(member.address)) continue;
      const pauseMs = member.isLeftRunning ? limits.seedGreetMs : limits.rosterAwayGreetMs;
      this.#entries.set(member.address, { member, greetMs: 0, pauseMs });
      this.dueMs = Number.NEGATIVE_INFINITY;
    }
  }

  members(): KnownMember[] {
    this.#review();
    return Array.from(this.#entries.values(), ({ member }) => member);
  }

  tick(nowMs: number, wallMs: number): void {
    this.#nowMs = nowMs;
    this.#wallMs = wallMs;
    if (nowMs < Math.min(this.dueMs, this.#reviewMs)) return;
    this.#reviewMs = nowMs + limits.rosterReviewMs;
    this.#review();
    this.dueMs = Number.POSITIVE_INFINITY;
    for (const [address, entry] of this.#entries) {
      if (entry.member.goneMs === undefined) continue;
      if (nowMs >= entry.greetMs) this.#greet(address, entry, nowMs);
      this.dueMs = Math.min(this.dueMs, entry.greetMs);
    }
  }

  #greet(address: Address, entry: Entry, nowMs: number): void {
    const { greeter } = this.#parts;
    if (greeter.tryGreet(address, "member", nowMs)) {
      entry.greetMs = nowMs + entry.pauseMs;
      entry.pauseMs = backOffMs(entry.pauseMs, 1, limits.greetMsMax);
    } else entry.greetMs = greeter.retryMs;
  }

  #review(): void {
    // The time is unknown before the first tick.
    if (this.#wallMs === 0) return;
    const { peers, discovery } = this.#parts;
    const { seeds } = discovery;
    const missed = new Set(discovery.missed().map(({ address }) => address));
    const up = [...peers.up()];
    // A node that has names and a peer learns of all others by gossip.
    const keptMs =
      seeds.areConfigured && up.length > 0 ? limits.nodeMissingMs : limits.rosterKeptMs;
    const away: KnownMember[] = [];
    for (const [address, entry] of this.#entries) {
      const { tag, goneMs } = entry.member;
      if (up.some((peer) => peer.address === address)) continue;
      const isMissed = missed.has(address);
      entry.member = { ...entry.member, goneMs: goneMs ?? this.#wallMs, isLeftRunning: isMissed };
      if (entry.greetMs === notGreeted) entry.greetMs = this.#nowMs + limits.rosterReviewMs;
      const isOld = Math.abs(this.#wallMs - (goneMs ?? this.#wallMs)) >= keptMs;
      const hasMoved = up.some((peer) =>
        [peer, ...(peer.formerRuns ?? [])].some((run) => run.tag === tag),
      );
      const isListed = entry.wasListed || seeds.listed.has(address);
      if (hasMoved || (!isMissed && (isOld || isListed))) this.#entries.delete(address);
      else away.push(entry.member);
    }
    away.sort((left, right) => (right.goneMs ?? 0) - (left.goneMs ?? 0));
    for (const { address } of away.slice(limits.rosterAwayMax)) this.#entries.delete(address);
    for (const { name, address, tag, phase, listedAddress } of up) {
      this.#entries.set(address, {
        member: { name, address, tag, isLeftRunning: phase !== "leaving" },
        wasListed: address === listedAddress || seeds.listed.has(address),
        greetMs: notGreeted,
        pauseMs: limits.greetMsMax,
      });
    }
  }
}

/** Marks a member that was up at the last review. */
const notGreeted = Number.POSITIVE_INFINITY;
