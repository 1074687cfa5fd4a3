#!/usr/bin/env bash
# tests/integration/durability/upgrade.sh BUILD PROGRAM: runs the rolling upgrade of run.py, from a file_store
# that is built against the headers and the library of release fd04e62, to PROGRAM.
# Exit code 77: the repository has no history, or there are no network namespaces.
# Tier: long.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
released=$("$here/../../compat/released" "$1" fd04e62190626aef3e57f00b52d0209c9b48b40c)
cc -std=c11 -O1 -w -D_GNU_SOURCE -I "$released/source/include" "$here/file_store.c" -o "$released/file_store" \
    -L "$released/build" -Wl,-rpath,"$released/build" -lhenge
exec "$here/run.py" upgrade "$2" "$released/file_store"
