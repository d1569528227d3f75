/**
 * A sidecar without a key writes to its user's state folder. Importing this file moves that folder
 * out of the home directory, for this process and for the children that inherit its environment.
 */
import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** The first sidecar that needs it creates it. */
export const stateHome = join(tmpdir(), `sessioncast-state-${randomBytes(4).toString("hex")}`);

process.env.XDG_STATE_HOME = stateHome;
process.once("exit", () => rmSync(stateHome, { recursive: true, force: true }));
