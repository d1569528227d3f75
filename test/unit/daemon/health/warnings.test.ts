import assert from "node:assert/strict";
import { test } from "node:test";
import { severityOf } from "../../../../src/daemon/health/warning-codes.ts";
import { type Warning, Warnings } from "../../../../src/daemon/health/warnings.ts";
import { createLog } from "../../../../src/daemon/log/log.ts";
import { limits } from "../../../support/limits.ts";

class Scene {
  readonly #lines: string[] = [];
  readonly #warnings = new Warnings(
    createLog({ level: "info", write: (line) => this.#lines.push(line), now: () => 0 }),
  );
  present: readonly Warning[] = [];
  nowMs = 0;

  constructor() {
    this.#warnings.watch(() => this.present);
  }

  /** Looks as often as a sidecar does, and returns what the log was told, without the time. */
  pass(ms: number): string[] {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) {
      this.nowMs += Math.min(limits.warningsEveryMs, endMs - this.nowMs);
      assert.deepEqual(this.#warnings.look(this.nowMs), this.present);
    }
    return this.#lines.splice(0).map((line) => line.trimEnd().slice(25));
  }
}

const hot: Warning = { code: "send_errors", text: "it is hot: open a window" };

test("a lasting problem is logged once when it starts and once when it ends", () => {
  const scene = new Scene();
  assert.deepEqual(scene.pass(60_000), []);
  scene.present = [hot];
  assert.deepEqual(scene.pass(10_000), ['warn send_errors text="it is hot: open a window"']);
  scene.present = [{ ...hot, text: "it is very hot: open a window" }];
  assert.deepEqual(scene.pass(50_000), [], "the text may change");
  scene.present = [];
  assert.deepEqual(scene.pass(60_000), ["info send_errors_over lastedMs=60000"]);
  scene.present = [hot];
  assert.equal(scene.pass(2_000).length, 1, "what comes back is told again");
});

test("the most severe warning comes first", () => {
  const warnings = new Warnings(createLog({ level: "error", write: () => {}, now: () => 0 }));
  warnings.watch(() => [{ code: "log_lost", text: "" }, hot]);
  warnings.watch(() => [{ code: "network_lost", text: "" }]);
  const codes = warnings.look(0).map(({ code }) => code);
  assert.deepEqual(codes, ["network_lost", "send_errors", "log_lost"]);
  assert.deepEqual(codes.map(severityOf), ["critical", "critical", "warning"]);
});

test("each peer with the same problem is logged once", () => {
  const scene = new Scene();
  const of = (...about: string[]): Warning => {
    return { code: "peer_lags", text: about.join(", "), about };
  };
  scene.present = [of("app-1")];
  assert.deepEqual(scene.pass(2_000), ["warn peer_lags text=app-1"]);
  scene.present = [of("app-1", "app-2")];
  assert.deepEqual(scene.pass(4_000), ['warn peer_lags text="app-1, app-2"']);
  scene.present = [of("app-1")];
  scene.pass(60_000);
  scene.present = [of("app-2")];
  assert.deepEqual(scene.pass(4_000), []);
  scene.present = [];
  assert.deepEqual(scene.pass(60_000), ["info peer_lags_over lastedMs=70000"]);
});

test("a flapping warning does not fill the log [slow]", () => {
  const scene = new Scene();
  const day = 86_400_000;
  for (const pauseMs of [2_000, 10_000, 60_000, 600_000]) {
    let lines = 0;
    for (let passedMs = 0; passedMs < day; passedMs += 2 * pauseMs) {
      scene.present = [hot];
      lines += scene.pass(pauseMs).length;
      scene.present = [];
      lines += scene.pass(pauseMs).length;
    }
    assert(lines > 0 && lines < 25, `${lines} lines a day when it changes every ${pauseMs} ms`);
    scene.pass(2 * limits.warningOverMsMax);
  }
});

test("flap damping resets after a long healthy period", () => {
  const scene = new Scene();
  for (let times = 0; times < 20; times++) {
    scene.present = [hot];
    scene.pass(2_000);
    scene.present = [];
    scene.pass(10_000);
  }
  scene.pass(2 * limits.warningOverMsMax + limits.warningsEveryMs);
  scene.present = [hot];
  scene.pass(2_000);
  scene.present = [];
  assert.equal(scene.pass(limits.warningOverMs + limits.warningsEveryMs).length, 1);
});
