import { BlockScanner, type ScannedBlock } from "../../../src/disk/block-scanner.ts";
import { BlockOpener, BlockSealer } from "../../../src/disk/block-seal.ts";
import type { SessionDelta } from "../../../src/session/record.ts";
import { deltaCodec } from "../../../src/wire/delta-codec.ts";
import { type ClusterIdentity, clusterIdentity, Keyring } from "../../../src/wire/keyring.ts";
import { testKey } from "../generators/test-keys.ts";

export const diskCluster = clusterIdentity("disk", testKey(0));
export const diskRing = new Keyring({ identity: testKey(0), use: testKey(1), open: [] });

export function sealerOf(
  salt: number,
  ring: Keyring = diskRing,
  cluster: ClusterIdentity = diskCluster,
): BlockSealer {
  return new BlockSealer(ring.use, cluster, Buffer.alloc(16, salt), { machineAheadMs: 0 });
}

export function openerOf(): BlockOpener {
  return new BlockOpener(diskRing, diskCluster);
}

export function scannerOf(
  ring: Keyring = diskRing,
  cluster: ClusterIdentity = diskCluster,
): BlockScanner {
  return new BlockScanner(new BlockOpener(ring, cluster));
}

/** Feeds a file in pieces of this size. */
export function scan(file: Uint8Array, scanner = scannerOf(), pieceBytes = 1_000): ScannedBlock[] {
  const blocks: ScannedBlock[] = [];
  const takeAll = () => {
    for (let block = scanner.next(); block !== undefined; block = scanner.next()) {
      blocks.push(block);
    }
  };
  for (let at = 0; at < file.length; at += pieceBytes) {
    scanner.feed(file.subarray(at, at + pieceBytes));
    takeAll();
  }
  scanner.feed();
  takeAll();
  return blocks;
}

export function deltasIn(blocks: readonly ScannedBlock[]): SessionDelta[] {
  return blocks.flatMap(({ content }) => deltaCodec.decode(content) ?? []);
}
