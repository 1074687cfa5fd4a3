henge_unit_test(test_new_zone TIER ci
    SOURCES test_key_hash.c test_new_zone.c stores.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK transfers simulation)
henge_unit_test(test_transfers TIER quick SANITIZED long
    SOURCES test_calls.c test_guarantees.c test_health.c test_objects.c test_old_programs.c
        test_ranges.c test_stop_check.c test_transfers.c test_zones.c stores.c world.c
        ${PROJECT_SOURCE_DIR}/tests/support/hosts.c ${PROJECT_SOURCE_DIR}/tests/support/nodes.c
    LINK fleet)
henge_unit_test(test_fetch_sources TIER quick
    SOURCES test_fetch_sources.c ${PROJECT_SOURCE_DIR}/services/transfers/fetch_sources.c
    LINK base)
henge_unit_test(test_default_tokens TIER ci SANITIZED long
    SOURCES test_default_tokens.c stores.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK transfers simulation)
henge_unit_test(test_places TIER ci
    SOURCES test_places.c stores.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK transfers simulation)
henge_unit_test(test_unavailable TIER ci SANITIZED long SOURCES test_unavailable.c stores.c
    LINK transfers simulation)
# It needs more hosts than the object that the other tests share has.
target_sources(test_unavailable PRIVATE ${PROJECT_SOURCE_DIR}/tests/support/hosts.c)
target_compile_definitions(test_unavailable PRIVATE HOSTS_MAX=64)
henge_unit_test(test_state_file TIER ci
    SOURCES test_state_file.c test_state_log.c stores.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK transfers simulation)
target_compile_definitions(test_state_file
    PRIVATE STATE_VECTORS="${PROJECT_SOURCE_DIR}/tests/vectors/state_file")
set(quorum_sources test_creation.c test_departures.c test_directories.c test_usable_copies.c
    test_cost.c test_metadata.c test_alarms.c test_takeover.c test_data_version.c
    test_old_disks.c test_quorum_writes.c test_retirement.c test_tidiness.c test_votes.c stores.c
    test_successors.c test_overlap.c test_two_stores.c test_plain_disks.c
    ${PROJECT_SOURCE_DIR}/tests/support/hosts.c)
henge_unit_test(test_quorum_writes TIER ci SANITIZED long
    SOURCES ${quorum_sources} LINK transfers simulation)
set(expendable_sources test_expendable.c test_expendable_histories.c cache.c)
henge_unit_test(test_expendable TIER ci SOURCES ${expendable_sources} LINK fleet)

