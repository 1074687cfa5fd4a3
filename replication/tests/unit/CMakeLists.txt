# The layer's cases in the programs of tests/unit.
function(henge_add_cases program)
    list(TRANSFORM ARGN PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
    target_sources(${program} PRIVATE ${ARGN})
    henge_cases_unoptimised(${program} ${ARGN})
endfunction()

henge_add_cases(test_simulation_kit simulation/test_linearizability.c simulation/test_operations.c
    simulation/test_store.c simulation/test_table.c)
target_link_libraries(test_simulation_kit PRIVATE operations)

henge_add_cases(test_sim_runs sim_runs/test_epoch_measures.c)

henge_add_cases(test_henge tools/test_load.c)
target_sources(test_henge PRIVATE ../../admin/load/kinds.c ../../admin/load/summary.c
    ../../admin/load/timeline.c)
target_link_libraries(test_henge PRIVATE topology)
