import { chmodSync, chownSync, copyFileSync, mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { podSpec } from "./kubernetes-manifest.ts";

/** Makes the manifest's volumes with the owners, modes and links that the kubelet gives them. */
export function makeVolumes(directory: string, keyFile: string): void {
  for (const { name, secret } of podSpec.volumes) {
    if (secret === undefined) makeEmptyDir(join(directory, name));
    else makeSecret(join(directory, name), keyFile, secret.defaultMode);
  }
}

export function makeEmptyDir(path: string): void {
  mkdirSync(path, { recursive: true });
  setAccess(path, 0o3777);
}

function makeSecret(path: string, keyFile: string, mode: number): void {
  const version = join(path, "..1");
  mkdirSync(version, { recursive: true });
  copyFileSync(keyFile, join(version, "key"));
  symlinkSync("..1", join(path, "..data"));
  symlinkSync("..data/key", join(path, "key"));
  setAccess(path, 0o3777);
  setAccess(version, 0o2755);
  setAccess(join(version, "key"), mode | 0o440);
}

function setAccess(path: string, mode: number): void {
  chownSync(path, 0, podSpec.securityContext.fsGroup);
  chmodSync(path, mode);
}
