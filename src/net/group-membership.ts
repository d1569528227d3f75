import type { Socket } from "node:dgram";

/**
 * Controls whom the group's socket hears: all senders, or only some hosts (source-specific
 * membership, RFC 3678). The kernel drops what comes from others before it costs this process
 * anything. All methods throw the system's errors, and can be called again
 * after one.
 */
export class GroupMembership {
  readonly #socket: Socket;
  readonly #group: string;
  readonly #leavesBy: string;
  /** The hosts that are heard; undefined: all. */
  #hosts: Set<string> | undefined;

  /**
   * Joins the group, or throws the system's error. `leavesBy`: the interface, as the system names
   * it.
   */
  constructor(socket: Socket, group: string, leavesBy: string) {
    this.#socket = socket;
    this.#group = group;
    this.#leavesBy = leavesBy;
    socket.addMembership(group, leavesBy);
  }

  /** Leaves the group and joins it again, so that switches notice it. */
  rejoin(): void {
    const hosts = this.#leave();
    if (hosts === undefined) this.#socket.addMembership(this.#group, this.#leavesBy);
    else this.narrow(hosts);
  }

  /** Hears these hosts only. If the system takes no such list, or no longer one, all are heard. */
  narrow(hosts: ReadonlySet<string>): void {
    if (this.#hosts === undefined) this.#leave();
    const heard = this.#hosts ?? new Set<string>();
    this.#hosts = heard;
    try {
      for (const host of heard) {
        if (hosts.has(host)) continue;
        this.#socket.dropSourceSpecificMembership(host, this.#group, this.#leavesBy);
        heard.delete(host);
      }
      for (const host of hosts) {
        if (heard.has(host)) continue;
        this.#socket.addSourceSpecificMembership(host, this.#group, this.#leavesBy);
        heard.add(host);
      }
    } catch (error) {
      this.widen();
      throw error;
    }
  }

  /** Hears all senders. */
  widen(): void {
    if (this.#hosts === undefined) return;
    this.#leave();
    this.#socket.addMembership(this.#group, this.#leavesBy);
  }

  /** Hears nobody. Returns the hosts that were heard. */
  #leave(): ReadonlySet<string> | undefined {
    const hosts = this.#hosts;
    this.#hosts = undefined;
    const leave = (how: () => void) => {
      try {
        how();
      } catch {
        // An earlier error had already ended the membership.
      }
    };
    if (hosts === undefined) {
      leave(() => this.#socket.dropMembership(this.#group, this.#leavesBy));
    }
    for (const host of hosts ?? []) {
      leave(() => {
        this.#socket.dropSourceSpecificMembership(host, this.#group, this.#leavesBy);
      });
    }
    return hosts;
  }
}
