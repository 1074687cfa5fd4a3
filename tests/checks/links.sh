#!/usr/bin/env bash
# The link checker accepts valid references and reports each kind of broken one.
# shellcheck source=/dev/null disable=SC2154,SC2016 # common.sh sets top and scratch
. "$(dirname "$0")/common.sh"
check=("$top/tools/dev/checks/links" "$scratch")
pages=docs # in a variable, so that the checker finds no mention of these pages in this script
mkdir "$scratch/$pages"
printf '%s\n' '# A `henge` page: one' '## Same' '## Same' '```' '# Comment' '[code](no.md)' '```' \
    '[a](#a-henge-page-one) [b](a.md#same-1) [c](https://example.org/no.md)' >"$scratch/$pages/a.md"
echo "/* See $pages/a.md#same. */" >"$scratch/a.h"
expect 0 "" "${check[@]}"

broken() { # FILE CONTENT MESSAGE
    printf '%b\n' "$2" >"$scratch/$1"
    expect 1 "$1: $3" "${check[@]}"
    rm "$scratch/$1"
}
broken b.md '[x](no.md)' "no.md: no such file"
broken b.md '| a |\n|---|\n| ![x](no.png) |' "no.png: no such file"
broken b.md '[x]\n\n[x]: no.md' "no.md: no such file"
broken b.md '<img src="no.png">' "no.png: no such file"
broken b.md '[x](..)' "..: leads outside"
broken b.md '[x](#no)' "#no: no such anchor"
broken "$pages/b.md" '[x](a.md#comment)' "a.md#comment: no such anchor"
broken b.c "puts(\"see $pages/no.md\");" "$pages/no.md: no such file"
broken b.h "/* $pages/a.md#no */" "$pages/a.md#no: no such anchor"
finish
