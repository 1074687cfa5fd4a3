#!/usr/bin/env bash
# tests/integration/link_local.sh: a cluster whose members have only IPv6 link-local addresses.
# Two network namespaces are connected. The interface has a different name and number in each.
#
# Exit codes: 0 passed, 77 this machine allows no network namespaces, 1 failed.
set -euo pipefail
bin=$HENGE_BIN
deadline_s=60
one=henge-one-$$ other=henge-other-$$
scratch=$(mktemp -d)
cut='table inet cut { chain arrivals { type filter hook input priority 0; udp dport 7946 drop; }; };'
daemons=()

stop_daemons() {
    [ ${#daemons[@]} -eq 0 ] || kill "${daemons[@]}" 2>/dev/null || true
    for daemon in "${daemons[@]}"; do
        wait "$daemon" || true
    done
    daemons=()
}
clean_up() {
    local code=$?
    stop_daemons
    ip netns del "$one" 2>/dev/null || true
    ip netns del "$other" 2>/dev/null || true
    [ $code -eq 0 ] || [ $code -eq 77 ] || tail -n 15 "$scratch"/*.log >&2 || true
    rm -rf "$scratch"
}
trap clean_up EXIT

if ! ip netns add "$one" 2>"$scratch/why" || ! ip netns add "$other" 2>"$scratch/why" ||
    ! ip -n "$one" link add left type veth peer name right netns "$other" 2>"$scratch/why"; then
    cat "$scratch/why" >&2
    echo "skipped: needs root and namespaces" >&2
    exit 77
fi
ip -n "$one" address add fe80::1/64 dev left nodad
ip -n "$other" address add fe80::2/64 dev right nodad
ip -n "$one" link set left up
ip -n "$other" link set right up
"$bin/henge" keygen >"$scratch/key"
chmod 600 "$scratch/key"

# start NAMESPACE NAME FLAGS...
start() {
    ip netns exec "$1" "$bin/henged" --name "$2" --preset local --key-file "$scratch/key" \
        --control "$scratch/$2.sock" "${@:3}" >>"$scratch/$2.log" 2>&1 &
    daemons+=($!)
}
at() { "$bin/henge" -s "$scratch/$1.sock" "${@:2}" 2>/dev/null || true; }
# until_says WHAT COMMAND...
until_says() {
    local what=$1 end=$((SECONDS + deadline_s))
    shift
    until "$@" | grep -qE "$what"; do
        if [ $SECONDS -ge $end ]; then
            echo "FAILED: no '$what' from: $*" >&2
            "$@" >&2
            exit 1
        fi
        sleep 0.1
    done
}
# check_pair: both members see each other, with addresses that mean the same on every host. If datagrams
# are blocked, they use streams.
check_pair() {
    for name in a b; do
        until_says '^a +\[fe80::1\]:7946 +ALIVE' at $name members
        until_says '^b +\[fe80::2\]:7946 +ALIVE' at $name members
    done
    ip netns exec "$one" nft -f - <<<"$cut"
    until_says '"streams_accepted": [1-9]' at a info --json
    until_says '"streams_accepted": [1-9]' at b info --json
    ip netns exec "$one" nft delete table inet cut
    stop_daemons
    rm -f "$scratch"/*.sock
}

for transport in auto epoll; do
    echo "link_local: $transport, bound to the address"
    start "$one" a --transport $transport --bind '[fe80::1%left]:7946'
    start "$other" b --transport $transport --bind '[fe80::2%right]:7946' --join '[fe80::1]:7946'
    check_pair
    echo "link_local: $transport, bound to all addresses"
    start "$one" a --transport $transport --bind '[::]:7946' --advertise '[fe80::1%left]:7946'
    start "$other" b --transport $transport --bind '[::]:7946' --advertise '[fe80::2]:7946' \
        --join '[fe80::1%right]:7946'
    check_pair
done

# expect_refused TEXT FLAGS...
expect_refused() {
    local text=$1
    shift
    if ip netns exec "$one" "$bin/henged" --name c --key-file "$scratch/key" --control "$scratch/c.sock" \
        "$@" >"$scratch/refused" 2>&1 || ! grep -qF -- "$text" "$scratch/refused"; then
        echo "FAILED: '$text' is not said of $*: $(cat "$scratch/refused")" >&2
        exit 1
    fi
}
expect_refused "needs its interface, as in [fe80::1%eth0]:7946" --bind '[fe80::1]:7946'
expect_refused "this host has no interface as in '[fe80::1%nowhere]:7946'" \
    --bind '[fe80::1%nowhere]:7946'
echo "passed"
