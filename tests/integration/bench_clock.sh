#!/usr/bin/env bash
# `henge bench cluster --clock` marks every time that is not real, and refuses what needs real time.
#
# Exit codes: 0 passed, 1 failed.
set -euo pipefail
henge=${HENGE_BIN:?HENGE_BIN names the directory of henge}/henge

# run EXIT_CODE OPTIONS...
run() {
    local code=0
    output=$("$henge" bench cluster --nodes 40 "${@:2}" 2>&1) || code=$?
    if [ $code -ne "$1" ]; then
        echo "bench_clock: '${*:2}' exited with $code: $output" >&2
        exit 1
    fi
}

# expect PATTERN
expect() {
    if ! grep -Eq -- "$1" <<<"$output"; then
        echo "bench_clock: no line matches '$1': $output" >&2
        exit 1
    fi
}

short=(--phases update --updates 1 --idle 1)
run 0 --clock slowed-bootstrap --all "${short[@]}"
expect '^  Bootstrap: all nodes know all members +[0-9.]+ slowed m?s'
expect '^  Bootstrap: wall time +[0-9.]+ m?s'
expect '^  Bootstrap: CPU per pair of nodes +[0-9.]+ [num]s'
expect '^  Bootstrap: false suspicions +0( |$)'
expect '^  Update: reaches 99% of the nodes +[0-9.]+ m?s'

run 0 --clock slowed --runtimes 2 --threads 1 --json "${short[@]}"
expect '"clock": ?"slowed"'
expect '"unit": ?"slowed ms"'

run 2 --clock fast
expect "invalid value 'fast'"
run 2 --clock slowed-bootstrap --processes
expect 'with --processes.*use --clock real'
run 2 --clock slowed --scenario crash --outside 1
expect 'with --outside.*use --clock slowed-bootstrap'
run 2 --clock slowed --loss 1
expect 'with --loss.*use --clock slowed-bootstrap'
run 2 --clock slowed --phases single
expect 'with --phases single.*use --clock slowed-bootstrap'
