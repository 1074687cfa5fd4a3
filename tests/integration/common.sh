# For tests that type commands at a cluster of `henge cluster up --dir "$work"`.
set -euo pipefail
export PATH=${HENGE_BIN:?HENGE_BIN names the directory of henge and henged}:$PATH
work=$(mktemp -d /tmp/henge-test.XXXXXX)
export HENGE_CONTROL=$work/n1.sock
own= # further processes to end
trap 'kill $own 2>/dev/null || true; henge cluster down --dir "$work" >/dev/null || true; rm -rf "$work"' EXIT

fail() {
    echo "$(basename "$0"): $*" >&2
    tail -n 15 "$work"/*.log >&2
    exit 1
}
# says CODE TEXT COMMAND...: it ends with this code, and prints the text.
says() {
    code=0
    said=$("${@:3}" 2>&1) || code=$?
    [ "$code" -eq "$1" ] && [[ $said == *"$2"* ]]
}
expect() { says "$@" || fail "${*:3}: not $1 with '$2', but $code: $said"; }
# The same, within two minutes.
eventually() {
    local until=$((SECONDS + 120))
    while [ $SECONDS -lt $until ]; do
        says "$@" && return
        sleep 0.2
    done
    expect "$@"
}
