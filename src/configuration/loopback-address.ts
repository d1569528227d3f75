import { canonicalHost, type HostPort, readHostPort } from "../net/address.ts";
import { isIpv4Address } from "./numeric-address.ts";
import { type Setting, text } from "./setting-kinds.ts";

/** Reads "6379" or "host:6379". A port alone is on "localhost". Undefined: there is no port. */
export function readPortAddress(given: string): HostPort | undefined {
  const read = readHostPort(/^\d+$/.test(given) ? `localhost:${given}` : given, 0);
  if (read === undefined || read.port === 0) return undefined;
  return { host: canonicalHost(read.host.toLowerCase()), port: read.port };
}

function isLoopback({ host }: HostPort): boolean {
  return host === "localhost" || host === "::1" || (isIpv4Address(host) && host.startsWith("127."));
}

/** A setting for a TCP port that only this host can reach. */
export function loopbackAddress(): Setting<string> {
  const isElsewhere = (given: string) => {
    // Many servers take ":6379" for all addresses.
    const address = readPortAddress(given.startsWith(":") ? `0.0.0.0${given}` : given);
    return address !== undefined && !isLoopback(address);
  };
  return {
    ...text({
      default: "",
      emptyMeans: "none",
      forms: "`6379`, `localhost:6379`, `127.0.0.1:6379`, `[::1]:6379`",
      allowed: 'a port such as 6379, or "127.0.0.1:6379" or "[::1]:6379"',
      accept: (given) =>
        given === "" || (readPortAddress(given) !== undefined && !isElsewhere(given)),
    }),
    fault: (given) =>
      isElsewhere(String(given))
        ? "is not on loopback: the port has no encryption, so its password and all sessions " +
          "would cross the network in the clear. Every app server needs a sidecar of its own"
        : undefined,
  };
}
