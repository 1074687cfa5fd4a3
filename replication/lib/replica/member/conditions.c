/* replication/lib/replica/member/conditions.c - see conditions.h. */
#include "replication/lib/replica/member/conditions.h"
#include "core/health/condition_posts.h"
#include <stdlib.h>

static bool not_initialized_holds(const struct replica_health *health) {
    return health->lacks_topology;
}

static void not_initialized_describe(const struct replica_health *health,
                                     struct henge_condition_state *out) {
    const unsigned members = health->config->topology_init_members;
    CONDITION_CAUSE(out, "%s has no topology yet, so it cannot serve any key",
                    health->config->name);
    if (members == 0) {
        CONDITION_REMEDY(
            out,
            "in a new cluster, run 'henge topology init' once all members have "
            "joined; otherwise check this member's volume and seeds, and start the other members");
    } else {
        CONDITION_REMEDY(out,
                         "a new cluster waits for %u members that own keys "
                         "(topology.init_members): start the rest, and check their seeds; if all "
                         "have joined, a coordinator's log has the reason",
                         members);
    }
}

static bool operations_failing_holds(const struct replica_health *health) {
    return health->has_in_doubt || health->has_not_executed || health->has_rejected;
}

static void operations_failing_describe(const struct replica_health *health,
                                        struct henge_condition_state *out) {
    const bool is_overload = !health->has_in_doubt && !health->has_not_executed;
    CONDITION_CAUSE(out, "operations submitted on %s keep %s", health->config->name,
                    is_overload            ? "being rejected, because too many are pending"
                    : health->has_in_doubt ? "failing, and some are left in doubt"
                                           : "failing without being executed");
    CONDITION_REMEDY(out, "%s",
                     is_overload ? "reduce the load, or add members"
                                 : "resolve the other conditions first; if there are none, reduce "
                                   "the load or raise the operations' timeout");
}

static bool fetch_stalled_holds(const struct replica_health *health) {
    return health->is_fetch_stalled;
}

static void fetch_stalled_describe(const struct replica_health *health,
                                   struct henge_condition_state *out) {
    CONDITION_CAUSE(out, "%s has ranges to fetch, but has made no progress for a minute",
                    health->config->name);
    CONDITION_REMEDY(out, "start or repair the other owners of its ranges, and check its storage; "
                          "'henge topology show' has the next step");
}

static bool repair_incomplete_holds(const struct replica_health *health) {
    return health->is_repair_incomplete;
}

static void repair_incomplete_describe(const struct replica_health *health,
                                       struct henge_condition_state *out) {
    CONDITION_CAUSE(out,
                    "%s cannot compare some of its ranges with an owner that is up, so it may "
                    "lack writes",
                    health->config->name);
    CONDITION_REMEDY(out, "check the storage of this member and its peers, and the links between "
                          "them; the repair is retried automatically");
}

static bool backlog_growing_holds(const struct replica_health *health) {
    return health->limits_writes;
}

static void backlog_growing_describe(const struct replica_health *health,
                                     struct henge_condition_state *out) {
    CONDITION_CAUSE(out,
                    "%s has been behind in reclaiming expired keys and tombstones for %u s, "
                    "although it is slowing writes down",
                    health->config->name, (unsigned)(health->garbage_lag_ms / 1000));
    CONDITION_REMEDY(out, "check for a slow disk on this member and its peers; otherwise write "
                          "fewer keys that expire, or add members");
}

static bool clock_skew_holds(const struct replica_health *health) {
    return !clock_offset_is_tolerable(health->time.offset_ms);
}

static void clock_skew_describe(const struct replica_health *health,
                                struct henge_condition_state *out) {
    const bool is_disputed = health->time.certainty == TIME_DISPUTED;
    CONDITION_CAUSE(out, "the wall clock on %s is %.1f s %s %s", health->config->name,
                    (double)llabs(health->time.offset_ms) / 1000,
                    health->time.offset_ms > 0 ? "ahead of" : "behind",
                    is_disputed
                        ? "another owner's, and no third one can decide, so keys may expire late"
                        : "those of the other owners, so it uses their time for expiry");
    CONDITION_REMEDY(out, "synchronize the %s, for example with NTP; no restart is needed",
                     is_disputed ? "clocks of all members" : "clock");
}

const struct replica_rule replica_rules[CONDITION_COUNT] = {
    [CONDITION_NOT_INITIALIZED] = {not_initialized_holds, not_initialized_describe},
    [CONDITION_OPERATIONS_FAILING] = {operations_failing_holds, operations_failing_describe},
    [CONDITION_FETCH_STALLED] = {fetch_stalled_holds, fetch_stalled_describe},
    [CONDITION_REPAIR_INCOMPLETE] = {repair_incomplete_holds, repair_incomplete_describe},
    [CONDITION_BACKLOG_GROWING] = {backlog_growing_holds, backlog_growing_describe},
    [CONDITION_CLOCK_SKEW] = {clock_skew_holds, clock_skew_describe},
};

void replica_conditions_post(struct henge_node *node, const struct replica_health *health) {
    for (enum condition_id id = 0; id < CONDITION_COUNT; id++) {
        struct henge_condition_state state;
        if (replica_rules[id].holds != NULL && health != NULL && replica_rules[id].holds(health)) {
            replica_rules[id].describe(health, &state);
            condition_post(node, id, &state);
        } else if (replica_rules[id].holds != NULL) {
            condition_post(node, id, NULL);
        }
    }
}
