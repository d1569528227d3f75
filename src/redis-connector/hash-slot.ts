export const slotCount = 16_384;

/** The slot of a key in a Redis Cluster: CRC16 (XMODEM) of its hash tag, or of all of it. */
export function slotOf(key: string): number {
  const [, tag] = /^[^{]*\{([^}]+)\}/.exec(key) ?? [];
  let crc = 0;
  for (const byte of Buffer.from(tag ?? key)) {
    crc ^= byte << 8;
    for (let bit = 0; bit < 8; bit++) crc = (crc << 1) ^ (crc & 0x8000 ? 0x1021 : 0);
  }
  return crc & (slotCount - 1);
}

const tags: number[] = [];
let tried = 0;

/** The smallest number that puts a key into this slot when it is the key's hash tag. */
export function tagOf(slot: number): number {
  for (; tags[slot] === undefined; tried++) tags[slotOf(String(tried))] ??= tried;
  return tags[slot];
}
