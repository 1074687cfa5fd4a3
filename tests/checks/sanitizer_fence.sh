#!/usr/bin/env bash
# The fence of base/sanitizer.h compiles under ThreadSanitizer for every supported processor.
# shellcheck source=/dev/null disable=SC2154 # common.sh sets top and scratch
. "$(dirname "$0")/common.sh"
command -v clang-22 >/dev/null || { echo "skipped: needs the program clang-22" >&2; exit 77; }
cd "$scratch" || exit 1
printf '%s\n' '#include "base/sanitizer.h"' 'void fence(void) { SANITIZER_FENCE(); }' >fence.c

for target in x86_64 aarch64; do
    expect 0 "" clang-22 -std=c23 --target=$target-linux-gnu -ffreestanding -fsanitize=thread -Werror \
        -I"$top" -c fence.c
    expect 0 "__tsan_atomic_thread_fence" nm fence.o
done
finish
