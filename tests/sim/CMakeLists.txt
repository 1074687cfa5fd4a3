# A cluster on a stage, for stories and scenes.
add_library(sim_stage STATIC stage.c intruder.c)
target_link_libraries(sim_stage PUBLIC sim_checkers)

henge_unit_test(test_checkers TIER quick
    SOURCES test_checkers.c test_incidents.c test_route_checkers.c test_storage_checkers.c
    LINK sim_checkers)

# The same sources once more, with the deliberate bugs of base/mutant.h. Not in sanitizer builds,
# which look for other bugs than these.
if(HENGE_SANITIZE STREQUAL "")
    add_library(mutant_protocol OBJECT EXCLUDE_FROM_ALL)
    henge_link_mutants(mutant_protocol
        base ring membership config record node reach sim sim_checkers sim_stage)
    target_compile_definitions(mutant_protocol PUBLIC HENGE_MUTANTS=1)
    henge_sim_test(mutants TIER ci SOURCES mutants.c scenes.c LINK mutant_protocol)
    henge_sim_test(swarm_mutants TIER ci SOURCES swarm_mutants.c LINK mutant_protocol sim_runs)
    henge_seeds(seeds 20)
    henge_sim_test(stability_mutants TIER ci SOURCES stability_mutants.c LINK mutant_protocol sim_runs
        ARGUMENTS ${seeds})
    set_target_properties(mutants swarm_mutants stability_mutants PROPERTIES EXCLUDE_FROM_ALL ON)
endif()

# Stories, one program per theme.
foreach(theme absences bypassing detecting diagnosing healing installing placing publishing reaching returning spreading)
    henge_unit_test(test_${theme} TIER quick SANITIZED long
        SOURCES stories/test_${theme}.c LINK sim_stage)
endforeach()
# The tree allocates on every path, so the sanitizers always run this one.
henge_unit_test(test_updating TIER quick SOURCES stories/test_updating.c LINK sim_stage)

# The program henge-sim: a failing seed from beginning to end, the command line, and the swarm.
add_dependencies(sim_tests henge)
set(profiles henge)
if(HENGE_LONG_TESTS)
    list(APPEND profiles lifeguard classic)
endif()
henge_sim_test(sim_command TIER ci SANITIZED long
    SCRIPT command.sh ARGUMENTS ${PROJECT_BINARY_DIR}/tools ${PROJECT_SOURCE_DIR} ${profiles})
henge_sim_test(sim_swarm_sample TIER ci SANITIZED long
    PROGRAM henge_sim ARGUMENTS --swarm --seeds 30 --shrink 20)
henge_sim_test(sim_thin_link TIER ci PROGRAM henge_sim
    ARGUMENTS --scenario thin-link --var HINTS=on --seeds 2 --shrink 0)
henge_sim_test(sim_thin_link_large TIER ci SANITIZED long PROGRAM henge_sim
    ARGUMENTS --scenario thin-link --nodes 90 --var HINTS=on --seeds 2 --shrink 0)
henge_sim_test(sim_shared_link TIER ci SANITIZED long PROGRAM henge_sim
    ARGUMENTS --scenario shared-link --seeds 2 --shrink 0)
henge_sim_test(sim_shared_link_large TIER ci SANITIZED long PROGRAM henge_sim
    ARGUMENTS --scenario shared-link --nodes 90 --var POLICY=storage --seed 21 --shrink 0)
# The zone's rejoin hold ends two minutes after the fault, and its updates fill the link once more.
henge_sim_test(sim_thin_link_rejoin TIER long PROGRAM henge_sim
    ARGUMENTS --scenario thin-link --nodes 90 --var FOR=300 --var CUT=none --var LEFT=100
        --seed 44 --shrink 0)
foreach(policy cache storage)
    henge_sim_test(sim_slow_and_lossy_${policy} TIER ci SANITIZED long PROGRAM henge_sim
        ARGUMENTS --scenario slow-and-lossy --var POLICY=${policy} --seeds 2 --shrink 0)
endforeach()
foreach(name thin_rack thin_restart thin_wan)
    henge_sim_test(sim_${name} TIER ci SANITIZED long PROGRAM henge_sim
        ARGUMENTS --scenario ${CMAKE_CURRENT_SOURCE_DIR}/${name}.sim --seeds 5 --shrink 0)
