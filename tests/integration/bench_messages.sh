#!/usr/bin/env bash
# `henge bench messages` runs to its end, which it does only if no message is lost, and reports every way.
#
# Exit codes: 0 passed, 1 failed.
# Tier: long.
set -euo pipefail
henge=${HENGE_BIN:?HENGE_BIN names the directory of henge}/henge

said=$("$henge" bench messages --probes 1 --json)
if [[ $said != *'"probe, all messages: p99"'* || $said == *'"bare: one way"'* ]]; then
    echo "bench_messages: --probes is to measure probes and nothing else: $said" >&2
    exit 1
fi
if ! said=$("$henge" bench messages --probes 1 --nice 5 --json 2>&1) && [[ $said != *"requires root"* ]]; then
    echo "bench_messages: --nice fails: $said" >&2
    exit 1
fi
if ! said=$("$henge" bench messages --rounds 1 --json 2>&1); then
    echo "$said" >&2
    [[ $said == *"needs io_uring"* ]] || exit 1
    echo "skipped throughput: needs io_uring" >&2
    exit 0
fi
for row in "bare: one way" "henge: 64 in flight" "henge, encrypted: one at a time, p99" \
    "one way: encrypted / plaintext" "probe, all messages: p99" "one takes none: memory"; do
    if [[ $said != *"\"$row\""* ]]; then
        echo "bench_messages: no row '$row' in: $said" >&2
        exit 1
    fi
done
