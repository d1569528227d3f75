import { backOffMs } from "../../base/back-off.ts";
import { membersThatFit } from "../../protocol/datagram-room.ts";
import { type AskMembers, type Member, type Members, Tag } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { Discovery } from "./discovery.ts";
import type { FormerMembers } from "./former-members.ts";
import type { Greeter } from "./greeter.ts";
import { limits } from "./limits.ts";
import { listStart } from "./list-request.ts";
import type { Peer } from "./peer.ts";
import type { Uses } from "./uses.ts";

interface Parts extends Uses<"peers" | "outbox" | "budget" | "prng" | "counters"> {
  readonly discovery: Discovery;
  readonly former: Pick<FormerMembers, "listFor">;
  readonly greeter: Pick<Greeter, "greet">;
}

/**
 * Exchanges member lists, like the push/pull of HashiCorp's memberlist. A node asks each peer that
 * comes up for its members, and greets those that it does not know. No broadcast is needed: when
 * two nodes have a peer in common, the later one finds the earlier in that peer's list.
 *
 * A peer is asked again soon while it lists a member that is not up here, and when it becomes ready,
 * since only then does it list the members that it misses from its last run. Otherwise a node asks
 * roughly one peer every `membersEveryMs`, whatever the size of the cluster.
 *
 * A peer that hears no multicast may be behind a stateful firewall, which admits a newcomer only once
 * that peer has greeted it. So such a peer is greeted when a member comes up, and then asks for the list.
 */
export class MemberGossip {
  readonly #parts: Parts;
  dueMs = Number.POSITIVE_INFINITY;
  /** When the latest member came up. */
  #newestMs = Number.NEGATIVE_INFINITY;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  tick(nowMs: number): void {
    this.dueMs = Number.POSITIVE_INFINITY;
    for (const peer of this.#parts.peers.all()) {
      if (!peer.isActive) continue;
      if (peer.upSinceMs > this.#newestMs) this.#announce(peer, nowMs);
      if (nowMs >= peer.listRequest.dueMs || hasBecomeReady(peer)) this.#ask(peer, nowMs);
      this.dueMs = Math.min(this.dueMs, peer.listRequest.dueMs);
    }
  }

  /**
   * Asks a peer that greets for its members if its multicast is not heard: it may announce a
   * newcomer.
   */
  onGreeting({ reachability, listRequest: request }: Peer, nowMs: number): void {
    if (reachability.fault !== undefined && request.nonce === undefined) request.dueMs = nowMs;
  }

  #announce(newcomer: Peer, nowMs: number): void {
    this.#newestMs = newcomer.upSinceMs;
    for (const peer of this.#parts.peers.up()) {
      const isDeaf = nowMs < peer.reachability.copiesUntilMs;
      if (isDeaf && peer !== newcomer) this.#parts.greeter.greet(peer.address);
    }
  }

  /** Answers with one page of the list. */
  onAsk(peer: Peer, { nonce, after }: AskMembers, isJoinSearching: boolean): void {
    const former = this.#parts.former.listFor(peer);
    // The flag makes the peer ask again soon, and keeps it from taking this list for an account.
    const isSearching = isJoinSearching || former === undefined;
    const all = [...(former ?? []), ...this.#parts.discovery.list()];
    const byBoot = new Map(all.map((member) => [member.boot, member]));
    const rest = [...byBoot.values()].filter(({ boot }) => boot > after && boot !== peer.boot);
    rest.sort((left, right) => (left.boot < right.boot ? -1 : 1));
    const members = membersThatFit(rest, peer.path.datagramBytes);
    const more = members.length < rest.length;
    this.#parts.counters.membership.listsSent += 1;
    const page = { tag: Tag.members, nonce, more, isSearching, members };
    this.#parts.outbox.unicast(peer.address, [page]);
  }

  /** Takes a page. Returns false if it answers no open question. */
  onMembers(peer: Peer, { nonce, more, isSearching, members }: Members, nowMs: number): boolean {
    const request = peer.listRequest;
    if (nonce !== request.nonce) return false;
    this.#parts.counters.membership.listsReceived += 1;
    request.nonce = undefined;
    request.tries = 0;
    request.isSearching = isSearching;
    const local = members.map((member) => onLinkOf(peer, member));
    this.#parts.discovery.learn(peer, local, nowMs);
    const lost = local.filter(({ isReachable }) => !isReachable);
    request.collected &&= [...request.collected, ...lost].slice(0, protocolLimits.peersMax);
    const last = members.at(-1)?.boot ?? listStart;
    if (more && last > request.after) {
      request.after = last;
      request.dueMs = nowMs;
      return true;
    }
    // Jitter spreads the requests to peers that came up at the same time.
    const calmMs =
      limits.membersEveryMs *
      (1 + 2 * this.#parts.prng.fraction() * [...this.#parts.peers.up()].length);
    // Most searches end within moments, and a joining node waits to hear that.
    const soonMs = limits.membersRetryMs + (nowMs - peer.upSinceMs) / 4;
    request.dueMs = nowMs + (isSearching ? Math.min(soonMs, limits.membersAgainMs) : calmMs);
    request.after = listStart;
    request.isAnswered = true;
    if (!isSearching) request.unreachable = request.collected;
    return true;
  }

  #ask({ address, phase, listRequest: request }: Peer, nowMs: number): void {
    if (request.nonce === undefined && request.after === listStart)
      request.collected = phase === "ready" ? [] : undefined;
    request.nonce ??= this.#parts.prng.uint32();
    const budgetMs = request.tries > 0 ? this.#parts.budget.spend(1, nowMs) : nowMs;
    const pauseMs = backOffMs(limits.membersRetryMs, request.tries++, limits.membersAgainMs);
    request.dueMs = Math.max(nowMs + pauseMs, budgetMs);
    const { nonce, after } = request;
    this.#parts.outbox.unicast(address, [{ tag: Tag.askMembers, nonce, after }]);
  }
}

function hasBecomeReady({ phase, listRequest: request }: Peer): boolean {
  return phase === "ready" && request.nonce === undefined && request.collected === undefined;
}

const zonePattern = /%[^\]]*/;

/** The zone of a link-local IPv6 address names an interface of the sender, which differs here. */
function onLinkOf(sender: Peer, member: Member): Member {
  const [zone] = zonePattern.exec(sender.address) ?? [];
  if (zone === undefined) return member;
  return { ...member, address: member.address.replace(zonePattern, () => zone) };
}
