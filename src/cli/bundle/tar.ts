/**
 * Writes the ustar format. The tar programs of Linux, macOS and BusyBox share no option that sets
 * the owner, and without one a server's root would unpack files that belong to some other user.
 */
import { posix } from "node:path";
import { gzipSync } from "node:zlib";

export type Entry =
  | { readonly path: string; readonly content: Buffer; readonly isExecutable?: boolean }
  | { readonly path: string; readonly linkTo: string };

const blockBytes = 512;
const nameBytesMax = 100;
const prefixBytesMax = 155;
const typeFlags = { file: "0", link: "2", directory: "5" } as const;

export function gzippedTarOf(entries: readonly Entry[], level: number): Buffer {
  return gzipSync(Buffer.concat([...tarOf(entries)]), { level });
}

/** Yields the archive. Directories get entries too, so that their modes do not depend on a umask. */
function* tarOf(entries: readonly Entry[]): Generator<Buffer> {
  const written = new Set(["."]);
  function* directory(path: string): Generator<Buffer> {
    if (written.has(path)) return;
    written.add(path);
    yield* directory(posix.dirname(path));
    yield header(path, "directory", 0o755);
  }
  for (const entry of entries) {
    yield* directory(posix.dirname(entry.path));
    if ("linkTo" in entry) {
      yield header(entry.path, "link", 0o777, 0, entry.linkTo);
      continue;
    }
    const { length } = entry.content;
    yield header(entry.path, "file", entry.isExecutable ? 0o755 : 0o644, length);
    yield entry.content;
    yield Buffer.alloc((blockBytes - (length % blockBytes)) % blockBytes);
  }
  yield Buffer.alloc(2 * blockBytes);
}

function header(path: string, type: keyof typeof typeFlags, mode: number, size = 0, linkTo = "") {
  const block = Buffer.alloc(blockBytes);
  const octal = (value: number, offset: number, digits: number) =>
    block.write(value.toString(8).padStart(digits, "0"), offset);
  const [prefix, name] = split(Buffer.from(path));
  name.copy(block, 0);
  octal(mode, 100, 7);
  octal(0, 108, 7); // The user is root.
  octal(0, 116, 7); // So is the group.
  octal(size, 124, 11);
  octal(Math.floor(performance.timeOrigin / 1_000), 136, 11);
  block.write(typeFlags[type], 156);
  block.write(linkTo, 157, nameBytesMax);
  block.write("ustar\u000000", 257);
  prefix.copy(block, 345);
  // The checksum counts its own field as spaces.
  block.fill(" ", 148, 156);
  const checksum = block.reduce((sum, byte) => sum + byte, 0);
  octal(checksum, 148, 6);
  block[154] = 0;
  return block;
}

/** A long path is stored in two fields, divided at a slash. */
function split(path: Buffer): [prefix: Buffer, name: Buffer] {
  if (path.length <= nameBytesMax) return [Buffer.alloc(0), path];
  const slash = path.indexOf("/", path.length - nameBytesMax - 1);
  if (slash < 0 || slash > prefixBytesMax) throw new Error(`too long for a tar archive: ${path}`);
  return [path.subarray(0, slash), path.subarray(slash + 1)];
}
