/* conditions.h - the rules of the health conditions that a replica posts to its
 * node (core/diagnostics/condition_list.h). Shard 0. */
#ifndef REPLICATION_LIB_REPLICA_MEMBER_CONDITIONS_H
#define REPLICATION_LIB_REPLICA_MEMBER_CONDITIONS_H

#include "core/diagnostics/condition_list.h"
#include "henge/conditions.h"
#include "replication/lib/replica/rules/clock_judge.h"

/* What monitor.c has observed. */
struct replica_health {
    const struct henge_config *config;
    bool lacks_topology; /* and the application has no gossip mode to serve in meanwhile */
    bool is_fetch_stalled, is_repair_incomplete;
    bool has_in_doubt, has_not_executed, has_rejected; /* among the recent operations */
    bool limits_writes;
    uint64_t garbage_lag_ms;
    struct judged_time time;
};

/* Both are NULL for the conditions of others. */
extern const struct replica_rule {
    bool (*holds)(const struct replica_health *health);
    void (*describe)(const struct replica_health *health, struct henge_condition_state *out);
} replica_rules[CONDITION_COUNT];

/* A NULL `health` withdraws all conditions. */
void replica_conditions_post(struct henge_node *node, const struct replica_health *health);

#endif
