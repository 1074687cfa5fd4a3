#!/usr/bin/env bash
# footprint.sh PROGRAM: an application that only opens a node, linked statically with --gc-sections,
# contains none of the optional layers, and cannot leave the CPU that taskset has given it.
set -euo pipefail
program=$1

fail() {
    echo "FAILED: $1"
    exit 1
}

symbols=$(nm "$program")
grep -q ' henge_open$' <<<"$symbols" || fail "the program has no symbols"
if grep -E ' henge_(shard|topology|transfers|messenger|sessions)_(create|open|poll)$' <<<"$symbols"; then
    fail "the program contains layers that it does not use"
fi

cpu=$(LC_ALL=C taskset -cp $$ | sed -E 's/.*: ([0-9]+).*/\1/')
open_on() {
    HENGE_NAME=a HENGE_BIND=127.0.0.1:0 HENGE_INSECURE=true HENGE_AFFINITY=$1,$1,$1 \
        taskset -c "$cpu" "$program" </dev/null 2>&1
}
open_on "$cpu" || fail "its own CPU was rejected"
[[ $(open_on $((cpu + 1))) = *"may not use"* ]] || fail "another CPU was accepted"
echo passed
