import { fork } from "node:child_process";
import { TestProcess } from "./test-process.ts";

/** A program of ours in a process of its own that tells when it is ready, and is asked things. */
export class NodeProcess extends TestProcess {
  /** Resolves with the first message, and the process that sent it. `prefix` runs Node. */
  static async start<T>(
    path: string,
    argv: readonly string[],
    environment: Record<string, string> = {},
    prefix: readonly string[] = [],
  ): Promise<{ readonly process: NodeProcess; readonly message: T }> {
    const env = { PATH: process.env.PATH ?? "", ...environment };
    const [program = "", ...rest] = [...prefix, process.execPath];
    const launcher = prefix.length > 0 && { execPath: program, execArgv: rest };
    const started = new NodeProcess(fork(path, argv, { env, ...launcher }));
    return { process: started, message: await started.message<T>() };
  }

  /** Sends a message and resolves with the next that comes. */
  ask<T>(message: object): Promise<T> {
    const answered = this.message<T>();
    this.child.send(message);
    return answered;
  }

  async kill(): Promise<void> {
    await this.stop();
  }
}
