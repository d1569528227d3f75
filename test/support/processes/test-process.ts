import { strict as assert } from "node:assert";
import { type ChildProcess, type SpawnOptions, spawn } from "node:child_process";
import { once } from "node:events";
import { setImmediate } from "node:timers/promises";
import { eventually } from "../until.ts";

/** A program that a test runs. It keeps the output, and no wait for it outlasts it. */
export class TestProcess {
  readonly child: ChildProcess;
  /** What it has written to those of its standard outputs that are pipes. */
  output = "";
  /** Resolves with the exit code, or with the name of the signal, once `output` is complete. */
  readonly ended: Promise<number | string>;

  constructor(child: ChildProcess) {
    this.child = child;
    for (const stream of [child.stdout, child.stderr]) {
      stream?.setEncoding("utf8").on("data", (text: string) => {
        this.output += text;
      });
    }
    this.ended = once(child, "exit").then(async ([code, signal]) => {
      // A child of the program may hold the pipes open. Two turns enclose a poll, which empties them.
      await setImmediate();
      await setImmediate();
      return code ?? signal;
    });
  }

  static spawn(
    [program = "", ...argv]: readonly string[],
    options: SpawnOptions = {},
  ): TestProcess {
    return new TestProcess(spawn(program, argv, options));
  }

  get running(): boolean {
    return this.child.exitCode === null && this.child.signalCode === null;
  }

  get pid(): number {
    return this.child.pid ?? 0;
  }

  /** Like `eventually`, but fails with the output as soon as the program has ended. */
  until(condition: () => Promise<boolean> | boolean, what: string): Promise<void> {
    return eventually(async () => {
      if (!this.running) await this.#fail(what);
      return condition();
    }, what);
  }

  /** Resolves with the next message of a program that has an IPC channel. */
  async message<T>(): Promise<T> {
    const ended = this.ended.then(() => []);
    const received = await Promise.race([once(this.child, "message"), ended]);
    return received.length > 0 ? received[0] : this.#fail("a message");
  }

  stop(signal: NodeJS.Signals = "SIGKILL"): Promise<number | string> {
    this.child.kill(signal);
    return this.ended;
  }

  async #fail(awaited: string): Promise<never> {
    const command = this.child.spawnargs.join(" ");
    assert.fail(`never: ${awaited}; ${command} ended with ${await this.ended}\n${this.output}`);
  }
}
