#!/usr/bin/env bash
# practice.sh BUILD: replication/examples/kv/practice.sh finds the programs of a checkout in which henge is not
# installed, from any directory. The tests of the guides cover the installed script.
set -euo pipefail
root=$(cd "$(dirname "$0")/../../../.." && pwd)
build=$(realpath "$1")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
checkout="$work/a checkout"
mkdir -p "$checkout/replication/examples" "$checkout/build"
cp -r "$root/replication/examples/kv" "$checkout/replication/examples/"
ln -s "$build" "$checkout/build/release"

cat >"$work/session" <<'END'
set -ex
. "$1"
[ "$(command -v henge)" -ef "$2/tools/henge" ]
[ "$(command -v "$practice_server")" -ef "$2/examples/example_kv" ]
[ -s cluster.key ]
declare -F start stop crash
migrate --help
henge-migrate --help
END
export HOME=$work
(cd "$checkout" && bash "$work/session" replication/examples/kv/practice.sh "$build")
(cd / && bash "$work/session" "$checkout/replication/examples/kv/practice.sh" "$build")
