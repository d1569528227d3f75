/** One user's machine, on which the manual's commands run as they are written. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, realpathSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { TestContext } from "node:test";
import { inCheckout } from "../checkout.ts";
import { socketPathFor } from "../client/local-server.ts";
import { binPath } from "./sidecar-process.ts";
import { TestProcess } from "./test-process.ts";

export const sessioncast = [process.execPath, binPath];

/** Returns the shell blocks of a page from this heading up to the next one. */
export function shellBlocks(page: string, heading: string): string[] {
  const text = readFileSync(inCheckout(page), "utf8");
  const section = text.split(`${heading}\n`)[1]?.split(/^#{2,} /m)[0];
  assert(section !== undefined, `${page} has ${heading}`);
  return Array.from(section.matchAll(/```sh\n(.*?)```/gs), ([, code = ""]) => code);
}

export class Machine {
  readonly home: string;
  readonly env: Record<string, string>;
  readonly #programs: TestProcess[] = [];

  /** `last` is a command that runs when the test ends. */
  constructor(t: TestContext, last?: string) {
    t.after(async () => {
      if (last !== undefined) await this.sh("", last).ended;
      for (const program of this.#programs) await this.signal(program, "SIGKILL");
    });
    this.home = realpathSync(dirname(socketPathFor(t)));
    const PATH = `${this.home}/bin:${dirname(process.execPath)}:${process.env.PATH}`;
    this.env = { PATH, HOME: this.home, XDG_STATE_HOME: this.home, XDG_RUNTIME_DIR: this.home };
  }

  write(path: string, text: string): void {
    mkdirSync(dirname(join(this.home, path)), { recursive: true });
    writeFileSync(join(this.home, path), text, { mode: 0o755 });
  }

  /** Has the effect of a global installation. */
  installCommand(): void {
    this.write("bin/sessioncast", `#!/bin/sh\nexec ${sessioncast.join(" ")} "$@"`);
  }

  /** Starts a program in a directory below the home, with a process group of its own. */
  spawn(directory: string, command: readonly string[], env = {}): TestProcess {
    const cwd = join(this.home, directory);
    mkdirSync(cwd, { recursive: true });
    const options = { cwd, env: { ...this.env, ...env }, detached: true };
    const program = TestProcess.spawn(command, options);
    this.#programs.push(program);
    return program;
  }

  sh(directory: string, script: string, env = {}): TestProcess {
    return this.spawn(directory, ["sh", "-ec", script], env);
  }

  /** Resolves with the output of a script that succeeds. */
  async run(directory: string, script: string): Promise<string> {
    const shell = this.sh(directory, script);
    assert.equal(await shell.ended, 0, `${script}\n${shell.output}`);
    return shell.output;
  }

  /** Runs a command of sessioncast, and resolves with its exit code and its output. */
  async ask(directory: string, ...words: string[]): Promise<string> {
    const program = this.spawn(directory, [...sessioncast, ...words]);
    return `${await program.ended} ${program.output}`;
  }

  /** Sends a signal to the whole group, as a terminal does, and resolves when its first process has ended. */
  async signal(program: TestProcess, signal: NodeJS.Signals): Promise<void> {
    try {
      process.kill(-program.pid, signal);
    } catch {
      // The group has ended already.
    }
    await program.ended;
  }
}
