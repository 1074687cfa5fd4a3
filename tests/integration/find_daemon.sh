#!/usr/bin/env bash
# `henge` without -s finds the right daemon, and says what to do if there is none, several, or one of
# another user. Runs in its own process namespace, so that it does not see the daemons of other tests.
#
# Exit codes: 0 passed, 1 failed, 77 namespaces are not allowed here.
set -euo pipefail
bin=${HENGE_BIN:?HENGE_BIN names the directory of henge and henged}
if [ ! -x "$bin/henge" ] || [ ! -x "$bin/henged" ]; then
    echo "find_daemon: henge and henged are not in $bin" >&2
    exit 1
fi
export PATH=$bin:$PATH
unset XDG_RUNTIME_DIR HENGE_CONTROL

own=(unshare --mount --uts --pid --fork --kill-child --mount-proc)
[ "$(id -u)" -eq 0 ] || own+=(--user --map-root-user)
if [ "${1:-}" != inside ]; then
    if ! "${own[@]}" true; then
        echo "skipped: needs namespaces" >&2
        exit 77
    fi
    exec "${own[@]}" "$0" inside
fi

work=$(mktemp -d /tmp/henge-find.XXXXXX)
trap 'rm -rf "$work"' EXIT
cd "$work"
hostname "henge-find-$$-$RANDOM" # no socket exists for this host name

fail() {
    echo "find_daemon: $*" >&2
    exit 1
}
# expect CODE TEXT COMMAND...: the exit code, and a text that the output must contain.
expect() {
    local code=0 said
    said=$("${@:3}" 2>&1) || code=$?
    [ $code -eq "$1" ] || fail "'${*:3}' exits with $code, not $1: $said"
    [[ $said == *"$2"* ]] || fail "'${*:3}' does not say '$2': $said"
}
daemon() { # NAME: its socket is at a path that henge cannot guess
    henged --insecure --name "$1" --bind 127.0.0.1:0 --control "$1.sock" >>log 2>&1 &
}

mount -t tmpfs tmpfs /run # hides this machine's packaged servers
for server in henge-kv henge-rocks; do
    mkdir /run/$server
    ln -s "$(command -v henged)" $server # so that only its socket identifies it
    ./$server --insecure --name $server --bind 127.0.0.1:0 --control /run/$server/$server.sock >>log 2>&1 &
    for _ in {1..60}; do
        henge -s /run/$server/$server.sock members >/dev/null 2>&1 && break
    done
    expect 0 "of $server" henge members
    kill $!
    wait $!
done

expect 1 "start henged" henge members
expect 1 "none.sock: No such file" henge -s none.sock members

daemon n10
expect 0 "of n10" henge -s n10.sock members # asked before the daemon listens
expect 0 "of n10" henge members
expect 1 "henge -s $work/n10.sock" henge -s none.sock members

daemon n2
expect 0 "of n2" henge -s n2.sock members
expect 1 "choose one:
  henge -s $work/n2.sock
  henge -s $work/n10.sock" henge members

if [ "$(cat /proc/self/uid_map | awk '{ print $3 }')" -gt 1 ]; then
    other=(setpriv --reuid=65534 --regid=65534 --clear-groups)
    chmod 755 "$work"
    expect 1 "belongs to user root; run: sudo -u root" "${other[@]}" henge -s "$work/n2.sock" members
    expect 1 "sudo -u root" "${other[@]}" henge members
    chmod 700 "$work"
    expect 1 "belongs to user root" "${other[@]}" henge -s "$work/n2.sock" members
else
    echo "skipped other users: needs root" >&2
fi
