export const limits = {
  /** How long the exporter caches a reply of the sidecar. */
  exporterFreshMs: 200,
  /** The interval between two samples of the charts, and the number of samples kept (one hour). */
  historyEveryMs: 5_000,
  historySamplesMax: 720,
  exporterConnectionsMax: 64,
  /** The unanswered requests of one connection. With more, the exporter closes it. */
  exporterPipelinedMax: 8,
} as const;
