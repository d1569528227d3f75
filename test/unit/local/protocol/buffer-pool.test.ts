/** Pooled memory must never show one client the replies of another. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { borrow } from "../../../../src/local/protocol/buffer-pool.ts";
import { OutputBuffer } from "../../../../src/local/protocol/output-buffer.ts";
import { ReplyGates } from "../../../../src/local/socket/reply-gates.ts";
import { FakeSocket } from "../../../support/client/fake-socket.ts";

const bytes = 100_000;
const textOf = ({ taken }: FakeSocket) => Buffer.concat(taken).toString("latin1");
const slowSocket = () => new FakeSocket(false, () => {});

test("output stays unchanged while a socket holds it, and its memory is reused afterwards", () => {
  const output = new OutputBuffer();
  const send = (letter: string, socket: FakeSocket) => {
    output.latin1(letter.repeat(bytes));
    const { buffer } = output.written();
    output.sendTo(socket);
    return buffer;
  };
  const slow = slowSocket();
  const held = send("a", slow);
  send("b", slowSocket());
  slow.read(bytes);
  assert(textOf(slow) === "a".repeat(bytes));
  assert(send("c", slowSocket()) === held);
});

test("output that was already taken stays valid when the buffer grows", () => {
  const output = new OutputBuffer();
  output.latin1("first");
  const taken = output.take();
  output.latin1("b".repeat(bytes));
  borrow(65_536).fill(0);
  assert.equal(taken.toString(), "first");
});

test("replies behind a gate keep their memory until they are sent", () => {
  const gates = new ReplyGates();
  const pass = (letter: string) => {
    const gate = gates.close();
    gates.add(Buffer.alloc(bytes, letter));
    return gates.open(gate)[0] ?? assert.fail();
  };
  const first = pass("a");
  pass("b");
  assert(first.bytes.equals(Buffer.alloc(bytes, "a")));
  first.sent?.();
  assert(pass("c").bytes.buffer === first.bytes.buffer);
});
