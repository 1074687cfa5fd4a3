# Tests of this version together with each release in releases.txt. Not in sanitizer builds: other
# programs cannot load their libhenge.so, and they send and store the same bytes anyway.
if(NOT HENGE_SANITIZE STREQUAL "" OR HENGE_COVERAGE)
    return()
endif()

set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS releases.txt)
file(STRINGS releases.txt releases REGEX "^[0-9a-f]")
list(TRANSFORM releases REPLACE "^(.......).*" "\\1")
list(GET releases -2 -1 latest_releases)

# Registers compat_NAME_RELEASE, which runs `SCRIPT BUILD RELEASE ARGUMENTS...`, for the releases from
# FIRST to LAST, or to the latest one. NEEDS is a target without which there is no such test, and
# WAITS is the cost for henge_waits.
function(henge_compat_tests name script)
    cmake_parse_arguments(TEST "" "FIRST;LAST;NEEDS;WAITS" "ARGUMENTS" ${ARGN})
    if(TEST_NEEDS)
        if(NOT TARGET ${TEST_NEEDS})
            return()
        endif()
        add_dependencies(integration_tests ${TEST_NEEDS})
    endif()
    list(FIND releases ${TEST_FIRST} first)
    list(SUBLIST releases ${first} -1 selected)
    foreach(release IN LISTS selected)
        set(test compat_${name}_${release})
        set(tier long)
        if(release IN_LIST latest_releases)
            set(tier ci)
        endif()
        string(REPLACE <TAP> ${HENGE_RESULTS}/${test}.tap arguments "${TEST_ARGUMENTS}")
        henge_integration_test(${test} TIER ${tier} SCRIPT ${script}
            ARGUMENTS ${PROJECT_BINARY_DIR} ${release} ${arguments} TIMEOUT 900)
        if(TEST_WAITS)
            henge_waits(${TEST_WAITS} ${test})
        endif()
        # Each script builds its release if necessary, but should not spend its time limit on that.
        if(name STREQUAL "build")
            set_tests_properties(${test} PROPERTIES FIXTURES_SETUP release_${release})
        else()
            set_tests_properties(${test} PROPERTIES FIXTURES_REQUIRED release_${release})
        endif()
        if(release STREQUAL TEST_LAST)
            break()
        endif()
    endforeach()
endfunction()

henge_test_program(test_compat test_compat.c)
henge_test_program(test_compat_first test_compat_broadcast.c test_compat_reach.c
    ${PROJECT_SOURCE_DIR}/tests/support/nodes.c)
foreach(program test_compat test_compat_first)
    target_link_libraries(${program} PRIVATE daemons henge_static PkgConfig::CRITERION Threads::Threads)
endforeach()

# Runs the simulator's scenarios on two releases, for bench/stability/run.
henge_test_program(mixed_cluster mixed/library.c mixed/member.c mixed/mixed_cluster.c)
target_link_libraries(mixed_cluster PRIVATE sim_runs simulation ${CMAKE_DL_LIBS})
add_dependencies(mixed_cluster henge_shared henge_sim)

# Lists of owners next to 0.6.0, whose exchange differs from today's.
henge_test_program(test_mixed_lists mixed/fleet.c mixed/test_mixed_lists.c
    ${PROJECT_SOURCE_DIR}/tests/chaos/mutant.c)
henge_link_mutants(test_mixed_lists runtime node membership)
target_compile_definitions(test_mixed_lists PRIVATE HENGE_MUTANTS=1)
target_link_libraries(test_mixed_lists PRIVATE simulation PkgConfig::CRITERION ${CMAKE_DL_LIBS})
set_target_properties(test_mixed_lists PROPERTIES EXCLUDE_FROM_ALL ON)
henge_compat_tests(lists lists.sh FIRST 063dab0 LAST 063dab0 NEEDS test_mixed_lists
    ARGUMENTS $<TARGET_FILE:test_mixed_lists>)

# Every new release gets these tests.
henge_compat_tests(build released FIRST 55b2cf1)
henge_compat_tests(programs programs.sh FIRST 55b2cf1 NEEDS henge_admin_shared)
henge_compat_tests(applications applications.py FIRST 0c7c3da NEEDS example_kv)
henge_compat_tests(daemons daemons.sh FIRST 0c7c3da WAITS 50 ARGUMENTS $<TARGET_FILE:test_compat> <TAP>)
henge_compat_tests(messengers messengers.sh FIRST fd04e62 NEEDS henge_shared)
henge_compat_tests(oracle oracle.sh FIRST be3b84a NEEDS data_oracle)
henge_compat_tests(stability stability.sh FIRST 3827b09 NEEDS mixed_cluster)
henge_compat_tests(kv kv_upgrade.py FIRST e68fd72 NEEDS example_kv WAITS 10)
henge_compat_tests(blocks blocks.py FIRST 0c7c3da NEEDS example_kv WAITS 10)
henge_compat_tests(rocks rocks_upgrade.py FIRST be3b84a NEEDS example_rocks WAITS 20)
foreach(engine kv rocks)
    henge_compat_tests(standalone_${engine} standalone.py FIRST 3827b09 NEEDS example_${engine}
        WAITS 10 ARGUMENTS ${engine})
endforeach()

# These cover what one early release lacks.
henge_compat_tests(daemons daemons.sh FIRST 55b2cf1 LAST 55b2cf1 WAITS 50
    ARGUMENTS $<TARGET_FILE:test_compat> <TAP>)
henge_compat_tests(gossip daemons.sh FIRST 55b2cf1 LAST 55b2cf1 WAITS 50
    ARGUMENTS $<TARGET_FILE:test_compat_first> <TAP>)
if(TARGET example_kv)
    foreach(feature topology partitions expiry zones)
        henge_integration_test(compat_${feature} TIER long SCRIPT ${feature}.py
            ARGUMENTS ${PROJECT_BINARY_DIR} TIMEOUT 900)
        henge_waits(10 compat_${feature})
    endforeach()
endif()
