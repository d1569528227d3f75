/**
 * Servers with a real systemd, in namespaces. Each has a root directory of its own, a private overlay
 * of this host's /usr, and only the units that it needs. Their network leads nowhere else.
 */
import { strict as assert } from "node:assert";
import { type ChildProcess, execFile, execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { ownCheckout, requireBuild } from "../checkout.ts";
import { eventually } from "../until.ts";

const env = { PATH: "/usr/local/bin:/usr/bin:/usr/sbin", HOME: "/root" };
/** This only ends a command that hangs. */
const commandMsMax = 240_000;

const sh = (script: string) =>
  execFileSync("sh", ["-ec", script], { encoding: "utf8", env, stdio: "pipe" }).trim();
const cgroups = "$(findmnt -nt cgroup2 -o TARGET | head -n 1)";

/** Returns why no server can be booted here, or false. */
export function withoutServers(): string | false {
  if (process.getuid?.() !== 0) return "booted servers need root";
  if (!existsSync("/usr/lib/systemd/systemd")) return "systemd is not installed";
  const overlay = `mkdir $d/u $d/w; mount -t overlay -o lowerdir=/usr,upperdir=$d/u,workdir=$d/w none /usr`;
  const trial = `d=$(mktemp -d); trap 'rm -r $d' EXIT; test -w "${cgroups}"; test -d /var/lib/dpkg
    unshare -Cmnpf sh -ec "ip link add sw0 type bridge; ${overlay}"`;
  return (
    spawnSync("sh", ["-ec", trial], { env }).status !== 0 && "this machine cannot boot servers"
  );
}

/** A switch with servers. Nothing of it outlives this process. */
export class Rack {
  readonly directory = mkdtempSync(join(tmpdir(), "sessioncast-rack-"));
  readonly cgroup = join(sh(`echo ${cgroups}`), basename(this.directory));
  /** The process that holds the switch's network namespace. */
  switchPid = 0;
  /** The most memory that all processes of one server get together. */
  readonly serverBytesMax: number | undefined;
  /** It differs from `cgroup` on hosts whose memory controller is that of cgroup v1. */
  readonly memoryCgroup: string;
  readonly #children: ChildProcess[] = [];
  #servers = 0;

  private constructor(serverBytesMax: number | undefined) {
    this.serverBytesMax = serverBytesMax;
    const own = /^\d+:memory:(.*)$/m.exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1];
    this.memoryCgroup =
      own === undefined ? this.cgroup : join("/sys/fs/cgroup/memory", own, basename(this.cgroup));
  }

  static async open(serverBytesMax?: number): Promise<Rack> {
    requireBuild();
    const rack = new Rack(serverBytesMax);
    const holder =
      rack.spawn(`exec unshare -n sh -ec 'ip link add sw0 up type bridge mcast_snooping 0
      ip link set lo up; ip addr add 10.78.0.100/24 dev sw0; echo; exec sleep infinity'`);
    await once(holder.stdout ?? assert.fail(), "data");
    rack.switchPid = holder.pid ?? 0;
    return rack;
  }

  /** Boots app-1, app-2 and so on. The checkout is at /opt/checkout, and `shared` beside it. */
  async add(shared: Readonly<Record<string, string>> = {}): Promise<BootedServer> {
    const node = dirname(dirname(process.execPath));
    const java = spawnSync("sh", ["-c", 'realpath "$(command -v java)"'], {
      encoding: "utf8",
    }).stdout;
    const all = {
      checkout: ownCheckout,
      node,
      ...(java && { java: dirname(dirname(java)) }),
      ...shared,
    };
    return await new BootedServer(this, ++this.#servers, all).boot();
  }

  spawn(script: string, ...words: readonly string[]): ChildProcess {
    const argv = ["--pdeathsig", "KILL", "sh", "-ec", script, ...words];
    const child = spawn("setpriv", argv, { env, stdio: ["ignore", "pipe", "inherit"] });
    this.#children.push(child);
    return child;
  }

  async close(): Promise<void> {
    for (const child of this.#children) child.kill("SIGKILL");
    await removeCgroup(this.cgroup);
    await removeCgroup(this.memoryCgroup);
    rmSync(this.directory, { recursive: true, force: true });
  }
}

/** The kernel refuses that until the last process is gone. */
async function removeCgroup(path: string): Promise<void> {
  await eventually(() => {
    spawnSync("find", [path, "-depth", "-type", "d", "-delete"]);
    return !existsSync(path);
  }, "the processes of the servers are gone");
}

const rootScript = `umask 022
  mkdir -p usr proc sys dev run old root srv etc/systemd/system etc/nginx etc/apt/apt.conf.d \
    etc/apt/preferences.d var/log/nginx var/log/journal var/log/apt var/lib/nginx var/lib/dpkg \
    var/cache/apt/archives/partial var/lib/apt/lists/partial .units/sysinit.target.wants .local/bin
  mkdir -m 1777 tmp var/tmp
  for each in bin sbin lib lib64; do ln -s usr/$each .; done
  ln -s /run var/run; ln -s /opt/node/bin/node .local/bin/
  for each in /etc/php /etc/java* /etc/alternatives /etc/ld.so.cache /etc/nginx/fastcgi_params; do
    [ ! -e $each ] || cp -a $each .$each
  done
  printf 'root:x:0:0::/root:/bin/sh\\nwww-data:x:33:33::/:/bin/false\\n' > etc/passwd
  printf 'root:x:0:\\nwww-data:x:33:\\n' > etc/group
  echo 'hosts: files' > etc/nsswitch.conf
  { echo 127.0.0.1 localhost; for n in 1 2 3 4; do echo 10.78.0.$n app-$n; done; } > etc/hosts
  tr -d - < /proc/sys/kernel/random/uuid > etc/machine-id
  printf '[Journal]\\nReadKMsg=no\\nAudit=\\n' > etc/systemd/journald.conf
  units=$PWD/.units; cd /usr/lib/systemd/system
  for each in sysinit.target basic.target sockets.target multi-user.target network.target \
    network-online.target systemd-journald.service systemd-journald.socket nginx.service php*-fpm.service; do
    [ ! -e $each ] || grep -v socket-helper $each > $units/$each
  done
  printf '[Unit]\\nDefaultDependencies=no\\n' > $units/shutdown.target
  ln -s ../systemd-journald.service $units/sysinit.target.wants/`;

/** The server cannot change the host's kernel settings, clock, modules or devices. */
const bootScript = `
  for each in usr var/lib/dpkg; do
    mkdir -p .upper/$each .work/$each
    mount -t overlay -o lowerdir=/$each,upperdir=.upper/$each,workdir=.work/$each none $each
  done
  rm -f usr/sbin/policy-rc.d var/lib/dpkg/statoverride var/lib/dpkg/triggers/File
  mount --bind .local usr/local; mount --bind .units usr/lib/systemd/system
  mount -t tmpfs none usr/lib/systemd/system-generators
  mount -t proc proc proc; mount -o bind,ro proc/sys proc/sys
  mount -t sysfs -o ro sys sys; mount -t cgroup2 none sys/fs/cgroup
  mount -t tmpfs -o mode=755 none run; mkdir run/php; mount -t tmpfs -o mode=755 none dev
  for each in null zero full random urandom tty; do cp -a /dev/$each dev/; done
  ln -s pts/ptmx dev/ptmx
  pivot_root . old; umount -l /old; mount --make-rshared /; echo
  exec env -i container=other setpriv \
    --bounding-set -sys_boot,-sys_time,-sys_module,-sys_rawio,-syslog,-audit_control,-audit_read \
    /usr/lib/systemd/systemd --unit=multi-user.target`;

export class BootedServer {
  readonly name: string;
  readonly address: string;
  /** Where this host sees the server's files, except those in /usr and /run. */
  readonly root: string;
  /** Commands that change the server's network at each boot, before any unit starts. */
  readonly networkLines = new Set<string>();
  readonly #rack: Rack;
  readonly #shared: Readonly<Record<string, string>>;
  #child: ChildProcess | undefined;
  #pid: string | undefined;
  #boots = 0;

  constructor(rack: Rack, number: number, shared: Readonly<Record<string, string>>) {
    this.name = `app-${number}`;
    this.address = `10.78.0.${number}`;
    this.root = join(rack.directory, this.name);
    this.#rack = rack;
    this.#shared = shared;
    sh(`mkdir -m 755 ${this.root}; cd ${this.root}; ${rootScript}`);
  }

  async boot(): Promise<this> {
    const { switchPid, cgroup } = this.#rack;
    const port = `${this.name}-${++this.#boots}`;
    const mounts = Object.entries(this.#shared).map(
      ([name, path]) => `mkdir -p opt/${name}; mount -o bind,ro '${path}' opt/${name}`,
    );
    const onSwitch = `/proc/${switchPid}/ns/net`;
    // Linux reports a new link as running up to a second late, and until then Node does not list it.
    const inside = `umask 022; hostname ${this.name}
      ip link add eth0 address 02:00:00:00:00:0${this.name.at(-1)} type veth peer name ${port}
      ip link set ${port} netns ${onSwitch}; nsenter --net=${onSwitch} ip link set ${port} master sw0 up
      ip link set lo up; ip addr add ${this.address}/24 dev eth0; ip link set eth0 up
      ip route add default via 10.78.0.100
      until ip link show eth0 | grep -q 'state UP'; do sleep 0.05; done
      ${[...this.networkLines].join("\n")}
      mount --bind ${this.root} ${this.root}; cd ${this.root}; ${mounts.join("\n")} ${bootScript}`;
    const child = this.#rack.spawn(
      `mkdir -p ${cgroup}/${this.name}; echo $$ > ${cgroup}/${this.name}/cgroup.procs
      ${this.#limitMemory()}
      exec unshare -Cmnpui --propagation private --kill-child sh -ec "$0"`,
      inside,
    );
    this.#child = child;
    // Before this line of output, a command would still see the host's files.
    await Promise.race([once(child.stdout ?? assert.fail(), "data"), once(child, "exit")]);
    assert.equal(child.exitCode, null, `${this.name} boots`);
    this.#pid = sh(`ps -o pid= --ppid ${child.pid}`);
    await this.until("systemctl is-system-running | grep -E 'starting|running|degraded'");
    return this;
  }

  /** Returns the commands that put the shell that runs them under the server's memory limit. */
  #limitMemory(): string {
    const { cgroup, memoryCgroup, serverBytesMax } = this.#rack;
    const own = join(memoryCgroup, this.name);
    if (serverBytesMax === undefined) return "";
    return memoryCgroup === cgroup
      ? `echo +memory > ${cgroup}/cgroup.subtree_control; echo ${serverBytesMax} > ${own}/memory.max`
      : `mkdir -p ${own}; echo ${serverBytesMax} > ${own}/memory.limit_in_bytes; echo $$ > ${own}/tasks`;
  }

  /** Stops or resumes all its processes, as a hypervisor does. Its clocks keep running. */
  setPaused(isPaused: boolean): void {
    writeFileSync(join(this.#rack.cgroup, this.name, "cgroup.freeze"), isPaused ? "1" : "0");
  }

  get isOn(): boolean {
    return this.#pid !== undefined;
  }

  /** Stops all units in the order of a reboot, and turns the server off. */
  async shutDown(): Promise<void> {
    await this.run("systemctl start --job-mode=replace-irreversibly shutdown.target");
    await this.run("ip link del eth0");
    this.#pid = undefined;
    this.#child?.kill("SIGKILL");
    await removeCgroup(join(this.#rack.cgroup, this.name));
  }

  /** Runs a script as root, and returns its output. Rejects if one of its commands fails. */
  run(script: string): Promise<string> {
    return new Promise((done, fail) => {
      const pid = this.#pid ?? assert.fail(`${this.name} is off`);
      const argv = ["-t", pid, "-a", "sh", "-ec", `exec 2>&1 </dev/null; umask 022; cd; ${script}`];
      execFile("nsenter", argv, { env, timeout: commandMsMax }, (error, output) =>
        error ? fail(new Error(`${this.name}: ${script}\n${output}`)) : done(output.trim()),
      );
    });
  }

  /** Resolves when the command succeeds. */
  async until(command: string): Promise<void> {
    await this.run(`until { ${command}; } >/dev/null 2>&1; do sleep 0.2; done`);
  }

  write(path: string, content: string | Buffer, mode = 0o644): void {
    mkdirSync(dirname(this.root + path), { recursive: true });
    writeFileSync(this.root + path, content);
    chmodSync(this.root + path, mode);
  }
}
