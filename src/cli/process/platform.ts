import { OperatorError } from "../../base/operator-error.ts";

/** Throws on unsupported platforms, where a sidecar would otherwise fail with obscure errors. */
export function checkPlatform(): void {
  if (process.platform === "win32") {
    throw new OperatorError(
      "E_PLATFORM",
      "the sidecar does not run on Windows itself, where Node has no Unix sockets",
      "Run it and your app in WSL or in a container",
    );
  }
  if (process.versions.deno !== undefined) {
    throw new OperatorError(
      "E_PLATFORM",
      "the sidecar does not run on Deno",
      "Start it with Node, as node_modules/.bin/sessioncast; your app can stay on Deno",
    );
  }
}
