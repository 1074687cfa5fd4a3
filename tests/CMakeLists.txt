# A test of the runtime skips its cases that need the replication layer if this variable is set.
if(NOT HENGE_REPLICATION)
    list(APPEND HENGE_TEST_ENVIRONMENT WITHOUT_REPLICATION=1)
endif()

add_subdirectory(support)
add_subdirectory(unit)
add_subdirectory(stress)
add_subdirectory(sim)
add_subdirectory(oracle/data)
add_subdirectory(oracle/sessions)
add_subdirectory(oracle/messenger)
add_subdirectory(model)
add_subdirectory(integration)
add_subdirectory(chaos)
add_subdirectory(inject)
add_subdirectory(kernels)
add_subdirectory(compat)
add_subdirectory(checks)
add_subdirectory(shipping)
if(HENGE_FUZZ)
    add_subdirectory(fuzz)
endif()

# Every mutant needs a test.
if(TARGET mutant_protocol)
    henge_check_test(check_mutants TIER ci
        SCRIPT checks/mutants.sh ARGUMENTS ${PROJECT_BINARY_DIR}/tests.list ${HENGE_MUTANT_HEADERS})
endif()
