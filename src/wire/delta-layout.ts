/** The bits of a packed delta; see PROTOCOL.md, "Blocks". */
export const Flag = {
  life: 1,
  alive: 2,
  absoluteDeadline: 4,
  floor: 8,
  floorIsLife: 16,
  expiry: 32,
} as const;

/** The bits of the first byte of a stamp. */
export const StampBit = { more: 128, tagChanged: 64, backwards: 32, distance: 31 } as const;
