import assert from "node:assert/strict";
import { test } from "node:test";
import { floodWarnings } from "../../../src/daemon/health/conditions.ts";
import { FloodShield } from "../../../src/net/flood-shield.ts";
import { limits } from "../../support/limits.ts";

const members = new Set(["10.0.0.1", "10.0.0.2"]);

class Scene {
  /** Undefined: whoever sends is heard. */
  heard: ReadonlySet<string> | undefined;
  readonly events: string[] = [];
  systemTakes = true;
  known: ReadonlySet<string> = members;
  nowMs = 1_000;
  readonly shield = new FloodShield({
    narrow: (hosts) => {
      this.events.push("narrow");
      this.heard = this.systemTakes ? hosts : undefined;
      return this.systemTakes;
    },
    widen: () => {
      this.events.push("widen");
      this.heard = undefined;
    },
  });

  tick(): void {
    this.shield.tick(this.nowMs, () => this.known);
  }

  pass(ms: number): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) {
      this.nowMs += Math.min(10, endMs - this.nowMs);
      this.tick();
    }
  }

  /** So many datagrams of others, one each so many milliseconds. */
  flood(count: number, everyMs = 0.01): void {
    for (let sent = 0; sent < count; sent++) {
      this.nowMs += everyMs;
      if (this.heard === undefined && this.shield.refused(this.nowMs)) this.tick();
    }
  }

  takeEvents(): string[] {
    return this.events.splice(0);
  }
}

test("a flood is filtered until it ends", () => {
  const scene = new Scene();
  scene.flood(limits.floodRefusalsMax);
  assert.deepEqual(scene.takeEvents(), ["narrow"]);
  assert.deepEqual(scene.heard, members);
  for (let round = 0; round < 3; round++) {
    scene.pass(limits.floodNarrowMs - 100);
    assert.deepEqual(scene.takeEvents(), []);
    scene.pass(100);
    assert.deepEqual(scene.takeEvents(), ["widen"]);
    assert(scene.shield.isFlooded, "though everybody is heard for a moment");
    scene.flood(limits.floodRefusalsMax);
    assert.deepEqual(scene.takeEvents(), ["narrow"]);
  }
  assert.equal(scene.shield.narrowed, 4);
  scene.pass(limits.floodNarrowMs + limits.floodOverMs);
  assert.deepEqual(scene.takeEvents(), ["widen"]);
  assert(!scene.shield.isNarrow && !scene.shield.isFlooded);
});

test("a flood raises a warning, even if the OS cannot filter it", () => {
  const codes = ({ shield, nowMs }: Scene) =>
    floodWarnings({ shield }, nowMs).map(({ code }) => code);
  const scene = new Scene();
  assert.deepEqual(codes(scene), []);
  scene.flood(limits.floodRefusalsMax);
  assert.deepEqual(codes(scene), ["group_flooded"]);
  const helpless = new Scene();
  helpless.systemTakes = false;
  helpless.flood(limits.floodRefusalsMax);
  assert.deepEqual(codes(helpless), ["group_limit_low"]);
  helpless.pass(2 * limits.floodRetryMs);
  assert.deepEqual(codes(helpless), []);
});

test("a low rate of refused datagrams never counts as a flood", () => {
  const scene = new Scene();
  const everyMs = (limits.floodWindowMs / limits.floodRefusalsMax) * 1.01;
  for (let times = 0; times < 50; times++) {
    scene.flood(limits.floodRefusalsMax, everyMs);
    scene.tick();
  }
  assert.deepEqual(scene.takeEvents(), []);
});

test("during a flood the filter soon admits new members and drops departed ones", () => {
  const scene = new Scene();
  scene.flood(limits.floodRefusalsMax);
  scene.known = new Set(["10.0.0.2", "10.0.0.3"]);
  scene.pass(limits.floodLookMs + 10);
  assert.deepEqual(scene.heard, scene.known);
  assert.deepEqual(scene.takeEvents(), ["narrow", "narrow"]);
});

test("a node without peers filters no host", () => {
  const scene = new Scene();
  scene.known = new Set();
  scene.flood(5 * limits.floodRefusalsMax);
  assert.deepEqual(scene.takeEvents(), []);
});

test("a filter that the OS refuses is retried at long intervals", () => {
  const scene = new Scene();
  scene.systemTakes = false;
  for (let seconds = 0; seconds < limits.floodRetryMs / 1_000; seconds++) {
    scene.flood(limits.floodRefusalsMax);
    scene.pass(900);
  }
  assert.deepEqual(scene.takeEvents(), ["narrow"]);
  assert(!scene.shield.isFlooded && scene.shield.narrowed === 0);
  scene.systemTakes = true;
  scene.pass(limits.floodRetryMs);
  scene.flood(limits.floodRefusalsMax);
  assert.deepEqual(scene.takeEvents(), ["narrow"]);
  assert(scene.shield.isFlooded);
});
