# Tests of the released version together with this one. Not in sanitizer builds: other programs cannot load
# their libhenge.so, and they send and store the same bytes anyway.
if(HENGE_SANITIZE STREQUAL "" AND NOT HENGE_COVERAGE)
    henge_integration_test(compat_programs SCRIPT programs.sh ARGUMENTS ${PROJECT_BINARY_DIR}
        TIMEOUT 900)

    henge_integration_test(compat_messengers SCRIPT messengers.sh ARGUMENTS ${PROJECT_BINARY_DIR}
        TIMEOUT 900)

    henge_integration_test(compat_oracle SCRIPT oracle.sh ARGUMENTS ${PROJECT_BINARY_DIR} be3b84a
        TIMEOUT 900)
    if(HENGE_LONG_TESTS) # CI has no time to build another release
        henge_integration_test(compat_oracle_0_3 SCRIPT oracle.sh ARGUMENTS ${PROJECT_BINARY_DIR} 0c7c3da
            TIMEOUT 900)
    endif()
    add_dependencies(integration_tests data_oracle)

    if(TARGET example_kv)
        henge_integration_test(compat_topology SCRIPT topology.py ARGUMENTS ${PROJECT_BINARY_DIR}
            TIMEOUT 900)
        henge_integration_test(compat_kv_upgrade SCRIPT kv_upgrade.py
            ARGUMENTS ${PROJECT_BINARY_DIR} e68fd72 TIMEOUT 900)
        henge_integration_test(compat_replica_upgrade SCRIPT kv_upgrade.py
            ARGUMENTS ${PROJECT_BINARY_DIR} be3b84a TIMEOUT 900)
        henge_integration_test(compat_partitions SCRIPT partitions.py
            ARGUMENTS ${PROJECT_BINARY_DIR} TIMEOUT 900)
        henge_integration_test(compat_expiry SCRIPT expiry.py ARGUMENTS ${PROJECT_BINARY_DIR} TIMEOUT 900)
        henge_integration_test(compat_zones SCRIPT zones.py ARGUMENTS ${PROJECT_BINARY_DIR} TIMEOUT 900)
        if(HENGE_LONG_TESTS)
            henge_integration_test(compat_blocks SCRIPT blocks.py ARGUMENTS ${PROJECT_BINARY_DIR} 0c7c3da
                TIMEOUT 900)
        endif()
        henge_waits(10 compat_zones compat_expiry compat_topology compat_partitions compat_kv_upgrade compat_replica_upgrade)
    endif()

    if(TARGET example_rocks)
        henge_integration_test(compat_rocks SCRIPT rocks_upgrade.py
            ARGUMENTS ${PROJECT_BINARY_DIR} be3b84a TIMEOUT 900)
        henge_waits(20 compat_rocks)
        if(HENGE_LONG_TESTS)
            henge_integration_test(compat_rocks_0_3 SCRIPT rocks_upgrade.py
                ARGUMENTS ${PROJECT_BINARY_DIR} 0c7c3da TIMEOUT 900)
        endif()
    endif()

    add_executable(test_compat test_compat.c test_compat_broadcast.c test_compat_reach.c
        ${PROJECT_SOURCE_DIR}/tests/support/nodes.c)
    target_link_libraries(test_compat PRIVATE daemons henge_static PkgConfig::CRITERION Threads::Threads)
    henge_integration_test(compat_daemons SCRIPT daemons.sh
        ARGUMENTS ${PROJECT_BINARY_DIR} $<TARGET_FILE:test_compat> ${HENGE_RESULTS}/compat_daemons.tap
        TIMEOUT 900)
    add_dependencies(integration_tests henge_shared test_compat)
    henge_waits(50 compat_daemons)
endif()
