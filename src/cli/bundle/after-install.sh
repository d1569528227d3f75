#!/bin/sh
# dpkg and rpm run this after an installation, an upgrade or a downgrade. It starts nothing new.
set -e

getent group sessioncast >/dev/null || groupadd --system sessioncast
getent passwd sessioncast >/dev/null ||
  useradd --system --gid sessioncast --no-create-home --home-dir / --shell /usr/sbin/nologin sessioncast

[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload

if [ -f /etc/systemd/system/sessioncast.service ] &&
  ! grep -q '^ExecStart=/usr/bin/sessioncast ' /etc/systemd/system/sessioncast.service; then
  echo "sessioncast: the service was installed by hand. To move it to this package, run: /usr/bin/sessioncast setup"
elif ! systemctl --quiet is-enabled sessioncast.service && ! systemctl --quiet is-active sessioncast.service; then
  echo "sessioncast: to start the service, run: sessioncast setup"
elif [ -x /usr/sbin/policy-rc.d ] && { /usr/sbin/policy-rc.d sessioncast restart; [ $? = 101 ]; }; then
  echo "sessioncast: policy-rc.d forbids a restart. To use this release, run: systemctl restart sessioncast"
# A sidecar that runs is better than one that refuses its settings, as an older release may.
elif ! env -i PATH="$PATH" /usr/bin/sessioncast config >/dev/null; then
  echo "sessioncast: the service was not restarted. Correct the above, then run: systemctl restart sessioncast" >&2
else
  # The socket unit stays up, so apps wait instead of failing.
  systemctl try-restart sessioncast.service sessioncast-exporter.service ||
    echo "sessioncast: the restart failed. To see why, run: sessioncast doctor" >&2
fi
