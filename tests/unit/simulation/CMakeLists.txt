# The simulated network of services/simulation.
henge_unit_test(test_simulation_kit TIER quick SOURCES test_network.c LINK simulation)
