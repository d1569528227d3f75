import { codeOf } from "../../base/error-code.ts";
import { OperatorError } from "../../base/operator-error.ts";
import { isInImage } from "../../files/container.ts";

/** The permissions of a socket and its directory. */
export interface SocketAccess {
  /** The mode of the socket, as chmod takes it. */
  readonly mode: number;
  /** The mode of directories that have to be made for it. */
  readonly directoryMode: number;
  /** Whether a world-writable directory is allowed. */
  readonly insecureDirectory: boolean;
  /** The configuration key that names the path, for the advice in errors. */
  readonly key: string;
}

export const ownerAndGroup: SocketAccess = {
  mode: 0o660,
  directoryMode: 0o750,
  insecureDirectory: false,
  key: "local.socket",
};

/** `what` names the file or directory in the message. */
export function unusable(what: string, cause: unknown, { key }: SocketAccess): OperatorError {
  const code = codeOf(cause) ?? "unknown error";
  const remedy = isInImage()
    ? `Mount a volume there that user ${process.getuid?.()} may write to (chown on the host, or fsGroup in a pod), run the container as the volume's owner`
    : "Give this user write access to the directory";
  return new OperatorError(
    "E_SOCKET_UNUSABLE",
    `${what} cannot be used (${code})`,
    `${remedy}, or set ${key} to another path`,
    { cause },
  );
}
