import type { Datagram, Frame } from "../../../src/protocol/frames.ts";
import { DatagramCodec, type Reject } from "../../../src/wire/datagram-codec.ts";

type Decoded =
  | { readonly ok: true; readonly datagram: Datagram }
  | { readonly ok: false; readonly reject: Reject };

/** Encodes and decodes in one step. A node reuses its buffer, and checks a header before the rest. */
export class TestCodec extends DatagramCodec {
  encode(frames: readonly Frame[], clock: number): Buffer {
    return Buffer.from(this.encodeInPlace(frames, clock));
  }

  decode(bytes: Buffer, nowMs: number, source = "somewhere:1"): Decoded {
    const header = this.readHeader(bytes);
    const opened = typeof header === "string" ? header : this.open(bytes, header, source, nowMs);
    return typeof opened === "string"
      ? { ok: false, reject: opened }
      : { ok: true, datagram: opened };
  }
}
