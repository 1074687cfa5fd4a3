#!/usr/bin/env bash
# Runs tools/demo with only the programs that a minimal Debian has after `tools/setup --demo`.
set -euo pipefail
top=$(cd "$(dirname "$0")/../.." && pwd)
command -v dpkg-query >/dev/null || exec "$top/tools/demo"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

fail() {
    echo "demo.sh: $*" >&2
    exit 1
}

mkdir "$work/bin"
{
    dpkg-query -W -f '${Essential} ${binary:Package}\n' | sed -n 's/^yes //p'
    "$top/tools/setup" --demo --list | grep -v '^lib'
} >"$work/packages"
# The programs may have been installed in another way.
xargs dpkg-query -L <"$work/packages" >"$work/files" 2>/dev/null || {
    "$top/tools/demo"
    exit
}
grep -E '^(/usr)?/bin/.' "$work/files" | xargs ln -sf -t "$work/bin"
# base-files depends on an awk, which is mawk by default.
ln -s "$(command -v mawk || command -v awk)" "$work/bin/awk"

export HENGE_KEY_FILE=missing.key # the demo must ignore the user's settings
PATH=$work/bin "$top/tools/demo" 2>&1 | tee "$work/output"
! grep 'not found' "$work/output" || fail "the demo runs a program that its setup does not install"

[ -z "${WITHOUT_REPLICATION:-}" ] || exit 0 # only the store needs redis-cli
rm "$work/bin/redis-cli"
! PATH=$work/bin "$top/tools/demo" >"$work/output" 2>&1 || fail "the demo passed without redis-cli"
head -n 1 "$work/output" | grep redis-cli || fail "the demo does not begin by naming a missing program"