endforeach()
henge_sim_test(sim_late_bridge TIER ci PROGRAM henge_sim
    ARGUMENTS --scenario ${CMAKE_CURRENT_SOURCE_DIR}/late_bridge.sim --shrink 0)
henge_sim_test(sim_remote_site TIER ci SANITIZED long PROGRAM henge_sim
    ARGUMENTS --scenario remote-site --seeds 3 --shrink 0)
henge_seeds(seeds 300)
henge_sim_test(sim_swarm TIER ci SANITIZED long
    PROGRAM henge_sim ARGUMENTS --swarm --seeds ${seeds} --shrink 20)
henge_sim_test(sim_saved_removal TIER ci SANITIZED long PROGRAM henge_sim
    ARGUMENTS --scenario ${CMAKE_CURRENT_SOURCE_DIR}/saved_removal.sim --seeds 20 --shrink 0)
henge_sim_test(sim_short_delay TIER ci SANITIZED long PROGRAM henge_sim
    ARGUMENTS --scenario ${CMAKE_CURRENT_SOURCE_DIR}/short_delay.sim --seeds 20 --shrink 0)

# Histories of maintenance: their judge, and their command line.
henge_unit_test(test_history_judge TIER ci SOURCES test_history_judge.c LINK sim_history)
foreach(name quick-restarts missed-deployments cache-of-two new-names other-role foreign-disk)
    henge_sim_test(sim_history_${name} TIER ci SANITIZED long
        PROGRAM henge_sim ARGUMENTS --history --scenario ${name} --seeds 2)
endforeach()
henge_seeds(seeds 80)
henge_sim_test(sim_history TIER ci SANITIZED long PROGRAM henge_sim ARGUMENTS --history --seeds ${seeds})
henge_sim_test(sim_history_command TIER ci SANITIZED long
    SCRIPT history.sh ARGUMENTS ${PROJECT_BINARY_DIR}/tools/henge-sim ${PROJECT_SOURCE_DIR})
henge_unit_test(test_history_store TIER ci SOURCES test_history_store.c LINK sim_history)
henge_sim_test(sim_store_histories TIER ci SANITIZED long
    PROGRAM henge_sim ARGUMENTS --history --store --seeds 20)
henge_sim_test(sim_quorum_histories_some TIER ci SANITIZED long
    PROGRAM henge_sim ARGUMENTS --history --store --quorum some --seeds 5)
if(TARGET mutant_protocol)
    henge_sim_test(history_mutants TIER ci SOURCES history_mutants.c LINK sim_history)
    add_library(mutant_transfers OBJECT EXCLUDE_FROM_ALL)
    henge_link_mutants(mutant_transfers transfers)
    target_sources(mutant_transfers PRIVATE ${PROJECT_SOURCE_DIR}/membership/owners/vote_release.c
        ${PROJECT_SOURCE_DIR}/membership/protocol/lifecycle/store_check.c)
    target_compile_definitions(mutant_transfers PUBLIC HENGE_MUTANTS=1)
    target_link_libraries(history_mutants PRIVATE mutant_transfers)
    set_target_properties(history_mutants PROPERTIES EXCLUDE_FROM_ALL ON)
endif()
henge_seeds(seeds 12)
henge_sim_test(sim_quorum_histories TIER ci SANITIZED long
    PROGRAM henge_sim ARGUMENTS --history --store --quorum all --seeds ${seeds})
foreach(name restart-in-outage replaced-long-ago many-replacements evicted-disk two-evicted
        cold-eviction empty-group unanswered superseded lost-in-drain too-many-depart hung-disk
        cancelled-drain grown-minority dead-joiner retired-voter rolled-back renamed-disk
        misplaced-data unmounted two-empty copied-settings early-clock restored-database
        two-stores hung-minority paused thin-links slow-gossip overlapping-changes)
    henge_sim_test(sim_quorum_${name} TIER ci SANITIZED long
        PROGRAM henge_sim ARGUMENTS --history --store --quorum all --scenario ${name} --seeds 2)
endforeach()
foreach(name overlapping-changes too-many-depart cancelled-drain grown-minority)
    henge_sim_test(sim_undeclared_quorum_${name} TIER ci SANITIZED long
        PROGRAM henge_sim ARGUMENTS --history --store --quorum none --scenario ${name} --seeds 5)
endforeach()
