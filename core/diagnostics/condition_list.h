/* core/diagnostics/condition_list.h - the definition of every health condition.
 *
 * Each row is KIND(ID, name, severity, options...). The options are those of struct condition_rule
 * (core/health/condition_rules.h). Every condition has a rule, which is a pair of functions:
 * NAME_holds decides whether it applies, and NAME_describe writes the cause and the remedy.
 *
 *   NODE     The rule is in core/health/, and the gossip thread runs it.
 *   SERVICE  The rule belongs to the service that BY_... names, which runs it on its own thread and
 *            posts the result (core/health/condition_posts.h).
 *
 * A NODE row with BY_... has both. Within a severity, conditions are reported in the order of the
 * rows, so put a cause before its symptoms. Released names and severities never change. */
#ifndef CORE_DIAGNOSTICS_CONDITION_LIST_H
#define CORE_DIAGNOSTICS_CONDITION_LIST_H

/* clang-format off */
#define CONDITIONS(NODE, SERVICE) \
    NODE(NAME_CONFLICT, name_conflict, CRITICAL, UNREADY, UNSTABLE, EXCLUSIVE, MISROUTES) \
    NODE(UPGRADE_REFUSED, upgrade_refused, CRITICAL, UNREADY, UNSTABLE, EXCLUSIVE, MISROUTES) \
    NODE(EVICTED, evicted, CRITICAL, UNREADY, UNSTABLE, EXCLUSIVE, MISROUTES) \
    SERVICE(DISK_REFUSED, disk_refused, CRITICAL, BY_TRANSFERS, UNREADY, UNSTABLE, EXCLUSIVE) \
    SERVICE(TRANSFERS_REFUSED, transfers_refused, CRITICAL, BY_TRANSFERS, UNREADY, UNSTABLE, \
            EXCLUSIVE) \
    NODE(LEFT, left, CRITICAL, UNREADY, EXCLUSIVE, MISROUTES, .log_after_ms = SHUTDOWN_MS) \
    NODE(ADDRESS_LOST, address_lost, CRITICAL, UNREADY, UNSTABLE, MISROUTES) \
    NODE(ADDRESS_UNREACHABLE, address_unreachable, CRITICAL, UNREADY, UNSTABLE, MISROUTES) \
    NODE(UDP_BLOCKED, udp_blocked, CRITICAL, UNREADY, UNSTABLE, MISROUTES) \
    NODE(DECLARED_DEAD, declared_dead, CRITICAL, UNREADY, UNSTABLE, MISROUTES) \
    NODE(JOIN_INCOMPLETE, join_incomplete, CRITICAL, UNREADY, UNSTABLE, MISROUTES) \
    NODE(NOT_JOINED, not_joined, CRITICAL, UNREADY, UNSTABLE, MISROUTES, \
         .log_after_ms = ROUTINE_MS) \
    NODE(FOREIGN_TOPOLOGY, foreign_topology, CRITICAL, BY_TOPOLOGY, UNREADY, UNSTABLE, MISROUTES) \
    SERVICE(PLACEMENT_MISMATCH, placement_mismatch, CRITICAL, BY_TOPOLOGY, UNREADY, UNSTABLE, \
            MISROUTES) \
    NODE(EPOCH_NOT_SYNCED, epoch_not_synced, CRITICAL, UNREADY, MISROUTES) \
    NODE(NO_MAJORITY, no_majority, CRITICAL, UNSTABLE, MISROUTES, .hold_ms = ROUTINE_MS, \
         .is_certain = is_majority_dead) \
    NODE(ISOLATED, isolated, CRITICAL, UNREADY, UNSTABLE, MISROUTES) \
    SERVICE(DATA_NOT_INITIALIZED, data_not_initialized, CRITICAL, BY_TRANSFERS, UNREADY, UNSTABLE, \
            .log_after_ms = ROUTINE_MS) \
    SERVICE(HOLDERS_MISSING, holders_missing, CRITICAL, BY_TRANSFERS, .hold_ms = ROUTINE_MS) \
    SERVICE(DISKS_MISSING, disks_missing, CRITICAL, BY_TRANSFERS) \
    SERVICE(REPLICAS_DIFFER, replicas_differ, CRITICAL, BY_TRANSFERS, UNREADY, UNSTABLE) \
    NODE(MEMBERS_UNSUPPORTED, members_unsupported, CRITICAL) \
    NODE(RING_UNSUPPORTED, ring_unsupported, CRITICAL, UNSTABLE) \
    NODE(MEMBER_TABLE_FULL, member_table_full, CRITICAL, MISROUTES) \
    NODE(RING_TOO_LARGE, ring_too_large, CRITICAL, UNSTABLE, MISROUTES) \
    NODE(ZONE_DOWN, zone_down, CRITICAL) \
    NODE(TOPOLOGY_CONFLICT, topology_conflict, CRITICAL, UNSTABLE, MISROUTES) \
    SERVICE(STORE_UNUSABLE, store_unusable, CRITICAL, BY_TOPOLOGY) \
    SERVICE(NOT_INITIALIZED, not_initialized, CRITICAL, BY_REPLICA, \
            .hold_ms = FAILOVER_HOLD_MS, .is_obsolete = has_topology) \
    NODE(DISKS_FULL, disks_full, CRITICAL) \
    NODE(KEYS_UNAVAILABLE, keys_unavailable, CRITICAL, BY_TOPOLOGY, \
            .hold_ms = FAILOVER_HOLD_MS) \
    NODE(KEYS_UNRECOVERABLE, keys_unrecoverable, CRITICAL) \
    NODE(DELETIONS_LOST, deletions_lost, CRITICAL) \
    NODE(RINGS_DIFFER, rings_differ, CRITICAL, UNSTABLE, MISROUTES) \
    SERVICE(STORE_UNREACHABLE, store_unreachable, WARNING, BY_TOPOLOGY, .hold_ms = STORE_HOLD_MS) \
    SERVICE(COORDINATORS_FAILING, coordinators_failing, WARNING, BY_TOPOLOGY, \
            .hold_ms = STORE_HOLD_MS) \
    NODE(SETTINGS_DIFFER, settings_differ, WARNING) \
    NODE(NAME_CONTESTED, name_contested, WARNING) \
    NODE(PACKET_LOSS, packet_loss, WARNING) \
    NODE(NODE_SLOW, node_slow, WARNING, .log_after_ms = ROUTINE_MS) \
    NODE(CLOCK_SKEW, clock_skew, WARNING, BY_REPLICA) \
    NODE(DESCRIPTORS_LOW, descriptors_low, WARNING) \
    NODE(DISK_SPACE_LOW, disk_space_low, WARNING, BY_TOPOLOGY) \
    NODE(STORAGE_FAILING, storage_failing, WARNING) \
    NODE(STORAGE_DAMAGED, storage_damaged, WARNING) \
    NODE(VIEW_FILE_STALE, view_file_stale, WARNING) \
    NODE(SECRET_EXPOSED, secret_exposed, WARNING) \
    NODE(DATA_DIR_MISSING, data_dir_missing, WARNING) \
    NODE(AWAIT_DATA_MISSING, await_data_missing, WARNING) \
    NODE(DATA_DIR_UNWRITABLE, data_dir_unwritable, WARNING, .hold_ms = UNSAVED_HOLD_MS) \
    NODE(READER_STALLED, reader_stalled, WARNING, .hold_ms = READER_HOLD_MS) \
    NODE(VIEWS_BLOCKED, views_blocked, WARNING, MISROUTES, .hold_ms = READER_HOLD_MS) \
    NODE(MEMBERS_STALLED, members_stalled, WARNING) \
    NODE(MEMBERS_UNREACHABLE, members_unreachable, WARNING, .hold_ms = BROKEN_PATHS_HOLD_MS) \
    NODE(LINKS_FAILING, links_failing, WARNING) \
    NODE(LINKS_LOSSY, links_lossy, WARNING) \
    NODE(DISKS_SLOW, disks_slow, WARNING) \
    NODE(MEMBERS_SUSPECT, members_suspect, WARNING, UNSTABLE, .log_after_ms = ROUTINE_MS) \
    NODE(ENGINE_STALLED, engine_stalled, WARNING, UNSTABLE) \
    SERVICE(COPYING_PAUSED, copying_paused, WARNING, BY_TRANSFERS) \
    NODE(DATA_INCOMPLETE, data_incomplete, WARNING, UNSTABLE, .log_after_ms = ROUTINE_MS) \
    NODE(MEMBERS_DOWN, members_down, WARNING) \
    NODE(REMOVALS_WITHHELD, removals_withheld, WARNING) \
    NODE(TOO_FEW_OWNERS, too_few_owners, WARNING, .hold_ms = UNBALANCED_HOLD_MS) \
    NODE(DRAINED, drained, WARNING, .hold_ms = DRAINED_HOLD_MS) \
    NODE(PLACEMENT_KEPT, placement_kept, WARNING) \
    SERVICE(ZONE_MISMATCH, zone_mismatch, WARNING, BY_TOPOLOGY) \
    SERVICE(MEMBERS_OUTDATED, members_outdated, WARNING, BY_TOPOLOGY) \
    SERVICE(PLACEMENT_IGNORED, placement_ignored, WARNING, BY_TOPOLOGY) \
    SERVICE(TOPOLOGY_FULL, topology_full, WARNING, BY_TOPOLOGY) \
    SERVICE(CHANGE_STALLED, change_stalled, WARNING, BY_TOPOLOGY, .hold_ms = STALLED_HOLD_MS, \
            .is_obsolete = has_change_ended) \
    NODE(STORES_DIFFER, stores_differ, WARNING, BY_TRANSFERS) \
    SERVICE(HANDOFF_STALLED, handoff_stalled, WARNING, BY_TRANSFERS) \
    SERVICE(FETCH_STALLED, fetch_stalled, WARNING, BY_REPLICA) \
    SERVICE(REPAIR_INCOMPLETE, repair_incomplete, WARNING, BY_REPLICA, .hold_ms = REPAIR_HOLD_MS) \
    SERVICE(BACKLOG_GROWING, backlog_growing, WARNING, BY_REPLICA, .hold_ms = BACKLOG_HOLD_MS) \
    NODE(MEMBERS_NOT_SERVING, members_not_serving, WARNING, .log_after_ms = ROUTINE_MS) \
    NODE(MEMBERS_FAILING, members_failing, WARNING) \
    NODE(MEMBERS_DEGRADED, members_degraded, WARNING) \
    NODE(MEMBERS_SLOW, members_slow, WARNING) \
    SERVICE(COPIES_BEHIND, copies_behind, WARNING, BY_TOPOLOGY, .hold_ms = BEHIND_HOLD_MS) \
    NODE(OPERATIONS_FAILING, operations_failing, WARNING, BY_REPLICA, \
         .hold_ms = OPERATIONS_HOLD_MS) \
    NODE(VIEWS_DIFFER, views_differ, WARNING, UNSTABLE, MISROUTES, .hold_ms = CONVERGENCE_MS) \
    NODE(RING_UNBALANCED, ring_unbalanced, WARNING, BY_TOPOLOGY, .hold_ms = UNBALANCED_HOLD_MS)

#define CONDITION_ID(id, ...) CONDITION_##id,
enum condition_id { CONDITIONS(CONDITION_ID, CONDITION_ID) CONDITION_COUNT };
#undef CONDITION_ID
/* clang-format on */

#endif
