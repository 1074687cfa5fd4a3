#!/usr/bin/env bash
# tests/compat/messengers.sh BUILD COMMIT: a messenger of this version and one of that release
# work together, each as the client and as the server. See messenger_peer.c.
#
# Exit codes: 0 passed, 77 the repository has no history, 1 they are incompatible.
set -euo pipefail
top=$(cd "$(dirname "$0")/../.." && pwd)
build=$(cd "$1" && pwd)
released=$("$top/tests/compat/released" "$build" "$2")
scratch=$(mktemp -d)
server=
trap '[ -z "$server" ] || kill "$server"; rm -rf "$scratch"' EXIT

cc -std=c11 -D_GNU_SOURCE -I "$released/source/include" "$top/tests/compat/messenger_peer.c" \
    -o "$scratch/peer" -L "$released/build" -lhenge
mkfifo "$scratch/address"

# pair SERVER-LIBRARY-DIRECTORY CLIENT-LIBRARY-DIRECTORY
pair() {
    local address
    LD_LIBRARY_PATH=$1 "$scratch/peer" >"$scratch/address" &
    server=$!
    read -r address <"$scratch/address"
    LD_LIBRARY_PATH=$2 "$scratch/peer" "$address"
    kill "$server"
    wait "$server" || true
    server=
}

pair "$released/build" "$build"
echo "passed: released server, current client"
pair "$build" "$released/build"
echo "passed: current server, released client"
