#!/usr/bin/env bash
# henge-practice.sh: sets up a shell for docs/replication/operating.md and docs/replication/backup.md.
# Source it with bash: `. henge-practice.sh`, or in a built checkout, `. replication/examples/kv/practice.sh`.
# It enters a new directory under $HOME, and defines these commands, in which NAME is kv1 to kv9:
#
#   start NAME ZONE   starts a member. kvN serves clients on 127.0.0.1:700N, and has the data
#                     directory kvN, the control socket kvN.sock and the log kvN.log.
#   stop NAME...      stops members gracefully, as `systemctl stop henge-kv` does
#   crash NAME        kills a member
#
# The henge command talks to kv1. Stop the members and delete the directory when you have finished.
if [ "${BASH_SOURCE[0]}" = "$0" ]; then
    echo "This script defines shell functions, so source it: . $0" >&2
    exit 2
fi

practice_directory=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
practice_server=henge-kv
PATH=$practice_directory:$PATH
if [ "$practice_directory" != "${practice_directory%/replication/examples/kv}" ]; then # in a checkout
    practice_build=${practice_directory%/replication/examples/kv}/build/release
    PATH=$practice_build/tools:$practice_build/examples:$PATH
    [ ! -x "$practice_build/examples/example_kv" ] || practice_server=example_kv
    henge-migrate() { migrate "$@"; }
fi
if ! hash henge "$practice_server"; then
    echo "Install henge and henge-kv, or build the checkout: cmake --preset release && cmake --build --preset release" >&2
    return 1
fi
hash redis-cli || echo "The guides use redis-cli. On Debian, install the package redis-tools." >&2

cd "$(mktemp -d "$HOME/henge-practice.XXXX")" || return
henge keygen cluster.key >/dev/null

export HENGE_KEY_FILE=$PWD/cluster.key
export HENGE_TOPOLOGY_STORE=file://$PWD/topology HENGE_TOPOLOGY_PLACEMENT=partitions
export HENGE_TOPOLOGY_INIT_MEMBERS=3 HENGE_CONTROL=$PWD/kv1.sock KV_SIGTERM=stop
declare -gA member_pids

start() {
    local number=${1#kv} seeds='' name attempt
    for name in "${!member_pids[@]}"; do
        seeds+=${seeds:+,}127.0.0.1:794${name#kv}
    done
    mkdir -p "$1"
    HENGE_NAME=$1 HENGE_ZONE=$2 HENGE_BIND=127.0.0.1:794$number HENGE_DATA_DIR=$PWD/$1 \
        HENGE_JOIN=$seeds HENGE_CONTROL=$PWD/$1.sock "$practice_server" "700$number" >>"$1.log" 2>&1 &
    member_pids[$1]=$!
    for ((attempt = 0; attempt < 600; attempt++)); do
        henge -s "$1.sock" info >/dev/null 2>&1 && return
        kill -0 "${member_pids[$1]}" 2>/dev/null || break
        sleep 0.1
    done
    tail -n 5 "$1.log" >&2
    return 1
}

stop() {
    local name
    for name; do
        kill "${member_pids[$name]}" && wait "${member_pids[$name]}" || return
        unset "member_pids[$name]"
    done
}

crash() {
    kill -KILL "${member_pids[$1]}" || return
    wait "${member_pids[$1]}" 2>/dev/null || true
    unset "member_pids[$1]"
}
