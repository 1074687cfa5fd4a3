# The checks on this tree, then the checks on trees with planted faults. Sanitizer builds change
# nothing about either, and their libraries are made differently.
if(HENGE_SANITIZE STREQUAL "" AND NOT HENGE_COVERAGE)
    set(tools ${PROJECT_SOURCE_DIR}/tools/dev)
    henge_check_test(check_layers TIER ci SCRIPT ${tools}/checks/layers)
    henge_check_test(check_cycles TIER ci
        SCRIPT ${tools}/checks/cycles ARGUMENTS --build ${PROJECT_BINARY_DIR})
    henge_check_test(check_style TIER ci SCRIPT ${tools}/checks/style)
    henge_check_test(check_install TIER ci SCRIPT install.sh ARGUMENTS ${PROJECT_BINARY_DIR})
    henge_check_test(check_reference TIER ci SCRIPT reference.sh ARGUMENTS ${PROJECT_BINARY_DIR})
    henge_check_test(check_headers TIER ci SCRIPT headers.sh ARGUMENTS ${PROJECT_BINARY_DIR})
    henge_check_test(check_sanitizer_fence TIER ci SCRIPT sanitizer_fence.sh)
    henge_check_test(check_old_glibc TIER ci SCRIPT old_glibc.sh ARGUMENTS ${PROJECT_BINARY_DIR})
    henge_check_test(check_old_liburing TIER ci SCRIPT old_liburing.sh ARGUMENTS ${PROJECT_BINARY_DIR})
    henge_check_test(check_packaging TIER ci SCRIPT packaging.sh)
    foreach(tool cmake cargo pip library)
        henge_check_test(check_dependent_${tool} TIER ci SCRIPT dependents.sh ARGUMENTS ${tool}
            TIMEOUT 900)
    endforeach()

    foreach(planted links setup counting test_files)
        henge_check_test(check_planted_${planted} TIER ci SCRIPT ${planted}.sh)
    endforeach()
    foreach(planted cycles style symbols static lint)
        henge_check_test(check_planted_${planted} TIER long SCRIPT ${planted}.sh)
    endforeach()
endif()

# These need the whole tree, because the manual, the headers and the rules cover the layer too.
if(HENGE_REPLICATION AND HENGE_SANITIZE STREQUAL "" AND NOT HENGE_COVERAGE)
    henge_check_test(check_symbols TIER ci
        SCRIPT ${tools}/checks/symbols ARGUMENTS ${PROJECT_BINARY_DIR})
    henge_check_test(check_test_files TIER ci SCRIPT ${tools}/checks/test-files ARGUMENTS ${PROJECT_BINARY_DIR})
    henge_check_test(check_attacks TIER ci SCRIPT ${tools}/attacks ARGUMENTS --check)
    henge_check_test(check_readme TIER ci SCRIPT readme.sh)
    henge_check_test(check_code_blocks TIER ci
        SCRIPT code_blocks/check.py ARGUMENTS ${PROJECT_BINARY_DIR})
    henge_check_test(check_planted_code_blocks TIER long
        SCRIPT code_blocks/planted.sh ARGUMENTS ${PROJECT_BINARY_DIR})
    henge_check_test(check_conditions TIER ci SCRIPT conditions.sh)
    henge_check_test(check_links TIER ci SCRIPT ${tools}/checks/links)
    henge_check_test(check_manual TIER ci
        SCRIPT ${tools}/manual ARGUMENTS --check $<TARGET_FILE_DIR:henged>)
    henge_check_test(check_documented TIER ci SCRIPT documented.sh ARGUMENTS ${HENGE_TEST_PREFIX})
    henge_needs_installed_tree(check_documented)
    henge_check_test(check_rust TIER ci SCRIPT rust.sh ARGUMENTS ${HENGE_TEST_PREFIX})
    henge_needs_installed_tree(check_rust)
    henge_check_test(check_dependent_cargo_replica TIER long
        SCRIPT dependents.sh ARGUMENTS cargo_replica TIMEOUT 900)
    henge_check_test(check_without_replication TIER ci
        SCRIPT without_replication.sh ARGUMENTS ${PROJECT_BINARY_DIR} TIMEOUT 900)
    henge_check_test(check_planted_layers TIER long SCRIPT layers.sh)
endif()
