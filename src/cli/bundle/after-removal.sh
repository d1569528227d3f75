#!/bin/sh
set -e

# After a purge, an installation enables nothing.
if [ "$1" = purge ]; then rm -rf /var/lib/sessioncast-install /var/cache/sessioncast; fi
# systemd remembers removed units until it reads its files again.
if [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi
