/** The app of Getting started, and users who keep logging in and out of it. */
import { strict as assert } from "node:assert";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { ownCheckout } from "../checkout.ts";
import { procedure } from "../procedures.ts";
import type { Machine } from "../processes/machine.ts";
import { eventually } from "../until.ts";
import { CookieJar } from "./cookie-jar.ts";

/** Returns the first block of a section that is in this language. */
export function blockIn({ text }: { readonly text: string }, language: string): string {
  const [, code] = new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\``, "ms").exec(text) ?? [];
  return code ?? assert.fail(`no block of ${language}: ${text}`);
}

export function firstApp(port = 3000): string {
  const section = procedure("config/manual/getting-started.md", "Run an app", [2, 0]);
  return blockIn(section, "js").replace("3000", `${port}`);
}

/** Saves the app in a directory, with links in place of the packages that it would install. */
export function linkFirstApp(machine: Machine, directory: string, code: string): void {
  machine.write(`${directory}/app.mjs`, code);
  machine.write(`${directory}/node_modules/.bin/.keep`, "");
  const modules = join(machine.home, directory, "node_modules");
  symlinkSync(ownCheckout, join(modules, "sessioncast"));
  symlinkSync("../sessioncast/bin/sessioncast.js", join(modules, ".bin/sessioncast"));
  for (const name of ["express", "express-session"])
    symlinkSync(join(ownCheckout, "node_modules", name), join(modules, name));
}

/** Runs each command of a `console` block, and compares what it prints. `…` stands for further lines. */
export async function replay(block: string, run: (command: string) => Promise<string>) {
  for (const part of block.split(/^\$ /m).slice(1)) {
    const [command = "", ...promised] = part.trimEnd().split("\n");
    const printed = (await run(command)).trimEnd().split("\n");
    if (promised.at(-1) === "…") printed.splice(promised.length - 1, Infinity, "…");
    assert.deepEqual(printed, promised, command);
  }
}

interface User {
  readonly jar: CookieJar;
  /** What the app has to show for these cookies. */
  readonly name: string;
}

const clickMs = 50;

export class Users {
  readonly #origin: string;
  readonly #users: User[] = [];
  #logins = 0;

  constructor(port: number) {
    this.#origin = `http://127.0.0.1:${port}`;
  }

  served(): Promise<void> {
    const isUp = async () => (await this.#load("GET", "/", new CookieJar())) === "nobody";
    return eventually(isUp, "the app answers");
  }

  /** Lets users log in and out before and during `event`, and then tries the cookies of all. */
  async through(event: () => Promise<unknown>) {
    await this.served();
    for (const _ of [1, 2, 3, 4]) assert(await this.#add(), "a user logs in");
    const wronged = new Set<User>();
    let [isOver, failed] = [false, 0];
    const check = async (user: User) => {
      const page = await this.#load("GET", "/", user.jar);
      if (page === undefined) failed++;
      else if (page !== user.name) wronged.add(user);
    };
    const browse = async () => {
      for (let turn = 0; !isOver; turn++) {
        if (!(await this.#add())) failed++;
        await check(this.#users[turn % this.#users.length] as User);
        await pause(clickMs);
      }
    };
    const browsing = browse();
    await event().finally(() => {
      isOver = true;
      return browsing;
    });
    await this.served();
    for (const user of this.#users) await check(user);
    const undone = [...wronged].filter(({ name }) => name === "nobody").length;
    return { loggedOut: wronged.size - undone, undone, failed };
  }

  /** Every second user logs out again. A user whose request has failed may be in either state. */
  async #add(): Promise<boolean> {
    const [jar, name] = [new CookieJar(), `user-${this.#logins++}`];
    const leaves = this.#logins % 2 === 0;
    if ((await this.#load("POST", `/login/${name}`, jar)) !== "welcome") return false;
    if (leaves && (await this.#load("POST", "/logout", jar.copy())) !== "bye") return false;
    this.#users.push({ jar, name: leaves ? "nobody" : name });
    return true;
  }

  #load(method: string, path: string, jar: CookieJar): Promise<string | undefined> {
    return jar.visitText(this.#origin + path, { method, headers: { connection: "close" } }).then(
      ({ status, text }) => (status === 200 ? text.trim() : undefined),
      () => undefined,
    );
  }
}
