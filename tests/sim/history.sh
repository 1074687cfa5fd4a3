#!/usr/bin/env bash
# history.sh HENGE-SIM ROOT: the command line of henge sim --history. A seed is the same history in
# every process, whatever has run before it.
# shellcheck source=/dev/null disable=SC2154 # common.sh sets scratch
. "$2/tests/checks/common.sh"
sim=$1

expect 2 'cannot be combined with --swarm' "$sim" --history --swarm
expect 2 'a history has 2..30 nodes, not 31' "$sim" --history --nodes 31
expect 2 'choose one of: quick-restarts' "$sim" --history --scenario crash
expect 2 'a named history cannot' "$sim" --history --scenario new-names --nodes 4
expect 2 'requires --history' "$sim" --logs
expect 2 'no.such.key' "$sim" --history --set no.such.key=1
expect 2 'data_dir does not apply to a history' "$sim" --history --set data_dir=/
expect 2 'too small' "$sim" --history --set members_max=5
expect 2 'store requires --history' "$sim" --store
expect 2 'needs at least 3 nodes' "$sim" --history --store --nodes 2
expect 2 'needs ring.policy = storage' "$sim" --history --store --set ring.policy=cache
expect 2 'choose one of: empty-disks' "$sim" --history --store --scenario new-names
expect 2 'quorum requires --history --store' "$sim" --history --quorum all
expect 2 'must be all, some or none' "$sim" --history --store --quorum most
expect 2 'choose one of: restart-in-outage' "$sim" --history --store --quorum all --scenario new-zone

# These only compare runs, so a wrong state is no failure.
history() {
    "$sim" --history --nodes 4 --duration 20m "$@" || [ $? -eq 1 ]
}
history --seeds 6 --json >"$scratch/together"
for seed in 1 2 3 4 5 6; do
    history --seed $seed --json
done >"$scratch/apart"
said=$(diff "$scratch/together" "$scratch/apart") || fail "a seed is not one history"
said=$(grep -o '"trace_hash":"[0-9a-f]*"' "$scratch/apart" | sort -u)
[ "$(wc -l <<<"$said")" -eq 6 ] || fail "six seeds are not six histories"

hash=$(sed -n '1s/.*"trace_hash":"\([0-9a-f]*\)".*/\1/p' "$scratch/apart")
expect 0 "trace hash $hash" history --seed 1 --logs
expect 0 'all 4 members read OK' history --seed 1
expect 0 'storage policy' history --set ring.policy=storage
expect 0 'cache policy' history --set ring.policy=cache

# Departed members that stay in the table for a day are a wrong state that a setting can cause.
expect 1 'seed 1 FAILS: henge sim --seed 1 --scenario other-role --history --set' \
    "$sim" --history --scenario other-role --set dead_shown_s=86400

# The directed histories with a store. Without ring.await_data, a removed member returns too early.
for name in empty-disks stale-process new-zone drained-host; do
    expect 0 'read back' "$sim" --history --store --scenario $name
done
expect 0 'was removed' "$sim" --history --store --scenario removed-member
expect 1 'empty_owner' "$sim" --history --store --scenario removed-member --set ring.await_data=no
said=$(diff <("$sim" --history --store --seeds 2 --json | tail -1) \
    <("$sim" --history --store --seed 2 --json)) || fail "a seed with a store is not one history"

# Unless its members declare their quorum, a quorum store fails in these ways.
undeclared() {
    "$sim" --history --store --quorum none --scenario "$1" --seeds "$2"
}
expect 1 'key_unreadable' undeclared restart-in-outage 3
expect 1 'key_unreadable' undeclared replaced-long-ago 1
expect 1 'majority_differs' undeclared many-replacements 1
expect 1 'key_revived' undeclared evicted-disk 8
finish
