# The data oracle: a replicated store on real runtimes under random faults. See main.c.
set(DATA_ORACLE_SOURCES
    application.c data_dir.c faults.c liveness.c main.c member.c network.c safety.c scenario.c
    tally.c trace.c view.c world.c writes.c)
foreach(name application disks epochs faults fetches gray gray_check history joiners liveness
        messages mistakes model operator primary replica scenario store)
    list(APPEND DATA_ORACLE_SOURCES managed/${name}.c)
endforeach()
foreach(name application clients directed faults history scenario stage storage)
    list(APPEND DATA_ORACLE_SOURCES replica/${name}.c)
endforeach()

add_executable(data_oracle ${DATA_ORACLE_SOURCES})
target_include_directories(data_oracle PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(data_oracle PRIVATE henge_static)
add_dependencies(sim_tests data_oracle)
henge_seeds(seeds 100)
add_test(NAME data_oracle COMMAND data_oracle --seeds ${seeds})
henge_register_test(data_oracle sim 600)
# Rare schedules. A member that remembers the cluster appears during a fill (2233), has weight 0
# (2837, 3545), or has weight 0 and dies (7465). A cold start follows a drain (3919). The heir of a
# drained member loses the range (6167), is known only from the state file (7890), or is still
# pending (2994). A member crashes before it has polled a ring under which it took writes (9993).
foreach(seed 2233 2837 2994 3545 3919 6167 7465 7890 9993)
    add_test(NAME data_oracle_seed_${seed} COMMAND data_oracle --seed ${seed})
    henge_register_test(data_oracle_seed_${seed} sim 600)
endforeach()

henge_seeds(seeds 60)
add_test(NAME data_oracle_managed COMMAND data_oracle --managed --seeds ${seeds})
henge_register_test(data_oracle_managed sim 600)
# A drain stalls on a receiver that is gone, which cannot be taken out until a new member joins.
add_test(NAME data_oracle_managed_seed_4283 COMMAND data_oracle --managed --seed 4283)
henge_register_test(data_oracle_managed_seed_4283 sim 600)
# The same, with a member that joins only on request.
add_test(NAME data_oracle_managed_seed_7731 COMMAND data_oracle --managed --seed 7731)
henge_register_test(data_oracle_managed_seed_7731 sim 600)
# The store is restored while one of the two members that are up is partitioned.
add_test(NAME data_oracle_managed_seed_860 COMMAND data_oracle --managed --seed 860)
henge_register_test(data_oracle_managed_seed_860 sim 600)

henge_seeds(seeds 30)
add_test(NAME data_oracle_replica COMMAND data_oracle --replica --seeds ${seeds})
henge_register_test(data_oracle_replica sim 600)

# The same program with the mutants of base/mutant.h. mutant_protocol has the lower layers.
if(TARGET mutant_protocol)
    set(header ${PROJECT_SOURCE_DIR}/base/mutant.h)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${header})
    file(READ ${header} names)
    string(REGEX MATCHALL "\n    MUTANT_[A-Z0-9_]+" names "${names}")
    list(TRANSFORM names REPLACE "\n    MUTANT_(.*)" "\"\\1\"")
    list(JOIN names "," names)

    add_executable(data_oracle_mutants ${DATA_ORACLE_SOURCES})
    foreach(room runtime transfers topology replica)
        get_target_property(sources ${room} SOURCES)
        get_target_property(folder ${room} SOURCE_DIR)
        list(FILTER sources EXCLUDE REGEX "^check/") # has no mutants
        list(TRANSFORM sources PREPEND ${folder}/)
        target_sources(data_oracle_mutants PRIVATE ${sources})
    endforeach()
    set_property(SOURCE main.c PROPERTY COMPILE_DEFINITIONS MUTANT_NAMES=${names})
    target_link_libraries(data_oracle_mutants PRIVATE mutant_protocol messenger)
    add_dependencies(sim_tests data_oracle_mutants)

    function(data_oracle_finds mutant)
        string(TOLOWER data_oracle_finds_${mutant} name)
        add_test(NAME ${name} COMMAND data_oracle_mutants --mutant ${mutant} --stop ${ARGN})
        henge_register_test(${name} sim 600)
        set_tests_properties(${name} PROPERTIES PASS_REGULAR_EXPRESSION "\n1 of [0-9]+ seeds failed"
            FAIL_REGULAR_EXPRESSION "aborted")
    endfunction()
    # Without the code for any one invariant of docs/transfers.md, a seed must fail a check.
    foreach(mutant DELETES_WITHOUT_EVIDENCE RETURNS_WITHOUT_FETCHING FORMER_OWNERS_FORGOTTEN
            UNKNOWN_IS_EMPTY RESTART_FORGETS REFETCHES_EVERYTHING)
        data_oracle_finds(${mutant} --seeds 200)
    endforeach()
    # The same for each fencing rule of a managed topology. Each search starts at a seed that is
    # known to fail, and goes on if a change in henge has altered that seed's schedule.
    foreach(known
            # A replica rejects a deposed primary, and syncs an epoch before answering in it.
            NO_FENCING=1 ANSWERS_BEFORE_SYNC=1
            # A restarted primary needs a new epoch, and a new primary rewrites what it has read.
            RESTART_KEEPS_EPOCH=2 RESTART_KEEPS_TOKEN=2 NO_REWRITE=1
            # A majority of all owners confirms every read.
            READ_NOT_CONFIRMED=69 DOWN_OWNERS_NOT_COUNTED=1
            # A write of the old primary is applied before the replica answers the new one.
            NO_GRACE_PERIOD=3 WRITE_NOT_PINNED=3
            # A handover is fenced and reads a majority, and an abort discards its progress.
            PUBLISH_UNFENCED=4 CHANGE_ENDS_UNFENCED=4 SOURCE_NOT_FENCED=7 TOO_FEW_SOURCES=74
            SWITCHES_BEFORE_ARRIVAL=4 ABORT_KEEPS_PROGRESS=10
            # An empty disk, or that of another cluster, has no vote.
            NEW_DISK_UNNOTICED=7 NEW_DISK_UNFENCED=7 EMPTY_DISK_UNRECORDED=34 EMPTY_DISK_VOTES=7
            FOREIGN_DISK_VOTES=38
            # Nor has one that was swapped or rolled back, but an intact one survives a crash loop.
            SWAPPED_DISK_VOTES=63 ROLLBACK_UNNOTICED=5 NO_CHECKPOINTS=18 VOTES_BEFORE_VETTING=12
            CRASH_LOOP_DISCARDS_DISK=23
            # No setting gives keys other owners without moving their data.
            SALT_UNCHECKED=18 CONVERSION_UNCHECKED=60
            # Both rounds of a recovery use one token.
            RECOVERY_SPANS_TOKENS=4
            # The members confirm the stored epoch before every swap.
            CENSUS_SKIPPED=95
            # A coordinator acts on gray failures.
            FAULTS_IGNORED=1
            # A token follows from the record, even if the primary goes from A to B and back.
            RETURN_KEEPS_TOKEN=1)
        string(REPLACE "=" ";--seed;" arguments ${known})
        data_oracle_finds(${arguments} --managed --seeds 600)
    endforeach()
endif()
