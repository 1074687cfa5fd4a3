#!/usr/bin/env bash
# mutants.sh TESTS.LIST HEADER ...: every mutant of these headers needs a row in tests/sim/mutants.c
# or stability_mutants.c, or a test that is named after the mutant that it switches on.
# shellcheck source=/dev/null disable=SC2154 # common.sh sets top and scratch
. "$(dirname "$0")/common.sh"

tests=$1
shift

# Only a managed topology reaches these mutants of core/, so their tests come with its header.
needs_replication=()
[ $# -gt 1 ] || needs_replication=(RESTART_KEEPS_EPOCH DOWN_OWNERS_NOT_COUNTED EMPTY_DISK_VOTES RETURN_KEEPS_TOKEN)

# check HEADER ...
check() {
    local untested
    untested=$(sed -nE 's/^ *MUTANT_([A-Z0-9_]*)( = .*)?,.*/\1/p' "$@" | grep -vixFf <(
        printf '%s\n' NONE "${needs_replication[@]}"
        sed -n 's/^ *BUG(\([A-Z0-9_]*\),.*/\1/p' "$top/tests/sim/mutants.c"
        sed -n 's/^ *{MUTANT_\([A-Z0-9_]*\),.*/\1/p' "$top/tests/sim/stability_mutants.c"
        cut -d ';' -f 1 "$tests" |
            sed -nE 's/^(data_oracle_finds_(replica_)?|replica_finds_|majority_finds_|quorum_finds_|expendable_finds_)//p'
    )) || true
    if [ -n "$untested" ]; then
        echo "no test catches these mutants (docs/internals/testing.md explains how to add one): $untested"
        return 1
    fi
    echo "every mutant has a test"
}

expect 0 "every mutant has a test" check "$@"
for header in "$@"; do
    sed 's/^};$/    MUTANT_PLANTED,/' "$header" >"$scratch/mutant.h"
    expect 1 PLANTED check "$scratch/mutant.h"
done
finish
