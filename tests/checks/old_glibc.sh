#!/usr/bin/env bash
# old_glibc.sh BUILD: the library needs no function that was added after glibc 2.34, unless its caller
# has a fallback for that version.
# shellcheck source=/dev/null disable=SC2154 # common.sh sets top and scratch
. "$(dirname "$0")/common.sh"
cd "$top" || exit 1
printf '#include <features.h>\n#undef __GLIBC_MINOR__\n#define __GLIBC_MINOR__ 34\n' >"$scratch/glibc.h"

# Newer headers redirect strtol and scanf to __isoc23_*, which older headers do not.
nm -D --undefined-only "$1/libhenge.so" |
    awk -F'[ @]+' '$4 ~ /^GLIBC_2\./ && $3 !~ /^__isoc23_/ { split($4, v, "."); if (v[2] > 34) print $3 }' \
        >"$scratch/recent"
while read -r function; do
    mapfile -t callers < <(grep -rlw --include='*.c' --exclude-dir={.git,build,tests,tools,bench,servers,examples} "$function" .)
    [ "${#callers[@]}" -gt 0 ] || fail "libhenge.so needs $function, which glibc 2.34 lacks"
    for caller in "${callers[@]}"; do
        expect 0 "" gcc -std=c23 -D_GNU_SOURCE -Wall -Wextra -Werror -include "$scratch/glibc.h" -I. -Iinclude \
            -c "$caller" -o "$scratch/caller.o"
        [[ $(nm -u "$scratch/caller.o") != *" $function"* ]] || fail "$caller calls $function, which glibc 2.34 lacks"
    done
done <"$scratch/recent"
finish
