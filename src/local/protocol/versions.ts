import { limits } from "./limits.ts";

/** The versions of the local protocol that a program speaks: these two, and all between. */
export interface Versions {
  readonly lowest: number;
  readonly highest: number;
}

/** The versions that this code speaks, on either side of the socket. */
export const localVersions: Versions = { lowest: 2, highest: 3 };

/** Version 3 differs from version 2 only in that its frames have room for the largest session. */
export function frameBytesMaxOf(version: number): number {
  return version >= 3 ? limits.localFrameBytesMax : limits.localFrameBytesMaxOfVersion2;
}

/** The version that both are to speak; undefined: there is none. */
export function commonVersion(one: Versions, other: Versions): number | undefined {
  const highest = Math.min(one.highest, other.highest);
  return highest >= Math.max(one.lowest, other.lowest) ? highest : undefined;
}

/** The error when client and sidecar share no version, with its remedy. */
export function versionMismatch(sidecar: Versions, client: Versions): string {
  const remedy = `upgrade the ${sidecar.highest < client.lowest ? "sidecar" : "client"}`;
  const [its, ours] = [textOf(sidecar), textOf(client)];
  return `the sidecar speaks ${its} of the local protocol, the client ${ours}: ${remedy}`;
}

function textOf({ lowest, highest }: Versions): string {
  return lowest === highest ? `version ${lowest}` : `versions ${lowest} to ${highest}`;
}
