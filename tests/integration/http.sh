#!/usr/bin/env bash
# `henged --http` and `henge http` as monitors and proxies use them. web_page.py looks at the page.
#
# Exit codes: 0 passed, 1 failed, 77 henge-http was not built.
set -euo pipefail
bin=${HENGE_BIN:?HENGE_BIN names the directory of henge and henged}
[ -x "$bin/henge-http" ] || { echo "skipped: needs the program henge-http" >&2; exit 77; }
prometheus=$(cd "$(dirname "$0")/../../packaging/prometheus" && pwd)
export PATH=$bin:$PATH
work=$(mktemp -d /tmp/henge-http.XXXXXX)
own=
trap 'kill $own || true; henge cluster down --dir "$work/two" >/dev/null || true; rm -rf "$work"' EXIT

fail() {
    echo "http: $*" >&2
    exit 1
}
# eventually COMMAND...: repeats it until it succeeds; false after a minute.
eventually() {
    for _ in $(seq 300); do
        "$@" && return
        sleep 0.2
    done
    return 1
}
# expect CODE TEXT PATH [CURL-OPTION...]: the status, and a text that the answer must contain. Asked again
# for a while, as this machine may stand still longer than henge-http waits for the daemon.
answers() { said=$(curl -s -m 20 -w '\n%{http_code}' "${@:4}" "$url$3") && [[ $said == *"$2"*$'\n'$1 ]]; }
expect() { eventually answers "$@" || fail "$3: this is not $1 with '$2': $said"; }

henge cluster up -n 2 --dir "$work/two" -- --http 0 >/dev/null
url=$(sed -n 's|.*\(http://127.0.0.1:[0-9]*\)/.*|\1|p' "$work/two/n1.log")

expect 200 'daemon answers' /healthz
expect 200 ready /readyz
expect 200 'henge_members_alive{node="n1"} 2' /metrics
expect 200 '"owners"' '/api/lookup?key=a%20b&count=2'
expect 400 'out of range' '/api/lookup?key=a&count=many'
expect 400 'not UTF-8' '/api/lookup?key=%ff'
expect 404 'page not found' /api/leave
expect 405 'read-only' /api/info -d x=1
expect 403 'this host' /api/info -H 'Host: elsewhere.example'
expect 200 '"name"' /api/info -H 'Host: localhost:80'
metrics=$(curl -s "$url/metrics")
# What `promtool check metrics` refuses: other units than seconds and bytes, counters without _total.
refused=$(grep -E '^# TYPE .*_(ms|us|ns|kib)(_total)? |^# TYPE .*[^l] counter$' <<<"$metrics") &&
    fail "names: $refused"
if command -v promtool >/dev/null; then
    promtool check metrics <<<"$metrics" || fail "promtool refuses the metrics"
    promtool check rules "$prometheus/alerts.yml" || fail "promtool refuses the alerts"
fi
# henged has no replica, so kv/load.py checks those metrics.
absent="^henge_replica_${WITHOUT_REPLICATION:+|^henge_store_certificate_}"
for metric in $(grep -oh 'henge_[a-z_]*' "$prometheus"/* | grep -vE "$absent"); do
    [[ $metrics == *"# TYPE ${metric%_bucket} "* ]] ||
        fail "$prometheus uses $metric, which is not there"
done

# The process that serves the page dies, and comes back.
page=$url
served_by() { pgrep -f "henge-http.*--control=$work/$1.sock"; }
kill -9 "$(served_by two/n1)"
expect 200 ready /readyz

# By hand, for a daemon that runs already.
henge -s "$work/two/n2.sock" http 0 >"$work/url" &
hand=$!
own=$hand
eventually grep -q http "$work/url"
by_hand=$(sed 's|/$||' "$work/url")
url=$by_hand
expect 200 'daemon answers' /healthz
kill -STOP "$(cat "$work/two/n2.pid")"
expect 503 'does not answer' /healthz

# Who is left alone by the death of others goes on serving; who has left does not.
url=$page
kill -9 "$(cat "$work/two/n2.pid")"
expect 200 '"members_dead": 1' /api/info
expect 200 $'ready\nno_majority: ' /readyz
expect 503 'no_majority: 1 of 2 members are unreachable' '/readyz?include=zone_down,no_majority'
expect 400 'unknown condition' '/readyz?include=no_majorty'
gone=$(curl -s "$url/api/info" | grep -o '127.0.0.1:[0-9]*' | head -n 1)
henge -s "$work/two/n1.sock" leave >/dev/null
expect 503 'has left the cluster' /readyz

# The daemon dies. The next one starts before the address is free, as after a crash: the page run by hand
# has it. Its seed does not answer.
kill -9 "$(cat "$work/two/n1.pid")"
url=$by_hand
henged --insecure --name n3 --bind 127.0.0.1:0 --join "$gone" --control "$work/n3.sock" --http "${url##*:}" \
    --ready-fd 9 9>"$work/ready" 2>"$work/n3.log" &
own="$own $!"
eventually grep -q 'in use' "$work/n3.log" || fail "who has the address of the page?"
kill "$hand"
expect 503 'no seed' /readyz
expect 200 ready '/readyz?exclude=not_joined'
readlink /proc/"$(served_by n3)"/fd/* | grep "$work/ready" && fail "henge-http has inherited a descriptor"

# A wrong address is a mistake that the start reports.
for wrong in 7946x 300.1.1.1:80 "${url#http://}"; do
    code=0
    said=$(timeout 20 henged --insecure --control "$work/x.sock" --http "$wrong" 2>&1) || code=$?
    [ $code -ne 0 ] && [ $code -ne 124 ] && [[ $said == *http* ]] || fail "--http $wrong: $code: $said"
done
