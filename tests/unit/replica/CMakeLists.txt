add_subdirectory(rules)

henge_unit_test(test_replica TIER quick SANITIZED long
    SOURCES test_behind.c test_conditions.c test_create.c test_damage.c test_tombstones.c
        test_hash.c test_large_values.c test_leases.c test_name_conflict.c test_operations.c
        test_newest.c test_requests.c test_restarts.c test_scrub.c test_space.c test_streaming.c
        ${PROJECT_SOURCE_DIR}/tests/support/nodes.c ${PROJECT_SOURCE_DIR}/tests/support/replicas.c
        test_existing.c test_flow.c test_isolation.c test_large_bursts.c test_submit.c traffic.c
        test_clocks.c test_expiry.c test_last_copy.c test_recovery.c test_rollbacks.c test_settling.c
        test_handoff.c test_load.c test_rebuild.c test_recovery_rules.c test_walker.c
        test_garbage.c test_scans.c test_volumes.c ${PROJECT_SOURCE_DIR}/bench/common/ordered.c
    LINK replica)
# test_streaming.c makes some keys collide.
target_link_options(test_replica PRIVATE LINKER:--wrap=henge_ring_hash)
# test_last_copy.c preempts a shard.
target_link_options(test_replica PRIVATE LINKER:--wrap=henge_topology_poll)
# test_operations.c imitates other releases.
target_link_options(test_replica PRIVATE LINKER:--wrap=henge_member_version,--wrap=messenger_request_to_service)

