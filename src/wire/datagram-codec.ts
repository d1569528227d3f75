import { assert } from "../base/assert.ts";
import type { BootId, Datagram, Frame } from "../protocol/frames.ts";
import { limits } from "../protocol/limits.ts";
import { ByteReader } from "./byte-reader.ts";
import { ByteWriter } from "./byte-writer.ts";
import { readFrames, writeFrame } from "./frame-codec.ts";
import { type Header, type HeaderReject, readHeader, writeHeader } from "./header.ts";
import { HeaderCheck } from "./header-check.ts";
import type { ClusterIdentity, Keyring } from "./keyring.ts";
import { Seal, type SealReject } from "./seal.ts";
import { type Echo, SentTails, tailOf } from "./sent-tails.ts";

/** Why a datagram was dropped. Each reason has a counter of the same name in `stats`. */
export type Reject = HeaderReject | SealReject | "bad_frame";

/**
 * Encodes and decodes the datagrams of one boot: the header, then the preamble (the sender's clock)
 * and the frames, which are sealed if there are keys. A node with keys accepts only sealed
 * datagrams, and a node without keys only unsealed ones.
 */
export class DatagramCodec {
  readonly isSealed: boolean;
  readonly #boot: BootId;
  readonly #clusterTag: number;
  readonly #check: HeaderCheck | undefined;
  readonly #seal: Seal | undefined;
  readonly #sent = new SentTails();
  #writer = new ByteWriter(limits.datagramBytesMax);
  #counter = 0;

  constructor(boot: BootId, cluster: ClusterIdentity, ring?: Keyring) {
    this.#boot = boot;
    this.isSealed = ring !== undefined;
    this.#clusterTag = cluster.clusterTag;
    const { checkKey } = cluster;
    assert((checkKey === undefined) === (ring === undefined), "keys come with an identity");
    this.#check = checkKey === undefined ? undefined : new HeaderCheck(checkKey);
    this.#seal = ring === undefined ? undefined : new Seal(boot, cluster.name, ring);
  }

  /** The sizes of the seal's caches. */
  get buffers(): { readonly subKeys: number; readonly failedHosts: number } {
    return this.#seal?.buffers ?? { subKeys: 0, failedHosts: 0 };
  }

  rekey(ring: Keyring): void {
    assert(this.#seal !== undefined, "a node that starts without keys gets none later");
    this.#seal.rekey(ring);
  }

  /** Encodes into the codec's buffer, which the next call reuses unless `detachBuffer` comes first. */
  encodeInPlace(frames: readonly Frame[], clock: number): Buffer {
    assert(frames.length > 0, "a datagram has a frame");
    const writer = this.#writer;
    writer.position = limits.headerBytes;
    writer.u64(clock);
    for (const frame of frames) writeFrame(writer, frame);
    const sealedEnd = writer.position + limits.sealBytes;
    assert(sealedEnd <= limits.datagramBytesMax, "a datagram with its seal fits the network");
    if (this.isSealed) writer.position = sealedEnd;
    const bytes = writer.written();
    this.#counter += 1;
    const header = {
      sealed: this.isSealed,
      keyMark: this.#seal?.mark ?? 0,
      clusterTag: this.#clusterTag,
      boot: this.#boot,
      counter: this.#counter,
    };
    writeHeader(bytes, header, this.#check);
    this.#seal?.seal(bytes);
    this.#sent.note(this.#counter, bytes);
    return bytes;
  }

  /** Switches to a new buffer, because a pending send still uses the current one. */
  detachBuffer(): void {
    this.#writer = new ByteWriter(limits.datagramBytesMax);
  }

  /** The boot id of a datagram whose header is valid. */
  bootOf(bytes: Buffer): BootId {
    return bytes.toString("hex", 8, 20);
  }

  isOwn({ boot }: Header): boolean {
    return boot === this.#boot;
  }

  /** Classifies a datagram with this node's own boot id. Multicast loops back at most once. */
  echo({ counter }: Header, bytes: Buffer): Echo {
    return this.#sent.echo(counter, bytes);
  }

  /** Reads the header, and makes only the cheap checks. */
  readHeader(bytes: Buffer): Header | HeaderReject {
    return readHeader(bytes, { clusterTag: this.#clusterTag, check: this.#check });
  }

  /**
   * Decrypts and parses a datagram whose header is valid. It never throws. The frames hold views
   * into a new buffer or, without a seal, into `bytes`. `source` is the sender's address.
   */
  open(bytes: Buffer, header: Header, source: string, nowMs: number): Datagram | Reject {
    const plain =
      this.#seal === undefined
        ? bytes.subarray(limits.headerBytes)
        : this.#seal.open(bytes, header, source, nowMs);
    if (typeof plain === "string") return plain;
    const reader = new ByteReader(plain, 0);
    const clock = reader.u64();
    const frames = readFrames(reader);
    if (frames === undefined) return "bad_frame";
    const { boot, counter } = header;
    return { boot, counter, tail: tailOf(bytes), clock, frames };
  }
}
