import { connect, type Socket } from "node:net";
import { FrameSplitter } from "../protocol/framing.ts";
import { limits as frameLimits } from "../protocol/limits.ts";
import { MsgpackReader } from "../protocol/msgpack-reader.ts";
import { MsgpackWriter } from "../protocol/msgpack-writer.ts";
import { decodeReplyHead, decodeReportReply } from "../protocol/reply-codec.ts";
import { encodeHello } from "../protocol/request-encoder.ts";
import { limits } from "./limits.ts";

/** Whether a process listens on a socket file, and which one. */
export type SocketUse =
  | {
      readonly kind: "live";
      readonly owner: string;
      /** The state in a sidecar's reply to hello, such as "ready". */
      readonly state?: string | undefined;
    }
  /** Nobody listens: a crashed process left the file behind. */
  | { readonly kind: "stale" }
  | { readonly kind: "gone" }
  | { readonly kind: "unknown"; readonly cause: NodeJS.ErrnoException };

export function probeSocket(
  path: string,
  timeoutMs: number = limits.localProbeMsMax,
): Promise<SocketUse> {
  return new Promise((resolve) => {
    const socket = connect(path);
    let connected = false;
    const finish = (use: SocketUse) => {
      clearTimeout(timer);
      socket.destroy();
      resolve(use);
    };
    // A frozen owner accepts without answering. It is still the owner.
    const timer = setTimeout(() => finish(live()), timeoutMs);
    socket.on("error", (cause: NodeJS.ErrnoException) => {
      // EAGAIN means that the accept queue is full.
      if (connected || cause.code === "EAGAIN") finish(live());
      else if (cause.code === "ECONNREFUSED") finish({ kind: "stale" });
      else if (cause.code === "ENOENT") finish({ kind: "gone" });
      else finish({ kind: "unknown", cause });
    });
    socket.on("connect", () => {
      connected = true;
      sendHello(socket, (report) => finish(live(report)));
    });
    socket.on("close", () => finish(live()));
  });
}

/** The state of the sidecar at this path, or undefined if none answers. */
export async function probeState(path: string): Promise<string | undefined> {
  const use = await probeSocket(path, limits.healthProbeMsMax);
  return use.kind === "live" ? use.state : undefined;
}

function sendHello(socket: Socket, answered: (report: ReadonlyMap<string, string>) => void): void {
  const writer = new MsgpackWriter(64);
  encodeHello(writer, 1);
  socket.write(writer.written());
  const splitter = new FrameSplitter(frameLimits.localFrameBytesMax);
  socket.on("data", (chunk: Buffer) => {
    splitter.feed(chunk);
    if (splitter.next()) {
      answered(readHello(splitter.buffer.subarray(splitter.start, splitter.end)));
    } else if (splitter.oversize) answered(new Map());
  });
}

/** Parses a reply to hello. Invalid input is skipped: the owner may speak another protocol. */
export function readHello(frame: Buffer): Map<string, string> {
  const fields = new Map<string, string>();
  const reader = new MsgpackReader();
  reader.reset(frame, 0, frame.length);
  const head = decodeReplyHead(reader);
  if (head === undefined || head.error !== undefined) return fields;
  const body = decodeReportReply(reader);
  reader.reset(body, 0, body.length);
  const count = reader.mapHeader();
  for (let index = 0; index < count && !reader.failed; index++) {
    const key = reader.text();
    const value = key === "pid" || key === "protocol" ? String(reader.number()) : reader.text();
    if (!reader.failed) fields.set(key, value);
  }
  return fields;
}

function live(report: ReadonlyMap<string, string> = new Map()): SocketUse {
  const node = report.get("node");
  if (node === undefined) return { kind: "live", owner: "another process" };
  const version = report.get("version") ?? "of unknown version";
  const pid = report.has("pid") ? `, pid ${report.get("pid")}` : "";
  const owner = `node "${node}" (sessioncast ${version}${pid})`;
  return { kind: "live", owner, state: report.get("state") };
}
