/** Checks all that a bundle needs before anything is compiled, and names each lack with its remedy. */
import { accessSync, constants, mkdirSync } from "node:fs";
import { codeOf } from "../../base/error-code.ts";
import { OperatorError } from "../../base/operator-error.ts";
import { requirePackages } from "./contents.ts";
import { licenseOf, runtimeFor } from "./node-runtime.ts";
import { requireRpmbuild } from "./rpm.ts";

export type Format = "tar" | "deb" | "rpm";

export interface Request {
  readonly format: Format;
  readonly node: string;
  readonly nodeLicense: string | undefined;
  readonly out: string;
}

/** Returns the Node and its licence. A package that depends on the system's Node has no licence. */
export function checkNeeds(request: Request) {
  const lacks: string[] = [];
  const check = <T>(need: () => T): T | undefined => {
    try {
      return need();
    } catch (error) {
      if (!(error instanceof OperatorError)) throw error;
      return void lacks.push(error.message);
    }
  };
  const node = check(() => nodeOf(request));
  check(requirePackages);
  if (request.format === "rpm") check(requireRpmbuild);
  check(() => requireWritable(request.out));
  if (node === undefined || lacks.length > 0) throw new Error(lacks.join("\nsessioncast: also, "));
  return node;
}

function nodeOf({ format, node, nodeLicense }: Request) {
  const runtime = runtimeFor(node, format === "deb");
  if (format !== "tar" && runtime.platform !== "linux") {
    const fact = `a .${format} needs a Node for Linux, and this one is for ${runtime.platform}`;
    throw new OperatorError("E_BUNDLE", fact, "Make it on Linux, or in a container");
  }
  return { runtime, license: runtime.isOfSystem ? undefined : licenseOf(runtime, nodeLicense) };
}

function requireWritable(out: string): void {
  try {
    mkdirSync(out, { recursive: true });
    accessSync(out, constants.W_OK);
  } catch (cause) {
    const fact = `nothing can be written in ${out} (${codeOf(cause)})`;
    throw new OperatorError("E_BUNDLE", fact, "Name another directory with --out");
  }
}
