henge_unit_test(test_new_zone TIER ci
    SOURCES test_new_zone.c stores.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK transfers simulation)
henge_unit_test(test_transfers TIER quick SANITIZED long
    SOURCES test_calls.c test_guarantees.c test_health.c test_old_programs.c test_ranges.c
        test_stop_check.c test_transfers.c test_zones.c stores.c world.c
        ${PROJECT_SOURCE_DIR}/tests/support/hosts.c ${PROJECT_SOURCE_DIR}/tests/support/nodes.c
    LINK transfers simulation)
henge_unit_test(test_places TIER ci
    SOURCES test_places.c stores.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK transfers simulation)