# With each of these mutants of base/mutant.h, the named case must fail.
if(HENGE_SANITIZE STREQUAL "")
    henge_test_program(replica_mutants test_flow.c test_rebuild.c test_recovery_rules.c traffic.c
        test_garbage.c test_clocks.c test_rollbacks.c rules/test_clock_judge.c rules/test_continuity.c
        test_behind.c test_damage.c ${PROJECT_SOURCE_DIR}/tests/chaos/mutant.c
        ${PROJECT_SOURCE_DIR}/tests/support/nodes.c ${PROJECT_SOURCE_DIR}/tests/support/replicas.c)
    foreach(source health/copies.c health/status.c maintenance/stop_set.c)
        target_sources(replica_mutants PRIVATE ${PROJECT_SOURCE_DIR}/services/topology/${source})
    endforeach()
    target_link_libraries(replica_mutants PRIVATE mutant_replica PkgConfig::CRITERION)
    set_target_properties(replica_mutants PROPERTIES EXCLUDE_FROM_ALL ON)

    function(replica_finds mutant case)
        henge_mutant_test(replica ${mutant} ${case})
    endfunction()

    replica_finds(CANCELLATIONS_IGNORED flow/overload_by_clients_that_cancel)
    replica_finds(SHEDDING_FORGOTTEN flow/overload_without_a_delay_limit)
    replica_finds(FLOWS_NOT_SUMMED flow/overload_from_many_flows)
    replica_finds(LOADS_UNLIMITED flow/an_engine_that_is_overloaded_with_reads)
    replica_finds(SYNCS_UNLIMITED flow/an_engine_that_is_overloaded_with_writes)

    replica_finds(UNSENT_WRITE_NOT_MISSED behind/each_missed_key)
    replica_finds(LATE_FAILURE_NOT_MISSED behind/each_missed_key)
    replica_finds(ACK_KEEPS_MISS behind/a_repair_counts)
    replica_finds(EVICTION_FORGETS_MISS behind/an_overflow)
    replica_finds(CHECK_SHOWS_NO_MISS behind/a_new_primary_learns)
    replica_finds(FAILED_WRITE_IS_MISSED behind/writes_that_never_committed)
    replica_finds(MISSES_SURVIVE_CATCH_UP behind/a_rolling_restart)
    replica_finds(LAG_SINCE_FIRST_MISS behind/misses_that_are_soon_repaired)
    replica_finds(ANY_LAG_REPORTED behind/misses_that_are_soon_repaired)
    replica_finds(STOP_IGNORES_LAG behind/every_member_reports)
    replica_finds(SETTLED_IGNORES_LAG behind/every_member_reports)
    replica_finds(CATCH_UP_IS_HEALTHY behind/a_slow_catch_up)

    replica_finds(RESTORE_WITHOUT_SOURCE rebuild/a_settled_key_waits_if_the_remaining_owner)
    replica_finds(SHORTFALL_KEEPS_PIECE rebuild/only_a_key_whose_last_write_is_missing_waits)
    replica_finds(OUTAGE_ALWAYS_LISTED rebuild/a_list_that_has_lost_such_a_write)
    replica_finds(EVICTION_KEEPS_LOWEST rebuild/a_list_that_has_lost_such_a_write)
    replica_finds(OUTAGE_ENTRIES_EVICTED rebuild/the_list_may_overflow_during_the_outage)
    replica_finds(OUTAGE_IGNORES_ACKS rebuild/an_owner_that_is_set_aside)
    replica_finds(OUTAGE_IGNORES_MOVES rebuild/a_move_around_the_dead_owner)
    replica_finds(RESCAN_RAISES_LOWEST rebuild/a_rescan_does_not_make_up_for_an_overflow)
    replica_finds(INHERITED_DAMAGE_LISTED rebuild/a_restart_forgets)

    replica_finds(UNVERIFIED_COPY_TRUSTED rollbacks/a_primary_finds_the_settled_writes_that_it_has_lost)
    replica_finds(UNVERIFIED_VOTE_COUNTS rollbacks/a_read_waits_for_the_other_owner)
    replica_finds(UNVERIFIED_RECORD_WINS rollbacks/a_read_ignores_a_record_that_a_verified_quorum_lacks)
    replica_finds(UNVERIFIED_LIST_COUNTS rollbacks/a_list_counts_once_its_sender_is_verified)
    replica_finds(UNVERIFIED_SURVEY_COUNTS rollbacks/a_scan_waits_for_the_other_owner)
    replica_finds(UNVERIFIED_SOURCE_COUNTS rollbacks/a_joiner_copies_from_the_other_owner_too)
    replica_finds(FORGETS_ON_UNVERIFIED rollbacks/a_tombstone_stays_until_the_owner_has_it_again)
    replica_finds(VERIFIED_WITHOUT_SOURCE rollbacks/the_comparison_needs_some_other_owner)
    replica_finds(STOP_SEALS_UNVERIFIED rollbacks/a_graceful_stop_seals_only_a_verified_storage)
    replica_finds(SEAL_KEEPS_SERIAL rollbacks/a_copy_from_just_before_a_graceful_stop_is_unverified)
    replica_finds(EARLY_COLLECTION_IGNORED rollbacks/a_copy_that_predates_an_early_collection_is_refused)
    replica_finds(STOPPED_COPY_HAS_NO_AGE rollbacks/a_cold_backup)
    replica_finds(READ_AWAITS_SLOW_OWNER rollbacks/a_read_gives_up)
    replica_finds(SURVEY_AWAITS_BROKEN_OWNER rollbacks/a_scan_does_not_wait)
    replica_finds(VERIFIED_DURING_READ continuity/earlier_reads_end_before_the_storage_is_verified)

    replica_finds(COLLECTS_UNWITNESSED garbage/a_tombstone_stays_for_a_while)
    replica_finds(REVEALS_UNWITNESSED rollbacks/a_refused_copy_brings_no_key_back)
    replica_finds(COLLECTS_DURING_HOLD garbage/a_hold_keeps_tombstones)
    replica_finds(TAKEOVER_NOT_SWEPT garbage/a_new_primary_finds)
    replica_finds(WRITES_DO_NOT_PAY garbage/stays_bounded_under_writes_that_saturate)
    replica_finds(WRITES_NOT_LIMITED garbage/stays_bounded_under_more_writes)

    replica_finds(CLOCK_TRUSTED_AHEAD clocks/a_clock_that_jumps_ahead)
    replica_finds(CLOCK_TRUSTED_BEHIND clocks/a_clock_that_jumps_back)
    replica_finds(CLOCK_NOT_AWAITED clocks/a_clock_that_jumps_ahead)
    replica_finds(CLOCK_STEP_OUTVOTED clocks/all_clocks_may_step)
    replica_finds(CLOCK_OUTVOTED_BY_ONE clocks/two_members_that_disagree)
    replica_finds(CLOCK_DISPUTE_IGNORED clocks/two_members_that_disagree)
    replica_finds(CLOCK_FORGETS_WITNESSES clock_judge/a_witness_that_is_down)
    replica_finds(CLOCK_TRUSTED_AT_START clock_judge/a_clock_is_unknown)
    replica_finds(CLOCK_JUDGED_FROM_MEMORY clock_judge/a_step_is_not_judged)
    replica_finds(CLOCK_MEMORY_VOUCHES clock_judge/a_remembered_answer)
    replica_finds(CLOCK_OUTLIERS_COUNT clock_judge/three_witnesses_outvote)
    replica_finds(CLOCK_LATE_ANSWER_COUNTS clock_judge/a_slow_answer)
    replica_finds(CLOCK_AWAITS_OLD_RELEASE clock_judge/witnesses_of_earlier_releases)
    replica_finds(CLOCK_RULING_FORGOTTEN clocks/a_clock_stays_outvoted_while)
    replica_finds(CLOCK_RULING_NOT_SHARED clocks/a_member_that_restarts_learns)
    replica_finds(CLOCK_RULING_NEVER_ENDS clock_judge/a_ruling_lasts)
    replica_finds(CLOCK_RULING_ON_NOISE clock_judge/a_small_difference)
    replica_finds(CLOCK_RULING_FROM_MEMORY clock_judge/a_remembered_dissent)
    replica_finds(CLOCK_SHOWN_UNJUDGED clocks/an_update_sees_no_time)
    replica_finds(CLOCK_PASSED_BY_LATEST clocks/a_disputed_time_has_not_passed)

    replica_finds(ONLY_COPY_DISCARDED damage/the_only_copy)
    replica_finds(KEPT_RANGE_DISCARDED_AT_START damage/the_only_copy)
    replica_finds(GIVEN_UP_RANGE_KEPT damage/the_only_copy)
    replica_finds(RANGE_GIVEN_UP_TWICE damage/the_only_copy)

    replica_finds(LISTED_ONLY_IF_STORED recovery_rules/a_primary_lists_a_write_that_only_the_others_store)
    replica_finds(COPY_OF_UNSYNCED recovery_rules/a_copy_reveals_only_synced_records)
    replica_finds(READ_OF_UNSYNCED recovery_rules/a_read_reveals_only_synced_records)
    replica_finds(DOUBT_IS_PERMANENT recovery_rules/a_settled_key_is_trusted_despite_an_evicted_failure)
    replica_finds(LOAD_SURVIVES_FAILURE recovery_rules/a_load_is_repeated_after_a_storage_failure)
    replica_finds(ABANDONED_WRITE_SETTLES recovery_rules/acknowledgments_do_not_settle_an_abandoned_write)
    replica_finds(ACKS_OF_NEWEST_ONLY recovery_rules/acknowledgments_settle_a_write_that_is_not_the_newest)
    replica_finds(CHECK_IGNORES_FAILURE recovery_rules/a_failed_write_is_rewritten_even_if_all_owners_agree)
    replica_finds(CHECK_IGNORES_DOUBT recovery_rules/an_evicted_failure_is_rewritten_too)
    replica_finds(CHECK_DURING_PULL recovery_rules/a_check_is_rejected_while_the_key_is_being_pulled)
    replica_finds(CHECK_BEFORE_MERGE recovery_rules/a_check_sees_the_merges_that_were_queued_before_it)
    replica_finds(NEVER_REPORTS recovery_rules/an_owner_reports_an_entry_that_the_primary_lacks)
    replica_finds(READY_PER_MEMBER recovery_rules/the_list_of_another_shard_does_not_count)
    replica_finds(LIST_DURING_HANDOVER recovery_rules/an_owner_sends_no_list_while_it_holds_the_previous_epoch)
    replica_finds(FLOOR_OF_NEWEST recovery_rules/the_floor_stays_below_the_oldest_unsettled_version)
    replica_finds(EVICTION_KEEPS_TRANSFER recovery_rules/a_transfer_that_overflows_the_list_does_not_count)
    replica_finds(ANY_EVICTION_RESETS recovery_rules/evicting_a_committed_write_keeps_the_primary_ready)
    replica_finds(RESCAN_SKIPS_FIRST_FLUSH recovery_rules/a_rescan_finds_a_write_that_was_evicted_while_queued)
    replica_finds(RESCAN_SKIPS_LAST_FLUSH recovery_rules/a_rescan_ends_only_when_its_pages_are_durable)
    replica_finds(RESCAN_IGNORES_FAILURE recovery_rules/a_rescan_repeats_a_page_after_a_storage_failure)
    replica_finds(LIST_FROM_BEFORE_EVICTION recovery_rules/an_eviction_voids_the_lists_of_a_catch_up)
endif()
