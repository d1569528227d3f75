import type { ByteReader } from "./byte-reader.ts";
import type { ByteWriter } from "./byte-writer.ts";

/** The bytes of a value, described once for the writer and the reader. */
export interface Layout<T> {
  write(writer: ByteWriter, value: T): void;
  /** Malformed bytes set `reader.failed`. `behind` is the number of bytes that follow the frame. */
  read(reader: ByteReader, behind: number): T;
}

export const u8: Layout<number> = { write: (to, value) => to.u8(value), read: (from) => from.u8() };
export const u16: Layout<number> = {
  write: (to, value) => to.u16(value),
  read: (from) => from.u16(),
};
export const u32: Layout<number> = {
  write: (to, value) => to.u32(value),
  read: (from) => from.u32(),
};
export const u48: Layout<number> = {
  write: (to, value) => to.u48(value),
  read: (from) => from.u48(),
};
export const u64: Layout<number> = {
  write: (to, value) => to.u64(value),
  read: (from) => from.u64(),
};
export const text: Layout<string> = {
  write: (to, value) => to.text(value),
  read: (from) => from.text(),
};

/** Half of a `Hash64`. */
export const i32: Layout<number> = {
  write: (writer, value) => writer.u32(value >>> 0),
  read: (reader) => reader.u32() | 0,
};

export const flag: Layout<boolean> = {
  write: (writer, value) => writer.u8(Number(value)),
  read: (reader) => reader.flag(),
};

export const bootId: Layout<string> = {
  write: (writer, value) => writer.hex(value),
  read: (reader) => reader.hex(12),
};

/** All bytes up to the end of the frame. They are read as a view. */
export const rest: Layout<Uint8Array> = {
  write: (writer, value) => writer.bytes(value),
  read: (reader, behind) => reader.view(reader.remaining - behind),
};

/** The fields follow each other in the order in which they are listed. */
export function struct<T>(fields: { readonly [Name in keyof T]: Layout<T[Name]> }): Layout<T> {
  const all = (Object.keys(fields) as (keyof T)[]).map((name) => ({ name, layout: fields[name] }));
  return {
    write(writer, value) {
      for (const { name, layout } of all) layout.write(writer, value[name]);
    },
    read(reader, behind) {
      const value = {} as T;
      for (const { name, layout } of all) value[name] = layout.read(reader, behind);
      return value;
    },
  };
}

/** A count within these bounds, and then that many items. */
export function list<T>(
  min: number,
  max: number,
  item: Layout<T>,
  count = u8,
): Layout<readonly T[]> {
  return {
    write(writer, items) {
      count.write(writer, items.length);
      for (const each of items) item.write(writer, each);
    },
    read(reader, behind) {
      const length = count.read(reader, behind);
      if (length < min || length > max) reader.fail();
      const items: T[] = [];
      while (items.length < length && !reader.failed) items.push(item.read(reader, behind));
      return items;
    },
  };
}

/** The reader refuses a value that breaks the rule. */
export function checked<T>(layout: Layout<T>, isValid: (value: T) => boolean): Layout<T> {
  return {
    write: layout.write,
    read(reader, behind) {
      const value = layout.read(reader, behind);
      if (!isValid(value)) reader.fail();
      return value;
    },
  };
}

/** A value that is stored in another form. */
export function mapped<Stored, T>(
  layout: Layout<Stored>,
  toValue: (stored: Stored) => T,
  toStored: (value: T) => Stored,
): Layout<T> {
  return {
    write: (writer, value) => layout.write(writer, toStored(value)),
    read: (reader, behind) => toValue(layout.read(reader, behind)),
  };
}
