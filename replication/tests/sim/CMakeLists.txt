# Simulations of a managed topology, on the stage of tests/sim.
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests/sim)

henge_unit_test(test_managing TIER quick SOURCES test_managing.c LINK sim_stage)
