#!/usr/bin/env bash
# without_replication.sh BUILD: with HENGE_REPLICATION=OFF, the libraries build and install by themselves.
# They and the programs explain what they cannot do, and route in a cluster of BUILD's daemons, both in
# gossip mode and under a managed topology. tools/dev/runtime-alone tests everything else in such a build.
# To save time, most objects are taken from $REUSED_BUILD if that is set.
# shellcheck source=/dev/null disable=SC2154 # common.sh sets top and scratch
. "$(dirname "$0")/common.sh"
tools=$(realpath "$1")/tools
[ -z "${REUSED_BUILD:-}" ] || export CMAKE_C_COMPILER_LAUNCHER=$top/tests/checks/reuse_object.sh
cd "$scratch" || exit 1
children=()
trap 'kill "${children[@]}" 2>/dev/null || true; wait; rm -rf "$scratch"' EXIT

# eventually TEXT COMMAND...: repeats the command until it succeeds and prints TEXT.
eventually() {
    local deadline=$((SECONDS + 60))
    until said=$("${@:2}" 2>&1) && [[ $said == *"$1"* ]]; do
        if [ $SECONDS -ge $deadline ]; then
            fail "'$1' is not said by: ${*:2}"
            finish
        fi
        sleep 0.1
    done
}
ask() { "$tools/henge" "$@" --control "$scratch/control"; }
keys_of_full() { HENGE_JOIN=$seed "$@" ./embed | grep -c 'is owned by full'; }

# The programs are left out if one of their libraries is missing.
cat >pkg-config <<'END'
#!/bin/sh
case $* in *jemalloc*) exit 1 ;; esac
exec pkg-config "$@"
END
chmod +x pkg-config
expect 0 "building only the library" cmake -S "$top" -B build -G Ninja -DHENGE_REPLICATION=OFF \
    -DHENGE_ADMIN=ON -DPKG_CONFIG_EXECUTABLE="$PWD/pkg-config" \
    -DCMAKE_INSTALL_LIBDIR=lib -DCMAKE_C_FLAGS="-Wall -Wextra -Wconversion -Werror"
expect 1 "" grep -iE '^[a-z_]*(curl|criterion)' build/CMakeCache.txt
expect 1 "" grep -E "\"file\": \"$top/(replication|tools)/" build/compile_commands.json
expect 0 "" cmake --build build --parallel 2
expect 0 "" cmake --install build --prefix prefix
expect 1 "" grep -r henge-stores prefix/lib/pkgconfig prefix/lib/cmake
for function in henge_messenger_create henge_transfers_create; do
    expect 0 " T $function" nm -D prefix/lib/libhenge.so
done
read -ra flags < <(PKG_CONFIG_PATH=prefix/lib/pkgconfig pkg-config --cflags --libs henge)
cat >logs.c <<'END'
#include <henge/henge.h>

int main(void) {
    struct henge_log log = {sizeof(log), NULL, HENGE_LOG_WARN, henge_log_to_stderr};
    struct henge_runtime_options options = {.size_bytes = sizeof(options), .log = &log};
    struct henge_config config;
    struct henge_node *node;
    henge_config_init(&config, HENGE_PRESET_LOCAL);
    if (henge_config_load_environment(&config, NULL, 0) != HENGE_OK ||
        henge_open(&config, &options, 0, &node, NULL, 0) != HENGE_OK) {
        return 1;
    }
    henge_close(node, 0);
    return 0;
}
END
for source in "$top"/examples/{embed,watch}.c logs.c; do
    expect 0 "" cc "$source" "${flags[@]}" -Wl,-rpath,"$PWD/prefix/lib" -o "$(basename "$source" .c)"
