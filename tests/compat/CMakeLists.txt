# Tests of this version together with the last release in releases.txt. Not in sanitizer builds: other
# programs cannot load their libhenge.so, and they send and store the same bytes anyway.
if(NOT HENGE_SANITIZE STREQUAL "" OR HENGE_COVERAGE)
    return()
endif()

set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS releases.txt)

# Registers compat_NAME, which runs `SCRIPT BUILD RELEASE ARGUMENTS...`. NEEDS is a target without which
# there is no such test, and WAITS is the cost for henge_waits.
function(henge_compat_test name script)
    cmake_parse_arguments(TEST "" "NEEDS;WAITS" "ARGUMENTS" ${ARGN})
    if(TEST_NEEDS)
        if(NOT TARGET ${TEST_NEEDS})
            return()
        endif()
        add_dependencies(integration_tests ${TEST_NEEDS})
    endif()
    file(STRINGS ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/releases.txt releases REGEX "^[0-9a-f]")
    list(GET releases -1 release)
    string(SUBSTRING ${release} 0 7 release)
    henge_integration_test(compat_${name} TIER ci SCRIPT ${script}
        ARGUMENTS ${PROJECT_BINARY_DIR} ${release} ${TEST_ARGUMENTS} TIMEOUT 900)
    if(TEST_WAITS)
        henge_waits(${TEST_WAITS} compat_${name})
    endif()
    # Each script builds the release if necessary, but should not spend its time limit on that.
    if(name STREQUAL "build")
        set_tests_properties(compat_${name} PROPERTIES FIXTURES_SETUP release)
    else()
        set_tests_properties(compat_${name} PROPERTIES FIXTURES_REQUIRED release)
    endif()
endfunction()

henge_test_program(test_compat test_compat.c)
target_link_libraries(test_compat PRIVATE daemons henge_static PkgConfig::CRITERION Threads::Threads)

# Runs the simulator's scenarios on two releases, for bench/stability/run.
henge_test_program(mixed_cluster mixed/member.c mixed/mixed_cluster.c mixed/updates.c)
target_link_libraries(mixed_cluster PRIVATE sim_runs fleet)
add_dependencies(mixed_cluster henge_shared henge_sim)

henge_test_program(test_mixed_lists mixed/releases.c mixed/test_mixed_lists.c mixed/test_mixed_stores.c)
target_link_libraries(test_mixed_lists PRIVATE fleet PkgConfig::CRITERION)

henge_compat_test(build released)
henge_compat_test(daemons daemons.sh WAITS 50
    ARGUMENTS $<TARGET_FILE:test_compat> ${HENGE_RESULTS}/compat_daemons.tap)
henge_compat_test(layouts layouts.py)
henge_compat_test(tokens tokens.py WAITS 10)
henge_compat_test(lists lists.sh NEEDS test_mixed_lists ARGUMENTS $<TARGET_FILE:test_mixed_lists>)
henge_compat_test(messengers messengers.sh NEEDS henge_shared)
henge_compat_test(oracle oracle.sh NEEDS data_oracle)
henge_compat_test(stability stability.sh NEEDS mixed_cluster)
henge_compat_test(updates updates.py NEEDS mixed_cluster)
henge_compat_test(quorum quorum_upgrade.py NEEDS example_quorum WAITS 30)

# These cover the release's whole interface, which includes the replication layer.
if(HENGE_REPLICATION)
    henge_compat_test(programs programs.sh NEEDS henge_admin_shared)
    henge_compat_test(applications applications.py NEEDS example_kv)
endif()
