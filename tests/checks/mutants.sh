#!/usr/bin/env bash
# mutants.sh TEST ...: every mutant of base/mutant.h needs a row in tests/sim/mutants.c or
# stability_mutants.c, or one of these tests, which are named after the mutant
# that they switch on.
# shellcheck source=/dev/null disable=SC2154 # common.sh sets top and scratch
. "$(dirname "$0")/common.sh"

# check HEADER TEST ...
check() {
    local header=$1 untested
    shift
    untested=$(sed -n 's/^ *MUTANT_\([A-Z0-9_]*\),.*/\1/p' "$header" | grep -vixFf <(
        sed -n 's/^ *BUG(\([A-Z0-9_]*\),.*/\1/p' "$top/tests/sim/mutants.c"
        sed -n 's/^ *{MUTANT_\([A-Z0-9_]*\),.*/\1/p' "$top/tests/sim/stability_mutants.c"
        printf '%s\n' "$@" | sed -nE 's/^(data_oracle_finds_(replica_)?|replica_finds_|majority_finds_|quorum_finds_)//p'
    )) || true
    if [ -n "$untested" ]; then
        echo "no test catches these mutants (docs/internals/testing.md explains how to add one): $untested"
        return 1
    fi
    echo "every mutant has a test"
}

expect 0 "every mutant has a test" check "$top/base/mutant.h" "$@"
sed 's/MUTANT_COUNT$/MUTANT_PLANTED,/' "$top/base/mutant.h" >"$scratch/mutant.h"
expect 1 PLANTED check "$scratch/mutant.h" "$@"
finish
