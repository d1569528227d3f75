import { realpathSync } from "node:fs";
import { OperatorError } from "../base/operator-error.ts";
import { shellWord } from "../base/shell-word.ts";
import { decodeText, readBytes } from "../files/text-file.ts";
import {
  isInSecretVolume,
  isPlatformSecret,
  remedyOfDenied,
  remedyOfMode,
} from "./key-file-access.ts";
import { limits } from "./limits.ts";

const othersMask = process.platform === "win32" ? 0 : 0o007;

/**
 * Returns the password of the TCP port: the variable's value, or else the file's only line, without
 * white space around it. Apps need the password, too, so the file's group may read it. Throws
 * OperatorError: E_PASSWORD_FILE.
 */
export function readPasswordFile(path: string, value = ""): string {
  const variable = "SESSIONCAST_LOCAL_REDIS_PASSWORD";
  const password = value ? value.trim() : readLine(path, variable);
  const min = limits.redisPasswordLengthMin;
  if (password.length >= min) return password;
  const fact = `has fewer than ${min} characters, so local users could guess it`;
  if (!value) throw unusable(path, fact);
  throw new OperatorError("E_PASSWORD_FILE", `${variable} ${fact}`, "Use openssl rand -hex 32");
}

/** Returns the password of the backing store, which others have chosen, in the same way. */
export function readEnginePassword(path: string, value = ""): string | undefined {
  if (path === "") return value.trim() || undefined;
  const remedy = "Write the password of the backing store into that file";
  const password = readLine(path, "SESSIONCAST_BACKING_PASSWORD", remedy);
  if (password === "") throw unusable(path, "is empty", remedy);
  return password;
}

function readLine(path: string, variable: string, remedy?: string): string {
  const bytes = readPrivate(path, variable, remedy);
  const max = limits.redisPasswordFileBytesMax;
  if (bytes === undefined) throw unusable(path, `has more than ${max} bytes`, remedy);
  const password = decodeText(bytes, "E_PASSWORD_FILE", `the password file ${path}`).trim();
  if (/[\r\n]/.test(password)) throw unusable(path, "has more than one line", remedy);
  if (!/[\p{Cc}\uFFFD]/u.test(password)) return password;
  throw unusable(path, "has a character that is not text", remedy);
}

function readPrivate(path: string, variable: string, usualRemedy?: string): Buffer | undefined {
  try {
    const real = realpathSync(path);
    return readBytes(real, limits.redisPasswordFileBytesMax, (found) => {
      if (!found.isFile()) throw unusable(path, "is not a regular file", "Name a file");
      // Only the containers that mount a secret see it, whatever its mode is.
      const isSecret = isInSecretVolume(real) || isPlatformSecret(real, found);
      if ((found.mode & othersMask) === 0 || isSecret) return;
      throw unusable(path, "is open to all users of this host", remedyOfMode("o=", path, variable));
    });
  } catch (cause) {
    if (cause instanceof OperatorError) throw cause;
    const { code } = cause as NodeJS.ErrnoException;
    const remedy = code === "EACCES" ? remedyOfDenied(path) : usualRemedy;
    throw unusable(path, `cannot be read (${code})`, remedy);
  }
}

function unusable(path: string, fact: string, remedy?: string): OperatorError {
  return new OperatorError(
    "E_PASSWORD_FILE",
    `the password file ${path} ${fact}`,
    remedy ?? `Make a new one: (umask 027; openssl rand -hex 32 > ${shellWord(path)})`,
  );
}
