/* core/managed/health/condition_faults.h - the conditions about gray failures. They come from the
 * members' fault reports (core/managed/record/fault_report.h), so every node raises them.
 * condition_rules.c lists them. Gossip thread. */
#ifndef CORE_MANAGED_HEALTH_CONDITION_FAULTS_H
#define CORE_MANAGED_HEALTH_CONDITION_FAULTS_H

#include "henge/conditions.h"

/* O(members) if a member has changed. Call it before condition_inputs_scan. */
void fault_inputs_scan(struct henge_node *node);

bool members_stalled_holds(const struct henge_node *node, uint64_t now_ns);
void members_stalled_describe(const struct henge_node *node, struct henge_condition_state *out);

bool storage_failing_holds(const struct henge_node *node, uint64_t now_ns);
void storage_failing_describe(const struct henge_node *node, struct henge_condition_state *out);
bool storage_damaged_holds(const struct henge_node *node, uint64_t now_ns);
void storage_damaged_describe(const struct henge_node *node, struct henge_condition_state *out);
bool deletions_lost_holds(const struct henge_node *node, uint64_t now_ns);
void deletions_lost_describe(const struct henge_node *node, struct henge_condition_state *out);
bool keys_unrecoverable_holds(const struct henge_node *node, uint64_t now_ns);
void keys_unrecoverable_describe(const struct henge_node *node, struct henge_condition_state *out);
bool disk_space_low_holds(const struct henge_node *node, uint64_t now_ns);
void disk_space_low_describe(const struct henge_node *node, struct henge_condition_state *out);
bool disks_full_holds(const struct henge_node *node, uint64_t now_ns);
void disks_full_describe(const struct henge_node *node, struct henge_condition_state *out);
bool clock_skew_holds(const struct henge_node *node, uint64_t now_ns);
void clock_skew_describe(const struct henge_node *node, struct henge_condition_state *out);
bool descriptors_low_holds(const struct henge_node *node, uint64_t now_ns);
void descriptors_low_describe(const struct henge_node *node, struct henge_condition_state *out);
bool data_dir_unwritable_holds(const struct henge_node *node, uint64_t now_ns);
void data_dir_unwritable_describe(const struct henge_node *node, struct henge_condition_state *out);
bool data_dir_missing_holds(const struct henge_node *node, uint64_t now_ns);
void data_dir_missing_describe(const struct henge_node *node, struct henge_condition_state *out);
bool operations_failing_holds(const struct henge_node *node, uint64_t now_ns);
void operations_failing_describe(const struct henge_node *node, struct henge_condition_state *out);
bool links_failing_holds(const struct henge_node *node, uint64_t now_ns);
void links_failing_describe(const struct henge_node *node, struct henge_condition_state *out);

bool links_lossy_holds(const struct henge_node *node, uint64_t now_ns);
void links_lossy_describe(const struct henge_node *node, struct henge_condition_state *out);

bool disks_slow_holds(const struct henge_node *node, uint64_t now_ns);
void disks_slow_describe(const struct henge_node *node, struct henge_condition_state *out);

#endif
