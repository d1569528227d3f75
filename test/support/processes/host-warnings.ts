/** A slow or small machine rightly raises some warnings, whatever a test does. */
import { strict as assert } from "node:assert";

const hostWarnings = new Set([
  "cpu_short",
  "memory_short",
  "node_slow",
  "peer_slow",
  "receive_buffer_small",
]);

export function withoutHostWarnings(codes: readonly string[]): string[] {
  return codes.filter((code) => !hostWarnings.has(code));
}

/** Checks the exit code of `doctor --json`, and returns the problems that are not the machine's. */
export function problemsOf(exitCode: number | string | null, json: string): string[] {
  const { problems } = JSON.parse(json) as { problems: { code: string }[] };
  assert.equal(exitCode, problems.length === 0 ? 0 : 1, json);
  return withoutHostWarnings(problems.map(({ code }) => code));
}
