/** The versions of the local protocol that a program speaks: these two, and all between. */
export interface Versions {
  readonly lowest: number;
  readonly highest: number;
}

/** The versions that the sidecar accepts. It serves both alike, and clients in other languages may name either. */
export const sidecarVersions: Versions = { lowest: 2, highest: 3 };

/** The version that this client speaks. A sidecar without it is too old, and refuses the client. */
export const clientVersions: Versions = { lowest: 3, highest: 3 };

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
