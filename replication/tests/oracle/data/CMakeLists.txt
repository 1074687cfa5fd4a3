# Adds --managed and --replica to the programs of tests/oracle/data.
target_sources(data_oracle_objects PRIVATE optional_modes.c)
foreach(name application disks epochs faults fetches gray gray_check history joiners liveness
        messages mistakes model operator primary replica scenario store)
    target_sources(data_oracle_objects PRIVATE managed/${name}.c)
endforeach()
foreach(name application changes clients damage directed expiry faults firewalls garbage inspect
        behind leases lists
        load orphans pages rebuilds records recovery refills relays repairs scenario shape silence slowness
        clocks renewals restores rollbacks stage scans storage walk)
    target_sources(data_oracle_objects PRIVATE replica/${name}.c)
endforeach()
target_link_libraries(data_oracle_objects PUBLIC operations)
target_link_options(data_oracle_objects PUBLIC LINKER:--wrap=henge_ring_hash) # see replica/records.c
target_link_libraries(data_oracle PRIVATE replica)

foreach(mode managed replica)
    henge_sim_test(data_oracle_${mode}_sample TIER ci SANITIZED ci
        PROGRAM data_oracle ARGUMENTS --${mode} --seeds 3)
endforeach()

henge_seeds(seeds 60)
henge_sim_test(data_oracle_managed TIER ci
    PROGRAM data_oracle ARGUMENTS --managed --seeds ${seeds})

henge_seeds(seeds 30)
henge_sim_test(data_oracle_replica TIER ci
    PROGRAM data_oracle ARGUMENTS --replica --seeds ${seeds})
henge_sim_test(data_oracle_old_engine TIER ci
    PROGRAM data_oracle ARGUMENTS --replica --only old_engine --seeds 2)
henge_seeds(seeds 8)
foreach(fault lost_writes rebuild wrong_clock)
    henge_sim_test(data_oracle_${fault} TIER ci
        PROGRAM data_oracle ARGUMENTS --replica --only ${fault} --seeds ${seeds})
endforeach()
henge_seeds(seeds 30)
henge_sim_test(data_oracle_restores TIER ci
    PROGRAM data_oracle ARGUMENTS --replica --only restores --seeds ${seeds})
henge_sim_test(data_oracle_restored_renewals TIER ci
    PROGRAM data_oracle ARGUMENTS --replica --only restores --only expiry --seeds ${seeds})
# Owners stay behind for as long as the overload lasts.
henge_sim_test(data_oracle_overload_behind TIER ci
    PROGRAM data_oracle ARGUMENTS --replica --only overload --seed 16)
# The restored member has a co-owner that is the primary of none of its keys.
henge_sim_test(data_oracle_restores_quiet_owner TIER ci
    PROGRAM data_oracle ARGUMENTS --replica --only restores --seed 1462)
# A verification spans a partition of an hour, and then has to be repeated.
henge_sim_test(data_oracle_repeated_verification TIER ci
    PROGRAM data_oracle ARGUMENTS --replica --seed 175)
# Keys without a quorum time out, and share their primary with healthy keys.
henge_sim_test(data_oracle_outage_is_no_overload TIER ci
    PROGRAM data_oracle ARGUMENTS --replica --seed 432)
henge_seeds(seeds 13)
henge_sim_test(data_oracle_firewalls TIER ci
    PROGRAM data_oracle ARGUMENTS --replica --only firewall_check --seeds ${seeds})
henge_seeds(seeds 20)
henge_sim_test(data_oracle_splits TIER ci
    PROGRAM data_oracle ARGUMENTS --replica --only split_check --seeds ${seeds})
henge_seeds(seeds 20)
foreach(mode managed replica)
    henge_sim_test(data_oracle_${mode}_partitions TIER ci
        PROGRAM data_oracle ARGUMENTS --${mode} --partitions --seeds ${seeds})
endforeach()
henge_seeds(seeds 10)
henge_sim_test(data_oracle_leases TIER ci PROGRAM data_oracle ARGUMENTS --leases --seeds ${seeds})
henge_sim_test(data_oracle_damage TIER ci PROGRAM data_oracle ARGUMENTS --damage --seeds ${seeds})
henge_sim_test(data_oracle_postpone TIER ci
    PROGRAM data_oracle ARGUMENTS --postpone --seeds ${seeds})
henge_seeds(seeds 20)
henge_sim_test(data_oracle_walks TIER ci
    PROGRAM data_oracle ARGUMENTS --directed random_walk --seed 101 --seeds ${seeds})
data_oracle_directs(replica/directed.c replica/expiry.c replica/leases.c replica/lists.c
    replica/pages.c replica/rebuilds.c)

