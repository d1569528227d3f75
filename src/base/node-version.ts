/** Returns undefined if the version will do. Apps run on any Node 20, and npm warns below 20.19. */
export function whyNodeIsTooOld(version: string): string | undefined {
  if (Number.parseInt(version, 10) >= 20) return undefined;
  return `sessioncast needs Node 20.19 or later, and this is Node ${version} (E_NODE_VERSION)`;
}
