#!/usr/bin/env bash
# Lints the installed man pages, and runs the commands in their EXAMPLES sections with page.py.
# Exit codes: 0 passed, 1 failed, 77 namespaces are not available.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
man=${HENGE_INSTALLED_BIN:?}/../share/man
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

pages=(man1/henge.1 man5/henged.conf.5 man8/henged.8)
[ -n "${WITHOUT_REPLICATION:-}" ] || pages+=(man8/henge-kv.8)
for page in "${pages[@]}"; do
    name=${page#*/}
    zcat "$man/$page.gz" >"$work/$name"
    # The date check would fail on a machine whose clock is behind.
    if mandoc -T lint "$work/$name" | grep -v 'date in the future' | grep .; then
        exit 1
    fi
    mandoc -T ascii "$work/$name" | grep -F "$("$HENGE_INSTALLED_BIN/henge" --version)"
    # shellcheck disable=SC2016 # Markdown fences
    sed -n '/^\.SH EXAMPLES/,/^\.SH SEE/{/^\.EX/,/^\.EE/p}' "$work/$name" |
        sed -e 's/^\.EX/```sh/; s/^\.EE/```/' -e 's/\\-/-/g' -e "s/\\\\(aq/'/g" -e 's/\\e/\\/g' \
            >"$work/$name.md"
    grep -q '^henge' "$work/$name.md"
    "$here/page.py" "$work/$name.md"
done