if(TARGET data_oracle_mutants)
    henge_link_mutants(data_oracle_mutants coordinator topology)
    target_link_libraries(data_oracle_mutants PRIVATE mutant_replica)

    # The rules that a managed topology enforces below any store.
    set(topology_rules
        # A handover is fenced, and switches only when the data has arrived.
        PUBLISH_UNFENCED=faults_join CHANGE_ENDS_UNFENCED=faults_join
        SWITCHES_BEFORE_ARRIVAL=faults_join
        # A quorum is a majority of all owners.
        DOWN_OWNERS_NOT_COUNTED=long_partition
        # A token follows from the record, even if the primary goes from A to B and back.
        RETURN_KEEPS_TOKEN=faults_crash
        # A new or rolled-back disk is noticed, but an intact one survives a crash loop.
        NEW_DISK_UNFENCED=wipe_disk ROLLBACK_UNNOTICED=rollback NO_CHECKPOINTS=rollback
        CRASH_LOOP_DISCARDS_DISK=crash_loop
        # No setting gives keys other owners without moving their data.
        SALT_UNCHECKED=mistakes_change_settings CONVERSION_UNCHECKED=wrong_conversion
        # The members confirm the stored epoch before every swap.
        CENSUS_SKIPPED=roll_back_store
        # A coordinator acts on gray failures.
        FAULTS_IGNORED=gray_check)

    data_oracle_finds_each("" --managed ${topology_rules}
        # A replica rejects a deposed primary, and syncs an epoch before answering in it.
        NO_FENCING=long_partition ANSWERS_BEFORE_SYNC=faults_crash
        # A restarted primary needs a new epoch, and a new primary rewrites what it has read.
        RESTART_KEEPS_EPOCH=bounce,store_outage RESTART_KEEPS_TOKEN=bounce NO_REWRITE=faults_crash
        # A quorum confirms every read, and both rounds of a recovery use one token.
        READ_NOT_CONFIRMED=long_partition RECOVERY_SPANS_TOKENS=long_partition,faults_pause
        # A write of the old primary is applied before the replica answers the new one.
        NO_GRACE_PERIOD=bounce WRITE_NOT_PINNED=bounce
        # A source is fenced, and an abort discards the progress of a handover.
        SOURCE_NOT_FENCED=wipe_disk ABORT_KEEPS_PROGRESS=abort_change
        # An empty or swapped disk, or that of another cluster, has no vote.
        EMPTY_DISK_VOTES=wipe_disk SWAPPED_DISK_VOTES=mistakes_swap_disks
        FOREIGN_DISK_VOTES=mount_foreign_disk)

    # Each step is fenced, and switches only the partitions that have arrived in it.
    data_oracle_finds_each("" "--managed;--partitions" STEP_UNFENCED=faults_join
        EARLIER_ARRIVAL_COUNTS=faults_join STRAGGLERS_SWITCH=faults_join,faults_crash)

    data_oracle_finds_each(replica_ --replica ${topology_rules}
        # The other rules of the topology, which take a precise schedule to show in a history.
        ANSWERS_BEFORE_SYNC:lone_write RESTART_KEEPS_EPOCH:lone_write RESTART_KEEPS_TOKEN:lone_write
        NO_GRACE_PERIOD:slow_write TOO_FEW_SOURCES:incomplete_source
        ABORT_KEEPS_PROGRESS:repeated_drain NEW_DISK_UNNOTICED:cached_refill
        EMPTY_DISK_UNRECORDED:cached_refill EMPTY_DISK_VOTES:empty_majority
        VOTES_BEFORE_VETTING:rolled_back_voter
        # Every request is fenced, a write holds the fence until it is applied, and the primary is
        # part of its quorum.
        REPLICA_NOT_FENCED:deposed_primary SOURCE_ADMITS_ALL:lagging_sources
        WRITE_NOT_HELD:slow_write OWN_VOTE_OPTIONAL:slow_primary
        # Nothing is acknowledged or confirmed before it is durable.
        ANSWERS_UNSYNCED:unsynced_read CONFIRMS_UNSYNCED:unsynced_check
        SYNC_COVERS_LATER_WRITES=hang_syncs FAILURE_SPARES_UNSYNCED=fail_all_disks
        RESTART_TRUSTS_CACHE:cached_write FETCH_IGNORES_ROLLBACK:rolled_back_refill
        CONFIRMS_ROLLED_BACK:rolled_back_check
        # Versions begin with the epoch, and each key has one round at a time.
        VERSION_OF_CLOCK:fast_clock ROUNDS_OVERLAP=repair
        # An old, absent or doubtful copy is recovered first, under one token.
        RECOVERY_SKIPPED:lone_write RECOVERY_NOT_WRITTEN:lone_write ABSENCE_TRUSTED:missed_creation
        FAILED_WRITE_TRUSTED:unsynced_read
        RECOVERY_CHANGES_TOKEN:away_and_back_in_recovery
        # A read is confirmed by a barrier that was sent after it arrived.
        READ_UNCONFIRMED:deposed_primary BARRIER_IGNORES_EPOCH:deposed_primary
        BARRIER_JOINED_LATE:late_barrier
        # An operation takes effect at most once, and its outcome is exact.
        FORWARD_REPEATED=reset_connections DOUBT_NOT_REPORTED=reset_connections
        DOUBT_APPLIED_AGAIN:away_and_back DOUBT_REWRITTEN_BLINDLY:away_and_back
        # The storage belongs with the data_dir, and a refill begins without old records.
        DISK_ID_IGNORED:mismatched_storage EMPTY_STORAGE_TRUSTED:cached_refill
        OLD_RECORDS_MERGED:restored_backup REFILL_UNCONFIRMED:restored_backup
        STORAGE_EPOCH_IGNORED:outdated_storage
        # Leftovers are invisible and get dropped, which spares later writes and fetches.
        LEFTOVERS_ARE_READ:leftovers LEFTOVERS_KEPT:leftovers DROP_IGNORES_BOUND:write_before_drop
        FETCH_OVERTAKES_DELETE:late_drop REPAIRS_LOST_RANGE:late_repair
        DROP_IGNORES_ROLLBACK:rolled_back_drop
        # A tombstone is copied, and is collected only when no older version can surface.
        TOMBSTONES_NOT_COPIED:refilled_tombstone FORGETS_ON_QUORUM:missed_delete
        FORGETS_DURING_COPY:slow_copy
        # The tombstone of a failed deletion is rewritten first.
        FORGETS_ORPHAN:orphan_tombstone
        # A damaged range proves nothing until it is restored, even after a restart.
        DAMAGED_COPY_TRUSTED:damaged_primary DAMAGED_COPY_VOTES:damaged_voter
        DAMAGED_COPY_SERVED:damaged_source DAMAGE_NOT_SAVED:damage_before_restart
        # It is restored from all owners, including the writes in flight, and repair finds it.
        RESTORES_FROM_ONE:damaged_primary RESTORE_OVERTAKES_WRITE:damaged_acknowledgment
        DAMAGE_KEEPS_VOTE:damaged_own_vote VALUES_NOT_VERIFIED:unread_damage
        # An owner that is down is needed only for the listed versions that no other one has.
        RESTORE_NEEDS_DOWN_OWNER:damaged_rebuild RESTORE_IGNORES_LIST:damaged_rebuild_of_missed_write
        # A deletion also covers a record that its quorum lacks.
        UNKNOWN_KEY_SURVIVES:unknown_copy
        # A relay bridges failing links, and a write that it delays does not undo a deletion.
        NO_RELAYS=split_check RELAY_OUTLIVES_TOMBSTONE:late_relay
        RELAY_OUTLIVES_RUN:late_relay_after_restart RELAY_OUTLIVES_DELETE:late_relay_of_unknown_key
        # A repair compares versions, and stays within its budget.
        DIGEST_IGNORES_VERSION:outdated_copy BUDGET_IGNORED:small_budget
        # Planned work fails no operation, and a failover does not wait for the failed member.
        STOPS_ABRUPTLY:graceful_restart NO_HANDOVER:slow_handover AWAITS_SILENT_OWNER:silent_owner
        # Only a member that is much slower than all others is set aside. It finishes its writes,
        # and is measured until it is fast.
        LAG_OF_ANY_REFERENCE:slow_majority HOT_KEY_MOVES:saturating_keys
        LAG_WITHOUT_HANDOVER:one_slow_link ASIDE_NOT_MEASURED:one_slow_link
        SLOW_DISK_NOT_RETESTED:one_slow_disk OWN_READS_IGNORED:saturating_reads
        # An owner keeps its promise until it expires, even across a restart, and makes none for
        # an epoch that it has left.
        LEASE_NOT_AWAITED:lease_deposed LEASE_ENDS_WHEN_DOWN:lease_deposed
        LEASE_RESTART_NOT_AWAITED:lease_restart LEASE_RESTART_USES_SETTING:lease_restart
        LEASE_OF_OLD_EPOCH:lease_deposed
        # A primary needs promises from a quorum, and stops relying on them before they end.
        LEASE_WITHOUT_QUORUM:lease_minority LEASE_WITHOUT_MARGIN:lease_slow_clock
        LEASE_COUNTED_FROM_ANSWER:lease_late_grant LEASE_IGNORES_GRANT:lease_short_grant
        LEASE_CLOCK_CACHED:lease_paused LEASE_OUTLIVES_EPOCH:lease_released
        # The first nine rules of replication/tests/model/recovery/README.md. 1: List a version before it is stored.
        WRITES_NOT_LISTED:missed_write COPIES_NOT_LISTED:copied_orphan
        # 2: Trust only a copy that is committed here, or settled.
        GAP_TRUSTED:orphan_in_gap
        # 3: Only the primary settles a key, and only with all owners.
        SETTLED_BY_QUORUM:missed_write CHECK_BY_QUORUM:missed_write SETTLED_ON_NEW_DISK:returned_disk
        SETTLED_IGNORES_VERSION:late_acknowledgment
        # 4: A new primary collects complete lists.
        READY_WITHOUT_LISTS:late_list READY_OUTLIVES_TOKEN:late_list
        INCOMPLETE_LIST_COUNTS:lost_list DAMAGED_LIST_COUNTS:damage_before_restart
        # 5: The floor stands in for a lost list.
        FLOOR_NOT_LOWERED:write_below_floor LOWERED_WITHOUT_SYNC:cached_floor
        BOUND_SURVIVES_RESTART:cached_floor BOUND_SURVIVES_FAILURE:lost_floor
        FLOOR_RISES_IN_GAP:evicted_write STOP_IGNORES_LIST:stop_with_list
        # 6: An eviction opens a gap, and a rescan closes it.
        EVICTION_LEAVES_NO_GAP:evicted_write EVICTION_LEAVES_NO_DOUBT:evicted_failure
        EVICTION_KEEPS_READINESS:evicted_list
        # 7: Catch up from the lists of all primaries, which must be ready.
        LIST_OF_ANY_PRIMARY:lost_list LIST_OF_ONE_PRIMARY:partial_catch_up
        # 8: Collect only settled tombstones.
        COLLECTS_UNSETTLED:missed_tombstone
        # 9: Notice downgrades and restored copies.
        STAMP_CLEARED_LATE:downgraded_owner RESTORE_UNDETECTED:restored_storage
        SERIAL_ADVANCES_EARLY:restored_storage SERIAL_SENT_UNSYNCED:unsynced_serial
        SERIAL_RESTARTS_AT_ZERO:downgraded_owner
        # Receipts refuse the copies that lack a collected deletion, and no others.
        FORGETS_WITHOUT_RECEIPTS=restores RECEIPTS_NOT_LOADED=restores RECEIPT_IGNORES_RUN=restores
        RECEIPT_TOO_OLD=restores RECEIPT_TOO_NEW=restores
        # Restored disks do not expire a key whose renewal an absent owner may have.
        BACKGROUND_TRUSTS_OUTDATED=restores,expiry
        # A page is confirmed, needs a ready primary and intact storage, and leaves to gets the keys
        # that are in the gap or listed at any time.
        PAGE_UNCONFIRMED:page_of_deposed_primary PAGE_WITHOUT_LISTS:page_without_list
        PAGE_IGNORES_DAMAGE:damaged_page PAGE_TRUSTS_GAP:page_in_gap
        PAGE_OMITS_LISTED:page_of_listed_key PAGE_FORGETS_DROPPED:settled_during_page
        PAGE_RETURNS_TOMBSTONES:tombstone_in_page SURVEY_IGNORES_KEYS:page_without_list
        PAGE_RETURNS_EXPIRED:expired_in_page PAGE_OMITS_EXPIRED:expired_in_page
        # A cursor passes only what one primary has listed on all of its shards, also within a group.
        PAGE_CROSSES_RANGES=scans,faults_join PAGE_PASSES_SLOW_LANE=scans SLICE_ENDS_GROUP=groups
        COPY_SKIPS_REST=groups,wipe_disk
        # Expiry is a replicated deletion, which a rewrite keeps pending and a sweep carries out.
        EXPIRY_NOT_REPLICATED:clock_returns EXPIRY_LOST_BY_REWRITE:missed_expiry
        EXPIRY_NOT_SWEPT=expiry
        # One wrong clock neither ends nor begins a lifetime.
        CLOCK_TRUSTED_AHEAD=wrong_clock CLOCK_TRUSTED_BEHIND=wrong_clock
        # It waits for an epoch, which waits for all members.
        EXPIRY_BEFORE_EPOCH=expiry EXPIRY_IGNORES_OLDER=old_engine
        # Each change has its own version, and a condition is checked against the current one.
        VERSION_SHARED_BY_BATCH=expiry CONDITION_WITHOUT_BASE=expiry
        # Neither reads nor a graceful stop wait for a lease.
        LEASE_RENEWED_LATE:lease_renewal LEASE_NOT_RELEASED:lease_handover)
    data_oracle_finds_each(replica_ --leases EXPIRY_SKIPPED_BY_LEASE:clock_returns)
endif()
