#!/usr/bin/env bash
# tests/compat/stability.sh BUILD COMMIT: partitions a cluster in which half of the members run that
# release. Every absent member must find out, and all must end with the right ring. A returning
# minority must move no more keys than with that release alone. Exit code 77: the repository has no
# history of that release.
set -euo pipefail
released=$("$(dirname "$0")/released" "$1" "$2")
for scenario in rack-returns zone-returns sides-meet thirds-meet; do
    report=$("$1/tools/henge-sim" --scenario $scenario --nodes 18 --var HINTS=on --var CRASH=1 --var AFTER=90 --actions |
        "$1/tests/compat/mixed_cluster" "$released/build/libhenge.so" "$1/libhenge.so")
    if [[ $report != *'"real":'[1-9]*'"missed":0},"wrong_rings":0,'* ]]; then
        echo "$scenario: $report"
        exit 1
    fi
done
# Pings wait for the paused members, whose ACKs then say so. Both releases must read every packet.
report=$(printf 'nodes 12\nduration 90\nat 20 every 20 until 70 pause first 4 for 1.5\n' |
    "$1/tests/compat/mixed_cluster" "$released/build/libhenge.so" "$1/libhenge.so")
if [[ $report != *'"wrong_rings":0,'*'"pauses":'[1-9]*',"unreadable_packets":0}'* ]]; then
    echo "pauses: $report"
    exit 1
fi
"$(dirname "$0")/../../bench/stability/run" --build "$1" --older "$released/build" --match 70/30 --nodes 30 --hints off --jobs 1
