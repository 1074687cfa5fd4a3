# The simulation kit: services/simulation.
henge_unit_test(test_simulation_kit TIER quick
    SOURCES test_linearizability.c test_network.c test_store.c test_table.c
    LINK simulation)
