/* tests/oracle/data/older.h - runs some members on the shared library of an older release.
 *
 * Such a member allocates from a separate arena, so the address of a handle tells which library it
 * belongs to. The macros below redirect each call accordingly, and evaluate the handle twice. */
#ifndef TESTS_ORACLE_DATA_OLDER_H
#define TESTS_ORACLE_DATA_OLDER_H

#include "henge/henge.h"
#include "henge/replica.h"
#include "henge/scan.h"
#include "henge/topology.h"
#include "tools/sim/fleet/library.h"

extern void *older_library;
extern const struct henge_allocator older_allocator;

/* Prints the reason if it returns false. */
bool older_load(const char *path);
bool older_is_loaded(void);
bool older_owns(const void *handle);

#define OLDER_IF(condition, name)                                                                  \
    ((condition) ? (typeof(name) *)library_find(older_library, #name) : name)
#define BY_HANDLE(name, ...) OLDER_IF(older_owns(FIRST_OF(__VA_ARGS__, 0)), name)(__VA_ARGS__)
#define FIRST_OF(first, ...) first
/* For the calls that have no handle in the arena. */
#define BY_PROCESS(name, ...) OLDER_IF(world.fleet.current->library != NULL, name)(__VA_ARGS__)

#define henge_update_delete(...) BY_PROCESS(henge_update_delete, __VA_ARGS__)
#define henge_update_expire(...) BY_PROCESS(henge_update_expire, __VA_ARGS__)
#define henge_update_info(...) BY_PROCESS(henge_update_info, __VA_ARGS__)
#define henge_update_next_version(...) BY_PROCESS(henge_update_next_version, __VA_ARGS__)
#define henge_update_postpone(...) BY_PROCESS(henge_update_postpone, __VA_ARGS__)
#define henge_update_reply(...) BY_PROCESS(henge_update_reply, __VA_ARGS__)
#define henge_update_set(...) BY_PROCESS(henge_update_set, __VA_ARGS__)

#define henge_conditions_get(...) BY_HANDLE(henge_conditions_get, __VA_ARGS__)
#define henge_members_at(...) BY_HANDLE(henge_members_at, __VA_ARGS__)
#define henge_members_by_slot(...) BY_HANDLE(henge_members_by_slot, __VA_ARGS__)
#define henge_members_find(...) BY_HANDLE(henge_members_find, __VA_ARGS__)
#define henge_node_leave(...) BY_HANDLE(henge_node_leave, __VA_ARGS__)
#define henge_node_maintain(...) BY_HANDLE(henge_node_maintain, __VA_ARGS__)
#define henge_node_set_health(...) BY_HANDLE(henge_node_set_health, __VA_ARGS__)
#define henge_node_set_ring_state(...) BY_HANDLE(henge_node_set_ring_state, __VA_ARGS__)
#define henge_node_set_weight(...) BY_HANDLE(henge_node_set_weight, __VA_ARGS__)
#define henge_quorum_begin(...) BY_HANDLE(henge_quorum_begin, __VA_ARGS__)
#define henge_reader_begin(...) BY_HANDLE(henge_reader_begin, __VA_ARGS__)
#define henge_reader_end(...) BY_HANDLE(henge_reader_end, __VA_ARGS__)
#define henge_replica_create(...) BY_HANDLE(henge_replica_create, __VA_ARGS__)
#define henge_replica_destroy(...) BY_HANDLE(henge_replica_destroy, __VA_ARGS__)
#define henge_replica_reason(...) BY_HANDLE(henge_replica_reason, __VA_ARGS__)
#define henge_replica_repair(...) BY_HANDLE(henge_replica_repair, __VA_ARGS__)
#define henge_replica_set_stream_rate(...) BY_HANDLE(henge_replica_set_stream_rate, __VA_ARGS__)
#define henge_replica_shard(...) BY_HANDLE(henge_replica_shard, __VA_ARGS__)
#define henge_replica_stats(...) BY_HANDLE(henge_replica_stats, __VA_ARGS__)
#define henge_replica_stop(...) BY_HANDLE(henge_replica_stop, __VA_ARGS__)
#define henge_replica_submit(...) BY_HANDLE(henge_replica_submit, __VA_ARGS__)
#define henge_replica_topology(...) BY_HANDLE(henge_replica_topology, __VA_ARGS__)
#define henge_ring_fingerprint(...) BY_HANDLE(henge_ring_fingerprint, __VA_ARGS__)
#define henge_ring_members_count(...) BY_HANDLE(henge_ring_members_count, __VA_ARGS__)
#define henge_ring_name(...) BY_HANDLE(henge_ring_name, __VA_ARGS__)
#define henge_ring_owners(...) BY_HANDLE(henge_ring_owners, __VA_ARGS__)
#define henge_ring_range_at(...) BY_HANDLE(henge_ring_range_at, __VA_ARGS__)
#define henge_ring_slot_of(...) BY_HANDLE(henge_ring_slot_of, __VA_ARGS__)
#define henge_runtime_fd(...) BY_HANDLE(henge_runtime_fd, __VA_ARGS__)
#define henge_runtime_poll(...) BY_HANDLE(henge_runtime_poll, __VA_ARGS__)
#define henge_shard_cancel(...) BY_HANDLE(henge_shard_cancel, __VA_ARGS__)
#define henge_shard_fd(...) BY_HANDLE(henge_shard_fd, __VA_ARGS__)
#define henge_shard_poll(...) BY_HANDLE(henge_shard_poll, __VA_ARGS__)
#define henge_shard_scan(...) BY_HANDLE(henge_shard_scan, __VA_ARGS__)
#define henge_shard_submit(...) BY_HANDLE(henge_shard_submit, __VA_ARGS__)
#define henge_shard_submit_with(...) BY_HANDLE(henge_shard_submit_with, __VA_ARGS__)
#define henge_storage_done(...) BY_HANDLE(henge_storage_done, __VA_ARGS__)
#define henge_storage_yield(...) BY_HANDLE(henge_storage_yield, __VA_ARGS__)
#define henge_topology_change(...) BY_HANDLE(henge_topology_change, __VA_ARGS__)
#define henge_topology_history_at(...) BY_HANDLE(henge_topology_history_at, __VA_ARGS__)
#define henge_topology_member_at(...) BY_HANDLE(henge_topology_member_at, __VA_ARGS__)
#define henge_topology_status(...) BY_HANDLE(henge_topology_status, __VA_ARGS__)
#define henge_view_epoch(...) BY_HANDLE(henge_view_epoch, __VA_ARGS__)
#define henge_view_installed_version(...) BY_HANDLE(henge_view_installed_version, __VA_ARGS__)
#define henge_view_number(...) BY_HANDLE(henge_view_number, __VA_ARGS__)
#define henge_view_pin(...) BY_HANDLE(henge_view_pin, __VA_ARGS__)
#define henge_view_primary(...) BY_HANDLE(henge_view_primary, __VA_ARGS__)
#define henge_view_ring(...) BY_HANDLE(henge_view_ring, __VA_ARGS__)
#define henge_view_route(...) BY_HANDLE(henge_view_route, __VA_ARGS__)
#define henge_view_self(...) BY_HANDLE(henge_view_self, __VA_ARGS__)
#define henge_view_unpin(...) BY_HANDLE(henge_view_unpin, __VA_ARGS__)

#endif
