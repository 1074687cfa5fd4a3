# The models do not use the library, so no change to it can break them, and sanitizer and coverage
# builds skip them.
if(HENGE_SANITIZE STREQUAL "" AND NOT HENGE_COVERAGE)
    henge_sim_test(reclamation_model TIER long SCRIPT check_reclamation)
    henge_sim_test(handoff_model TIER long SCRIPT check_handoff)
    henge_sim_test(overlap_model TIER long SCRIPT check_overlap)

    set(sources judges main operator released rules search)
    list(TRANSFORM sources REPLACE ".+" "disks/\\0.c")
    henge_sim_test(disks_model TIER ci SOURCES ${sources})
    henge_sim_test(disks_model_large TIER long PROGRAM disks_model ARGUMENTS large)
endif()
