# shellcheck shell=bash
# tools/common.sh: functions that tools/setup, tools/demo and tools/test share.

# require_programs PROGRAM...: exits with 1, naming those that are not on PATH.
require_programs() {
    local program missing=
    for program in "$@"; do
        command -v "$program" >/dev/null || missing+=" $program"
    done
    if [ -n "$missing" ]; then
        echo "$0: cannot find these programs; install them or add them to PATH:$missing" >&2
        exit 1
    fi
}

# The manual has users export settings. Throwaway clusters must not inherit those, because they would
# join the user's cluster or write to its topology store.
forget_settings() {
    local name
    for name in "${!HENGE_@}" "${!KV_@}"; do
        [[ $name == HENGE_DEMO_* || $name == HENGE_TEST_* ]] || unset "$name"
    done
}

# Shows the latest line of its input: in place on a terminal, and otherwise every ten seconds.
show_progress() {
    local line shown=$SECONDS
    while IFS= read -r line; do
        if [ -t 1 ]; then
            printf '\r\033[K   %.75s' "$line"
        elif [ $((SECONDS - shown)) -ge 10 ]; then
            printf '   %.100s\n' "${line%%$'\r'*}"
            shown=$SECONDS
        fi
    done
    [ ! -t 1 ] || printf '\r\033[K'
}

# with_progress LOG COMMAND...: writes the command's output to LOG, and returns its exit code.
with_progress() {
    "${@:2}" 2>&1 | tee "$1" | show_progress
    return "${PIPESTATUS[0]}"
}

# configure_build PRESET [CMAKE_ARGUMENT...]: configures build/PRESET, and shows what that build will
# lack (see henge_notice in cmake/options.cmake). On failure, prints the end of the log and returns 1.
configure_build() {
    local log=build/$1/configure.log
    mkdir -p "build/$1"
    if ! with_progress "$log" cmake --preset "$@"; then
        tail -n 30 "$log" >&2
        echo "$0: cannot configure preset $1 (full log in $log)" >&2
        return 1
    fi
    grep '^[*][*][*] ' "$log" || true
}
