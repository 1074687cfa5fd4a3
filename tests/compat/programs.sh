#!/usr/bin/env bash
# tests/compat/programs.sh BUILD COMMIT: programs, scripts and config files of that release work with
# this version unchanged.
#
#   library   exports the same symbols, and public types have the same layout in memory
#   limits    old_limits.c, compiled against the released headers, runs with this libhenge.so.
#             applications.py does the same for the release's examples.
#   state     the transfers' state file opens after an upgrade, and after a refused one
#   commands  accept every command and flag of the release
#   settings  of the servers, and metrics, are all still in the generated reference
#   config    a file with all settings gives the same values
#
# Exit codes: 0 passed, 77 the repository has no history, 1 something is incompatible.
set -euo pipefail
top=$(cd "$(dirname "$0")/../.." && pwd)
build=$(cd "$1" && pwd)
released=$("$top/tests/compat/released" "$build" "$2")
commit=${released##*-}
old=$released/source old_build=$released/build
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
export LC_ALL=C
failures=0

fail() {
    echo "FAILED: $1"
    failures=$((failures + 1))
}
# missing WHAT BEFORE NOW: each line of the file BEFORE that the file NOW lacks is a failure.
missing() {
    local line
    while IFS= read -r line; do
        fail "$1: $line"
    done < <(comm -23 <(sort -u "$2") <(sort -u "$3"))
}

# --- library ---
exported() { nm -D --defined-only "$1" | awk '{ print $NF }'; }
for library in $(find "$old_build" -name 'libhenge-*.so' -printf '%P\n') libhenge.so; do
    [ -n "$(exported "$old_build/$library")" ] || fail "$library exports nothing"
    missing "no longer exported" <(exported "$old_build/$library") <(exported "$build/$library")
done

# types INCLUDE-DIRECTORY: prints "henge_address.port 16", "henge_address 20", "HENGE_OK 0" and so on from
# the debug information. Leaves out what may grow: the number of values of an enum, and the size of structs
# that have a size_bytes. Unused fields may be put to use.
types() {
    printf '#include "%s"\n' "$1"/henge/*.h |
        cc -std=c11 -D_GNU_SOURCE -g -fno-eliminate-unused-debug-types -I "$1" -x c -c -o "$scratch/types.o" -
    objdump --dwarf=info "$scratch/types.o" | awk '
        function close_type() {
            if (type ~ /^henge_/ && size != "" && !grows) print type, size
            type = size = ""
            grows = 0
        }
        function close_item() {
            if (tag == "structure") type = name
            if (tag == "member" && type ~ /^henge_/) {
                if (name !~ /^unused/) print type "." name, place
                if (name == "size_bytes") grows = 1
            }
            if (tag == "enumerator" && name ~ /^HENGE_/ && name !~ /_COUNT$|^HENGE_EVENTS_ALL$/)
                print name, value
            tag = name = value = ""
            place = 0
        }
        /Abbrev Number/ {
            close_item()
            tag = $0
            sub(/.*DW_TAG_/, "", tag)
            sub(/(_type)?\)$/, "", tag)
            if (tag == "structure") close_type()
        }
        /DW_AT_name/ { name = $NF }
        /DW_AT_byte_size/ && tag == "structure" { size = $NF }
        /DW_AT_data_member_location/ { place = $NF }
        /DW_AT_const_value/ { value = $NF }
        END { close_item(); close_type() }'
}
types "$top/include" >"$scratch/types.new"
types "$old/include" >"$scratch/types.old"
grep -qx 'henge_address.port 16' "$scratch/types.old" || fail "the debug information is not understood"
missing "a public type or value has changed, was" "$scratch/types.old" "$scratch/types.new"

# --- limits ---
# compile PROGRAM INCLUDE-DIRECTORY LIBRARY-DIRECTORY SOURCES...
compile() {
    local program=$1 include=$2 library=$3
    shift 3
    cc -std=c11 -w -D_GNU_SOURCE -I "$include" "$@" -o "$program" -L "$library" -lhenge
}

# limits BUFFER-BYTES METADATA-BYTES: what the release's headers promised.
limits() {
    compile "$scratch/limits" "$old/include" "$old_build" "$top/tests/compat/old_limits.c"
    LD_LIBRARY_PATH=$old_build "$scratch/limits" "$1" "$2" >"$scratch/metrics.old" ||
        fail "the release does not have the limits $1 and $2"
    "$scratch/limits" "$1" "$2" >"$scratch/metrics.new" || fail "a limit is tighter"
    missing "$1 bytes no longer hold a metric" "$scratch/metrics.old" "$scratch/metrics.new"
}

export LD_LIBRARY_PATH=$build
limits $((64 * 1024)) 870
unset LD_LIBRARY_PATH

# --- state ---
# Each release reads what the other has left, with and without has_quorum_writes.
state() {
    compile "$scratch/state.old" "$old/include" "$old_build" "$top/tests/compat/old_state.c"
    compile "$scratch/state.new" "$top/include" "$build" "$top/tests/compat/old_state.c"
    mkdir "$scratch/state"
    LD_LIBRARY_PATH=$old_build "$scratch/state.old" write "$scratch/state" &&
        LD_LIBRARY_PATH=$build "$scratch/state.new" declare "$scratch/state" &&
        LD_LIBRARY_PATH=$old_build "$scratch/state.old" read "$scratch/state" &&
        LD_LIBRARY_PATH=$build "$scratch/state.new" read "$scratch/state" &&
        ! compgen -G "$scratch/state/*.store-*.unused"
}
state || fail "the transfers' state file does not survive"

# --- commands ---
# flags COMMAND...: one per line, out of its --usage.
flags() { "$@" --usage | grep -oE -- '--[a-z][a-z-]*(\[?=[A-Z]+\]?)?|-[a-zA-Z] [A-Z]+' || true; }
# documented SOURCE: the commands and flags in its generated manual.
documented() {
    awk '/^##/ { verb = $2 == "henge" ? $3 " " $4 : "" }
        verb != "" && /^###/ { print verb }
        verb != "" && /^\| `-/ && match($0, /--[a-z-]+/) { print verb, substr($0, RSTART, RLENGTH) }' \
        "$1/docs/reference/commands.md"
}
documented "$old" | grep -x 'topology recover --lost' >/dev/null || fail "the manual is not understood"
missing "henge lacks" <(documented "$old") <(documented "$top")
missing "henged lacks" <(flags "$old_build/tools/henged") <(flags "$build/tools/henged")

# --- settings and metrics ---
# names PAGE: the first column of a generated reference's tables.
names() { awk -F '`' '/^\| `/ { print $2 }' "$1"; }
for page in docs/reference/{servers,metrics}.md; do
    [ -n "$(names "$old/$page")" ] || fail "$page is not understood"
    missing "$page lacks" <(names "$old/$page") <(names "$top/$page")
done

# --- config ---
"$old_build/tools/henge" keygen >"$scratch/key"
chmod 600 "$scratch/key"
"$old_build/tools/henged" --print-config --preset wan --name a.b-c --bind 127.0.0.2:7001 \
    --advertise 127.0.0.3:7002 --join one:1,two.example:2 --role storage --region r --zone z \
    --meta shard=7 --meta disk=nvme --weight 3 --vnodes 50 --data-dir "$scratch" --label here \
    --key-file "$scratch/key" --transport epoll --threads 2 --affinity none --nodes-max 2 \
    --members-max 100 --readers-max 9 --receive-buffers 128 --live-views-max 3 --random-seed 4 \
    --profile henge --probe-period-ms 700 --probe-timeout-min-ms 60 --probe-timeout-max-ms 300 \
    --probe-indirect 2 --suspicion-max-factor 5 --gossip-fanout 3 --gossip-tick-ms 90 \
    --gossip-window-ms 4 --gossip-packets-per-s 77 --gossip-burst 11 --datagram-bytes 1300 \
    --tombstone-hours 5 --dead-shown-s 60 --ring-removal-delay-ms 10 --ring-rejoin-hold-ms 20 \
    --ring-roles storage --ring-token-choices 4 --publish-window-ms 30 --publish-window-max-ms 300 \
    >"$scratch/old.conf" || fail "the released henged prints no config"
"$build/tools/henged" --config "$scratch/old.conf" --print-config >"$scratch/new.conf" 2>&1 ||
    fail "a config file of the released version is refused: $(cat "$scratch/new.conf")"
grep -E '^[a-z_.]+ = ' "$scratch/old.conf" >"$scratch/old.values"
missing "the value of a config file is lost" "$scratch/old.values" "$scratch/new.conf"

if [ "$failures" -ne 0 ]; then
    echo "$failures things of $commit do not work as they did"
    exit 1
fi
echo "passed"
