import { codeOf } from "../../base/error-code.ts";
import { OperatorError } from "../../base/operator-error.ts";

/** Says which users may use a socket, and what else its operator decides about it. */
export interface SocketAccess {
  /** The mode of the socket, as chmod takes it. */
  readonly mode: number;
  /** The mode of directories that have to be made for it. */
  readonly directoryMode: number;
  /**
   * Accepts a directory in which anybody can put something else in place of the socket; undefined:
   * nobody may choose that.
   */
  readonly insecureDirectory: boolean | undefined;
  /** The configuration key that names the path, for the advice in errors. */
  readonly key: string;
}

export const ownerAndGroup: SocketAccess = {
  mode: 0o660,
  directoryMode: 0o750,
  insecureDirectory: false,
  key: "local.socket",
};

/** `what`: the subject of the message, for the operator. */
export function unusable(what: string, cause: unknown, { key }: SocketAccess): OperatorError {
  const code = codeOf(cause) ?? "unknown error";
  return new OperatorError(
    "E_SOCKET_UNUSABLE",
    `${what} cannot be used (${code})`,
    `Give this user write access to the directory, or set ${key} to another path`,
    { cause },
  );
}
