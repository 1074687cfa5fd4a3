#!/usr/bin/env bash
# Plants a bug for clang-tidy and one for cppcheck in a copy of the tree: each must be found.
# Tier: long.
. "$(dirname "$0")/common.sh"
for program in clang-22 clang-tidy-22 cppcheck; do
    if ! command -v $program >/dev/null; then
        echo "skipped: needs the program $program" >&2
        exit 77
    fi
done
copy_tree "$scratch/tree"
cd "$scratch/tree"

cat >ring/planted.c <<'END'
#include <stdlib.h>
int planted(int which);
int planted(int which) {
    int *cell = malloc(sizeof(*cell));
    if (cell == NULL || which > 3) {
        return 0;
    }
    *cell = which;
    free(cell);
    return *cell;
}
END
expect 1 "ring/planted.c:10" tools/dev/checks/static --tidy base/clock.c ring/planted.c
cat >ring/planted.c <<'END'
#include <stdarg.h>
int planted(int which, ...);
int planted(int which, ...) {
    va_list arguments;
    va_start(arguments, which);
    return va_arg(arguments, int);
}
END
expect 1 "security.VAList" tools/dev/checks/static --tidy base/clock.c ring/planted.c
cat >ring/planted.c <<'END'
int planted(int which);
int planted(int which) {
    int cells[4] = {0, 1, 2, 3};
    return which == 7 ? cells[which] : 0;
}
END
expect 1 "ring/planted.c:4: " tools/dev/checks/static --cppcheck ring/planted.c
expect 0 "clean" tools/dev/checks/static --cppcheck base/clock.c
expect 0 "clean" tools/dev/checks/static --tidy base/clock.c

# Without names: all files that are there, and none that a build would have to write first.
mkdir "$scratch/stub"
printf '#!/bin/sh\nfor file in "$@"; do case $file in *.c) test -f "$file" || exit 1;; esac; done\n' >"$scratch/stub/clang-tidy-22"
chmod +x "$scratch/stub/clang-tidy-22"
expect 0 "clean" env PATH="$scratch/stub:$PATH" tools/dev/checks/static --tidy

# A new test is checked without being registered anywhere; an exempt one is not.
cp ring/planted.c tests/unit/test_planted.c
printf '#!/bin/sh\nfor file in "$@"; do echo "checked $file"; done\nexit 1\n' >"$scratch/stub/clang-tidy-22"
expect 1 "checked tests/unit/test_planted.c" env PATH="$scratch/stub:$PATH" tools/dev/checks/static --tidy
! grep -qF "checked $(grep -m1 '^tests/.*[.]c$' tools/dev/checks/lint-exempt)" <<<"$said" || fail "an exempt test is checked"
finish
