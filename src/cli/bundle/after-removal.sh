#!/bin/sh
set -e

# After a purge, an installation enables nothing.
if [ "$1" = purge ]; then rm -rf /var/lib/sessioncast-install /var/cache/sessioncast; fi
# The block of setup has made PHP require a file of this package. An upgrade keeps that file.
script=/usr/share/sessioncast/php-prepend.php
if [ ! -e $script ] && grep -qs $script /etc/php/*/*/conf.d/*-sessioncast*.ini /etc/php/*/*/sessioncast-prepend.php; then
  echo "sessioncast: each page of PHP now fails. Install the package again, or run this and restart PHP:
  rm /etc/php/*/*/conf.d/*-sessioncast*.ini" >&2
fi
# systemd remembers removed units until it reads its files again.
if [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi
