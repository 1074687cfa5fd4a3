#!/usr/bin/env bash
# Runs the commands under "Starting a cluster" in docs/operating/daemon.md, unchanged, on two machines.
#
# Each machine is a set of namespaces: network, host name, processes. Only scp is replaced; it copies
# between the home directories of the machines.
#
# Exit codes: 0 passed, 1 failed, 77 namespaces are not allowed here.
set -euo pipefail
page=$(cd "$(dirname "$0")/../.." && pwd)/docs/operating/daemon.md
bin=${HENGE_INSTALLED_BIN:-${HENGE_BIN:?HENGE_BIN names the directory of henge and henged}}
if [ ! -x "$bin/henge" ] || [ ! -x "$bin/henged" ]; then
    echo "readme: henge and henged are not in $bin" >&2
    exit 1
fi
patience_s=120

own=(unshare --net --uts --mount)
[ "$(id -u)" -eq 0 ] || own+=(--user --map-root-user)
if [ "${1:-}" != inside ]; then
    if ! "${own[@]}" unshare --pid --fork --mount-proc true; then
        echo "skipped: needs namespaces" >&2
        exit 77
    fi
    exec "${own[@]}" "$0" inside
fi

work=$(mktemp -d /tmp/henge-readme.XXXXXX)
holders=()
clean_up() {
    local code=$?
    [ $code -eq 0 ] || tail -n 40 "$work"/*/output >&2 || true
    disown -a # otherwise bash prints a line for each killed job
    for holder in "${holders[@]}"; do
        kill -KILL "$holder" 2>/dev/null || true
        while kill -0 "$holder" 2>/dev/null; do sleep 0.02; done
    done
    rm -rf "$work"
    exit $code
}
trap clean_up EXIT
fail() {
    echo "readme: $*" >&2
    exit 1
}

wait_for() { # WHAT COMMAND...
    local what=$1 begin=$SECONDS
    shift
    until "$@"; do
        [ $((SECONDS - begin)) -lt $patience_s ] || fail "$what"
        sleep 0.05
    done
}

# machine NAME: a shell in $work/NAME that runs the lines of `paste`. HOLDER is its process id.
machine() {
    local home=$work/$1
    mkdir -m 700 "$home" "$home/run"
    mkfifo "$home/input"
    HOME=$home XDG_RUNTIME_DIR=$home/run HENGE_README_WORK=$work PATH=$work/bin:$bin:$PATH \
        unshare --net --uts bash -c '
            hostname "$1" && ip link set lo up && cd "$HOME" && touch ready &&
            exec unshare --pid --fork --kill-child --mount-proc bash -s <input >output 2>&1' \
        - "$1" &
    HOLDER=$!
    holders+=("$HOLDER")
    wait_for "machine $1 does not start" test -e "$home/ready"
}

# paste NAME LINES: runs the lines, and fails if one of them fails.
paste() {
    local home=$work/$1
    rm -f "$home/done" "$home/failed"
    printf '%s\n' "trap 'echo \"\$BASH_COMMAND\" >>failed' ERR" "$2" 'touch done' >&"$3"
    wait_for "$1: its lines do not end" test -e "$home/done"
    [ ! -e "$home/failed" ] || fail "$1: this failed: $(cat "$home/failed")"
}

# Prints the page's shell block for a host.
block() { # HOST
    awk -v fence="\`\`\`sh $1" '$0 == fence { reading = 1; next } /^```$/ { reading = 0 } reading' "$page"
}

mkdir "$work/bin"
cat >"$work/bin/scp" <<'SCP'
#!/bin/sh
# scp FILE ADDRESS: - to the home directory of the machine with that address
case $2 in
    10.0.0.2:) cp "$1" "$HENGE_README_WORK/second/" ;;
    *) echo "scp: no machine $2" >&2; exit 1 ;;
esac
SCP
chmod +x "$work/bin/scp"

# Without bind or name, a node listens on loopback and is named after its host.
machine alone
exec 4>"$work/alone/input"
paste alone $'henge keygen cluster.key\nhenged --key-file cluster.key &\nhenge members' 4
grep -qE '^alone +127\.0\.0\.1:7946 +ALIVE' "$work/alone/output" || fail "the node is not shown"
paste alone "kill %1; wait %1" 4

first_lines=$(block host1)
second_lines=$(block host2)
[[ $first_lines == *henged* && $second_lines == *henged* ]] ||
    fail "docs/operating/daemon.md does not start henged on host1 and host2"
machine first
first=$HOLDER
machine second
ip link add wire netns "$first" type veth peer name wire netns "$HOLDER"
exec 5>"$work/first/input" 6>"$work/second/input"
paste first "ip address add 10.0.0.1/24 dev wire; ip link set wire up" 5
paste second "ip address add 10.0.0.2/24 dev wire; ip link set wire up" 6
paste first "$first_lines" 5
paste second "$second_lines" 6
for name in first second; do
    grep -qE "^$name +10\.0\.0\.[12]:7946 +ALIVE" "$work/second/output" ||
        fail "the second machine does not show $name"
done
paste first "henge members --wait 2" 5
