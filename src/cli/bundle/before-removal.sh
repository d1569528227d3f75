#!/bin/sh
# Stops the package's units, so that the sidecar hands its sessions over. The user, /etc/sessioncast
# and /var/lib/sessioncast stay, because a lost key cannot be had again.
set -e

# dpkg says "remove", and rpm says how many versions remain. All else is an upgrade.
case $1 in remove | 0) ;; *) exit 0 ;; esac
command -v systemctl >/dev/null || exit 0

units=
for path in /usr/lib/systemd/system/sessioncast*; do
  # A unit in /etc belongs to an installation by hand, which goes on running.
  if [ -f "$path" ] && [ ! -e "/etc/systemd/system/${path##*/}" ]; then units="$units ${path##*/}"; fi
done
[ -n "$units" ] || exit 0
systemctl --quiet --no-reload disable $units
if [ -d /run/systemd/system ]; then systemctl stop $units; fi
