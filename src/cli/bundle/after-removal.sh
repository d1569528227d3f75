#!/bin/sh
set -e

# After a purge, an installation enables nothing.
if [ "$1" = purge ]; then rm -rf /var/lib/sessioncast-install /var/cache/sessioncast; fi
# The block of setup has made PHP require a file of this package. An upgrade keeps that file.
script=/usr/share/sessioncast/php-prepend.php
pasted='/etc/php/*/*/conf.d/*-sessioncast*.ini /etc/php/*/*/sessioncast-*'
if [ ! -e $script ] && grep -qs /sessioncast/ $pasted; then
  echo "sessioncast: the PHP sites that use it now fail. Install the package again, or run this and restart PHP:
  rm -f $pasted" >&2
fi
# systemd remembers removed units until it reads its files again.
if [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi
