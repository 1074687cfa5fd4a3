# What is on top of the engine: scenarios, measures, reports, timelines.
henge_unit_test(test_sim_runs TIER quick SANITIZED long
    SOURCES reading.c test_distinct.c test_measures.c test_pictures.c test_scenario.c test_swarm.c
    LINK sim_runs)
henge_unit_test(test_impact TIER quick SOURCES test_impact.c LINK impact ring)
henge_unit_test(test_impact_runs TIER ci SOURCES reading.c test_copies.c test_impact_runs.c LINK sim_runs)
# With a run_scenario of its own.
henge_unit_test(test_shrink TIER quick SOURCES test_shrink.c LINK sim_runs)
