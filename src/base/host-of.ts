/** Returns "host:port" or "[host]:port" without the port. */
export function hostOf(address: string): string {
  return address.slice(0, address.lastIndexOf(":"));
}
