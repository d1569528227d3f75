#!/bin/sh
# dpkg and rpm run this after an installation, an upgrade or a downgrade. It starts nothing that did
# not run before, and each of its waits has a limit, because the package manager holds its lock.
set -e

# dpkg also runs this after a removal that was refused.
case $1 in abort-remove) exit 0 ;; esac

bundle=/usr/lib/sessioncast
state=/var/lib/sessioncast-install

say() { echo "sessioncast: $*"; }
limited() { timeout --foreground --kill-after=5 "$@"; }
# Variables of the caller must not count as settings.
cleanly() { limited 20 env -i PATH="$PATH" "$@"; }
ask() { cleanly "$bundle/lib/node" "$bundle/lib/sessioncast/dist/programs/esm/package-hook.js" "$@"; }
is_running() { [ "$(systemctl show --value --property MainPID sessioncast.service 2>/dev/null)" -gt 0 ] 2>/dev/null; }
is_forbidden() {
  command -v policy-rc.d >/dev/null || return 1
  policy-rc.d sessioncast "$1" || [ $? != 101 ] || return 0
  return 1
}

# systemd goes on with a job for which nobody waits.
await_job() {
  limited 60 systemctl "$@" || case $? in
    124 | 137) say "the service is not ready after 60 s, and goes on starting. To see why, run: sessioncast doctor" >&2 ;;
    *) say "the service has not started. To see why, run: sessioncast doctor" >&2 ;;
  esac
}

getent group sessioncast >/dev/null || groupadd --system sessioncast
getent passwd sessioncast >/dev/null ||
  useradd --system --gid sessioncast --no-create-home --home-dir / --shell /usr/sbin/nologin sessioncast

# A removal has left these lists. They are outdated if a sidecar has been installed by hand since.
if is_running; then rm -f "$state/enabled" "$state/active"; fi
enabled=$(cat "$state/enabled" 2>/dev/null) || true
active=$(cat "$state/active" 2>/dev/null) || true
for unit in $enabled; do
  systemctl --quiet --no-reload enable "$unit" || say "$unit could not be enabled again" >&2
done
# Enabling the service also enables its socket.
case $enabled in
  *sessioncast.socket*) ;;
  *sessioncast.service*) systemctl --quiet --no-reload disable sessioncast.socket || true ;;
esac
rm -f "$state/enabled" "$state/active"

[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload

if [ -f /etc/systemd/system/sessioncast.service ] &&
  ! grep -q '^ExecStart=/usr/bin/sessioncast ' /etc/systemd/system/sessioncast.service; then
  say "the service was installed by hand. To move it to this package, run: /usr/bin/sessioncast setup"
  exit 0
fi
if [ -z "$active" ] && ! systemctl --quiet is-enabled sessioncast.service && ! is_running; then
  say "to start the service, run: sessioncast setup"
  exit 0
fi

systemctl --no-block start sessioncast-join.path || true
ask installed || true

if is_forbidden restart; then
  say "policy-rc.d forbids a restart. To use this release, run: systemctl restart sessioncast"
  exit 0
fi
systemctl --no-block try-restart sessioncast-exporter.service || true
# A sidecar that runs is better than one that refuses its settings, as an older release may.
if ! cleanly "$bundle/bin/sessioncast" config >/dev/null; then
  say "the service was not restarted. Correct the above, then run: systemctl restart sessioncast" >&2
elif [ -n "$active" ]; then
  # shellcheck disable=SC2086
  await_job start $active
elif ask restart; then
  # The socket unit stays up, so apps wait instead of failing.
  await_job try-restart sessioncast.service
else
  say "the service was not restarted. To use this release, run later: sessioncast drain && systemctl restart sessioncast" >&2
fi
