/**
 * `Native<Buffer>` has the methods that Node's type declarations omit. They cost half as much as
 * `toString` and `write`. The buffer is a parameter because this folder does not know Node's types.
 */
export type Native<Bytes extends Uint8Array> = Bytes & {
  latin1Slice(start: number, end: number): string;
  utf8Slice(start: number, end: number): string;
  latin1Write(text: string, offset: number, length: number): number;
  utf8Write(text: string, offset: number, length: number): number;
};
