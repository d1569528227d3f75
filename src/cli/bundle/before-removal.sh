#!/bin/sh
# Stops the package's units, so that the sidecar hands its sessions over. The user, /etc/sessioncast
# and /var/lib/sessioncast stay, because a lost key cannot be had again.
set -e

bundle=/usr/lib/sessioncast
state=/var/lib/sessioncast-install

limited() { timeout --foreground --kill-after=5 "$@"; }
is_booted() { [ -d /run/systemd/system ]; }

command -v systemctl >/dev/null || exit 0
# dpkg says "remove", and rpm says how many versions remain. All else is an upgrade.
case $1 in
  remove | 0) ;;
  *) exit 0 ;;
esac

units='' enabled='' active=''
for path in /usr/lib/systemd/system/sessioncast*; do
  unit=${path##*/}
  # A unit in /etc belongs to an installation by hand, which goes on running.
  if [ ! -f "$path" ] || [ -e "/etc/systemd/system/$unit" ]; then continue; fi
  units="$units $unit"
  if [ "$(systemctl is-enabled "$unit")" = enabled ]; then enabled="$enabled $unit"; fi
  if is_booted; then
    case $(systemctl is-active "$unit") in active | activating) active="$active $unit" ;; esac
  fi
done
[ -n "$units" ] || exit 0

case $active in *sessioncast.service*)
  hook=$bundle/lib/sessioncast/dist/programs/esm/package-hook.js
  if ! limited 20 env -i PATH="$PATH" "$bundle/lib/node" "$hook" stop; then
    echo "sessioncast: the package was not removed. To give its sessions up, first run: systemctl stop sessioncast.socket sessioncast" >&2
    exit 1
  fi
  ;;
esac

# A reinstallation brings these units back.
mkdir -p "$state"
echo "$enabled" >"$state/enabled"
echo "$active" >"$state/active"
# shellcheck disable=SC2086
systemctl --quiet --no-reload disable $units
# The limit exceeds the unit's own, which an operator may have raised.
# shellcheck disable=SC2086
if is_booted && ! limited 160 systemctl stop $units; then
  echo "sessioncast: the service has not stopped yet. To see why, run: journalctl --unit sessioncast" >&2
fi
