#!/usr/bin/env bash
# Compiles the C blocks of the README, and checks that the commands and paths in the manual exist.
# code_blocks/check.py covers the blocks of the other pages.
. "$(dirname "$0")/common.sh"
cd "$top"
pages=(README.md docs/{,operating/,benchmarking/,replication/,internals/}*.md)
{
    echo '#include <henge/henge.h>'
    awk '/^```c$/ { on = 1; next } /^```$/ { on = 0 } on' README.md
} >"$scratch/readme.c"
expect 0 "" gcc -std=c11 -Wall -Wextra -Wpedantic -Wconversion -Wshadow -Werror -I include \
    -fsyntax-only "$scratch/readme.c"
grep -q henge_view_locate "$scratch/readme.c" || fail "the README has no C block"

# The README's own commands are run by the test `demo` and by .ci/run.
untested=$(awk '/^```sh$/ { on = 1; next } /^```$/ { on = 0 } on' README.md | grep -vE '^\./tools/(demo|test) +#') &&
    fail "no test runs these commands of the README: $untested"

# Paths in backquotes or behind ./ in the README and the docs.
for path in $(grep -ohP '((?<!\.)\./|`)(admin|tools|docs|replication|examples|tests|cmake|base|core|services|io|ring|membership|bench|include)/[A-Za-z0-9_./*-]*' \
    "${pages[@]}" | sed -e 's/^`//' -e 's|^\./||' -e 's|[./]*$||' | sort -u); do
    compgen -G "$path" >/dev/null || fail "README or docs name $path, which is not there"
done

# The index lists every page.
for page in docs/*.md docs/*/*.md; do
    [ "$page" = docs/README.md ] || grep -qF "](${page#docs/})" docs/README.md ||
        fail "docs/README.md does not list $page"
done

# The manual names the version that it describes.
version=$(sed -n 's/^version = "\([0-9]*\.[0-9]*\)\..*/\1/p' bindings/python/pyproject.toml)
grep -qF "describes henge $version," docs/README.md || fail "docs/README.md does not describe $version"
grep -qF "find_package(henge $version)" docs/building.md || fail "docs/building.md does not ask for $version"

# A command of the manual stands in a block that tests/integration/page.py types.
untyped=$(awk '/^```(sh|mermaid)$/ { on = 1 } /^```$/ { on = 0 } !on { print FILENAME ":" FNR ":" $0 }' "${pages[@]}" |
    grep -E '^[^:]*:[0-9]*:    henged? ') && fail "no test types these: $untyped"

for name in $(grep -oE '`[a-z0-9]+(_[a-z0-9]+){2,}`' SECURITY.md | tr -d '`'); do
    grep -rqw "$name" tests replication/tests || fail "SECURITY.md names the test $name, which is not there"
done
finish
