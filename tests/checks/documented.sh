#!/usr/bin/env bash
# documented.sh PREFIX: the commands that the manual names work with the tree installed in PREFIX. The
# guides are also run in full against that tree, by tests/integration.
# shellcheck source=/dev/null disable=SC2154 # common.sh sets top and scratch
. "$(dirname "$0")/common.sh"
prefix=$1
libdir=$(dirname "$(find "$prefix" -name libhenge.so)")
export PATH=$prefix/bin:$PATH LD_LIBRARY_PATH=$libdir PKG_CONFIG_PATH=$libdir/pkgconfig
pages=("$top/README.md" "$top"/docs/{,operating/,benchmarking/,replication/,internals/}*.md
    "$top"/replication/servers/*/README.md "$top"/bindings/*/README.md)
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

# Each installed file that the manual names, and each file that the deployment guide links to.
deploy=$top/replication/examples/kv/deploy/README.md
while read -r path; do
    [ -e "$prefix/$path" ] || [[ $path == *rocks* && ! -e $prefix/bin/henge-rocks ]] || fail "$path is not installed"
done < <(grep -ohE '\b(bin|share)/henge[A-Za-z0-9_./-]*[a-z]' "${pages[@]}" "$deploy"
    grep -oP '\]\(\K[a-z]+\.[a-z]+(?=\))' "$deploy" | sed 's|^|share/henge-kv/|')

# The deployment guide's steps, with a scratch directory for /etc and loopback for the machines.
expect 0 "" "$prefix/share/henge-kv/make-secrets" secrets 127.0.0.1
expect 2 "usage" "$prefix/share/henge-kv/enable-etcd-auth"
for samples in "$prefix"/share/henge-*; do
    server=${samples##*/}
    sed -E "s|/etc/$server|$PWD/secrets/kv|; s#/(var/lib|run)/$server#$PWD#; s/10\.0\.0\./127.0.0./g" \
        "$samples/$server.conf" "$samples/cluster.conf" >server.conf
    expect 0 "" "$server" --config server.conf --validate
done

# Each compile line, as it is written.
cp -r "$prefix/share/henge/examples" .
cp examples/embed.c program.c
grep -hE '^    cc ' "${pages[@]}" | sort -u >lines
while read -r line; do
    expect 0 "" sh -c "$line"
done <lines
expect 0 "is owned by embedded" ./a.out
finish
