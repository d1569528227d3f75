import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import type { BridgeSettings, BridgeStatus, FromBridge } from "../backing/bridge-messages.ts";
import type { EngineOptions } from "../backing/engine.ts";
import { readEngineAddress } from "../backing/engine-address.ts";
import { limits as bridgeLimits } from "../backing/limits.ts";
import { OperatorError } from "../base/operator-error.ts";
import type { Configuration } from "../configuration/configuration.ts";
import type { BackingRequest, BackingStore } from "../core/backing/backing-store.ts";
import { readEnginePassword } from "../keys/password-file.ts";
import type { Driver } from "../net/driver.ts";
import { limits } from "./limits.ts";
import type { Log } from "./log.ts";
import type { NodeKeys } from "./node-keys.ts";

const bridgeMain = new URL("../backing/bridge-main.js", import.meta.url);

/**
 * Runs the bridge to the backing store, and starts it again whenever it ends or hangs. It is a
 * process of its own, so that the sidecar loads no foreign code and opens no TCP connection, and so
 * that sealing takes no time from reads.
 */
export class BackingLink implements BackingStore {
  /** The last word of the bridge, or undefined before its first. */
  status: BridgeStatus | undefined;
  restarts = 0;
  readonly #configuration: Configuration;
  readonly #keys: NodeKeys;
  readonly #log: Log;
  #engine: EngineOptions;
  #driver: Driver | undefined;
  #child: ChildProcess | undefined;
  #timer: NodeJS.Timeout | undefined;

  /** Throws OperatorError. */
  constructor(configuration: Configuration, keys: NodeKeys | undefined, log: Log) {
    this.#engine = checkBacking(configuration);
    this.#configuration = configuration;
    this.#keys = keys as NodeKeys;
    this.#log = log;
  }

  /** Resolves when the bridge has said whether it reaches the engine, or has taken too long. */
  async start(driver: Driver): Promise<void> {
    this.#driver = driver;
    const signal = AbortSignal.timeout(limits.bridgeStartMsMax);
    await once(this.#fork(), "message", { signal }).catch(() => {});
  }

  #fork(): ChildProcess {
    const child = fork(bridgeMain, {
      serialization: "advanced",
      stdio: ["ignore", "ignore", "inherit", "ipc"],
      execArgv: [`--max-semi-space-size=${limits.bridgeSemiSpaceMiB}`],
    });
    this.#child = child;
    this.#timer = setTimeout(() => this.#checkSilence(child), bridgeLimits.bridgeSilentMsMax);
    child.on("message", (message: FromBridge) => this.#receive(message));
    // Any error ends in `close`, also that of a process that could not be started.
    child.on("error", () => child.kill("SIGKILL"));
    child.once("close", (code, signal) => this.#ended(String(signal ?? code)));
    child.send({ kind: "settings", ...this.#settings() });
    return child;
  }

  send(request: BackingRequest): void {
    if (this.#child?.connected) this.#child.send(request);
  }

  /** Passes on the keys, and the password as it is now. */
  reload(): void {
    try {
      this.#engine = checkBacking(this.#configuration);
    } catch (error) {
      if (!(error instanceof OperatorError)) throw error;
      this.#log.warn("backing_not_reloaded", { code: error.code, text: error.message });
    }
    if (this.#child?.connected) this.#child.send({ kind: "settings", ...this.#settings() });
  }

  close(): void {
    this.#driver = undefined;
    clearTimeout(this.#timer);
    this.#child?.kill("SIGKILL");
  }

  #settings(): BridgeSettings {
    const { identity, use, open, olderCount } = this.#keys.material;
    const { cluster } = this.#configuration;
    return { engine: this.#engine, cluster, identity, keys: { use, open, olderCount } };
  }

  #receive(message: FromBridge): void {
    const driver = this.#driver;
    if (driver === undefined) return;
    if (message.kind === "reply") driver.replica.backing?.answered(message, driver.now());
    else {
      this.#timer?.refresh();
      this.status = message;
      driver.replica.backing?.reached(message.storeId);
    }
    driver.wake();
  }

  /** After a pause of this process the messages are read first. */
  #checkSilence(child: ChildProcess): void {
    const { status } = this;
    setImmediate(() => status === this.status && child.kill("SIGKILL"));
  }

  #ended(how: string): void {
    clearTimeout(this.#timer);
    if (this.#driver === undefined) return;
    this.restarts += 1;
    if (this.status?.storeId !== 0) this.#log.warn("bridge_ended", { how });
    const unreadable = { foreign: 0, damaged: 0 };
    const error = `the bridge has ended (${how})`;
    const none = { storeId: 0, evictsBy: undefined, residentBytes: 0 };
    this.#receive({ kind: "status", ...none, error, unreadable });
    this.#timer = setTimeout(() => this.#fork(), bridgeLimits.bridgeRestartMs);
  }
}

/** Returns how to reach the engine. Throws OperatorError for what would keep that from working. */
export function checkBacking({ backing, gossip }: Configuration): EngineOptions {
  const address = readEngineAddress(backing.url);
  if (address === undefined) throw new Error("backing.url was checked when it was read");
  if (gossip.keyFile === "") {
    throw unusable(
      "sessions go to a backing store only sealed, and there is no key",
      "Make one with sessioncast keygen, and start the sidecar with --key-file",
    );
  }
  try {
    createRequire(import.meta.url).resolve("ioredis");
  } catch {
    throw unusable(
      "backing.url needs the package ioredis",
      "Run npm install ioredis beside sessioncast (with --global, if sessioncast is global)",
    );
  }
  if (backing.caFile !== "" && !address.hasTls) {
    throw unusable("backing.caFile is set, but backing.url has no TLS", "Begin it with rediss://");
  }
  const password = backing.passwordFile ? readEnginePassword(backing.passwordFile) : undefined;
  return { ...address, password, ca: backing.caFile ? readAuthorities(backing.caFile) : undefined };
}

function readAuthorities(path: string): string {
  let text = "";
  try {
    text = readFileSync(path, "latin1");
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw unusable(`backing.caFile ${path} cannot be read (${code})`, "Check its path and mode");
  }
  if (text.includes("-----BEGIN CERTIFICATE-----")) return text;
  throw unusable(`backing.caFile ${path} has no certificate`, "Name a file in PEM format");
}

function unusable(fact: string, remedy: string): OperatorError {
  return new OperatorError("E_BACKING", fact, remedy);
}
