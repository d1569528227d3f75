/** The parts of config/kubernetes.yaml that tests take their settings from. */
import { readFileSync } from "node:fs";
import { parseAllDocuments } from "yaml";
import { inCheckout } from "../checkout.ts";

export interface Probe {
  readonly exec?: { readonly command: readonly string[] };
  readonly httpGet?: { readonly path: string; readonly port: number };
  readonly periodSeconds: number;
  readonly failureThreshold: number;
}

export interface ContainerSpec {
  readonly name: string;
  readonly env: readonly { readonly name: string; readonly value: string }[];
  readonly securityContext: { readonly runAsUser: number; readonly runAsGroup: number };
  readonly volumeMounts: readonly {
    readonly name: string;
    readonly mountPath: string;
    readonly readOnly?: boolean;
  }[];
}

interface SidecarSpec extends ContainerSpec {
  readonly restartPolicy?: string;
  readonly args: readonly string[];
  readonly startupProbe: Probe;
  readonly readinessProbe: Probe;
  readonly livenessProbe: Probe;
  readonly resources: Record<"limits" | "requests", { readonly memory: string }>;
}

interface AppSpec extends ContainerSpec {
  readonly lifecycle: { readonly preStop: { readonly sleep: { readonly seconds: number } } };
}

interface PodSpec {
  readonly terminationGracePeriodSeconds: number;
  readonly securityContext: { readonly fsGroup: number };
  readonly initContainers: readonly [Pick<SidecarSpec, "args" | "securityContext">, SidecarSpec];
  readonly containers: readonly [AppSpec];
  readonly volumes: readonly {
    readonly name: string;
    readonly secret?: { readonly defaultMode: number };
  }[];
}

interface Deployment {
  readonly strategy: { readonly rollingUpdate: { readonly maxUnavailable: number } };
  readonly template: { readonly metadata: { readonly labels: object }; readonly spec: PodSpec };
}

interface Service {
  readonly metadata: { readonly name: string };
  readonly spec: { readonly selector: object; readonly publishNotReadyAddresses?: boolean };
}

export const manifestText = readFileSync(inCheckout("config/kubernetes.yaml"), "utf8");
export const resources = parseAllDocuments(manifestText).map((document) => document.toJS());
export const headlessService: Service = resources.find(({ spec }) => spec.clusterIP === "None");
export const readyService: Service = resources.findLast(({ spec }) => spec.clusterIP === "None");
export const deployment: Deployment = resources.find(({ kind }) => kind === "Deployment").spec;
export const podSpec = deployment.template.spec;
export const [exporterSpec, sidecarSpec] = podSpec.initContainers;
export const [appSpec] = podSpec.containers;
export const preStopMs = appSpec.lifecycle.preStop.sleep.seconds * 1_000;
export const graceMs = podSpec.terminationGracePeriodSeconds * 1_000;

export function environmentOf({ env }: ContainerSpec): Record<string, string> {
  return Object.fromEntries(env.map(({ name, value }) => [name, value]));
}
