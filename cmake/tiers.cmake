# A test's tier says who runs it. Each tier is run together with those above it.
#
#   quick   ./tools/test, on a user's first visit. The test takes a few seconds of CPU at most, and
#           needs only what `tools/setup --quick-tests` installs. Building counts too, so it must not
#           be the only user of an expensive target such as henge_sim, which is linked with LTO.
#   ci      .ci/run, for every change. This is the right tier for most other tests.
#   long    tools/dev/long-tests, before a release. A file that only such tests use must say
#           "Tier: long", or tools/dev/checks/test-files fails.
#
# A single Criterion case can have a later tier than its program: see tests/support/tier.h.
set(HENGE_TIERS quick ci long)

option(HENGE_LONG_TESTS "run four times the seeds, and build henge from scratch as a dependency" OFF)

# The target TIER_KIND_tests builds the programs that such tests name in their commands. Add any
# other program that a test of the later tiers needs to KIND_tests.
foreach(kind unit stress sim integration example check)
    add_custom_target(${kind}_tests)
    foreach(tier IN LISTS HENGE_TIERS)
        add_custom_target(${tier}_${kind}_tests)
    endforeach()
    add_dependencies(${kind}_tests quick_${kind}_tests ci_${kind}_tests)
endforeach()

# tests.list has a line "NAME;TIER;COMMAND;ARGUMENT..." for each test, for the summary and the checks.
function(henge_write_test_list)
    get_property(lines GLOBAL PROPERTY HENGE_TEST_LIST)
    file(GENERATE OUTPUT ${PROJECT_BINARY_DIR}/tests.list CONTENT "${lines}")
endfunction()
cmake_language(DEFER CALL henge_write_test_list)

# What the ci tier becomes in sanitizer builds, for tests without SANITIZED. A directory may override it.
set(HENGE_SANITIZED_TIER ci)

# Sets `variable` to the tier that a test has in this build.
function(henge_choose_tier variable name tier sanitized)
    if(NOT tier IN_LIST HENGE_TIERS OR NOT sanitized MATCHES "^(ci|long)?$")
        message(FATAL_ERROR "The test ${name} needs TIER quick, ci or long: see cmake/tests.cmake")
    endif()
    if(NOT sanitized AND tier STREQUAL "ci")
        set(sanitized ${HENGE_SANITIZED_TIER})
    endif()
    if(sanitized AND NOT HENGE_SANITIZE STREQUAL "")
        set(tier ${sanitized})
    endif()
    set(${variable} ${tier} PARENT_SCOPE)
endfunction()

# A Criterion program may have cases of later tiers, so it gets their labels too. criterion_tiers.c
# then selects the cases.
function(henge_select_cases name tier)
    list(FIND HENGE_TIERS ${tier} first)
    list(SUBLIST HENGE_TIERS ${first} -1 tiers)
    set_property(TEST ${name} APPEND PROPERTY LABELS ${tiers})
    set_property(TEST ${name} APPEND PROPERTY ENVIRONMENT PROGRAM_TIER=${tier})
endfunction()

# Sets `variable` to the number of seeds to run out of `count`. Sanitizers make a seed several times
# slower, and look for memory errors, which few seeds expose as well as many.
function(henge_seeds variable count)
    if(NOT HENGE_SANITIZE STREQUAL "")
        math(EXPR count "(${count} + 4) / 5")
    endif()
    if(NOT HENGE_LONG_TESTS)
        math(EXPR count "(${count} + 3) / 4")
    endif()
    set(${variable} ${count} PARENT_SCOPE)
endfunction()

# For tests/checks/reuse_object.sh.
if(NOT HENGE_LONG_TESTS AND NOT CMAKE_CROSSCOMPILING)
    list(APPEND HENGE_TEST_ENVIRONMENT REUSED_BUILD=${PROJECT_BINARY_DIR})
endif()
