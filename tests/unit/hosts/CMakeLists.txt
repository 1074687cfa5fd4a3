# Whole nodes in simulated time: tests/support/hosts.h.
henge_unit_test(test_hosts
    SOURCES test_keys.c test_no_memory.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK messenger simulation)
henge_unit_test(test_gray_failures
    SOURCES test_eviction.c test_health.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK messenger simulation)
henge_unit_test(test_network_faults
    SOURCES test_network_faults.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK messenger simulation)
henge_unit_test(test_memory_bound
    SOURCES test_memory_bound.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK messenger simulation)
# tools/dev/attacks takes each counter-measure away, and sees these fail.
henge_unit_test(test_attacks
    SOURCES attacker.c test_liar.c test_replay.c test_strangers.c test_thief.c
        ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK messenger simulation)
henge_unit_test(test_conditions
    SOURCES test_conditions.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK messenger simulation)