done
expect 0 "" cc -DWITHOUT_ADMIN "$top"/examples/quorum/*.c "${flags[@]}" -llmdb -lmicrohttpd -pthread -o quorum-store
read -ra flags < <(PKG_CONFIG_PATH=prefix/lib/pkgconfig pkg-config --cflags --libs henge-admin)
expect 0 "" cc "$top"/examples/quorum/*.c "${flags[@]}" -llmdb -lmicrohttpd -pthread -o quorum-store

expect 0 "" cmake -S "$top" -B programs -G Ninja -DHENGE_REPLICATION=OFF -DHENGE_TESTS=OFF
expect 0 "" cmake --build programs --parallel 2 --target henge henged henge_sim
lean=$PWD/programs/tools
absent="was built without the managed topology and replication"
for command in load "topology show" "topology init" "bench store"; do
    read -ra words <<<"$command"
    expect 1 "'henge $command' is not available, because henge $absent" "$lean/henge" "${words[@]}"
done
expect 2 "stores: henge $absent" "$lean/henge-sim" --scenario managed
expect 2 "topology.store: henge $absent" "$lean/henged" --insecure --topology-store none --validate

for store in none "file://$PWD/topology"; do
    expect 1 "topology.store: henge was built without" env HENGE_TOPOLOGY_STORE="$store" ./embed
done
expect 0 "topology.out_after_s is ignored" env HENGE_NAME=a HENGE_BIND=127.0.0.1:0 HENGE_INSECURE=yes \
    HENGE_TOPOLOGY_OUT_AFTER_S=60 HENGE_TOPOLOGY_INIT_MEMBERS=3 HENGE_TOPOLOGY_REPLICAS=2 \
    HENGE_TOPOLOGY_STALL_MS=5000 ./logs
[[ $said != *ignored*ignored* ]] || fail "a default, or a setting that the runtime reads, is reported as ignored"

mkdir data
"$tools/henged" --name full --bind 127.0.0.1:0 --insecure --preset local --control "$scratch/control" \
    --data-dir data --topology-store "file://$PWD/topology" --topology-replicas 1 2>henged.log &
children+=($!)
eventually 127.0.0.1: ask members
seed=$(grep -om1 '127[.]0[.]0[.]1:[0-9]*' <<<"$said")
eventually 3 keys_of_full env HENGE_WEIGHT=0
eventually "is owned by owner" env HENGE_JOIN="$seed" HENGE_NAME=owner HENGE_WEIGHT=50 ./embed

"$lean/henged" --name lean --bind 127.0.0.1:0 --insecure --preset local --control "$scratch/lean" \
    --weight 0 --join "$seed" 2>lean.log &
children+=($!)
eventually full "$lean/henge" members --control "$scratch/lean"
eventually '"is_safe": true' "$lean/henge" topology ok-to-stop lean --json --control "$scratch/lean"

# A member without the features of a topology would block both of these changes.
./watch "$seed" >watch.log 2>&1 &
children+=($!)
eventually watcher ask members
eventually "" ask topology init
eventually "" ask topology partition

# The node now routes by the topology, so its weight no longer gives it any keys.
eventually 3 keys_of_full env HENGE_NAME=heavy HENGE_WEIGHT=50

# The daemon routes too, but must not answer questions about the topology as if in gossip mode.
eventually "is full, with fencing token" "$lean/henge" lookup key --control "$scratch/lean"
for command in load "topology show" "topology ok-to-stop lean" "wait --stable" "wait --drained full" \
    status ring "explain full" "explain --key key"; do
    read -ra words <<<"$command"
    expect 1 "lean cannot answer this, because its henge $absent" \
        "$tools/henge" "${words[@]}" --control "$scratch/lean"
done
expect 3 "HENGE UNKNOWN - lean cannot answer this" "$tools/henge" check --control "$scratch/lean"
expect 0 "The ring is that of epoch" "$lean/henge" ring --save saved.ring --control "$scratch/lean"
[[ $said != *WEIGHT* ]] || fail "a daemon that cannot read the roster shows the members' weights"
expect 0 alive "$lean/henge" wait --alive 2 --control "$scratch/lean"
finish
