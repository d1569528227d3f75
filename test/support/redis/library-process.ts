import { type ChildProcess, spawn } from "node:child_process";
import { createInterface, type Interface } from "node:readline";

/** A session library as one app server uses it. */
export interface SessionLibrary {
  /** Starts a session of this user and returns its id. */
  create(user: string): Promise<string>;
  /** The user of a session; `none`: there is no session. */
  get(id: string): Promise<string>;
  set(id: string, user: string): Promise<unknown>;
  /** A request extends a session, and changes nothing. */
  touch(id: string): Promise<unknown>;
  /** A request reads a session, and saves it only later. */
  open(id: string): Promise<unknown>;
  save(id: string, user: string): Promise<unknown>;
  destroy(id: string): Promise<unknown>;
}

/** A library of another language: its process answers each line with one line. */
export class LibraryProcess implements SessionLibrary {
  readonly #child: ChildProcess;
  readonly #lines: Interface;
  #errors = "";

  constructor(program: string, argv: readonly string[], cwd?: string) {
    this.#child = spawn(program, argv, { cwd, stdio: ["pipe", "pipe", "pipe"] });
    this.#child.stdin?.on("error", () => {});
    this.#child.stderr?.on("data", (chunk: Buffer) => {
      this.#errors += chunk;
    });
    if (this.#child.stdout === null) throw new Error("the child has no output");
    this.#lines = createInterface(this.#child.stdout);
  }

  create = (user: string) => this.ask("create", "-", user);
  get = (id: string) => this.ask("get", id);
  set = (id: string, user: string) => this.ask("set", id, user);
  touch = (id: string) => this.ask("touch", id);
  open = (id: string) => this.ask("open", id);
  save = (id: string, user: string) => this.ask("save", id, user);
  destroy = (id: string) => this.ask("destroy", id);

  close(): void {
    this.#child.kill("SIGKILL");
  }

  ask(...words: readonly string[]): Promise<string> {
    return new Promise((resolve, reject) => {
      const failed = () => reject(new Error(`the library has ended: ${this.#errors}`));
      this.#lines.once("line", (line) => {
        this.#lines.off("close", failed);
        resolve(line);
      });
      this.#lines.once("close", failed);
      this.#child.stdin?.write(`${words.join(" ")}\n`);
    });
  }
}
