/** One value of a metric. Its labels distinguish it from the other values of that metric. */
export interface Sample<Label extends string = string> {
  /** The suffix that a histogram appends to the metric's name. */
  readonly suffix?: "_bucket" | "_sum" | "_count";
  readonly labels?: Readonly<Record<Label, string>>;
  readonly value: number;
}

export interface Family {
  /** The metric's name, without the `_total` suffix of counters. */
  readonly name: string;
  readonly type: "counter" | "gauge" | "summary" | "histogram";
  readonly help: string;
  readonly samples: readonly Sample[];
}

/** Prometheus 2.5 and later request `openmetrics`; `prometheus` is the older text format. */
export type MetricsFormat = "openmetrics" | "prometheus";

export const contentTypes: Readonly<Record<MetricsFormat, string>> = {
  openmetrics: "application/openmetrics-text; version=1.0.0; charset=utf-8",
  prometheus: "text/plain; version=0.0.4; charset=utf-8",
};

export function sampleNameOf({ name, type }: Pick<Family, "name" | "type">): string {
  return type === "counter" ? `${name}_total` : name;
}

export function formatMetrics(families: readonly Family[], format: MetricsFormat): string {
  const lines = families.flatMap(({ name, type, help, samples }) => {
    const sampleName = sampleNameOf({ name, type });
    const familyName = format === "openmetrics" ? name : sampleName;
    return [
      `# TYPE ${familyName} ${type}`,
      `# HELP ${familyName} ${help}`,
      ...samples.map(
        ({ suffix = "", labels = {}, value }) =>
          `${sampleName}${suffix}${formatLabels(labels)} ${value}`,
      ),
    ];
  });
  return `${[...lines, ...(format === "openmetrics" ? ["# EOF"] : [])].join("\n")}\n`;
}

function formatLabels(labels: Readonly<Record<string, string>>): string {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}="${escaped(value)}"`);
  return pairs.length === 0 ? "" : `{${pairs.join(",")}}`;
}

function escaped(value: string): string {
  return value.replace(/[\\"]/g, "\\$&").replaceAll("\n", "\\n");
}
