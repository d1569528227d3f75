/** One number, with what tells it from others of its family. */
export interface Sample {
  /** What a histogram adds to the name of its family. */
  readonly suffix?: "_bucket" | "_sum" | "_count";
  readonly labels?: Readonly<Record<string, string>>;
  readonly value: number;
}

export interface Family {
  /** Without the `_total` of counters. */
  readonly name: string;
  readonly type: "counter" | "gauge" | "summary" | "histogram";
  readonly help: string;
  readonly samples: readonly Sample[];
}

/** `openmetrics` is what Prometheus asks for since 2.5; `prometheus` is the older text format. */
export type MetricsFormat = "openmetrics" | "prometheus";

/** What HTTP calls these formats. */
export const contentTypes: Readonly<Record<MetricsFormat, string>> = {
  openmetrics: "application/openmetrics-text; version=1.0.0; charset=utf-8",
  prometheus: "text/plain; version=0.0.4; charset=utf-8",
};

export function formatMetrics(families: readonly Family[], format: MetricsFormat): string {
  const lines = families.flatMap(({ name, type, help, samples }) => {
    const sampleName = type === "counter" ? `${name}_total` : name;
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
