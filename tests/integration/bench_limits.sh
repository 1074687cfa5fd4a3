#!/usr/bin/env bash
# `henge bench cluster` fails at once if this machine cannot run that many nodes, and says how many it can.
#
# Exit codes: 0 passed, 1 failed, 77 namespaces are not allowed here.
set -euo pipefail
henge=${HENGE_BIN:?HENGE_BIN names the directory of henge}/henge

own=(unshare --mount)
[ "$(id -u)" -eq 0 ] || own+=(--user --map-root-user)
if [ "${1:-}" != inside ]; then
    if ! "${own[@]}" true; then
        echo "skipped: needs namespaces" >&2
        exit 77
    fi
    exec "${own[@]}" "$0" inside
fi

little=$(mktemp /tmp/henge-meminfo.XXXXXX)
trap 'rm -f "$little"' EXIT
echo "MemAvailable:     500000 kB" >"$little"
mount --bind "$little" /proc/meminfo

# refuse LIMIT OPTIONS...
refuse() {
    local code=0 said
    said=$("$henge" bench cluster "${@:2}" 2>&1) || code=$?
    if [ $code -ne 1 ] || [[ $said != *"$1"* ]]; then
        echo "bench_limits: '${*:2}' exits with $code and does not say '$1': $said" >&2
        exit 1
    fi
}
refuse "at most --nodes 1601" --nodes 3000
refuse "at most --nodes 132" --nodes 300 --processes
refuse "nothing was run" --sweep nodes=3,3000
refuse "simulated nodes need" --nodes 5000 --scenario crash --simulate
for limit in -v -d; do
    (
        ulimit $limit 200000
        # Sanitizers cannot start under such a limit.
        "$henge" bench cluster --help >/dev/null 2>&1 || exit 0
        refuse "under ulimit" --nodes 1500 --dry-run
        refuse "simulated nodes need" --nodes 3000 --scenario crash --simulate --dry-run
    )
done
mount -t tmpfs limits /sys/fs
mkdir /sys/fs/cgroup
echo $((240000 * 1024)) >/sys/fs/cgroup/memory.max
refuse "at most --nodes 1000" --nodes 1500
ulimit -n 512
refuse "the limit is 512" --nodes 1000 --runtimes 2
# Left to choose the number of runtimes, it fits more sockets than the limit.
ulimit -n 320
"$henge" bench cluster --nodes 170 --threads 1 --phases update,join --idle 1 --updates 1 --changes 1
