/**
 * Kills this process when it is frozen, so that its supervisor replaces it. A sidecar may hold the
 * only copy of the sessions, so lateness alone is no reason. That rules out systemd's WatchdogSec=,
 * which also strikes after a host was starved or paused, and then on all its guests at once.
 *
 * A child expects a line from the event loop now and then. While none comes, it counts the time in
 * which the sidecar could have sent one: the seconds in which all its threads slept or were stopped,
 * and the CPU time of its main thread. Waiting for a core, a disk or a debugger does not count. The
 * child is a shell, since a thread would stop with its process, and a second Node takes 40 MB.
 */
import { spawn } from "node:child_process";
import { OperatorError } from "../base/operator-error.ts";
import { limits } from "./limits.ts";
import type { Log } from "./log/log.ts";

/** The name has no SESSIONCAST_, since a sidecar refuses such a variable unless it is a setting. */
const variable = "SIDECAR_WATCHDOG_SEC";

/**
 * It ends with its input, and so also guards the shutdown. The fields are those after the name in
 * proc_pid_stat(5): 0 is the state, 11 the user time in hundredths, and 21 the pages in memory.
 */
const script = `
trap '' INT TERM HUP
pid=$1 idleMax=$2 step=$3 idle=0 since=
look() { read -r stat < "$1/stat" && fields=(\${stat##*) }); } 2>/dev/null
while :; do
  read -r -t "$step"
  case $? in 0) idle=0 since=; continue ;; 1) exit ;; esac
  look "/proc/$pid/task/$pid" || continue
  : "\${since:=\${fields[11]}}"
  busy=$(((fields[11] - since) / 100)) slept=$step
  busyMax=$((idleMax * (1 + fields[21] / ${limits.watchdogTurnPages})))
  for task in "/proc/$pid/task/"*; do look "$task" && [[ $fields != [ST] ]] && slept=0; done
  (((idle += slept) >= idleMax || busy >= busyMax)) && break
done
kill -KILL "$pid"
echo "sessioncast: killed the frozen sidecar $pid, which slept for $idle s and computed for $busy s" \\
  "without serving. If it was only busy, raise ${variable} (E_FROZEN)" >&3
`;

/** Starts the watchdog if the environment asks for it. Throws an OperatorError for a bad value. */
export function startWatchdog(log: Pick<Log, "warn">): void {
  const seconds = watchdogSeconds(process.env);
  if (seconds === 0) return;
  const step = Math.ceil(seconds / limits.watchdogLooks);
  const words = ["sessioncast-watchdog", ...[process.pid, seconds, step].map(String)];
  // As an argument, the script would fill the output of `systemctl status`.
  const child = spawn("bash", ["--norc", "-c", 'eval "$SCRIPT"', ...words], {
    // Node makes a child's first three descriptors blocking, and so this process's log too.
    stdio: ["pipe", "ignore", "ignore", process.stderr.fd],
    env: { PATH: process.env.PATH, SCRIPT: script },
  });
  const beat = () => {
    if (child.stdin?.writableLength === 0) child.stdin.write("\n");
  };
  const timer = setInterval(beat, (step * 1_000) / 2).unref();
  const lost = (reason: string) => {
    clearInterval(timer);
    const text = "nothing replaces this sidecar if it freezes: see that bash runs, and restart";
    log.warn("watchdog_lost", { reason, text });
  };
  child.on("error", ({ message }) => lost(message));
  child.on("exit", (code, signal) => lost(`it ended with ${signal ?? code}`));
  child.stdin?.on("error", () => {});
  child.unref();
}

/** Throws an OperatorError for a bad value. */
export function watchdogSeconds(environment: NodeJS.ProcessEnv): number {
  const text = environment[variable] || "0";
  if (/^\d{1,6}$/.test(text)) return Number(text);
  throw new OperatorError(
    "E_CONFIG_VALUE",
    `the variable ${variable} is ${JSON.stringify(text)}, which is no number of seconds`,
    "Set it to a number such as 30, or to 0 for no watchdog",
  );
}
