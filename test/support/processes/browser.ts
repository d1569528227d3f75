import { existsSync } from "node:fs";
import { type Browser, chromium } from "playwright-core";

const program = "/usr/bin/chromium";

/** Why no page can be looked at; false: it can. */
export function withoutBrowser(): string | false {
  return existsSync(program) ? false : "there is no Chromium (Debian's package chromium)";
}

/** The sandbox of Chromium does not work for root, as whom tests run in containers. */
export function openBrowser(): Promise<Browser> {
  return chromium.launch({ executablePath: program, args: ["--no-sandbox"] });
}
