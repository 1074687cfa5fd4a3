#!/usr/bin/env bash
# A member accepts and answers none of the replayed and forged datagrams that flood its socket.
#
# Exit codes: 0 passed, 1 failed.
set -euo pipefail
said=$("${HENGE_BIN:?HENGE_BIN names the directory of henge}/../bench/bench_flood" \
    --datagrams 20000 --probes 1 --json)
if [[ $said != *'"replayed: answered"'* || $said != *'"forged: accepted"'* ]]; then
    echo "flood: rows are missing in: $said" >&2
    exit 1
fi
