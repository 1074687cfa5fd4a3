henge_unit_test(test_managed TIER quick SANITIZED long
    SOURCES fleet.c test_advice.c test_calls.c test_changes.c test_conditions.c test_disks.c test_failures.c test_following.c
        test_other_threads.c test_outages.c test_placement.c test_progress.c
        outage.c test_restores.c test_advice_walks.c test_stop_check.c test_watchdog.c
        test_partitions.c test_zones.c
        ${PROJECT_SOURCE_DIR}/tests/support/nodes.c
    LINK simulation topology stores sessions messenger)
henge_unit_test(test_agreement TIER quick SANITIZED long
    SOURCES test_agreement.c bare_coordinator.c brute_force.c random_cluster.c
        ${PROJECT_SOURCE_DIR}/tests/support/sample_record.c
    LINK topology)
