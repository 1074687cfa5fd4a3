# A cluster on a stage, for stories and scenes.
add_library(sim_stage STATIC stage.c intruder.c)
target_link_libraries(sim_stage PUBLIC sim_checkers)

henge_unit_test(test_checkers SOURCES test_checkers.c LINK sim_checkers)

# The same sources once more, with the deliberate bugs of base/mutant.h. Not in sanitizer builds,
# which look for other bugs than these.
if(HENGE_SANITIZE STREQUAL "")
    add_library(mutant_protocol OBJECT EXCLUDE_FROM_ALL)
    henge_link_mutants(mutant_protocol
        base ring membership config record node coordinator sim sim_checkers sim_stage)
    target_compile_definitions(mutant_protocol PUBLIC HENGE_MUTANTS=1)
    henge_sim_test(mutants SOURCES mutants.c scenes.c LINK mutant_protocol)
    henge_sim_test(swarm_mutants SOURCES swarm_mutants.c LINK mutant_protocol sim_runs)
endif()

# Stories, one program per theme.
foreach(theme absences detecting diagnosing installing managing placing publishing reaching returning spreading)
    henge_unit_test(test_${theme} SOURCES stories/test_${theme}.c LINK sim_stage)
endforeach()

# The program henge-sim: a failing seed from beginning to end, the command line, and the swarm.
add_dependencies(sim_tests henge_sim henge)
add_test(NAME sim_command
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/command.sh ${PROJECT_BINARY_DIR}/tools ${PROJECT_SOURCE_DIR})
henge_seeds(seeds 300)
add_test(NAME sim_swarm COMMAND henge_sim --swarm --seeds ${seeds} --shrink 20)
henge_register_test(sim_command sim 300)
henge_register_test(sim_swarm sim 600)
