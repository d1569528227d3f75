/** The releases that tests build from the Git history. Each new release is appended here. */

export interface Release {
  readonly version: string;
  readonly commit: string;
}

export const releases: readonly Release[] = [
  { version: "0.1.0", commit: "7bb69f0" },
  { version: "0.2.0", commit: "c0074d3" },
  { version: "0.3.0", commit: "533158f" },
  { version: "0.4.0", commit: "d461297b" },
  { version: "0.5.0", commit: "15e6bd2f" },
  { version: "0.6.0", commit: "38175b00" },
  { version: "0.7.0", commit: "8b5434ca" },
  { version: "0.8.0", commit: "f14f85bb" },
  { version: "0.9.0", commit: "3241d98d" },
  { version: "0.10.0", commit: "0f76e6c9" },
  { version: "0.11.0", commit: "bc16a3e4" },
  { version: "0.12.0", commit: "ddabab16" },
];

/** Returns the release of this version and all later ones. */
export function releasesFrom(version: string): readonly Release[] {
  return releases.slice(releases.indexOf(releaseOf(version)));
}

export function releaseOf(version: string): Release {
  const release = releases.find((each) => each.version === version);
  if (release === undefined) throw new Error(`there is no release ${version}`);
  return release;
}

/** The only release that has to share a cluster with this checkout. The others matter for their stored data. */
export const previousRelease = releases.at(-1) as Release;
