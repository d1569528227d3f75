import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import {
  type BridgeSettings,
  type BridgeStatus,
  type FromBridge,
  noStatus,
  type ToBridge,
} from "../../backing/bridge-messages.ts";
import { limits as bridgeLimits } from "../../backing/limits.ts";
import type { Loss } from "../../backing/marks.ts";
import { OperatorError } from "../../base/operator-error.ts";
import { type Configuration, hasKey } from "../../configuration/configuration.ts";
import type { BackingStore } from "../../core/backing/backing-store.ts";
import { whyNoIoredis } from "../../files/ioredis-version.ts";
import { programFile } from "../../files/program-files.ts";
import { readEnginePassword } from "../../keys/password-file.ts";
import type { Driver } from "../../net/driver.ts";
import type { BootId } from "../../protocol/frames.ts";
import type { EngineOptions } from "../../redis-connector/connector.ts";
import { readEngineUrl } from "../../redis-connector/engine-url.ts";
import { limits } from "../limits.ts";
import type { Log } from "../log/log.ts";
import type { NodeKeys } from "../node-keys.ts";
import { OldContentJudge } from "./old-content.ts";

/**
 * Runs the bridge to the backing store, and restarts it whenever it exits or hangs. The bridge is a
 * separate process, so that the sidecar loads no third-party code and opens no TCP connection, and
 * so that encryption does not delay reads.
 */
export class BackingLink implements BackingStore {
  /** The bridge's latest status, or undefined before its first. */
  status: BridgeStatus | undefined;
  /** How often the engine has rolled back, and the time span affected by the latest rollback. */
  rollbacks = 0;
  loss: Loss | undefined;
  /** How often this node has told the bridge to ignore old content. */
  voids = 0;
  /** The nodes that use the engine but were never met, and when each was first seen. */
  strangers = new Map<string, number>();
  readonly #writer: string;
  readonly #oldContent = new OldContentJudge();
  #voidMs: number | undefined;
  readonly #configuration: Configuration;
  readonly #keys: NodeKeys;
  readonly #log: Log;
  #engine: EngineOptions;
  #driver: Driver | undefined;
  #child: ChildProcess | undefined;
  #timer: NodeJS.Timeout | undefined;

  /** Throws OperatorError if the configuration is unusable. */
  constructor(
    configuration: Configuration,
    { boot, node, keys }: { boot: BootId; node: string; keys: NodeKeys | undefined },
    log: Log,
  ) {
    this.#writer = `${boot} ${node}`;
    this.#engine = checkBacking(configuration);
    this.#configuration = configuration;
    this.#keys = keys as NodeKeys;
    this.#log = log;
  }

