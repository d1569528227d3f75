/** Returns undefined if the version will do. Bun and Deno give the version of Node that they imitate. */
export function whyNodeIsTooOld(version: string): string | undefined {
  if (Number.parseInt(version, 10) >= 26) return undefined;
  return `sessioncast needs Node 26 or later, and this is Node ${version} (E_NODE_VERSION)`;
}
