henge_unit_test(test_replica
    SOURCES test_budgets.c test_conditions.c test_create.c test_damage.c test_tombstones.c
        test_hash.c test_large_values.c test_leases.c test_name_conflict.c test_operations.c
        test_newest.c test_requests.c test_restarts.c test_scrub.c test_space.c test_streaming.c
        ${PROJECT_SOURCE_DIR}/tests/support/nodes.c ${PROJECT_SOURCE_DIR}/tests/support/replicas.c
        test_existing.c test_flow.c test_isolation.c test_large_bursts.c test_submit.c traffic.c
        test_expiry.c test_last_copy.c test_recovery.c test_settling.c test_throttle.c
        test_handoff.c test_load.c
        test_scans.c ${PROJECT_SOURCE_DIR}/bench/common/ordered.c
    LINK replica)
# test_streaming.c makes some keys collide.
target_link_options(test_replica PRIVATE LINKER:--wrap=henge_ring_hash)
# test_last_copy.c preempts a shard.
target_link_options(test_replica PRIVATE LINKER:--wrap=henge_topology_poll)
# test_operations.c imitates other releases.
target_link_options(test_replica PRIVATE LINKER:--wrap=henge_member_version,--wrap=messenger_request_to_service)

# With each of these mutants of base/mutant.h, a case of test_flow.c must fail.
if(HENGE_SANITIZE STREQUAL "")
    henge_test_program(flow_mutants test_flow.c traffic.c ${PROJECT_SOURCE_DIR}/tests/chaos/mutant.c
        ${PROJECT_SOURCE_DIR}/tests/support/nodes.c ${PROJECT_SOURCE_DIR}/tests/support/replicas.c)
    target_link_libraries(flow_mutants PRIVATE mutant_replica PkgConfig::CRITERION)
    add_dependencies(sim_tests flow_mutants)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/base/mutant.h)
    file(STRINGS ${PROJECT_SOURCE_DIR}/base/mutant.h mutants REGEX "^    MUTANT_")

    function(flow_finds mutant case)
        string(TOLOWER flow_finds_${mutant} name)
        list(FIND mutants "    MUTANT_${mutant}," number)
        add_test(NAME ${name} COMMAND flow_mutants --filter flow/${case}*)
        henge_register_test(${name} sim 600)
        set_tests_properties(${name} PROPERTIES ENVIRONMENT PLANTED_MUTANT=${number}
            PASS_REGULAR_EXPRESSION "Failing: 1 . Crashing: 0")
    endfunction()

    flow_finds(CANCELLATIONS_IGNORED overload_by_clients_that_cancel)
    flow_finds(SHEDDING_FORGOTTEN overload_without_a_delay_limit)
    flow_finds(FLOWS_NOT_SUMMED overload_from_many_flows)
    flow_finds(LOADS_UNLIMITED an_engine_that_is_overloaded_with_reads)
    flow_finds(SYNCS_UNLIMITED an_engine_that_is_overloaded_with_writes)
endif()
