# What the tests leave out to fit into CI's time. `tools/test --long` sets this option and runs it all.
option(HENGE_LONG_TESTS "run all seeds, and under a sanitizer all tests" OFF)

# Sets `variable` to the number of seeds to run out of `count`. Sanitizers make a seed several times
# slower, and look for memory errors, which few seeds expose as well as many.
function(henge_seeds variable count)
    if(NOT HENGE_SANITIZE STREQUAL "")
        math(EXPR count "(${count} + 4) / 5")
    endif()
    if(NOT HENGE_LONG_TESTS)
        math(EXPR count "(${count} + 1) / 2")
    endif()
    set(${variable} ${count} PARENT_SCOPE)
endfunction()

# Tests that every build leaves out, as regular expressions. tests/unit/slow lists single test cases.
set(HENGE_SLOW
    # Models and tests of the checks, which a change to the product cannot break.
    "(topology|recovery|reclamation)_model" "check_planted_.*"
    # Mutants, which test the tests, and need a second build of much of the library.
    "(swarm_)?mutants" "(data_oracle|replica)_finds_.*"
    # Builds of henge as a dependency. check_install, check_rust and bindings remain.
    "check_dependent_(cargo|cargo_replica|cmake|pip|library)"
    # Variants of tests that remain.
    test_io "test_(isolation|pause|stall)_.*" test_transport_rules gray_replies gray_under_load
    "durability_(kv_)?partition_4_3"
    # Large simulations, dozens of daemons, and benchmarks.
    page_simulator sim_command failure_table kv_deployment "web_page_(large|storage)"
    "bench_(messages_lose_none|store|store_scenarios)" rocks_bench_bare)

# Tests that a sanitizer build leaves out as well. All of them run in other builds.
# tests/unit/slow-when-sanitized lists single test cases.
set(HENGE_SLOW_WHEN_SANITIZED
    # Large suites of simulated clusters. The oracles, sim_swarm and the fuzzers run the same code.
    "test_(attacks|coordinator|detector|hosts|managed|membership|replica|ring|transfers)"
    "test_(absences|detecting|diagnosing|installing|managing|placing|publishing|reaching|returning)"
    "test_(spreading|agreement|conditions|gray_failures|network_faults|sim|sim_runs)"
    # Oracles and scenarios that mostly repeat the code of the others.
    messenger_oracle oracle_sessions "data_oracle_(firewalls|splits|replica_partitions)"
    "data_oracle_directed_.*"
    # Variants. test_io_small, test_cluster_epoll and test_cluster_threads3 remain.
    "test_cluster_(threads2|unpinned)"
    # Scenarios of many processes or long waits, whose code shorter ones also run.
    "test_(fifty|kv|kv_chaos|lives|operator|pause|reach|stall)" "durability_.*" demo evict ok_to_stop
    restart_members rolling_restart runbook store_etcd_faults
    "kv_(backup_mistakes|backup_ring_changes|conversion|(gossip_)?durability|foreign)"
    "kv_(full_disks|full_log|in_memory|late_loss|migration|old_disk|outage|power_cut|reboot)"
    "kv_(routing_clients|stop|volumes)" "rocks_(failures|full_disks|power_cut|shards|shutdown)"
    admin configuration handlers nemesis rocks_damage store_etcd "test_(commands|reload)"
    topology_commands "kv_(backup_failures|conditions_.*|full|shutdown|store_model|tombstones)"
    "bench_.*"
    # Settings and tools. The tests of the protocols, the commands and the storage remain.
    "kv_(access_.*|keys_.*|last_replies|leftovers|libraries|load|memory_.*|replacement|settings)"
    "rocks_(access|descriptors|last_replies|settings)" "store_(credentials|endpoints)"
    "test_(isolation|simulate|status|verbs)" explain find_daemon keys link_local remote top web_page)

# Sets `variable` if this build leaves the test out.
function(henge_is_left_out variable name)
    set(${variable} OFF PARENT_SCOPE)
    if(HENGE_LONG_TESTS)
        return()
    endif()
    set(patterns ${HENGE_SLOW})
    if(NOT HENGE_SANITIZE STREQUAL "")
        list(APPEND patterns ${HENGE_SLOW_WHEN_SANITIZED})
    endif()
    foreach(pattern IN LISTS patterns)
        if(name MATCHES "^${pattern}$")
            set(${variable} ON PARENT_SCOPE)
        endif()
    endforeach()
endfunction()

# Builds a test's program with all others of its label, unless this build leaves the test out.
function(henge_build_for_test program test label)
    henge_is_left_out(is_left_out ${test})
    if(is_left_out)
        set_target_properties(${program} PROPERTIES EXCLUDE_FROM_ALL ON)
    else()
        add_dependencies(${label}_tests ${program})
    endif()
endfunction()

if(NOT HENGE_LONG_TESTS AND EXISTS ${PROJECT_SOURCE_DIR}/tests/unit/slow)
    set(lists ${PROJECT_SOURCE_DIR}/tests/unit/slow)
    if(NOT HENGE_SANITIZE STREQUAL "")
        list(APPEND lists ${PROJECT_SOURCE_DIR}/tests/unit/slow-when-sanitized)
    endif()
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${lists})
    execute_process(COMMAND ${CMAKE_COMMAND} -E cat ${lists} OUTPUT_FILE ${PROJECT_BINARY_DIR}/skipped-cases)
    list(APPEND HENGE_TEST_ENVIRONMENT SKIPPED_TEST_CASES=${PROJECT_BINARY_DIR}/skipped-cases)
endif()
# For tests/checks/reuse_object.sh.
if(NOT HENGE_LONG_TESTS AND NOT CMAKE_CROSSCOMPILING)
    list(APPEND HENGE_TEST_ENVIRONMENT REUSED_BUILD=${PROJECT_BINARY_DIR})
endif()
