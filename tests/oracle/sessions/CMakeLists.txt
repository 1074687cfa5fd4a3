# Checks the guarantees of henge/sessions.h and henge/connections.h under random schedules.
set(seeds 500)
if(NOT HENGE_SANITIZE STREQUAL "")
    set(seeds 100)
endif()
henge_sim_test(oracle_sessions TIER ci SANITIZED long
    SOURCES application.c cluster.c links.c main.c model.c
    LINK fleet sessions connections
    ARGUMENTS 1 ${seeds})
henge_sim_test(oracle_sessions_sample TIER quick PROGRAM oracle_sessions ARGUMENTS 1 20)
