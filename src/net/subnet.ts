/** Node's BlockList is in `node:net`, which the code for peers must not import. */

/** Whether a subnet, such as "10.0.1.0/24", has this address. An invalid subnet has none. */
export function isInSubnet(host: string, subnet: string): boolean {
  const [, base = "", length] = /^(.+)\/(\d+)$/.exec(subnet) ?? [];
  const [hostBits, baseBits] = [bitsOf(host), bitsOf(base)];
  if (baseBits === undefined || hostBits?.length !== baseBits.length) return false;
  return (
    Number(length) <= baseBits.length && hostBits.startsWith(baseBits.slice(0, Number(length)))
  );
}

/** Returns the 32 or 128 bits of an address, or undefined if the text is no address. */
function bitsOf(address: string): string | undefined {
  // The parser of URLs checks the address, and writes IPv6 in hexadecimal groups only.
  if (/^\d+(?:\.\d+){3}$/.test(address)) {
    const isValid = URL.parse(`http://${address}`)?.host === address;
    return isValid ? bitStringOf(address.split("."), 10, 8) : undefined;
  }
  const canonical = URL.parse(`http://[${address.replace(/%.*/, "")}]`)?.host.slice(1, -1);
  if (canonical === undefined) return undefined;
  const [head = "", tail = ""] = canonical
    .split("::")
    .map((part) => bitStringOf(part.split(":").filter(Boolean), 16, 16));
  return head + tail.padStart(128 - head.length, "0");
}

function bitStringOf(numbers: readonly string[], radix: number, bits: number): string {
  return numbers
    .map((each) => Number.parseInt(each, radix).toString(2).padStart(bits, "0"))
    .join("");
}
