// Edits the code of a WebAssembly module before it is compiled: adds a step counter (known as gas
// metering), and replaces functions. It knows the instructions of the one module that lua-vm.ts
// accepts, which has no vector instructions and imports nothing but functions.

const section = { import: 2, global: 6, export: 7, code: 10 } as const;
export const op = {
  unreachable: 0x00,
  loop: 0x03,
  if: 0x04,
  end: 0x0b,
  branchTable: 0x0e,
  call: 0x10,
  callIndirect: 0x11,
  localGet: 0x20,
  globalGet: 0x23,
  globalSet: 0x24,
  i32Const: 0x41,
  i64Const: 0x42,
  f32Const: 0x43,
  f64Const: 0x44,
  i32IsLess: 0x48,
  i32Sub: 0x6b,
  i32ShiftRight: 0x76,
  i64ToF64: 0xb9,
  prefix: 0xfc,
} as const;
/** Truncates, and saturates where the number does not fit. */
export const f64ToI64 = [op.prefix, 0x06] as const;
const noResult = 0x40;
/** These two follow the prefix. The lower numbers there are conversions, without operands. */
const [memoryCopy, memoryFill] = [10, 11];

/** The instructions of an exported function. `call` makes the call of another one. */
export type Body = (call: (name: string) => number[]) => number[];

class Reader {
  readonly bytes: Buffer;
  at = 0;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.at >= this.bytes.length;
  }

  byte(): number {
    return this.bytes[this.at++] as number;
  }

  /** A number in LEB128. */
  number(): number {
    let value = 0;
    for (let scale = 1; ; scale *= 128) {
      const byte = this.byte();
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
  }

  skipNumbers(count: number): void {
    for (let left = count; left > 0; left--) this.number();
  }

  /** Reads bytes that are prefixed with their length. */
  sized(): Buffer {
    const length = this.number();
    this.at += length;
    return this.bytes.subarray(this.at - length, this.at);
  }
}

function leb128(value: number): number[] {
  return value < 128 ? [value] : [(value & 127) | 128, ...leb128(value >>> 7)];
}

function sized(bytes: Buffer): Buffer {
  return Buffer.concat([Buffer.from(leb128(bytes.length)), bytes]);
}

/** Adds an entry to a section, which begins with their count. */
function append(entries: Buffer, entry: readonly number[]): Buffer {
  const reader = new Reader(entries);
  const count = Buffer.from(leb128(reader.number() + 1));
  return Buffer.concat([count, entries.subarray(reader.at), Buffer.from(entry)]);
}

function skipOperands(reader: Reader, code: number): void {
  if (code === op.branchTable) reader.skipNumbers(reader.number() + 1);
  else if (code === op.f32Const) reader.at += 4;
  else if (code === op.f64Const) reader.at += 8;
  // Loads and stores have an alignment and an offset.
  else if (code === op.callIndirect || (code >= 0x28 && code <= 0x3e)) reader.skipNumbers(2);
  else if (code >= 0x20 ? code <= op.i64Const : oneOperand.includes(code)) reader.number();
}

/** The opcodes below 0x20 that have one operand: block, loop, if, br, br_if and call. */
const oneOperand: readonly number[] = [0x02, op.loop, op.if, 0x0c, 0x0d, op.call];

/**
 * Puts `step` at the start of a function and of each of its loops, since nothing repeats otherwise,
 * and `bulkSteps` before each instruction that copies or fills memory.
 */
function meter(body: Buffer, step: Buffer, bulkSteps: Buffer): Buffer {
  const reader = new Reader(body);
  const chunks: Buffer[] = [];
  let start = 0;
  const insert = (at: number, instructions: Buffer): void => {
    chunks.push(body.subarray(start, at), instructions);
    start = at;
  };
  reader.skipNumbers(2 * reader.number());
  insert(reader.at, step);
  while (!reader.isAtEnd) {
    const { at } = reader;
    const code = reader.byte();
    skipOperands(reader, code);
    if (code === op.loop) insert(reader.at, step);
    const prefixed = code === op.prefix ? reader.number() : undefined;
    if (prefixed === memoryCopy || prefixed === memoryFill) {
      reader.skipNumbers(prefixed === memoryCopy ? 2 : 1);
      insert(at, bulkSteps);
    }
  }
  return Buffer.concat([...chunks, body.subarray(start)]);
}

/**
 * Returns the module with an exported global `steps`. Each call and loop iteration decrements it,
 * and traps at zero. Copying or filling memory costs one step per 16 bytes.
 */
export function editModule(module: Buffer, replaced: Readonly<Record<string, Body>>): Buffer {
  const header = module.subarray(0, 8);
  const sections = new Map<number, Buffer>();
  for (const all = new Reader(module.subarray(header.length)); !all.isAtEnd;) {
    sections.set(all.byte(), all.sized());
  }
  const bytesOf = (id: number): Buffer => sections.get(id) as Buffer;
  const countOf = (id: number): number => new Reader(bytesOf(id)).number();

  const indexes = new Map<string, number>();
  const exported = new Reader(bytesOf(section.export));
  for (let left = exported.number(); left > 0; left--) {
    const name = exported.sized().toString();
    exported.byte();
    indexes.set(name, exported.number());
  }
  const indexOf = (name: string): number => indexes.get(name) as number;

  const code = new Reader(bytesOf(section.code));
  const bodies = Array.from({ length: code.number() }, () => code.sized());
  for (const [name, body] of Object.entries(replaced)) {
    const instructions = body((callee) => [op.call, ...leb128(indexOf(callee))]);
    bodies[indexOf(name) - countOf(section.import)] = Buffer.from([0, ...instructions, op.end]);
  }

  const steps = leb128(countOf(section.global));
  const length = leb128(countOf(section.global) + 1);
  const bulkSteps = Buffer.from([
    ...[op.globalSet, ...length, op.globalGet, ...length],
    ...[op.globalGet, ...steps, op.globalGet, ...length, op.i32Const, 4, op.i32ShiftRight],
    ...[op.i32Sub, op.globalSet, ...steps],
  ]);
  const step = Buffer.from([
    ...[op.globalGet, ...steps, op.i32Const, 1, op.i32IsLess],
    ...[op.if, noResult, op.unreachable, op.end],
    ...[op.globalGet, ...steps, op.i32Const, 1, op.i32Sub, op.globalSet, ...steps],
  ]);
  const mutableI32 = [0x7f, 1, op.i32Const, 0, op.end];
  const globalExport = [...sized(Buffer.from("steps")), 3, ...steps];
  const metered = bodies.map((body) => sized(meter(body, step, bulkSteps)));
  sections.set(section.global, append(append(bytesOf(section.global), mutableI32), mutableI32));
  sections.set(section.export, append(bytesOf(section.export), globalExport));
  sections.set(section.code, Buffer.concat([Buffer.from(leb128(bodies.length)), ...metered]));
  const chunks = [...sections].flatMap(([id, bytes]) => [Buffer.from([id]), sized(bytes)]);
  return Buffer.concat([header, ...chunks]);
}

/** A module that exports its import `host.run`, which is how JavaScript gets into a table. */
export const adapterModule: Buffer = Buffer.concat([
  Buffer.from("\0asm\x01\0\0\0"),
  // One type: from i32 to i32.
  Buffer.from([1, 6, 1, 0x60, 1, 0x7f, 1, 0x7f]),
  Buffer.from([section.import, ...sized(Buffer.from("\x01\x04host\x03run\0\0"))]),
  Buffer.from([section.export, ...sized(Buffer.from("\x01\x03run\0\0"))]),
]);
