# shellcheck shell=bash
# Shared by the scripts that verify a Promela model. They exit with 77 if Spin is not installed.
# Tier: long.
if ! command -v spin >/dev/null; then
    echo "skipped: needs the program spin"
    exit 77
fi
failures=0

# compile_model FILE PATTERN: builds the verifier. Its output for a mutant must match the pattern.
compile_model() {
    model=$(cd "$(dirname "$0")" && pwd)/$1 violation=$2
    scratch=$(mktemp -d)
    trap 'rm -rf "$scratch"' EXIT
    cd "$scratch" || exit
    spin -a "$model"
    cc -O1 -w -DSAFETY -DNOREDUCE -o pan pan.c
}

# verify MUTANT BOUND=N...: the search is complete and finds nothing, or finds the mutant.
verify() {
    local mutant=$1 number=0 wanted='errors: 0$' output
    shift
    if [ "$mutant" != none ]; then
        number=$(awk -v name="$mutant" '$1 == "#define" && $2 == name { print $3 }' "$model")
        wanted=$violation
    fi
    output=$(env MUTANT="$number" "$@" ./pan -n -w22 2>&1) || true
    if ! grep -Eq "$wanted" <<<"$output" ||
        { [ "$mutant" = none ] && grep -Eq 'not completed|too small' <<<"$output"; }; then
        printf 'FAILED: mutant %s, %s\n%s\n' "$mutant" "$*" "$output"
        failures=$((failures + 1))
    elif [ "$mutant" = none ]; then
        echo "no violation in $(awk '/states, stored/ { print $1 }' <<<"$output") states: $*"
    else
        echo "counterexample for $mutant"
    fi
}
