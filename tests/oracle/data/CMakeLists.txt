# The data oracle: a replicated store on real runtimes under random faults. See main.c.
set(DATA_ORACLE_SOURCES
    application.c directed.c faults.c handoffs.c liveness.c member.c network.c older.c
    no_optional_modes.c only.c safety.c scenario.c tally.c trace.c view.c world.c writes.c
    quorum/requests.c quorum/copies.c quorum/counts.c quorum/departures.c quorum/losses.c)

add_library(data_oracle_objects OBJECT ${DATA_ORACLE_SOURCES})
target_include_directories(data_oracle_objects
    PUBLIC ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/include)
target_link_libraries(data_oracle_objects PUBLIC fleet)
add_executable(data_oracle main.c)
target_link_libraries(data_oracle PRIVATE data_oracle_objects transfers)

henge_sim_test(data_oracle_sample TIER ci PROGRAM data_oracle ARGUMENTS --seeds 5)

henge_seeds(seeds 100)
henge_sim_test(data_oracle TIER ci SANITIZED long PROGRAM data_oracle ARGUMENTS --seeds ${seeds})
henge_seeds(seeds 20)
henge_sim_test(data_oracle_storage_policy TIER ci
    PROGRAM data_oracle ARGUMENTS --policy storage --seeds ${seeds})
# An installed ring keeps a draining member in the next ring, where it takes a write alone.
henge_sim_test(data_oracle_delayed_drain TIER ci SANITIZED long
    PROGRAM data_oracle ARGUMENTS --policy storage --seed 2739 --seeds 2)
# A member leaves just as three others crash, and they later vouch for it.
henge_sim_test(data_oracle_outvoting_leaver TIER ci SANITIZED long
    PROGRAM data_oracle ARGUMENTS --quorum all --seed 266)
# A retired disk waits for copies whose fills, or whose joins, must not wait for it in turn.
foreach(seed 45 492 941)
    henge_sim_test(data_oracle_waiting_retiree_${seed} TIER ci SANITIZED long
        PROGRAM data_oracle ARGUMENTS --quorum all --seed ${seed})
endforeach()
# A member that restarts alone must not take a departure for the loss of a disk.
henge_sim_test(data_oracle_lone_restart TIER ci
    PROGRAM data_oracle ARGUMENTS --quorum all --seed 474)
# A drain competes with a careless one for the last spare member.
henge_sim_test(data_oracle_competing_drains TIER ci
    PROGRAM data_oracle ARGUMENTS --quorum all --seed 1090)
henge_seeds(seeds 10)
foreach(who all some none)
    henge_sim_test(data_oracle_quorum_${who} TIER ci SANITIZED long
        PROGRAM data_oracle ARGUMENTS --quorum ${who} --seeds ${seeds})
endforeach()
henge_sim_test(data_oracle_quorum_tuned TIER ci SANITIZED long
    PROGRAM data_oracle ARGUMENTS --quorum all --tuned --seeds ${seeds})

# Without a mutant, every directed scenario of these files must pass.
function(data_oracle_directs)
    set(scenarios "")
    foreach(file ${ARGN})
        set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
        file(READ ${file} text)
        string(APPEND scenarios "${text}")
    endforeach()
    string(REGEX MATCHALL "SCENARIO\\([a-z_]+, [0-9]" scenarios "${scenarios}")
    list(TRANSFORM scenarios REPLACE "SCENARIO\\(([a-z_]+).*" "\\1")
    henge_seeds(seeds 12) # some scenarios have three variants
    foreach(name ${scenarios})
        henge_sim_test(data_oracle_directed_${name} TIER ci SANITIZED long
            PROGRAM data_oracle ARGUMENTS --directed ${name} --seeds ${seeds})
    endforeach()
endfunction()

data_oracle_directs(handoffs.c quorum/counts.c quorum/departures.c)

# The same program with the mutants of base/mutant.h. mutant_protocol has the lower layers.
if(TARGET mutant_protocol)
    henge_mutant_names(names)
    list(TRANSFORM names REPLACE ".+" "\"\\0\"")
    list(JOIN names "," names)

    add_executable(data_oracle_mutants EXCLUDE_FROM_ALL main.c)
    henge_link_mutants(data_oracle_mutants runtime transfers)
    set_property(SOURCE main.c PROPERTY COMPILE_DEFINITIONS MUTANT_NAMES=${names})
    target_link_libraries(data_oracle_mutants PRIVATE data_oracle_objects mutant_protocol messenger)

    # Searches from seed 1 until one fails. Faults are chosen with --only, or directed, so that a
    # large share of the seeds do: the search stays short whatever happens to their schedules.
    function(data_oracle_finds name mutant)
        string(TOLOWER data_oracle_finds_${name} name)
        henge_sim_test(${name} TIER ${HENGE_MUTANT_TIER}
            PROGRAM data_oracle_mutants ARGUMENTS --mutant ${mutant} --stop --seeds 200 ${ARGN})
        set_tests_properties(${name} PROPERTIES PASS_REGULAR_EXPRESSION "\n1 of [0-9]+ seeds failed"
            FAIL_REGULAR_EXPRESSION "aborted")
    endfunction()

    # Each entry is MUTANT=FAULT,... with the names that --only takes, or MUTANT:SCENARIO.
    function(data_oracle_finds_each prefix mode)
        foreach(entry ${ARGN})
            string(REGEX MATCH "^[A-Z_]+" mutant ${entry})
            string(REGEX REPLACE "[=,]" ";--only;" arguments ${entry})
            string(REPLACE ":" ";--directed;" arguments "${arguments}")
            data_oracle_finds(${prefix}${mutant} ${arguments} ${mode})
        endforeach()
    endfunction()

    # Each invariant of docs/internals/transfers.md.
    data_oracle_finds_each("" "" DELETES_WITHOUT_EVIDENCE RETURNS_WITHOUT_FETCHING
        FORMER_OWNERS_FORGOTTEN UNKNOWN_IS_EMPTY RESTART_FORGETS REFETCHES_EVERYTHING)

    data_oracle_finds_each("" "--quorum;all" STORE_CREATES_ITSELF=start_empty_group)
    data_oracle_finds(leaver_outvotes_witness LEAVER_OUTVOTES_WITNESS --quorum all --seed 266)
    data_oracle_finds_each("" "" UNPOLLED_RINGS_IGNORED:weight_returns_to_stalled_owner
        STALLED_STORE_COUNTS:hung_disk_then_stop DEAD_JOINER_KEPT:dead_joiner_then_crash
        RETIRED_MEMBER_VOTES:retired_member_then_crash SEED_SIDE_IGNORED:minority_grows)
endif()
