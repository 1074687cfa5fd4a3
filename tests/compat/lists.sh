#!/usr/bin/env bash
# tests/compat/lists.sh BUILD COMMIT PROGRAM: runs mixed/test_mixed_lists.c together with that release.
# Each mutant below removes a rule for older peers, and must make its case fail. Exit code 77: the
# repository has no history of that release.
set -euo pipefail
released=$("$(dirname "$0")/released" "$1" "$2")
export RELEASED_LIBRARY=$released/build/libhenge.so
"$3" --jobs 1

while read -r mutant case; do
    line=$(grep '^    MUTANT_' "$(dirname "$0")/../../base/mutant.h" | grep -n " $mutant," | cut -d: -f1)
    output=$(PLANTED_MUTANT=$((line - 1)) "$3" --jobs 1 --filter "mixed_lists/$case*" 2>&1 </dev/null) || true
    if [[ $output != *"Failing: 1 | Crashing: 0"* ]]; then
        echo "the case $case does not catch $mutant: $output"
        exit 1
    fi
done <<END
MUTANT_OLDER_LIST_NOT_FETCHED a_new_node
MUTANT_DEPARTURES_NOT_QUERIED a_cache
MUTANT_OLDER_DATES_IGNORED a_storage_server
MUTANT_OLDER_LINEAGE_EXACT a_storage_server
MUTANT_OLDER_LIST_UNITED a_restored_list
MUTANT_AWAITED_SENT_TO_OLDER an_older_peer
MUTANT_OLDER_VOTES_BY_RANK replaced_owners
MUTANT_OLDER_SUBSTITUTES_TRUSTED a_grown_minority
MUTANT_FOUNDING_IGNORES_BREAK evicted_machines
END
