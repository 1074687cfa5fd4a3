#!/usr/bin/env bash
# practice.sh: sets up a shell for docs/operating/procedures.md. Source it with bash, from an
# installation of henge or from a built checkout.
#
# It enters a new directory under $HOME, and defines these commands, in which NAME is n1 to n9:
#
#   start NAME [ZONE]  starts a member of the quorum store, by default in the zone that it had.
#                      nN serves clients on 127.0.0.1:800N, and has the disk nN/, the control
#                      socket nN.sock and the log nN.log.
#   stop NAME...       stops members for a restart, as `systemctl stop` does
#   crash NAME...      kills members
#   start_client       writes 500 keys through n1, and then keeps writing new ones
#   stop_client        stops that
#   check_keys         reads every key whose write was acknowledged, and fails if one is missing
#
# The henge command talks to n1. Stop the client and the members, and delete the directory, when
# you have finished.
if [ "${BASH_SOURCE[0]}" = "$0" ]; then
    echo "This script defines shell functions, so source it: . $0" >&2
    exit 2
fi

practice_source=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
cd "$(mktemp -d "$HOME/henge-practice.XXXX")" || return

# Puts henge on the PATH, and the store in the current directory.
find_programs() {
    local build=${practice_source%/examples/quorum}/build/release
    local prefix=${practice_source%/share/henge/examples/quorum} libraries flags
    if [ -x "$build/examples/example_quorum" ]; then
        PATH=$build/tools:$PATH
        ln -s "$build/examples/example_quorum" quorum-store
        return
    fi
    PATH=$prefix/bin:$PATH
    libraries=$(dirname "$(find "$prefix"/lib* -maxdepth 3 -name henge-admin.pc -print -quit)")
    flags=$(PKG_CONFIG_PATH=$libraries:${PKG_CONFIG_PATH:-} pkg-config --cflags --libs henge-admin lmdb libmicrohttpd) || return
    # shellcheck disable=SC2086 # several flags
    cc "$practice_source"/*.c $flags -Wl,-rpath,"$libraries/.." -pthread -o quorum-store
}

if ! find_programs || ! hash henge curl; then
    echo "This needs curl, the headers of LMDB and libmicrohttpd (liblmdb-dev and libmicrohttpd-dev on Debian), and henge, either installed or built with the release preset." >&2
    return 1
fi

henge keygen cluster.key >/dev/null
export HENGE_KEY_FILE=$PWD/cluster.key HENGE_CONTROL=$PWD/n1.sock
export HENGE_JOIN=127.0.0.1:7941,127.0.0.1:7943,127.0.0.1:7945
declare -gA member_pids=() member_zones=()

start() {
    local number=${1#n} attempt
    member_zones[$1]=${2:-${member_zones[$1]:-}}
    HENGE_NAME=$1 HENGE_ZONE=${member_zones[$1]} HENGE_BIND=127.0.0.1:794$number \
        HENGE_DATA_DIR=$PWD/$1 HENGE_CONTROL=$PWD/$1.sock \
        ./quorum-store "127.0.0.1:800$number" >>"$1.log" 2>&1 &
    member_pids[$1]=$!
    for ((attempt = 0; attempt < 600; attempt++)); do
        kill -0 "${member_pids[$1]}" 2>/dev/null || break
        henge -s "$1.sock" info >/dev/null 2>&1 && return
        sleep 0.1
    done
    tail -n 5 "$1.log" >&2
    return 1
}

# signal_members SIGNAL NAME...: a member that has been drained has already exited.
signal_members() {
    local signal=$1 name
    shift
    for name; do
        kill "-$signal" "${member_pids[$name]}" 2>/dev/null
    done
    for name; do
        wait "${member_pids[$name]}" 2>/dev/null
        unset "member_pids[$name]"
    done
}

stop() { signal_members TERM "$@"; }
crash() { signal_members KILL "$@" 2>/dev/null; }

# Appends the status and the URL of each write to client.log.
start_client() {
    local put=(curl --silent --request PUT --data value --output /dev/null
        --write-out '%{stderr}%{http_code} %{url}\n')
    "${put[@]}" '127.0.0.1:8001/first[1-500]' 2>>client.log
    "${put[@]}" --rate 5/s '127.0.0.1:8001/later[1-1000000]' 2>>client.log &
    client_pid=$!
}

stop_client() {
    kill "$client_pid" || return
    wait "$client_pid" 2>/dev/null || true
}

# A read is retried while there is no quorum, but not if the key is missing.
check_keys() {
    local written found
    awk '$1 == 200 { print "url =", $2 }' client.log >acknowledged
    written=$(wc -l <acknowledged)
    found=$(curl --silent --fail --fail-early --retry 60 --retry-delay 1 \
        --config acknowledged --write-out '\n' | grep -cx value)
    if [ "$written" -eq 0 ] || [ "$found" -ne "$written" ]; then
        echo "a key cannot be read; $found of $written were read before it" >&2
        return 1
    fi
    echo "all $written keys are intact"
}
