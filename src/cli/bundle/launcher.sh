#!/bin/sh
# Runs sessioncast on the Node runtime of this bundle. It needs no PATH: `command -p` searches the
# system's standard directories.
set -e
self=$0
case $self in /*) ;; *) self=./$self ;; esac
while [ -L "$self" ]; do
  target=$(command -p readlink "$self")
  case $target in /*) self=$target ;; *) self=${self%/*}/$target ;; esac
done
lib=$(CDPATH='' cd -P "${self%/*}/../lib" && pwd)
# Node adds ".js" itself. With that ending, hints would tell the user to type "node sessioncast.js".
exec "$lib/node" "$lib/sessioncast/bin/sessioncast" "$@"
