#!/usr/bin/env bash
# documented.sh PREFIX: the commands that the manual names work with the tree installed in PREFIX. The
# guides are also run in full against that tree, by tests/integration.
# shellcheck source=/dev/null disable=SC2154 # common.sh sets top and scratch
. "$(dirname "$0")/common.sh"
prefix=$1
libdir=$(dirname "$(find "$prefix" -name libhenge.so)")
export PATH=$prefix/bin:$PATH LD_LIBRARY_PATH=$libdir PKG_CONFIG_PATH=$libdir/pkgconfig
pages=("$top/README.md" "$top"/docs/*.md "$top"/examples/*/README.md "$top"/bindings/*/README.md)
cd "$scratch" || exit 1

# Each command that the manual quotes, and each benchmark that the program lists. protocol.md
# quotes key derivation labels that begin with "henge".
{
    grep --exclude=protocol.md -ohE '`henge (bench [a-z_]+|[a-z][a-z-]*)' "${pages[@]}" | cut -d' ' -f2-
    henge bench --help | sed -n 's/^  \([a-z_]\+\)  .*/bench \1/p'
} | sort -u | grep -vx help >commands
grep -qx 'bench sessions' commands || fail "no benchmarks were found"
while read -ra words; do
    expect 0 "" henge "${words[@]}" --help
done <commands
expect 0 "sessions" henge bench sessions --members 10

# Each compile line, as it is written.
cp -r "$top/examples" .
cp examples/embed.c program.c
grep -hE '^    cc ' "${pages[@]}" | sort -u >lines
while read -r line; do
    expect 0 "" sh -c "$line"
done <lines
expect 0 "is owned by embedded" ./a.out
finish
