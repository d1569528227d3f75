import { canMulticast } from "../../../src/cli/commands/demo/multicast-probe.ts";

let probed: Promise<boolean> | undefined;

/** The reason to skip a test that needs multicast on loopback, or false if that works. */
export async function withoutMulticast(): Promise<string | false> {
  probed ??= canMulticast();
  return !(await probed) && 'this machine cannot use multicast; on macOS, allow "Local Network"';
}