# With each of these mutants of base/mutant.h, the named case must fail.
if(HENGE_SANITIZE STREQUAL "")
    henge_test_program(quorum_mutants ${quorum_sources} ${PROJECT_SOURCE_DIR}/tests/chaos/mutant.c)
    henge_link_mutants(quorum_mutants transfers)
    target_sources(quorum_mutants PRIVATE ${PROJECT_SOURCE_DIR}/core/roles/store_departure.c
        ${PROJECT_SOURCE_DIR}/core/roles/store_watch.c
        ${PROJECT_SOURCE_DIR}/membership/protocol/lifecycle/partition_healing.c
        ${PROJECT_SOURCE_DIR}/membership/protocol/lifecycle/place.c
        ${PROJECT_SOURCE_DIR}/membership/protocol/lifecycle/store_check.c)
    target_sources(quorum_mutants PRIVATE ${PROJECT_SOURCE_DIR}/membership/owners/dead_joiners.c
        ${PROJECT_SOURCE_DIR}/membership/owners/replacements.c
        ${PROJECT_SOURCE_DIR}/membership/owners/stray.c
        ${PROJECT_SOURCE_DIR}/membership/owners/vote_release.c)
    target_compile_definitions(quorum_mutants PRIVATE HENGE_MUTANTS=1)
    target_link_libraries(quorum_mutants PRIVATE simulation PkgConfig::CRITERION)
    set_target_properties(quorum_mutants PROPERTIES EXCLUDE_FROM_ALL ON)
    henge_mutant_test(quorum STORE_CREATES_ITSELF creation/empty_members_wait)
    henge_mutant_test(quorum STORES_MERGE_COMPLETE two_stores/one_in_memory)
    henge_mutant_test(quorum STRAY_LIST_OFFERED two_stores/a_stray_disk_that_gets_in)
    henge_mutant_test(quorum STORES_SHARE_A_CLUSTER two_stores/a_reused_address)
    henge_mutant_test(quorum EMPTY_NODE_BRIDGES_STORES two_stores/a_router_with_seeds_in_both)
    henge_mutant_test(quorum ESTABLISHED_STORE_YIELDS two_stores/an_established_store)
    henge_mutant_test(quorum COPY_USES_SAVED_ADDRESSES two_stores/a_restored_copy)
    henge_mutant_test(quorum ANY_DISK_IS_BLANK cost/founders_with_old_keys)
    henge_mutant_test(quorum DRAIN_TRUSTS_ANY_FILE cost/a_drain_hands_off_everything)
    henge_mutant_test(quorum COMPLETE_BEFORE_SAVE cost/a_member_that_has_reported)
    henge_mutant_test(quorum CLAIM_UNCHECKED quorum_writes/a_displaced_member)
    henge_mutant_test(quorum RETIRED_BEFORE_REFILL retirement/a_removal_alone)
    henge_mutant_test(quorum RETIRED_DISK_READMITTED old_disks/a_retired_disk)
    henge_mutant_test(quorum SETTLED_IGNORES_HOLDERS old_disks/nothing_is_settled)
    henge_mutant_test(quorum SETTLED_IGNORES_EXTENT tidiness/a_former_owner)
    henge_mutant_test(quorum SETTLED_IGNORES_OWNERS tidiness/a_stalled_owner)
    henge_mutant_test(quorum FETCH_CONCEALED tidiness/a_fetch_pauses)
    henge_mutant_test(quorum STALLED_STORE_COUNTS usable_copies/a_hung_engine)
    henge_mutant_test(quorum DEPARTURE_NEVER_WITHDRAWN departures/just_enough)
    henge_mutant_test(quorum RELEASED_WITHOUT_SUCCESSORS departures/without_await_data)
    henge_mutant_test(quorum RECEIPTS_SUFFICE successors/a_silent_owner)
    henge_mutant_test(quorum WEIGHT_DROPS_BEFORE_HANDOFF departures/a_weight_of_0)
    henge_mutant_test(quorum PROVISIONAL_RANGE_KEPT departures/successors_fetch_again)
    henge_mutant_test(quorum UNPOLLED_RINGS_IGNORED departures/a_stalled_successor)
    henge_mutant_test(quorum EMPTY_DISK_SUPERSEDES takeover/two_missing_mounts)
    henge_mutant_test(quorum BARE_DISK_ACCEPTED takeover/keys_without)
    henge_mutant_test(quorum TAKEOVER_UNRECORDED takeover/a_replacement_serves_only)
    henge_mutant_test(quorum LOSS_IGNORED takeover/an_eviction_covers)
    henge_mutant_test(quorum RESTORED_UNCHECKED takeover/nor_a_restored)
    henge_mutant_test(quorum EMPTY_DISK_ANSWERS plain_disks/a_lost_only_copy)
    henge_mutant_test(quorum RETIRED_WITHOUT_COPIES takeover/but_only_while)
    henge_mutant_test(quorum ALARMS_AWAIT_POLL alarms/a_hung_minority)
    henge_mutant_test(quorum UNWATCHED_TIME_IS_CALM alarms/a_short_pause)
    henge_mutant_test(quorum DISK_COUNTER_IGNORED snapshots/one_is_refused)
    henge_mutant_test(quorum COUNTER_SENT_UNSYNCED snapshots/nor_is_a_disk)
    henge_mutant_test(quorum DATA_DIR_OPTIONAL directories/only_a_store)
    henge_mutant_test(quorum DIRECTORY_SHARED directories/a_second_node)
    henge_mutant_test(quorum RENAMED_DISK_ACCEPTED directories/a_renamed_disk)
    henge_mutant_test(quorum DATA_VERSION_IGNORED data_version/older_data_is_refused)
    henge_mutant_test(quorum DATA_VERSION_KEPT data_version/a_start_that_begins)
    henge_mutant_test(quorum DATA_ID_IGNORED data_version/another_database)
    henge_mutant_test(quorum DATABASE_STATE_LOST data_version/the_real_database)
    henge_mutant_test(quorum DEAD_JOINER_KEPT votes/a_dead_joiner)
    henge_mutant_test(quorum JOINER_REMOVED_IN_OUTAGE votes/a_joiner_stays)
    henge_mutant_test(quorum RETIRED_MEMBER_VOTES votes/a_retired_member)
    henge_mutant_test(quorum VOTE_RELEASED_UNASKED votes/no_vote_goes)
    henge_mutant_test(quorum REPLACED_IN_MINORITY votes/former_servers)

    henge_test_program(expendable_mutants ${expendable_sources}
        ${PROJECT_SOURCE_DIR}/tests/chaos/mutant.c)
    target_sources(expendable_mutants PRIVATE ${PROJECT_SOURCE_DIR}/services/transfers/forgetting.c
        ${PROJECT_SOURCE_DIR}/services/transfers/leftovers.c
        ${PROJECT_SOURCE_DIR}/services/transfers/reunion.c)
    target_compile_definitions(expendable_mutants PRIVATE HENGE_MUTANTS=1)
    target_link_libraries(expendable_mutants PRIVATE fleet PkgConfig::CRITERION)
    set_target_properties(expendable_mutants PROPERTIES EXCLUDE_FROM_ALL ON)
    henge_mutant_test(expendable FORGOTTEN_KEYS_KEPT expendable_histories/)
    henge_mutant_test(expendable MINORITY_EMPTIES_MAJORITY expendable/only_the_minority)
    henge_mutant_test(expendable STRANGERS_FORGOTTEN expendable/the_survivor)
    henge_mutant_test(expendable MARKS_NOT_INHERITED expendable/successors)
    henge_mutant_test(expendable MINORITY_NEVER_ASKS expendable/a_member_that_has_joined)
    henge_mutant_test(expendable OUTDATED_COPIES_KEPT expendable/a_former_owner)
endif()
