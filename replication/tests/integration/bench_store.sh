#!/usr/bin/env bash
# `henge bench store` runs every scenario, repeats a run from its seed, and detects a lost write.
# Tier: long.
set -euo pipefail
henge=${HENGE_BIN:?HENGE_BIN names the directory of henge}/henge
TMPDIR=$(mktemp -d "$([ -w /dev/shm ] && echo /dev/shm || echo /tmp)/henge-test.XXXXXX")
export TMPDIR
trap 'rm -rf "$TMPDIR"' EXIT
small=(--all --members 6 --keys 8 --copy-s 10 --partitions 64)

# expect CODE PATTERN OPTIONS...: leaves the output in $said.
expect() {
    local code=0
    said=$("$henge" bench store "${@:3}" 2>&1) || code=$?
    if [ $code -ne "$1" ] || ! grep -Eq -- "$2" <<<"$said"; then
        echo "bench_store: '${*:3}' exits with $code, and should say '$2': $said" >&2
        exit 1
    fi
}

simulated() {
    grep -v 'CPU\|memory' <<<"$said"
}

expect 0 'found a lost write +0$' "${small[@]}" --shards 2 steady connections power zone partition
expect 0 'found a lost write +0$' "${small[@]}" --members 9 --share-from 9 \
    restart join drain disk grow
expect 0 '"double with reboots: compared with the time without reboots"' "${small[@]}" --json \
    --copy-s 30 double
expect 0 'keys unavailable for 10 s with two owners up +0$' "${small[@]}" --members 12 \
    --copy-s 30 --churn-length 1 churn

expect 0 'every key takes writes +[0-9.]+ ms' "${small[@]}" --verbose crash
first=$(simulated)
expect 0 'epoch 1 by' "${small[@]}" --verbose crash
diff <(echo "$first") <(simulated)

expect 1 'found a lost write +1$' "${small[@]}" --lose-a-write steady
expect 1 'not reached within 3 s' "${small[@]}" --limit-s 3 --keys 64 --copy-s 100 grow
expect 2 "'5' is not a number from 6 to" --members 5
expect 2 'not a power of two' --partitions 100
expect 2 "'flood' is not a scenario" flood
(ulimit -n 256 && expect 1 'the limit is 256' --members 100)
rmdir "$TMPDIR" # the runs have left nothing behind
