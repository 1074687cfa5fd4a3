#!/usr/bin/env bash
# Plants include cycles and call cycles in a small tree: tools/dev/checks/cycles must name each.
# Tier: long.
. "$(dirname "$0")/common.sh"
check=$top/tools/dev/checks/cycles
mkdir -p "$scratch/tree"
cd "$scratch/tree"
mkdir -p base core services ring membership io admin tools replication/servers bench

expect 1 "no source file found" "$check" "$scratch/tree"
echo '#include "ring/b.h"' >ring/a.h
echo '#include "base/c.h"' >ring/b.h
echo '/* nothing */' >base/c.h
printf '#include "ring/a.h"\n#include "ring/b.h"\n' >ring/a.c
expect 0 "4 files, clean" "$check" "$scratch/tree"

echo '#include "ring/a.h"' >ring/b.c
expect 1 "files include each other: ring/a -> ring/b -> ring/a" "$check" "$scratch/tree"
rm ring/b.c

echo '#include "replication/servers/g.h"' >replication/servers/f.c
echo '#include "replication/servers/f.h"' >replication/servers/g.c
expect 1 "files include each other: replication/servers/f -> replication/servers/g -> replication/servers/f" "$check" "$scratch/tree"
rm replication/servers/[fg].c

echo '#include "io/e.h"' >ring/d.h
echo '#include "ring/b.h"' >io/e.h
expect 1 "folders include each other: io -> ring -> io" "$check" "$scratch/tree"
rm ring/d.h io/e.h

# plant FILE FUNCTION [CALLEE ...] compiles a file whose function calls the others. The
# declarations are local, so the includes show nothing.
planted=()
plant() {
    local file=$1 function=$2 callee
    shift 2
    mkdir -p "$(dirname "$file")" "build/$(dirname "$file")"
    {
        for callee in "$@"; do echo "int $callee(void);"; done
        echo "int $function(void) {"
        for callee in "$@"; do echo "$callee();"; done
        echo 'return 0; }'
    } >"$file"
    cc -c "$file" -o "build/$file.o"
    planted+=("{\"directory\": \"$PWD\", \"file\": \"$file\", \"command\": \"cc -o build/$file.o\"}")
    (IFS=, && echo "[${planted[*]}]") >build/compile_commands.json
}
check_calls() { "$check" --build build "$scratch/tree"; }

expect 1 "no object file found" check_calls
plant core/x.c x y
plant core/y.c y z
plant core/z.c z
expect 0 "3 objects, clean" check_calls

plant core/z.c z x
expect 0 "clean" "$check" "$scratch/tree"
expect 1 "files call each other: core/x.c -> core/y.c (y) -> core/z.c (z) -> core/x.c (x)" check_calls
rm core/z.c # its object file is left behind
expect 0 "2 objects, clean" check_calls

plant core/y.c y lower
plant base/lower.c lower
plant base/upward.c upward x
expect 1 "folders call each other: base -> core (x) -> base (lower)" check_calls
rm base/upward.c

# A program's entry point may call into a subfolder that uses the files next to it.
plant tools/main.c main command
plant tools/commands/command.c command helper
plant tools/helper.c helper
expect 0 "clean" check_calls
plant tools/helper.c helper main
expect 1 "files call each other: tools/commands/command.c" check_calls
plant tools/helper.c helper

# The files of a listed module may call each other, but no other file may join their cycle.
plant io/stream/stream_hub.c hub frames
plant io/stream/stream_frames.c frames hub
expect 0 "clean" check_calls
plant io/stream/stream_frames.c frames hub outsider
plant io/stream/outsider.c outsider hub
expect 1 "files call each other: io/stream/outsider.c -> io/stream/stream_hub.c (hub)" check_calls
finish
