/** What the sidecar makes of a container's mounts and variables. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { newKeyFile } from "../../../src/keys/key-file-edit.ts";
import { requireBuild } from "../../support/checkout.ts";

requireBuild();

const namespaces = ["--mount", "--net", "--pid", "--kill-child", "--mount-proc"];
const skip =
  spawnSync("unshare", [...namespaces, "true"]).status !== 0 &&
  "this machine cannot make namespaces";

/** Runs a script with an empty /run, in which `sessioncast` runs as the image's user. */
function inImage(script: string): string {
  const prelude = `exec 2>&1; umask 022; ip link set lo up; mount -t tmpfs -o mode=755 none /run
    mkdir /run/app /run/sessioncast /run/data; mkdir -m 1777 /run/tmp; touch /run/node
    mount --bind . /run/app; mount --bind "$0" /run/node; cd /run/app
    sessioncast() { setpriv --reuid 1000 --regid 1000 --clear-groups /run/node bin/sessioncast.js "$@"; }`;
  const env = {
    PATH: process.env.PATH,
    TMPDIR: "/run/tmp",
    SIDECAR_IN_IMAGE: "1",
    KEY: newKeyFile().text,
  };
  const words = [...namespaces, "sh", "-ec", `${prelude}\n${script}`, process.execPath];
  return spawnSync("unshare", words, {
    env,
    encoding: "utf8",
    timeout: 60_000,
    killSignal: "SIGKILL",
  }).stdout;
}

const socketVolume = "mount --bind /run/data /run/sessioncast";

test("an unusable volume stops the start if apps have no other way in", { skip }, () => {
  assert.match(inImage(`${socketVolume}; sessioncast start || echo ended`), /fsGroup.*^ended$/ms);
});

test("apps that do not need an unusable volume are served, and the log says so", { skip }, () => {
  const untilReady = "sessioncast start & until sessioncast health --ready; do kill -0 $!; done";
  for (const step of [
    "sessioncast run -- true",
    `export SESSIONCAST_LOCAL_REDIS_SOCKET=/run/tmp/redis/socket; ${untilReady}`,
    `export SESSIONCAST_LOCAL_REDIS_PORT=6379 SESSIONCAST_LOCAL_REDIS_PASSWORD=a-long-enough-password
      ${untilReady}`,
  ]) {
    assert.match(
      inImage(`${socketVolume}; ${step}; echo served`),
      /socket_outside_volume.*local\.socket.*^served$/ms,
    );
  }
});

test("sidecars that do not need a shared volume do not compete for it", { skip }, () => {
  const output = inImage(`chmod 1777 /run/data; ${socketVolume}; sessioncast run -- env`);
  assert.match(output, /^SESSIONCAST_SOCKET=\/run\/tmp\//m);
});

test("with an unusable disk the app runs, and doctor fails with a remedy", { skip }, () => {
  const output =
    inImage(`export SESSIONCAST_SESSIONS_DIRECTORY=/run/data SESSIONCAST_GOSSIP_KEY="$KEY"
    sessioncast run -- sh -c 'while /run/node bin/sessioncast.js doctor --json; do :; done' 2>/dev/null`);
  assert.match(output, /disk_failing.*EACCES.*fsGroup/s);
});

test("run keeps sessions in an allowed open volume, and the key from its app", { skip }, () => {
  const output = inImage(`chmod 777 /run/data
    export SESSIONCAST_SESSIONS_DIRECTORY=/run/data SESSIONCAST_LOCAL_INSECURE_DIRECTORY=true
    export SESSIONCAST_GOSSIP_KEY="$KEY" KEY=
    sessioncast run -- sh -c 'env; ls /run/data'`);
  assert.match(output, /^SESSIONCAST_SOCKET=.*^lock$/ms);
  assert.doesNotMatch(output, /[0-9a-f]{64}/);
});

test("a secret that all may read has to be mounted, and writable for nobody", { skip }, () => {
  const check = (mode: number, step: string) =>
    inImage(`echo "$KEY" >/run/key; echo a-long-enough-password >/run/password
      for each in /run/key /run/password; do chmod ${mode} $each; ${step} $each $each; done
      export SESSIONCAST_LOCAL_REDIS_PORT=6379 SESSIONCAST_LOCAL_REDIS_PASSWORD_FILE=/run/password
      sessioncast doctor --json --key-file /run/key`);
  assert.match(check(444, "mount --bind"), /Nothing prevents/);
  for (const output of [check(644, "mount --bind"), check(444, "true")]) {
    assert.match(output, /in SESSIONCAST_GOSSIP_KEY.*in SESSIONCAST_LOCAL_REDIS_PASSWORD/s);
    assert.doesNotMatch(output, /chmod/);
  }
});

test("a reload is refused while a replaced key file is still mounted", { skip }, () => {
  const output = inImage(`echo "$KEY" >/run/secret; chmod 444 /run/secret; touch /run/key
    mount --bind /run/secret /run/key; chmod 1777 /run/data; ${socketVolume}
    sessioncast start --key-file /run/key & until sessioncast health --ready; do kill -0 $!; done
    sessioncast keys reload; echo reloaded; rm /run/secret; sessioncast keys reload`);
  assert.match(output, /^reloaded$.*still mounted at \/run\/key/ms);
});
