# The simulator's engine.
henge_unit_test(test_sim TIER quick
    SOURCES test_sim_faults.c test_sim_hosts.c test_sim_inside.c test_sim_network.c test_sim_parts.c test_sim_run.c
        world.c
    LINK sim)
