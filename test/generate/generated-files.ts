/** Makes the files that repeat the declarations of settings, metrics and the pod's sidecar. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { loadConfiguration } from "../../src/configuration/configuration.ts";
import {
  configurationKeys,
  type Section,
  schema,
} from "../../src/configuration/configuration-schema.ts";
import type { Setting, SettingValue } from "../../src/configuration/setting-kinds.ts";
import { metrics, type Topic } from "../../src/monitor/metrics.ts";
import { sampleNameOf } from "../../src/monitor/open-metrics.ts";
import { inCheckout } from "../support/checkout.ts";

const headingOfSection: Readonly<Record<Section, string>> = {
  node: "Node and cluster",
  cluster: "Node and cluster",
  local: "Local sockets",
  gossip: "Replication",
  sessions: "Sessions",
  backing: "Backing store",
  log: "Logging",
};

const headingOfTopic: Readonly<Record<Topic, string>> = {
  health: "Health and process",
  requests: "Requests and latency",
  sessions: "Sessions and memory",
  peers: "Peers",
  replication: "Replication",
  storage: "Disk and backing store",
};

interface Row {
  /** The row belongs to the table under this heading. */
  readonly heading: string;
  /** The cells, by the titles of their columns. */
  readonly cells: Readonly<Record<string, string>>;
}

/** Returns each file with the text that it has now, and the text that it should have. */
export function generatedFiles(): { path: string; present: string; wanted: string }[] {
  const { configuration } = loadConfiguration({ environment: {}, flags: {} });
  const makers: Record<string, (present: string) => string> = {
    "config/sessioncast.json": () => `${JSON.stringify(configuration, undefined, 2)}\n`,
    "config/manual/reference/configuration.md": (page) => withTables(page, settingRows(page)),
    "config/manual/reference/metrics.md": (page) => withTables(page, metricRows()),
    "config/kubernetes.yaml": withSidecar,
  };
  return Object.entries(makers).map(([name, make]) => {
    const path = inCheckout(name);
    const present = readFileSync(path, "utf8");
    return { path, present, wanted: make(present) };
  });
}

/** The manifest begins with the component's Services, and ends with its containers and volumes. */
function withSidecar(manifest: string): string {
  const read = (name: string) => readFileSync(inCheckout(`config/kubernetes/${name}`), "utf8");
  const block = /^ +initContainers:.*/ms;
  return manifest
    .replace(/(?<=\n\n).*(?=---\n# This Service sends)/s, () => read("services.yaml"))
    .replace(block, () => block.exec(read("sidecar.yaml"))?.[0] ?? "");
}

function settingRows(page: string): Row[] {
  return configurationKeys.map((key) => {
    const setting: Setting<SettingValue> = schema[key];
    const isEmpty = String(setting.default) === "";
    assert(!isEmpty || setting.emptyMeans, `${key} is empty by default, so it needs emptyMeans`);
    const cells = {
      key: code(key),
      default: isEmpty ? `empty: ${setting.emptyMeans}` : code(setting.default),
      allowed: allowedValues(setting),
      meaning: meaningOf(key, page),
      "same on all nodes": setting.sameOnAllNodes ?? "no",
    };
    return { heading: headingOfSection[key.split(".")[0] as Section], cells };
  });
}

/** The page is the home of this column. A new key gets a row with an empty cell, which a test reports. */
function meaningOf(key: string, page: string): string {
  const rows = page.split("\n").map((line) => line.split(/(?<!\\)\|/).map((cell) => cell.trim()));
  const row = rows.find((cells) => cells.length === 7 && cells[1] === code(key));
  return row?.[4]?.replaceAll("\\|", "|") ?? "";
}

function allowedValues(setting: Setting<SettingValue>): string {
  const { forms, choices, min, max, bytesMax, allowed } = setting;
  if (forms !== undefined) return forms;
  if (choices !== undefined) return choices.map(code).join(", ");
  if (max !== undefined) return `${min} to ${max}`;
  if (bytesMax !== undefined) return `at most ${bytesMax} bytes`;
  // The column of defaults says what an empty value means.
  return allowed.replace(/ \(empty: .*\)$/, "").replaceAll('"', "`");
}

function metricRows(): Row[] {
  return metrics.map(({ name, type, topic, labels = [], help, see }) => {
    const sample = sampleNameOf({ name, type });
    assert.equal(type, impliedType(sample, labels), `${sample} breaks the page's rule for types`);
    const cells = {
      metric: code(sample),
      labels: labels.map(code).join(", "),
      meaning: see === undefined ? help : `${help} See ${see}.`,
    };
    return { heading: headingOfTopic[topic], cells };
  });
}

/** The page states this rule once, in place of each metric's type. */
function impliedType(sample: string, labels: readonly string[]): string {
  if (labels.includes("le")) return "histogram";
  if (labels.includes("quantile")) return "summary";
  return sample.endsWith("_total") ? "counter" : "gauge";
}

/** Replaces the first table under each heading that has rows, and keeps the rest of the page. */
function withTables(page: string, rows: readonly Row[]): string {
  const sections = page.split(/^(?=## )/m);
  const table = /^(?:\|.*\n)+/m;
  for (const heading of new Set(rows.map((row) => row.heading))) {
    const at = sections.findIndex((section) => section.startsWith(`## ${heading}\n`));
    const section = sections[at] ?? "";
    assert(table.test(section), `the reference needs a table under the heading "${heading}"`);
    const own = rows.filter((row) => row.heading === heading).map(({ cells }) => cells);
    const titles = Object.keys(own[0] ?? {});
    const lines = [titles, titles.map(() => "---"), ...own.map(Object.values)];
    sections[at] = section.replace(table, () => lines.map(tableLine).join(""));
  }
  return sections.join("");
}

function tableLine(cells: readonly string[]): string {
  const padded = cells.map((cell) => (cell === "" ? " " : ` ${cell.replaceAll("|", "\\|")} `));
  return `|${padded.join("|")}|\n`;
}

function code(value: SettingValue): string {
  return `\`${value}\``;
}
