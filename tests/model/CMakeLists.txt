# The model does not use the library, so no change to it can break it, and sanitizer and coverage
# builds skip it.
if(HENGE_SANITIZE STREQUAL "" AND NOT HENGE_COVERAGE)
    henge_sim_test(reclamation_model TIER long SCRIPT check_reclamation)
endif()
