import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import { OperatorError } from "../../src/base/operator-error.ts";
import {
  type ConfigurationSources,
  loadConfiguration,
} from "../../src/configuration/configuration.ts";

const directory = mkdtempSync(join(tmpdir(), "sessioncast-configuration-"));
after(() => rmSync(directory, { recursive: true, force: true }));

let files = 0;

/** The path of a new file, of text or bytes as they are, or of anything else as JSON. */
export function fileOf(content: unknown): string {
  const file = join(directory, `${files++}.json`);
  const isWritten = typeof content === "string" || content instanceof Uint8Array;
  writeFileSync(file, isWritten ? content : JSON.stringify(content));
  return file;
}

/** With nothing but these. */
export function load(sources: Partial<ConfigurationSources> = {}) {
  return loadConfiguration({ environment: {}, flags: {}, ...sources });
}

/** What was given, without the defaults, by key. */
export function given(sources: Partial<ConfigurationSources>): Record<string, unknown> {
  const entries = load(sources).entries.filter(({ origin }) => origin !== "default");
  return Object.fromEntries(entries.map(({ key, value }) => [key, value]));
}

export function refusal(sources: Partial<ConfigurationSources>): OperatorError {
  try {
    load(sources);
  } catch (error) {
    assert.ok(error instanceof OperatorError, String(error));
    return error;
  }
  return assert.fail("it was accepted");
}
