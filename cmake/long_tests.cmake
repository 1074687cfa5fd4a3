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

# Tests that every build leaves out, as regular expressions.
set(HENGE_SLOW
    # Models and tests of the checks, which a change to the product cannot break.
    "(topology|recovery|reclamation)_model" "check_planted_(static|counting|layers)"
    # Builds of henge as a dependency. check_dependent_cmake, check_rust and bindings remain.
    "check_dependent_(cargo|cargo_replica|pip|library)"
    # Dozens of daemons, and benchmarks.
    failure_table web_page_large "bench_(messages_lose_none|store_scenarios)" rocks_bench_bare)

# Tests that a sanitizer build leaves out as well. All of them run in other builds.
# tests/unit/slow-when-sanitized lists single test cases.
set(HENGE_SLOW_WHEN_SANITIZED
    # Large suites of simulated clusters. The oracles, sim_swarm and the fuzzers run the same code.
    "test_(attacks|coordinator|detector|hosts|managed|membership|replica|ring|transfers)"
    "test_(absences|detecting|diagnosing|installing|managing|placing|publishing|reaching|returning)"
    "test_(spreading|agreement|conditions|gray_failures|network_faults|sim|sim_runs)" sim_command
    # Oracles and scenarios that mostly repeat the code of the others.
    messenger_oracle oracle_sessions "data_oracle_(firewalls|splits|replica_partitions)"
    "data_oracle_directed_.*(silent|pause|slow|saturating|stalled|connect|probes|firewall|joiners).*"
    # Variants. test_io_small, test_cluster_epoll and test_cluster_threads3 remain.
    test_io test_transport_rules "test_(isolation|pause|stall)_.*" "test_cluster_(threads2|unpinned)"
    # Scenarios of many processes or long waits, whose code shorter ones also run.
    "test_(fifty|kv|kv_chaos|lives|operator|pause|reach|stall)" "durability_.*" demo evict ok_to_stop
    restart_members rolling_restart runbook store_etcd_faults web_page_storage
    "kv_(backup_mistakes|backup_ring_changes|conversion|deployment|(gossip_)?durability|foreign)"
    "kv_(full_disks|full_log|in_memory|late_loss|migration|old_disk|outage|power_cut|reboot)"
    "kv_(routing_clients|stop|volumes)" "rocks_(failures|full_disks|power_cut|shards|shutdown)"
    admin configuration handlers nemesis rocks_damage store_etcd "test_(commands|reload)"
    topology_commands "kv_(backup_failures|conditions_.*|full|shutdown|store_model|tombstones)"
    "bench_.*")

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

set(skipped_cases ${PROJECT_SOURCE_DIR}/tests/unit/slow-when-sanitized)
if(NOT HENGE_SANITIZE STREQUAL "" AND NOT HENGE_LONG_TESTS AND EXISTS ${skipped_cases})
    list(APPEND HENGE_TEST_ENVIRONMENT SKIPPED_TEST_CASES=${skipped_cases})
endif()
# For tests/checks/reuse_object.sh.
if(NOT HENGE_LONG_TESTS AND NOT CMAKE_CROSSCOMPILING)
    list(APPEND HENGE_TEST_ENVIRONMENT REUSED_BUILD=${PROJECT_BINARY_DIR})
endif()
