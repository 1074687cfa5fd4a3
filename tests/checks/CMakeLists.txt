# The checks on this tree, then the checks on trees with planted faults. Sanitizer builds change
# nothing about either, and their libraries are made differently.
if(HENGE_SANITIZE STREQUAL "" AND NOT HENGE_COVERAGE)
    set(tools ${PROJECT_SOURCE_DIR}/tools)
    henge_check_test(check_layers SCRIPT ${tools}/checks/layers)
    henge_check_test(check_cycles SCRIPT ${tools}/checks/cycles)
    henge_check_test(check_style SCRIPT ${tools}/checks/style)
    henge_check_test(check_symbols SCRIPT ${tools}/checks/symbols ARGUMENTS ${PROJECT_BINARY_DIR})
    henge_check_test(check_install SCRIPT install.sh ARGUMENTS ${PROJECT_BINARY_DIR})
    henge_check_test(check_attacks SCRIPT ${tools}/attacks ARGUMENTS --check)
    henge_check_test(check_readme SCRIPT readme.sh)
    henge_check_test(check_reference SCRIPT reference.sh ARGUMENTS ${PROJECT_BINARY_DIR})
    henge_check_test(check_headers SCRIPT headers.sh ARGUMENTS ${PROJECT_BINARY_DIR})

    foreach(planted layers cycles style symbols static setup counting)
        henge_check_test(check_planted_${planted} SCRIPT ${planted}.sh)
    endforeach()
endif()
