import { setImmediate } from "node:timers/promises";

/** What the process is warned of while this runs, of sessioncast's options. */
export async function warningsOf(act: () => unknown): Promise<string[]> {
  const texts: string[] = [];
  const listener = (warning: Error & { code?: string }) => {
    if (warning.code === "SESSIONCAST_OPTION") texts.push(warning.message);
  };
  process.on("warning", listener);
  try {
    await act();
    // Warnings are told in a turn of their own.
    await setImmediate();
  } finally {
    process.off("warning", listener);
  }
  return texts;
}
