import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { LogOutput } from "../../../src/daemon/log/log-output.ts";
import { limits } from "../../support/limits.ts";

/** A file with so much room left. */
class FakeFile {
  room = Number.POSITIVE_INFINITY;
  text = "";

  readonly write = (bytes: Buffer): number => {
    const taken = Math.min(bytes.length, this.room);
    if (taken === 0) throw Object.assign(new Error("full"), { code: "ENOSPC" });
    this.room -= taken;
    this.text += bytes.toString("utf8", 0, taken);
    return taken;
  };
}

function open(t: TestContext): { file: FakeFile; output: LogOutput } {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const file = new FakeFile();
  const describeLoss = (lines: number, code: string) => `${lines} lost: ${code}\n`;
  return { file, output: new LogOutput({ write: file.write, describeLoss }) };
}

test("dropped log lines are counted, and reported before the next line", (t) => {
  const { file, output } = open(t);
  output.write("one\n");
  file.room = 0;
  output.write("two\n");
  output.write("three\n");
  assert.match(output.warnings[0]?.text ?? "", /lost 2 lines, .*ENOSPC/);
  file.room = 100;
  output.write("four\n");
  assert.equal(file.text, "one\n2 lost: ENOSPC\nfour\n");
  assert.deepEqual(output.warnings, []);
});

test("recovery of the log output is detected without a new line", (t) => {
  const { file, output } = open(t);
  file.room = 0;
  output.write("one\n");
  t.mock.timers.tick(limits.logRetryMs);
  file.room = 100;
  t.mock.timers.tick(limits.logRetryMs);
  assert.equal(file.text, "1 lost: ENOSPC\n");
});

for (const room of [1, 4, 5, 8, 20]) {
  test(`a partly written line is not left broken when ${room} bytes fit`, (t) => {
    const { file, output } = open(t);
    file.room = room;
    for (const line of ["first\n", "second\n", "third\n"]) output.write(line);
    const [, lostText = "0"] = /lost (\d+) lines/.exec(output.warnings[0]?.text ?? "") ?? [];
    const lost = Number(lostText);
    for (let more = 0; more < 40; more++) {
      file.room += 1;
      t.mock.timers.tick(limits.logRetryMs);
    }
    output.write("last\n");
    const lines = ["first\n", "second\n", "third\n"].slice(0, 3 - lost);
    const note = lost === 0 ? "" : `${lost} lost: ENOSPC\n`;
    assert.equal(file.text, `${lines.join("")}${note}last\n`);
  });
}
