/** A rollout with this maxSurge, or a change of the number of replicas. */
type Change = { readonly surge: number } | { readonly scaleTo: number };

export type Deploy = Change & {
  readonly number: number;
  /** The number of pods before the deploy. */
  readonly replicas: number;
  /** Seconds by which DNS is late. */
  readonly lag: number;
  /** Seconds for which DNS is down, from the start of the deploy. */
  readonly outage?: number;
  /** Whether the new pods' lookups time out in the outage, instead of failing at once. */
  readonly hangs?: true;
  /** Whether app and sidecar are stopped together, instead of in order. */
  readonly together?: true;
};

/**
 * Each series has a cluster of its own. Its deploys do not wait for DNS to catch up, so a new pod
 * may find only the addresses of pods that are gone.
 */
type Plan = readonly (readonly Deploy[])[];

export const fullPlan: Plan = [
  [
    { number: 1, replicas: 1, surge: 1, lag: 0 },
    { number: 2, replicas: 1, surge: 1, lag: 0, outage: 3, together: true },
    { number: 3, replicas: 1, surge: 1, lag: 10 },
    { number: 4, replicas: 1, surge: 1, lag: 30, together: true },
    { number: 5, replicas: 1, surge: 1, lag: 30 },
    { number: 6, replicas: 1, surge: 1, lag: 0, outage: 30 },
    { number: 7, replicas: 1, surge: 1, lag: 5, outage: 20, hangs: true, together: true },
    { number: 8, replicas: 1, scaleTo: 3, lag: 30 },
    { number: 9, replicas: 3, scaleTo: 1, lag: 30, together: true },
    { number: 10, replicas: 1, surge: 1, lag: 30, outage: 10 },
  ],
  [
    { number: 11, replicas: 3, surge: 1, lag: 0 },
    { number: 12, replicas: 3, surge: 3, lag: 0, together: true },
    { number: 13, replicas: 3, surge: 1, lag: 10, together: true },
    { number: 14, replicas: 3, surge: 3, lag: 30 },
    { number: 15, replicas: 3, surge: 3, lag: 30, together: true },
    { number: 16, replicas: 3, surge: 1, lag: 30 },
    { number: 17, replicas: 3, surge: 3, lag: 0, outage: 30 },
    { number: 18, replicas: 3, surge: 1, lag: 5, outage: 20, hangs: true, together: true },
    { number: 19, replicas: 3, scaleTo: 8, lag: 10, outage: 10 },
    { number: 20, replicas: 8, scaleTo: 3, lag: 0, outage: 10 },
  ],
  [
    { number: 21, replicas: 8, surge: 1, lag: 0 },
    { number: 22, replicas: 8, surge: 8, lag: 0, together: true },
    { number: 23, replicas: 8, surge: 1, lag: 10, together: true },
    { number: 24, replicas: 8, surge: 8, lag: 30 },
    { number: 25, replicas: 8, surge: 1, lag: 30 },
    { number: 26, replicas: 8, surge: 8, lag: 5, outage: 20, hangs: true, together: true },
    { number: 27, replicas: 8, scaleTo: 1, lag: 30 },
    { number: 28, replicas: 1, scaleTo: 8, lag: 30 },
    { number: 29, replicas: 8, surge: 8, lag: 30, outage: 10, together: true },
    { number: 30, replicas: 8, scaleTo: 3, lag: 10, together: true },
  ],
];

/** At most four pods run at once, which leaves a slow machine time for their sidecars. */
export const quickPlan: Plan = [
  [
    { number: 1, replicas: 1, surge: 1, lag: 0, outage: 3 },
    { number: 2, replicas: 1, scaleTo: 2, lag: 0 },
    { number: 3, replicas: 2, surge: 2, lag: 10, together: true },
  ],
];

export function describeDeploy(deploy: Deploy): string {
  const { number, replicas, lag, outage, hangs, together } = deploy;
  const change =
    "surge" in deploy
      ? `replace ${replicas}, surge ${deploy.surge}`
      : `scale ${replicas} to ${deploy.scaleTo}`;
  const down = outage ? ` and ${hangs ? "silent" : "down"} for ${outage} s` : "";
  return `${number}. ${change}, DNS ${lag} s late${down}${together ? ", stopped together" : ""}`;
}
