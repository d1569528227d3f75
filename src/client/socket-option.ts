import { showValue } from "../base/shown-text.ts";
import { expandPath, pathFault } from "../files/typed-path.ts";
import { invalid } from "./errors.ts";

/**
 * The path that the option names; undefined: there is none, and each attempt to connect looks for
 * the socket. Throws where the option, or else SESSIONCAST_SOCKET, is a path that cannot be meant.
 */
export function socketOption(socket: string | undefined): string | undefined {
  const path = expandPath(socket || process.env.SESSIONCAST_SOCKET || "");
  const fault = pathFault(path);
  if (fault === undefined) return socket ? path : undefined;
  const name = socket ? "socket" : "SESSIONCAST_SOCKET";
  throw invalid(`${name} is ${showValue(path)}, which ${fault}: write the whole path as it is`);
}