  /** Resolves when the bridge has reported whether it reaches the engine, or after a timeout. */
  async start(driver: Driver): Promise<void> {
    this.#driver = driver;
    const signal = AbortSignal.timeout(limits.bridgeStartMsMax);
    await once(this.#fork(), "message", { signal }).catch(() => {});
    const untilMs = driver.now().monotonicMs + limits.oldContentHoldMs;
    if (this.status?.old !== undefined) driver.replica.join.notBefore(untilMs);
  }

  #fork(): ChildProcess {
    const child = fork(programFile("bridge"), {
      serialization: "advanced",
      stdio: ["ignore", "ignore", "inherit", "ipc"],
      execArgv: [`--max-semi-space-size=${limits.bridgeSemiSpaceMiB}`],
    });
    this.#child = child;
    this.#timer = setTimeout(() => this.#checkSilence(child), bridgeLimits.bridgeSilentMsMax);
    child.on("message", (message: FromBridge) => this.#receive(message));
    // Every error leads to `close`, even a failure to start the process.
    child.on("error", () => child.kill("SIGKILL"));
    child.once("close", (code, signal) => this.#ended(String(signal ?? code)));
    child.send({ kind: "settings", ...this.#settings() });
    return child;
  }

  send(message: ToBridge): void {
    if (this.#child?.connected) this.#child.send(message);
  }

  /** Tells the bridge what to do with old content, as soon as that is known. */
  judgeOldContent(): void {
    const [old, driver] = [this.status?.old, this.#driver];
    if (old === undefined || driver === undefined) return;
    const { monotonicMs, wallMs } = driver.now();
    const verdict = this.#oldContent.judge(old, driver.replica, wallMs);
    if (verdict === "unsure") driver.replica.join.notBefore(monotonicMs + limits.oldContentHoldMs);
    if (verdict === "void") this.voids += 1;
    if (verdict === "use" || verdict === "void") {
      this.send({ kind: "verdict", voidMs: verdict === "void" ? wallMs : 0 });
    }
  }

  /** Sends the current keys and password to the bridge. */
  reload(): void {
    try {
      this.#engine = checkBacking(this.#configuration);
    } catch (error) {
      if (!(error instanceof OperatorError)) throw error;
      this.#log.warn("backing_not_reloaded", { code: error.code, text: error.message });
    }
    this.send({ kind: "settings", ...this.#settings() });
  }

  close(): void {
    this.#driver = undefined;
    clearTimeout(this.#timer);
    this.#child?.kill("SIGKILL");
  }

  #settings(): BridgeSettings {
    const { identity, use, open, olderCount } = this.#keys.material;
    const { cluster, sessions } = this.#configuration;
    const [engine, writer, idleMsMax] = [this.#engine, this.#writer, sessions.tombstoneRetentionMs];
    return { engine, cluster, identity, keys: { use, open, olderCount }, writer, idleMsMax };
  }

  #receive(message: FromBridge): void {
    const driver = this.#driver;
    if (driver === undefined) return;
    if (message.kind === "reply") driver.replica.backing?.answered(message, driver.now());
    else if (message.kind === "large") driver.replica.backing?.metLarge(message.ticket);
    else this.#takeStatus(message, driver);
    driver.wake();
  }

  #takeStatus(status: BridgeStatus, driver: Driver): void {
    const { replica } = driver;
    const { backing, peers } = replica;
    const nowMs = driver.now().monotonicMs;
    const { storeId, losses, loss, voidMs } = status;
    const hasLost = losses > (this.status?.losses ?? 0);
    this.#timer?.refresh();
    this.status = status;
    backing?.reached(storeId);
    if (hasLost && loss !== undefined) this.#noteLoss(loss);
    if (hasLost || (storeId !== 0 && voidMs !== (this.#voidMs ?? voidMs))) backing?.lostWrites();
    if (storeId !== 0) this.#voidMs = voidMs;
    const isStranger = (writer: string) =>
      writer !== this.#writer && !peers.get(writer.replace(/ .*/s, "") as BootId)?.wasUp;
    const strangers = storeId === 0 ? [] : status.writers.filter(isStranger);
    this.strangers = new Map(strangers.map((one) => [one, this.strangers.get(one) ?? nowMs]));
    if (strangers.length > 0) backing?.suspectUnseenWrites();
    if (this.#voidMs === undefined) this.#oldContent.watch(replica, nowMs);
    this.judgeOldContent();
  }

  /** Merges overlapping reports, since several nodes may each report part of one loss. */
  #noteLoss(loss: Loss): void {
    const last = this.loss;
    const isSame = last?.shard === loss.shard && loss.fromMs < last.untilMs;
    if (!isSame) this.rollbacks += 1;
    this.loss = { ...loss, fromMs: isSame ? Math.min(last.fromMs, loss.fromMs) : loss.fromMs };
  }

  /** Kills a silent bridge. It reads pending messages first, in case this process was paused. */
  #checkSilence(child: ChildProcess): void {
    const { status } = this;
    setImmediate(() => status === this.status && child.kill("SIGKILL"));
  }

  #ended(how: string): void {
    clearTimeout(this.#timer);
    if (this.#driver === undefined) return;
    if (this.status?.storeId !== 0) this.#log.warn("bridge_ended", { how });
    this.#receive({ ...noStatus, error: `the bridge has ended (${how})` });
    this.#timer = setTimeout(() => this.#fork(), bridgeLimits.bridgeRestartMs);
  }
}

/** Returns the options for connecting to the engine. Throws OperatorError if they cannot work. */
export function checkBacking({ backing, gossip }: Configuration): EngineOptions {
  const address = readEngineUrl(backing.url);
  if (typeof address === "string") throw new Error("backing.url was checked when it was read");
  if (!hasKey(gossip)) {
    throw unusable(
      "a backing store needs a key to encrypt sessions, and there is none",
      "Make one with sessioncast keygen, and start the sidecar with --key-file",
    );
  }
  const lack = whyNoIoredis("backing.url");
  if (lack) throw unusable(...lack);
  if (backing.caFile !== "" && !address.hasTls) {
    throw unusable("backing.caFile is set, but backing.url has no TLS", "Begin it with rediss://");
  }
  const password = readEnginePassword(backing.passwordFile, backing.password);
  return { ...address, password, ca: backing.caFile ? readAuthorities(backing.caFile) : undefined };
}

function readAuthorities(path: string): string {
  let text = "";
  try {
    text = readFileSync(path, "utf8");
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
