set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests/model)

# The models do not use the library, so no change to it can break them, and sanitizer and coverage
# builds skip them.
if(HENGE_SANITIZE STREQUAL "" AND NOT HENGE_COVERAGE)
    henge_sim_test(topology_model TIER long SCRIPT check)

    set(sources cluster early events lists main owner primary progress restarts rollbacks safety
        scripts storage)
    list(TRANSFORM sources REPLACE ".+" "recovery/\\0.c")
    henge_sim_test(recovery_model TIER long SOURCES ${sources})
    henge_sim_test(receipts_model TIER long SOURCES receipts.c)
endif()
