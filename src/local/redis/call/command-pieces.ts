/**
 * A command with very many keys or items runs as a series of short ones, one per slice. Each piece
 * runs like any command: it waits for its records and for peers, and may be refused. The replies
 * are then joined.
 */

import { keyOfBytes } from "../keyspace/key-ids.ts";
import type { Keyspace } from "../keyspace/keyspace.ts";
import { digitsOf, linksOf } from "../keyspace/pages.ts";
import { type CollectionKind, nameOfItem } from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import type { Arguments } from "../resp/arguments.ts";
import { refusals } from "../resp/refusals.ts";
import type { Slices } from "./client-state.ts";
import { type Call, type Command, isWrite, type Piece } from "./command.ts";

/** Undefined stands for a slice that was spent on sorting. */
export type Pieces = Iterable<Piece | undefined>;

interface Target {
  readonly keyspace: Keyspace;
  readonly key: string;
  readonly kind: CollectionKind;
  readonly itemAt: (place: number) => string;
}

/** Few trees have pages below this level. */
const sortedDigits = 3;

/** Returns undefined if the command runs as a whole. */
export function piecesOf(
  command: Command,
  args: Arguments,
  keyspace: Keyspace,
): Pieces | undefined {
  const list = args.count > limits.redisAtOnceMax ? command.list?.(args) : undefined;
  if (list === undefined) return undefined;
  const { first, step, writtenTo: kind } = list;
  const count = (args.count - first) / step;
  if (!Number.isInteger(count) || count <= limits.redisAtOnceMax) return undefined;
  // A field comes before its value, and a member after its score.
  const itemAt = (place: number) =>
    args.raw(first + place * step + (kind === "zset" ? step - 1 : 0));
  const target = kind && { keyspace, key: keyOfBytes(args.raw(1)), kind, itemAt };
  return splitList(count, target, (places) => {
    const indexes = rangeFrom(0, first);
    for (const place of places) indexes.push(...rangeFrom(first + place * step, step));
    return { command, args: args.pick(indexes) };
  });
}

/**
 * Splits a list into pieces. Items for a paged collection are first sorted by path, or each piece
 * would write as many pages as it has items. Equal items keep their order.
 */
export function* splitList(
  count: number,
  target: Target | undefined,
  pieceOf: (places: number[]) => Piece,
): Pieces {
  const size = limits.redisPieceItems;
  for (let next = 0; next < count; next += size) {
    const held = target?.keyspace.locate(target.key, false).held;
    const [tree] = held?.isVisible ? linksOf(held.record) : [];
    if (target !== undefined && tree !== undefined) {
      const sorted = yield* sortByPath(target, tree, next, count);
      for (let at = 0; at < sorted.length; at += size) yield pieceOf(sorted.slice(at, at + size));
      return;
    }
    yield pieceOf(rangeFrom(next, Math.min(size, count - next)));
  }
}

function* sortByPath(
  { kind, itemAt }: Target,
  tree: string,
  start: number,
  end: number,
): Generator<undefined, number[]> {
  const buckets: number[][] = [];
  for (let place = start; place < end; place++) {
    const digits = digitsOf(tree, nameOfItem(kind, itemAt(place)));
    const bucket = Number.parseInt(digits.slice(0, sortedDigits), 16);
    buckets[bucket] ??= [];
    buckets[bucket].push(place);
    if ((place + 1) % limits.redisSliceItems === 0) yield;
  }
  return buckets.flat();
}

function rangeFrom(first: number, count: number): number[] {
  const places: number[] = [];
  for (let at = 0; at < count; at++) places.push(first + at);
  return places;
}

/** Runs the pieces, and sums or joins their replies. The first error ends the command. */
export function* runPieces(
  call: Pick<Call, "client" | "reply" | "runner">,
  pieces: Pieces,
  isQueued = false,
): Slices {
  const { client, reply } = call;
  const [single, elements] = [reply.fork(), reply.fork()];
  let type = "";
  let sum = 0;
  for (const piece of pieces) {
    if (piece !== undefined) call.runner.runPiece(piece, client, single, isQueued);
    // A client is blocked while its piece waits, so the next slice finds the reply.
    yield elements.position;
    if (piece === undefined) continue;
    const written = single.written();
    const lineEnd = written.indexOf("\r\n");
    const line = written.toString("latin1", 1, lineEnd);
    if (written.toString("latin1", 0, 1) === "-") {
      // Clients take the usual errors for "not done".
      const mayHaveWritten = type !== "" && isWrite(piece.command);
      const reason = line.replace(/ nothing was \w+:/, "");
      if (mayHaveWritten) reply.refuse("partlyDone", `${refusals.partlyDone}: ${reason}`);
      else reply.append(written);
      return;
    }
    type = written.toString("latin1", 0, 1);
    if (type !== "+") sum += Number(line);
    // The command is still in memory, and both together must not get the client dropped.
    if (type === "*" && client.heldBytes + written.length > limits.redisReplyBytesMax) {
      return reply.refuse("replyTooLarge");
    }
    elements.append(written.subarray(lineEnd + 2));
    single.clear();
  }
  if (type === "+") reply.ok();
  else if (type === "*") reply.array(sum);
  else reply.integer(sum);
  reply.append(elements.written());
}
