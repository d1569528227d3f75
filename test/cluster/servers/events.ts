/** The ordinary events in a server's life, and the pairs of them that make sense. */
import { rmSync } from "node:fs";
import type { Prng } from "../../../src/base/prng.ts";
import type { BootedServer } from "../../support/servers/booted-server.ts";
import { brake, deb, type Fleet } from "./fleet.ts";

export interface Stage {
  readonly fleet: Fleet;
  readonly prng: Prng;
  /** Reports a crash, which may undo what was not on a disk yet. */
  crashed(): void;
}

export type End = () => Promise<unknown>;

export interface ServerEvent {
  readonly name: string;
  /** Whether a sidecar is away for some time. */
  readonly isAbsence?: true;
  /** Whether it can happen to a server that is off. */
  readonly isOffline?: true;
  /** Whether nobody undoes it, so that the site has to serve with it. */
  readonly isLasting?: true;
  /** Resolves while the event is under way. Some last until the returned function is called. */
  begin(server: BootedServer, stage: Stage): Promise<End | undefined>;
}

const restartLine = "systemctl restart --no-block sessioncast";

function networkChange(name: string, change: string, undo: string): ServerEvent {
  return {
    name,
    isOffline: true,
    isLasting: true,
    async begin(server) {
      server.networkLines.add(change);
      if (server.isOn) await server.run(change);
      return async () => {
        server.networkLines.delete(change);
        if (server.isOn) await server.run(undo);
      };
    },
  };
}

export const restart: ServerEvent = {
  name: "restart",
  isAbsence: true,
  begin: async (server) => void (await server.run(restartLine)),
};

const crash: ServerEvent = {
  name: "crash",
  isAbsence: true,
  async begin(server, stage) {
    await server.until("systemctl kill --signal KILL sessioncast");
    return void stage.crashed();
  },
};

export const reboot: ServerEvent = {
  name: "reboot",
  isAbsence: true,
  async begin(server, { fleet }) {
    await fleet.idle(server);
    await server.shutDown();
    return async () => server.isOn || (await server.boot());
  },
};

export const upgrade: ServerEvent = {
  name: "upgrade",
  isAbsence: true,
  async begin(server, { fleet }) {
    await fleet.idle(server);
    await server.run(`dpkg --force-unsafe-io --unpack ${deb}`);
    return void fleet.begin(server, () => server.run("dpkg --configure sessioncast"));
  },
};

const slowStart: ServerEvent = {
  name: "slow start",
  isAbsence: true,
  async begin(server) {
    await server.run(`touch ${brake}; ${restartLine}`);
    return async () => rmSync(server.root + brake, { force: true });
  },
};

const firewall = networkChange(
  "closed firewall",
  `nft 'add table inet wall; add chain inet wall in { type filter hook input priority 0; policy drop; }
    add rule inet wall in iif lo accept; add rule inet wall in ct state established,related accept
    add rule inet wall in tcp dport 3000 accept'`,
  "nft delete table inet wall",
);

const vpn = networkChange(
  "new interface",
  `ip link add tailscale0 up type veth peer name far0; ip link set far0 up
  ip addr add 100.64.0.1/32 dev tailscale0`,
  "ip link del tailscale0",
);

const rotation: ServerEvent = {
  name: "key rotation",
  isOffline: true,
  async begin(_, { fleet, prng }) {
    const steps = ["add", "use", "retire"] as const;
    const pause = 1 + prng.below(2);
    for (const step of steps.slice(0, pause)) await fleet.changeKeys(step);
    return async () => {
      for (const step of steps.slice(pause)) await fleet.changeKeys(step);
    };
  },
};

export const addition: ServerEvent = {
  name: "server added",
  begin: async (server, { fleet }) => void (await fleet.add(server)),
};

export const removal: ServerEvent = {
  name: "server removed",
  isAbsence: true,
  begin: async (server, { fleet }) => void fleet.remove(server),
};

const events = [
  restart,
  crash,
  reboot,
  upgrade,
  slowStart,
  firewall,
  vpn,
  rotation,
  addition,
  removal,
];

export interface Pair {
  readonly name: string;
  readonly first: ServerEvent;
  readonly second: ServerEvent;
  readonly isOnOne: boolean;
}

function makesSense({ first, second, isOnOne }: Pair): boolean {
  // A rotation concerns all servers, and `keys` proposes none while another is under way.
  if (first === rotation || second === rotation) return !isOnOne && first !== second;
  if (!isOnOne) return true;
  if (first === removal || second === addition) return false;
  return first !== second || ![slowStart, firewall, vpn].includes(first);
}

/** Returns the pairs in a random order. Each comes once before any comes in its other sequence. */
export function allPairs(prng: Prng): Pair[] {
  const pairOf = (first: ServerEvent, second: ServerEvent, isOnOne: boolean): Pair => {
    const name = `${first.name}, then ${second.name}, on ${isOnOne ? "one server" : "two servers"}`;
    return { name, first, second, isOnOne };
  };
  const ranked = events.flatMap((one, at) =>
    events.slice(at).flatMap((other) =>
      [true, false].flatMap((isOnOne) => {
        const both = [pairOf(one, other, isOnOne), pairOf(other, one, isOnOne)];
        if (prng.chance(0.5)) both.reverse();
        const sensible = both.slice(one === other ? 1 : 0).filter(makesSense);
        return sensible.map((pair, round) => ({ pair, rank: round + prng.fraction() }));
      }),
    ),
  );
  return ranked.sort((left, right) => left.rank - right.rank).map(({ pair }) => pair);
}
