#!/usr/bin/env bash
# Builds and runs server.cpp. Exit codes: 0 passed, 1 failed, 77 there is no C++ compiler.
set -euo pipefail
root=$(cd "$(dirname "$0")/../../.." && pwd)
library=$(dirname "${HENGE_BIN:?HENGE_BIN names the directory of henge and henged}")
command -v g++ >/dev/null || { echo "skipped: needs the program g++" >&2; exit 77; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export LD_LIBRARY_PATH=$library:$HENGE_BIN
compile() {
    g++ -std=c++23 -Wall -Wextra -Wpedantic -Wconversion -Werror -pthread -I"$root/include" -I"$root" "$@" \
        "$root/replication/tests/integration/server.cpp" -L"$library" -L"$HENGE_BIN" -lhenge-admin -lhenge
}
compile -o "$work/server"
compile -o "$work/declared" -DHENGE_STORAGE_THROWS_CLEANLY
[ ! -w /dev/shm ] || export TMPDIR=/dev/shm # the checks make thousands of syncs
"$work/server" "$work" 2>&1 | tee "$work/output"
grep -q 'a write has thrown.*throws_cleanly().*-DHENGE_STORAGE_THROWS_CLEANLY' "$work/output"
grep -q 'a sync has thrown.*restart the member$' "$work/output" # no declaration covers syncs
"$work/declared" "$work" --declared
