import type { OwnDelta } from "../../protocol/delta-codec.ts";
import { limits } from "../../protocol/limits.ts";
import { fingerprintOf, type Hash64 } from "../../session/fingerprint.ts";
import {
  type Attribute,
  type Expiry,
  type Life,
  neverUsed,
  type SessionState,
  unborn,
} from "../../session/record.ts";
import { laterStamp, type Stamp, zeroStamp } from "../../session/stamp.ts";

/** Stands for the attributes of a record without its content. */
const noAttributes: Attribute[] = [];

/**
 * One session as it is worked on. The store keeps sessions packed, so this is a copy, which is
 * valid until the store changes. Only if the session has changes that were not sent yet, everybody
 * gets the same object; see records.ts.
 */
export class StoredRecord implements SessionState {
  readonly id: string;
  readonly idHash: Readonly<Hash64>;
  life: Life = unborn;
  floor: Stamp = zeroStamp;
  expiry: Expiry = neverUsed;
  attributes: Attribute[] = [];
  /** Whether the content is here: life, floor, expiry and attributes. */
  isLoaded = true;
  /** Where the record is kept; `none`: it is not in the store yet, or no longer. */
  place: "none" | "sessions" | "tombstones" = "none";
  /** The row of the record while it is in `sessions`. */
  row = 0;
  /** Tells the store whether the copy is still valid. */
  readAt = 0;
  /** The memory that is charged for the record while it is in `sessions`. */
  bytes = 0;
  /**
   * The idle deadline as moved by uses here that were not replicated; undefined: there were none.
   */
  ownDeadlineMs: number | undefined = undefined;
  /** Whether there was only a stub before, so that writes of this node itself may be missing. */
  gaveUp = false;
  /** The stamp time of this node's first unsent change; undefined: all changes were sent. */
  dirtySince: number | undefined = undefined;
  /** The stamp time at which it became dirty, which is later than that of a backdated change. */
  queuedTime = 0;
  /** The next record in the same list of the table of unsent records. */
  nextInTable: StoredRecord | undefined = undefined;

  constructor(id: string, idHash: Readonly<Hash64>) {
    this.id = id;
    this.idHash = idHash;
  }

  /** Takes over the content, as a delta of the whole state. */
  load({ life, floor, expiry, attributes }: OwnDelta): void {
    this.life = life ?? unborn;
    this.floor = floor ?? zeroStamp;
    this.expiry = expiry ?? neverUsed;
    this.attributes = attributes;
    this.isLoaded = true;
  }

  unload(): void {
    this.life = unborn;
    this.floor = zeroStamp;
    this.expiry = neverUsed;
    this.attributes = noAttributes;
    this.isLoaded = false;
  }

  get fingerprint(): Hash64 {
    return fingerprintOf(this, this.idHash);
  }

  /** The latest write, to life, floor or attributes; a mere use does not count. */
  get newest(): Stamp {
    let newest = laterStamp(this.life.stamp, this.floor);
    for (const { stamp } of this.attributes) newest = laterStamp(newest, stamp);
    return newest;
  }

  /** The leaf of the digest trie that it belongs to: the first four hex digits of the hashed id. */
  get leaf(): number {
    return this.idHash.high >>> 16;
  }
}

/** A stored record, or a whole one on its way. */
interface Sized {
  readonly id: string;
  readonly attributes: readonly Attribute[];
}

/** What a record takes beside its texts, its row and its places in the indexes included. */
const recordBytes = 92;
const attributeOverheadBytes = 8;
/** The holes between packed records take from none to a fifth of their memory. */
const holesShare = 0.1;

/** The largest charge of a record without attributes. */
export const tombstoneBytesMax = withHoles(recordBytes + limits.sessionIdBytesMax);

/** The memory that is charged for a record, which is what it takes on average. */
export function measureBytes(record: Sized): number {
  let bytes = recordBytes + record.id.length;
  for (const attribute of record.attributes) {
    bytes += attributeOverheadBytes + attribute.name.length + (attribute.value?.length ?? 0);
  }
  return withHoles(bytes);
}

function withHoles(bytes: number): number {
  return Math.ceil(bytes * (1 + holesShare));
}

/** The bytes of an attribute, as limited per session. */
export function attributeBytes(attribute: Omit<Attribute, "stamp">): number {
  return attribute.name.length + (attribute.value?.length ?? 0) + 16;
}
