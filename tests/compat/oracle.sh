#!/usr/bin/env bash
# tests/compat/oracle.sh BUILD COMMIT: runs the data oracle while members change between this release
# and that one. Exit code 77: the repository has no history of that release.
set -euo pipefail
released=$("$(dirname "$0")/released" "$1" "$2")
"$1/tests/oracle/data/data_oracle" --older "$released/build/libhenge.so" --seeds 4
