/** AES-256-GCM, which seals datagrams, the blocks on disk and the values in a backing store. */
import { createCipheriv, createDecipheriv, type KeyObject } from "node:crypto";

const algorithm = "aes-256-gcm";
/** The stored formats fix this length. */
export const tagBytes = 16;
const options = { authTagLength: tagBytes };

/** Writes the encrypted content and its tag to `target`, from `at` on. The two may overlap. */
export function encrypt(
  secret: KeyObject,
  nonce: Buffer,
  associated: Buffer,
  content: Uint8Array,
  target: Buffer,
  at: number,
): void {
  const cipher = createCipheriv(algorithm, secret, nonce).setAAD(associated);
  cipher.update(content).copy(target, at);
  cipher.final();
  cipher.getAuthTag().copy(target, at + content.length);
}

/** Decrypts `sealed`, which ends with the tag, from `at` on. Returns undefined if it is not authentic. */
export function decrypt(
  secret: KeyObject,
  nonce: Buffer,
  associated: Buffer,
  sealed: Buffer,
  at: number,
): Buffer | undefined {
  const tagAt = sealed.length - tagBytes;
  const decipher = createDecipheriv(algorithm, secret, nonce, options);
  decipher.setAAD(associated).setAuthTag(sealed.subarray(tagAt));
  const content = decipher.update(sealed.subarray(at, tagAt));
  // Stack traces are turned off, to keep a flood of forgeries cheap.
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  try {
    decipher.final();
    return content;
  } catch {
    return undefined;
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
}
