# Tests of the released version together with this one. Not in sanitizer builds: other programs cannot load
# their libhenge.so, and they send and store the same bytes anyway.
if(HENGE_SANITIZE STREQUAL "" AND NOT HENGE_COVERAGE)
    henge_integration_test(compat_programs TIER ci SCRIPT programs.sh ARGUMENTS ${PROJECT_BINARY_DIR}
        TIMEOUT 900)

    henge_integration_test(compat_messengers TIER ci SCRIPT messengers.sh ARGUMENTS ${PROJECT_BINARY_DIR}
        TIMEOUT 900)

    henge_integration_test(compat_oracle TIER ci SCRIPT oracle.sh ARGUMENTS ${PROJECT_BINARY_DIR} be3b84a
        TIMEOUT 900)
    henge_integration_test(compat_oracle_0_3 TIER long
        SCRIPT oracle.sh ARGUMENTS ${PROJECT_BINARY_DIR} 0c7c3da
        TIMEOUT 900)
    add_dependencies(integration_tests data_oracle)

    if(TARGET example_kv)
        henge_integration_test(compat_topology TIER ci SCRIPT topology.py ARGUMENTS ${PROJECT_BINARY_DIR}
            TIMEOUT 900)
        henge_integration_test(compat_kv_upgrade TIER ci SCRIPT kv_upgrade.py
            ARGUMENTS ${PROJECT_BINARY_DIR} e68fd72 TIMEOUT 900)
        henge_integration_test(compat_replica_upgrade TIER ci SCRIPT kv_upgrade.py
            ARGUMENTS ${PROJECT_BINARY_DIR} be3b84a TIMEOUT 900)
        henge_integration_test(compat_partitions TIER ci SCRIPT partitions.py
            ARGUMENTS ${PROJECT_BINARY_DIR} TIMEOUT 900)
        henge_integration_test(compat_expiry TIER ci
            SCRIPT expiry.py ARGUMENTS ${PROJECT_BINARY_DIR} TIMEOUT 900)
        henge_integration_test(compat_zones TIER ci
            SCRIPT zones.py ARGUMENTS ${PROJECT_BINARY_DIR} TIMEOUT 900)
        henge_integration_test(compat_blocks TIER long
            SCRIPT blocks.py ARGUMENTS ${PROJECT_BINARY_DIR} 0c7c3da
            TIMEOUT 900)
        henge_waits(10 compat_zones compat_expiry compat_topology compat_partitions compat_kv_upgrade compat_replica_upgrade)
    endif()

    if(TARGET example_rocks)
        henge_integration_test(compat_rocks TIER ci SCRIPT rocks_upgrade.py
            ARGUMENTS ${PROJECT_BINARY_DIR} be3b84a TIMEOUT 900)
        henge_waits(20 compat_rocks)
        henge_integration_test(compat_rocks_0_3 TIER long SCRIPT rocks_upgrade.py
            ARGUMENTS ${PROJECT_BINARY_DIR} 0c7c3da TIMEOUT 900)
    endif()

    add_executable(test_compat test_compat.c test_compat_broadcast.c test_compat_reach.c
        ${PROJECT_SOURCE_DIR}/tests/support/nodes.c)
    target_link_libraries(test_compat PRIVATE daemons henge_static PkgConfig::CRITERION Threads::Threads)
    henge_integration_test(compat_daemons TIER ci SCRIPT daemons.sh
        ARGUMENTS ${PROJECT_BINARY_DIR} $<TARGET_FILE:test_compat> ${HENGE_RESULTS}/compat_daemons.tap
        TIMEOUT 900)
    add_dependencies(integration_tests henge_shared test_compat)
    henge_waits(50 compat_daemons)
endif()
