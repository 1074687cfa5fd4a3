#!/usr/bin/env bash
# The list of health conditions agrees with the node's rules, the manual, the alert rules and the tests.
# test_conditions.c in replication/tests/unit/managed and replication/tests/unit/replica check the services' rules.
# shellcheck source=/dev/null disable=SC2034,SC2154 # common.sh sets top and scratch, and prints said
. "$(dirname "$0")/common.sh"
cd "$top" || exit 1

# Prints "name SEVERITY [R] [S]" for each row.
awk -F'[(), ]+' '/^    (NODE|SERVICE)\(/ {
    print $4, $5 (/UNREADY/ ? " R" : "") (/UNSTABLE/ ? " S" : "")
}' core/diagnostics/condition_list.h | sort >"$scratch/listed"
awk -F' *[|] *' '/^#/ { severity = "" }
    $2 == "Critical" || $2 == "Warning" { severity = toupper($2) }
    severity && $2 ~ /^`/ && $4 != "" {
        gsub("`", "", $2)
        print $2, severity ($3 == "" ? "" : " " $3)
    }' docs/reference/conditions.md | sort >"$scratch/documented"
[ -s "$scratch/listed" ] || fail "no conditions were found"
said=$(diff "$scratch/listed" "$scratch/documented") ||
    fail "condition_list.h (<) and docs/reference/conditions.md (>) differ"

said=$(
    {
        grep -rohE '\b[a-z_]+_holds\(const struct henge_node' core/health core/managed/health | sed 's/_holds.*//'
        grep -ohE '\bname(=|=~|!~)"[a-z_|]+"' packaging/prometheus/alerts.yml | cut -d'"' -f2 | tr '|' '\n'
    } | sort -u | grep -vxFf <(cut -d' ' -f1 "$scratch/listed")
) && fail "these have a rule or an alert, but no row in condition_list.h"

said=$(cut -d' ' -f1 "$scratch/listed" | grep -vxFf <(grep -rohwFf <(cut -d' ' -f1 "$scratch/listed") {,replication/}tests)) &&
    fail "no test names these conditions"
finish
