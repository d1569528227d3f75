/** Servers from one image have equal names, and cloud-init or DHCP may change a name at each boot. */
export const namings = ["distinct", "equal", "changing"] as const;

export type Naming = (typeof namings)[number];

/** The name of a simulated node at one of its starts. */
export function nodeName(naming: Naming, index: number, start: number): string {
  if (naming === "equal") return "server";
  return naming === "distinct" ? `node-${index}` : `${index}-at-${start}`;
}
