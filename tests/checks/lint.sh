#!/usr/bin/env bash
# Plants a finding for each linter in a small tree that has no git history.
# Tier: long.
# shellcheck source=/dev/null disable=SC2154 # common.sh sets top and scratch
. "$(dirname "$0")/common.sh"
for program in shellcheck flake8 mypy cargo-clippy go node; do
    if ! command -v $program >/dev/null; then
        echo "skipped: needs the program $program" >&2
        exit 77
    fi
done
cd "$scratch" || exit 1
mkdir -p tools/dev/checks tests crate/src
echo tools/old.py >tools/dev/checks/lint-exempt
echo 'import os' >tools/old.py
printf 'def untyped(x):\n    return x\n' >tests/untyped.py
expect 0 "1 files, clean" "$top/tools/dev/checks/lint" .

printf '#!/bin/sh\ncd somewhere\n' >tests/no_extension
echo 'import os' >tests/unused.py
cp tests/untyped.py tools/
printf '[package]\nname = "planted"\nversion = "0.0.0"\n' >crate/Cargo.toml
echo 'pub fn same(x: u8) -> bool { x == x }' >crate/src/lib.rs
touch tools/new.ts
echo 'const twice = 1;' | tee tools/one.js >tools/two.js
printf 'package main\nimport "fmt"\nfunc main() { fmt.Printf("%%d") }\n' >tools/new.go
rm tools/old.py
expect 1 "" "$top/tools/dev/checks/lint" .
for finding in "tests/no_extension line 2" "tests/unused.py:1:1: F401" "tools/untyped.py:1: error" \
    "clippy::eq_op" "gofmt has findings" "go vet has findings" "node has findings" \
    "tools/new.ts: no linter" "tools/old.py no longer exists"; do
    [[ $said == *"$finding"* ]] || fail "not reported: $finding"
done
finish
