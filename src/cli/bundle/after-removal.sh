#!/bin/sh
# systemd remembers removed units until it reads its files again.
if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
