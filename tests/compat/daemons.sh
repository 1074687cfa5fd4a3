#!/usr/bin/env bash
# tests/compat/daemons.sh BUILD COMMIT PROGRAM TAP-FILE: runs a test with the programs of both versions.
# HENGE_TEST_MEMBERS=30 upgrades so many daemons.
# Exit code 77: the repository has no history of the released version.
set -euo pipefail
cd "$(dirname "$0")/../.."
released=$(tests/compat/released "$1" "$2")
export HENGE_RELEASED_BIN=$released/build/tools
exec cmake/run-unit-test "$3" "$4"
