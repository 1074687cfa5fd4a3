#!/usr/bin/env bash
# tests/integration/durability/upgrade.sh BUILD PROGRAM: runs the rolling upgrade of run.py, from the
# file_store of the last release to PROGRAM.
# Exit code 77: the repository has no history, or there are no network namespaces.
# Tier: long.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
release=$(tail -n 1 "$here/../../compat/releases.txt")
released=$("$here/../../compat/released" "$1" "${release%% *}")
cc -std=c11 -O1 -w -D_GNU_SOURCE -I "$released/source/include" \
    "$released/source/tests/integration/durability/file_store.c" -o "$released/file_store" \
    -L "$released/build" -Wl,-rpath,"$released/build" -lhenge
exec "$here/run.py" upgrade "$2" "$released/file_store"
