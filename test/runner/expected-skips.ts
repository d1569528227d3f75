/** The reasons for which `.ci/run` accepts a skipped test. Any other reason fails the run. */

/** `.ci/long` runs these tests. */
const onRequest = [
  /^it takes long: set TEST_LONG=1$/,
  /^TEST_APPS=1 runs whole apps$/,
  /^\.ci\/long (?:containers|kubernetes) runs it$/,
];

const privileges = [
  /\bonly root\b|\bneeds? root$|\band so root$|\bbelong to root$/,
  /^this machine (?:cannot|lets nobody) /,
  /^only shared directories can be written to here$/,
  /^strace is missing or not permitted$/,
];

const platform = [
  /^root (?:sees|may enter) all$/,
  /\ba thing of Linux$|^only on Linux |^Windows has no modes$|\bas on macOS$|^no GNU tail$/,
  /^this machine has no IPv6 loopback address$/,
  /^systemd does not run here$|^services do not see |^this systemd-analyze cannot judge a file$/,
  /^(?:systemd-analyze|setpriv|script) is missing$|^openssl is not installed$/,
  /^(?:kubectl|helm) is missing$/,
  /^there is no C compiler$/,
  /^this Node needs shared libraries$/,
  /^this server has no TTLs of fields$/,
];

const downloads = [
  /^git is missing, or its history lacks commit /,
  /^Go is not installed, or cannot fetch Porcupine$/,
  /^kubernetes-validate cannot be installed here$/,
  /^this does not work here: (?:npm|env|\S*python3?) /,
];

/** `.ci/run` installs these programs, so they may be missing only if that has failed. */
const programs = [
  /^(?:redis-server|nginx|phpredis|php-fpm|systemd|bun|deno|pm2|pnpm|rpmbuild) is not installed/,
  /^there is no (?:Chromium|promtool) /,
  /^the program faketime is not there/,
  /^this does not work here: (?:php|ruby) /,
];

/** `policy` is the value of TEST_SKIPS. Without one, every skip is accepted. */
export function isAcceptedSkip(reason: string, policy: string | undefined): boolean {
  if (policy === undefined) return true;
  const accepted = [...onRequest, ...platform];
  if (policy !== "equipped") accepted.push(...privileges, ...downloads);
  if (policy === "expected-or-not-installed") accepted.push(...programs);
  return accepted.some((pattern) => pattern.test(reason));
}
