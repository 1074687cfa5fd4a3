#!/usr/bin/env bash
# tools/dev/checks/test-files on a small project, with each way in which a file can drop out of CI.
# shellcheck source=/dev/null disable=SC2154 # common.sh sets top and scratch
. "$(dirname "$0")/common.sh"
cd "$scratch" || exit
mkdir -p tests/other replication/tests
cp -r "$top/cmake" .
cat >CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 4.4)
project(planted LANGUAGES C)
set(HENGE_SANITIZE "")
include(cmake/tests.cmake)
henge_sim_test(variant TIER ci SOURCES tests/test_shared.c)
henge_sim_test(whole TIER long SOURCES tests/test_shared.c tests/test_long.c)
henge_sim_test(mutant TIER ci SOURCES tests/test_filtered.c ARGUMENTS --filter one/case)
henge_integration_test(script TIER quick SCRIPT tests/first.sh)
END
printf '%s\n' '# See mentioned.sh.' 'python3 second.py' >tests/first.sh
echo 'import third' >tests/second.py
unrun=(tests/test_{long,filtered,unlisted}.c tests/mentioned.sh tests/other/third.py
    replication/tests/test_unlisted.c)
touch tests/test_shared.c tests/third.py "${unrun[@]}"
expect 0 "" cmake -G Ninja -B build

for file in "${unrun[@]}"; do
    expect 1 "$file: CI does not run this file" "$top/tools/dev/checks/test-files" build .
    echo "Tier:" "long" >"$file"
done
expect 0 "CI runs 4 test files, and 6 are marked as long" "$top/tools/dev/checks/test-files" build .
finish
