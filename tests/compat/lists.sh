#!/usr/bin/env bash
# tests/compat/lists.sh BUILD COMMIT PROGRAM: runs the tests of mixed/releases.h together with that release.
# Exit code 77: the repository has no history of that release.
set -euo pipefail
released=$("$(dirname "$0")/released" "$1" "$2")
export RELEASED_LIBRARY=$released/build/libhenge.so
exec "$3" --jobs 1
