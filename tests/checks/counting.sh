#!/usr/bin/env bash
# tools/test on a small project with passing, failing, crashing and skipped tests: the counts, the
# last line and the exit codes must be right.
. "$(dirname "$0")/common.sh"
mkdir -p "$scratch/tree/tools/dev"
cp -r "$top/cmake" "$top/CMakePresets.json" "$scratch/tree/"
cp "$top"/tools/{test,setup,common.sh} "$scratch/tree/tools/"
cp "$top/tools/dev/test-summary" "$scratch/tree/tools/dev/"
cd "$scratch/tree"
unset CI
cat >CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 4.4)
project(planted VERSION 0.1.0 LANGUAGES C)
include(cmake/options.cmake)
include(cmake/tests.cmake)
henge_unit_test(test_good TIER quick SOURCES good.c)
henge_unit_test(test_crash TIER quick SOURCES crash.c)
henge_unit_test(test_empty TIER quick SOURCES empty.c)
henge_unit_test(test_leak TIER quick SOURCES leak.c)
henge_unit_test(test_parameters TIER quick SOURCES parameters.c)
foreach(code 0 3 77)
    henge_stress_test(stress_${code} TIER quick SOURCES exit.c)
    target_compile_definitions(stress_${code} PRIVATE CODE=${code})
endforeach()
henge_integration_test(integration_script TIER quick SCRIPT script.sh)
END
printf '#include <criterion/criterion.h>\nTest(a, b) {}\nTest(a, c) {}\n' >good.c
printf '#include <criterion/criterion.h>\n#include <stdlib.h>\n%s\n' \
    'Test(a, b) {} Test(a, c) { abort(); } Test(a, d) { cr_assert(0); }' >crash.c
printf '#include <criterion/criterion.h>\n' >empty.c
cat >leak.c <<'END'
#include <criterion/criterion.h>
#include <stdlib.h>
Test(a, b) {
    char *volatile cell = malloc(48);
    cell[0] = 1;
    cell = NULL;
}
END
cat >parameters.c <<'END'
#include <criterion/criterion.h>
#include <criterion/parameterized.h>
ParameterizedTestParameters(a, b) {
    static int values[] = {1, 2};
    return cr_make_param_array(int, values, 2);
}
ParameterizedTest(int *value, a, b) {
    cr_assert(*value > 0);
}
END
printf 'int main(void) {\n    return CODE;\n}\n' >exit.c
printf '#!/bin/sh\ntest -n "$HENGE_BIN"\n' >script.sh
chmod +x script.sh

last_line() { # TEXT: of the last command
    [ "$(printf '%s\n' "$said" | tail -n 1)" = "$1" ] || fail "the last line is not '$1'"
}
# 2 of good, 1 of crash, 1 of leak, 2 of parameters, stress_0, script; against 2 of crash, the empty
# program, stress_3.
expect 1 "skipped, gives no reason: stress_77" tools/test --no-setup
last_line "8 passed, 4 failed"
expect 1 "the last lines of test_crash:" tools/test --no-setup --label unit
last_line "6 passed, 3 failed"
expect 0 "test_good" tools/test --no-setup --filter test_good
last_line "2 passed, 0 failed"
expect 0 "integration_script" tools/test --no-setup --label integration
last_line "1 passed, 0 failed"
expect 2 "no test ran" tools/test --no-setup --filter no_such_test
expect 2 "unknown label" tools/test --no-setup --label everything
expect 1 "cannot configure preset nowhere" tools/test --no-setup --preset nowhere
expect 1 "a sanitizer complained" tools/test --no-setup --preset asan --label unit --filter test_leak
last_line "1 passed, 1 failed"
expect 0 "test_parameters" tools/test --no-setup --preset asan --label unit --filter test_parameters
last_line "2 passed, 0 failed"
# A fake unshare decides whether the machine has namespaces. It never gives a test its own network.
mkdir "$scratch/bin"
printf '#!/bin/sh\ncase $* in *true) exit "$FORBIDDEN" ;; *) exit 1 ;; esac\n' >"$scratch/bin/unshare"
chmod +x "$scratch/bin/unshare"
printf '%s\n' 'Test(a, d) { cr_skip_test("needs namespaces"); }' >>good.c
printf '#!/bin/sh\necho "$SAYS"\nexit "${CODE:-0}"\n' >script.sh
skipping() { env PATH="$scratch/bin:$PATH" CI=true "$@" tools/test --no-setup --filter 'test_good|script'; }
expect 1 "CI allows a skip only" skipping FORBIDDEN=0 SAYS="skipped: needs the program sh" CODE=77
last_line "2 passed, 2 failed"
expect 0 "skipped, needs namespaces: integration_script (mounts), test_good (1 of its cases)" \
    skipping FORBIDDEN=1 SAYS="skipped mounts: needs namespaces"
expect 1 "skipped, needs luck: integration_script" skipping FORBIDDEN=1 SAYS="skipped: needs luck" CODE=77
expect 0 "skipped, needs namespaces: test_good" skipping CI= FORBIDDEN=0
expect 0 RESOURCE_LOCK ctest --test-dir build/release --show-only=json-v1 -R integration_script
# Each test runs in exactly one tier, and the summary counts those of the other tiers.
cp "$top/tests/support/tier.h" .
mkdir base && cp "$top/base/sanitizer.h" base/
printf '%s\n' '#include "tier.h"' '#include <criterion/criterion.h>' 'Test(a, b) {}' \
    'Test(a, c, TIER_CI) {} Test(a, d, TIER_CI) {} Test(a, e, TIER_LONG) { cr_assert(0); }' >tiers.c
cat >>CMakeLists.txt <<'END'
henge_unit_test(tiers_quick TIER quick SOURCES tiers.c)
henge_unit_test(tiers_ci TIER ci SOURCES tiers.c)
henge_sim_test(tiers_long TIER long PROGRAM stress_0)
END
tiers() { CI=true tools/test --no-setup --filter tiers_ "$@"; }
expect 0 "tier ci has 1 more test programs and 2 more cases" tiers --tier quick
last_line "1 passed, 0 failed"
[ ! -e build/release/tiers_ci ] || fail "the quick tier built a program of another tier"
expect 0 "tier long has 1 more test programs and 2 more cases" tiers --tier ci
last_line "5 passed, 0 failed"
expect 1 "7 passed, 2 failed" tiers --long
expect 2 "unknown tier" tiers --tier quick,slow
echo 'henge_sim_test(without_tier PROGRAM stress_0)' >>CMakeLists.txt
expect 1 "without_tier needs TIER" tiers
sed -i '$d' CMakeLists.txt
printf 'int main(void) {\n    return;\n}\n' >exit.c
expect 1 "the build failed" env CI=true tools/test --no-setup
finish
