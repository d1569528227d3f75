/** The compiler compares the declarations in the manual's API reference with those of the package. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { inBuild, inCheckout } from "../support/checkout.ts";
import { parseManifest } from "./repository-rules.ts";
import { readText } from "./tree.ts";

const sections = readText("config/manual/reference/node-api.md").split(/^## /m);
const captures = (text: string, pattern: RegExp) =>
  Array.from(text.matchAll(pattern), ([, found = ""]) => found);
const codeOf = (text: string) => captures(text, /^```ts\n(.*?)^```/gms).join("");
const sectionOf = (entry: string) => sections.find((text) => text.startsWith(`\`${entry}\`\n`));

/** The page describes these types in words, since they only mirror those of a framework. */
const described: Readonly<Record<string, string>> = {
  express: "type StoredSession = real.StoredSession;",
  fastify: "type StoredSession = real.StoredSession;",
  web: "type Cookies = real.Cookies;",
  hono: `type HonoMiddleware = real.SessioncastStore["middleware"];
    import WebSession = web.WebSession; import SessioncastStoreOptions = web.SessioncastStoreOptions;`,
  "react-router": `import Session = real.Session; type Cookie = real.SessioncastStorageOptions["cookie"];
    type CommitOptions = NonNullable<Parameters<real.SessioncastStorage["commitSession"]>[1]>;`,
  unstorage: "type SessioncastDriver = real.SessioncastDriver;",
  "better-auth": "type SessioncastStorage = real.SessioncastStorage;",
  bearer: `type ExpressMiddleware = ReturnType<typeof real.expressBearer>;
    type FastifyHook = ReturnType<typeof real.fastifyBearer>;
    type KoaMiddleware = ReturnType<typeof real.koaBearer>;`,
  testing: "type TestContext = real.TestContext;",
};

/** `Same` holds only for identical types, so a missing optional field or argument is noticed. */
const preamble = `import { EventEmitter } from "node:events";
  type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
  type Differing<A, B> = keyof { [K in keyof A | keyof B as K extends keyof A & keyof B
    ? (Same<A[K], B[K]> extends true ? never : K) : K]: 0 };
  type ForFrameworks = "get" | "set" | "destroy" | "touch" | "compareAndSet" | "load" | "generate"
    | "regenerate" | "createSession" | "all" | "ids" | "length" | "clear" | keyof EventEmitter;
  type Holds<T extends true> = T;
  type None<T extends never> = T;
  type Open = Parameters<real_web.SessioncastStore["open"]>;
  type SessionSource = Open[0];
  type ResponseTarget = NonNullable<Open[1]>;`;

function exportsOf(path: string): string[] {
  const text = readText(path);
  const listed = captures(text, /^export (?:type )?\{(.+?)\}/gm).flatMap((list) => list.split(","));
  const passedOn = captures(text, /^export type \* from "(.+)\.ts"/gm);
  return [
    ...captures(text, /^export (?:declare )?(?:class|function|interface|type|const) (\w+)/gm),
    ...listed.map((name) => name.replace(/^\s*type /, "").trim()),
    ...passedOn.flatMap((file) => exportsOf(join(dirname(path), `${file}.d.ts`))),
  ];
}

/** Returns a type that compiles only if the page and the package agree on this name. */
function comparison(name: string, code: string): string {
  if (code.includes(`function ${name}(`)) return `Holds<Same<typeof ${name}, typeof real.${name}>>`;
  const [, next] = new RegExp(`class ${name}([ <])`).exec(code) ?? [];
  if (next === undefined) return `Holds<Same<${name}, real.${name}>>`;
  const type = next === "<" ? `${name}<{ user: string }>` : name;
  const unlisted = name.startsWith("SessioncastStor") ? "ForFrameworks" : "never";
  return `[None<Exclude<Differing<${type}, real.${type}>, ${unlisted}>>,
    Holds<Same<ConstructorParameters<typeof ${type}>, ConstructorParameters<typeof real.${type}>>>]`;
}

/** Returns the page as one module, with a namespace and comparisons for each entry point. */
function pageAsModule(): string {
  const shared = sections.filter((text) => !text.startsWith("`sessioncast/"));
  const codes = captures(shared.join(""), /^\| (`SESSIONCAST_\w+`) /gm).join("|");
  const parts = [preamble, `type SessioncastErrorCode = ${codes};`];
  parts.push(codeOf(shared.join("")).replace(/^(?=class|function)/gm, "declare "));
  for (const [key, target] of Object.entries(parseManifest(readText("package.json")).exports)) {
    const file = typeof target === "string" ? target : (target.default ?? "");
    if (!file.endsWith(".js")) continue;
    const section = sectionOf(join("sessioncast", key));
    assert(section !== undefined, `the page has a section for ${key}`);
    const [code, space] = [codeOf(section), key.replace(/\W/g, "") || "client"];
    const checks = exportsOf(file.replace(/js$/, "d.ts")).map(
      (name) => `type Check_${name} = ${comparison(name, code)};`,
    );
    assert(checks.length > 0, key);
    parts.push(`import * as real_${space} from "./${file.replace("./dist/", "")}";
      declare namespace ${space} { import real = real_${space};
      ${described[key.slice(2)] ?? ""}\n${key === "." ? "" : code}${checks.join("\n")}\n}`);
  }
  return parts.join("\n");
}

test("the API reference has every export with its exact type", (t) => {
  const directory = mkdtempSync(inBuild("dist/example-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const write = (path: string, text: string) => {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), text);
  };
  // The page has no `readonly`, getters or private fields, which would make two types differ.
  const built = readdirSync(inBuild("dist/cjs"), { recursive: true }).map(String);
  for (const path of built.filter((each) => each.endsWith(".d.ts"))) {
    const text = readText(`dist/cjs/${path}`).replace(/\breadonly |#private;/g, "");
    write(`cjs/${path}`, text.replace(/\bget (\w+)\(\)(?=.*\n(?! +set ))/g, "$1"));
  }
  const source = pageAsModule();
  write("page.ts", source);
  const compilerOptions = { strict: true, noEmit: true, skipLibCheck: true, types: ["node"] };
  write("tsconfig.json", JSON.stringify({ compilerOptions, files: ["page.ts"] }));
  const tsc = inCheckout("node_modules/typescript/bin/tsc");
  const { status, stdout } = spawnSync(process.execPath, [tsc], { cwd: directory });
  const lines = source.split("\n");
  const errors = String(stdout).replace(
    /^page\.ts\((\d+),\d+\)/gm,
    (_, at) => `${lines[at - 1]}\n`,
  );
  assert.equal(status, 0, errors);
});
