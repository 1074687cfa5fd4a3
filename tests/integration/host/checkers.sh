#!/usr/bin/env bash
# checkers.sh LIBRARY: with the release library, Valgrind and ThreadSanitizer report nothing for a correct
# application, and the suppressions do not hide the application's own race.
set -euo pipefail
root=$(cd "$(dirname "$0")/../../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
umask 077
"$HENGE_BIN/henge" keygen >cluster.key
flags=(-g -I"$root/include" "$root/tests/integration/host/checked.c" "$1" "-Wl,-rpath,$(dirname "$1")")

gcc "${flags[@]}" -o plain
valgrind -q --error-exitcode=1 --leak-check=full ./plain

gcc -fsanitize=thread "${flags[@]}" -o instrumented
export TSAN_OPTIONS=suppressions=$root/packaging/tsan.supp
launcher=() # older runtimes fail with the address space randomization of newer kernels
if setarch -R true 2>/dev/null; then launcher=(setarch -R); fi
"${launcher[@]}" ./instrumented
"${launcher[@]}" ./instrumented race 2>reports || true
grep "global 'logged_bytes'" reports
echo passed
