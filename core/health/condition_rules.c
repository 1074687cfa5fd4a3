/* core/health/condition_rules.c - see condition_rules.h. */
#include "core/health/condition_rules.h"
#include "core/managed/health/condition_faults.h"
#include "core/health/condition_inputs.h"
#include "core/health/condition_keys.h"
#include "core/health/down_members.h"
#include "core/health/condition_network.h"
#include "core/health/condition_ownership.h"
#include "core/health/condition_paths.h"
#include "core/managed/health/condition_epochs.h"
#include "core/health/condition_readers.h"
#include "core/health/condition_releases.h"
#include "core/health/condition_secrets.h"
#include "core/health/condition_stops.h"
#include "core/health/condition_stores.h"
#include "core/health/condition_transfers.h"
#include "core/health/condition_view_file.h"
#include "core/managed/views/view_topology.h"
#include "core/runtime/runtime_internal.h"
#include "membership/state/owner_list.h"
#include "membership/state/record_marks.h"
#include "core/health/zone_balance.h"
#include <inttypes.h>
#include <string.h>

enum {
    EVICTIONS_SHOWN = 3,
    HEALTH_SCORE_SLOW = 4,   /* of 8: half of this node's probes are answered late */
    ROUTINE_MS = 3000,       /* most joins finish, and most suspicions are refuted, within this */
    STORE_HOLD_MS = 5000,    /* longer than a store leader election or a change of coordinator */
    FAILOVER_HOLD_MS = 5000, /* longer than a failover */
    STALLED_HOLD_MS = 20000, /* longer than a process restart */
    UNBALANCED_HOLD_MS = 10000, /* zones are uneven while a cluster starts */
    READER_HOLD_MS = 2000,      /* lets readers catch up after the whole process was paused */
    /* A single failover also makes a repair and some operations fail. */
    BEHIND_HOLD_MS = 5000,   /* longer than the catch-up after a routine restart */
    DRAINED_HOLD_MS = 15000, /* most members are stopped sooner after their drain */
    UNSAVED_HOLD_MS = 5000,
    REPAIR_HOLD_MS = 60000,
    BACKLOG_HOLD_MS = 60000,
    OPERATIONS_HOLD_MS = 15000,
    SHUTDOWN_MS = 2 * ROUTINE_MS, /* every clean shutdown passes through `left` */
    CONVERGENCE_MS = 60000
};

static const struct condition_inputs *inputs_of(const struct henge_node *node) {
    return &node->conditions.inputs;
}

static uint64_t down_count(const struct henge_node *node) {
    return counter_get(&node->down.count);
}

static uint64_t live_count(const struct henge_node *node) {
    return inputs_of(node)->counters.alive + inputs_of(node)->counters.suspect;
}

/* In a managed topology, a member that has left or was evicted still owns its ranges. */
static uint64_t down_owners_count(const struct henge_node *node) {
    return counter_get(&node->services.topology.down);
}

static const char *members_are(uint32_t count) {
    return count == 1 ? "member is" : "members are";
}

/* --- This node is not in the cluster --- */

static bool name_conflict_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return counter_get(&node->gossip->counters.has_name_conflict) != 0;
}

static void name_conflict_describe(const struct henge_node *node,
                                   struct henge_condition_state *out) {
    char address[HENGE_ADDRESS_TEXT_BYTES];
    if (membership_was_replaced(node->gossip->membership)) {
        CONDITION_CAUSE(out,
                        "while this node was away, the cluster replaced it with the process at %s, "
                        "which keeps the name %s",
                        henge_address_format(&node->gossip->name_taken_at, address),
                        node->config.name);
        CONDITION_REMEDY(out, "stop this node for good; to use its machine again, start it with a "
                              "new name and an empty data_dir");
        return;
    }
    CONDITION_CAUSE(out, "another process at %s uses the name %s, so this node has withdrawn",
                    henge_address_format(&node->gossip->name_taken_at, address), node->config.name);
    CONDITION_REMEDY(out, "restart this node with a unique name");
}

/* The process that loses a name usually exits before any monitor notices it, so the winner reports
 * the conflict too. */
static bool name_contested_holds(const struct henge_node *node, uint64_t now_ns) {
    return now_ns < inputs_of(node)->name_challenges.until_ns;
}

static void name_contested_describe(const struct henge_node *node,
                                    struct henge_condition_state *out) {
    CONDITION_CAUSE(out, "another process has claimed the name %s within the last five minutes",
                    node->config.name);
    CONDITION_REMEDY(
        out,
        "give a unique name to the process that exited with a name conflict, or keep it stopped if this node has replaced it");
}

/* An application that embeds henge need not have a control socket. */
#define REJOIN_REMEDY "restart this node or run 'henge join HOST:PORT' to rejoin; otherwise stop it"

static bool evicted_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return node->gossip->is_evicted;
}

static void evicted_describe(const struct henge_node *node, struct henge_condition_state *out) {
    CONDITION_CAUSE(out, "%s was evicted from the cluster, so its view is out of date",
                    node->config.name);
    CONDITION_REMEDY(out, REJOIN_REMEDY);
}

static bool left_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return membership_member(node->gossip->membership, 0)->status == HENGE_LEFT;
}

static void left_describe(const struct henge_node *node, struct henge_condition_state *out) {
    CONDITION_CAUSE(out, "%s has left the cluster, so its view is out of date", node->config.name);
    CONDITION_REMEDY(out, REJOIN_REMEDY);
}

static bool not_joined_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return (inputs_of(node)->has_other_seeds || inputs_of(node)->has_requested_join) &&
           counter_get(&node->gossip->counters.is_joined) == 0;
}

/* Otherwise the ring keeps the members that this node cannot reach. */
static bool rings_follow_deaths(const struct henge_node *node) {
    return node->gossip->topology == NULL &&
           node->gossip->settings.ring_removal_delay_ns != UNTIL_REMOVED;
}

static void not_joined_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const char *seeds = inputs_of(node)->seeds;
    if (stores_differ_holds(node, runtime_now_ns(node->runtime))) {
        stores_differ_describe(node, out);
        return;
    }
    if (membership_join_is_incomplete(node->gossip->membership)) {
        CONDITION_CAUSE(out, "%s has reached its cluster, but does not have the member list yet",
                        node->config.name);
        CONDITION_REMEDY(out, "wait: if this persists, join_incomplete names the likely cause");
        return;
    }
    CONDITION_CAUSE(out, "%s has not joined its cluster%s: no seed%s%s%s has answered",
                    node->config.name, rings_follow_deaths(node) ? " and owns every key" : "",
                    seeds[0] != '\0' ? " (" : "", seeds, seeds[0] != '\0' ? ")" : "");
    CONDITION_REMEDY(out, "see the log for details, or run 'henge join HOST:PORT' "
                          "with the address of a live member");
}

/* --- Partitions --- */

/* Under a managed topology, the remedy for dead or suspected members is its next step, or to evict
 * them. Returns false if the topology has nothing to say about those members. */
static bool advise_on_dead_members(const struct henge_node *node,
                                   struct henge_condition_state *out) {
    if (node->gossip->topology == NULL) {
        return false;
    }
    char commands[EVICTIONS_SHOWN * (HENGE_NAME_BYTES + 20)] = "";
    uint32_t removed = 0;
    bool concerns_owners = down_owners_count(node) > 0;
    const struct missing_member *down;
    for (uint32_t index = 0; (down = down_members_next(node, &index)) != NULL;) {
        const struct topology_member *member =
            topology_record_find(&node->gossip->topology->record, down->name);
        if (member != NULL && member_is_in_a_ring(member)) {
            concerns_owners = true;
        } else if (member != NULL && member_is_excluded(member) && removed++ < EVICTIONS_SHOWN) {
            const size_t used = strlen(commands);
            (void)snprintf(commands + used, sizeof(commands) - used, "%s'henge evict %s'",
                           used > 0 ? ", " : "", member->name);
        }
    }
    if (concerns_owners || inputs_of(node)->counters.suspect > 0) {
        const struct condition_post *next_step = node->conditions.next_step.taken;
        if (next_step != NULL) {
            CONDITION_REMEDY(out, "%s", next_step->remedy);
        }
        return next_step != NULL;
    }
    /* An operator has removed them, so a partition is no reason to keep them. */
    if (removed > 0) {
        CONDITION_REMEDY(out, "run %s%s to forget %s that the topology has removed", commands,
                         removed > EVICTIONS_SHOWN ? " and so on" : "",
                         removed == 1 ? "the member" : "the members");
    }
    return removed > 0;
}

/* Members of a cluster that starts as a whole get some time to find each other. */
static bool no_majority_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return !membership_has_majority(node->gossip->membership) && !down_members_are_awaited(node);
}

/* While a node joins, its restored down members can outnumber the live ones it has found so far. */
static bool is_majority_dead(const struct henge_node *node, uint64_t now_ns) {
    const struct head_count count = membership_head_count(node->gossip->membership);
    return !is_majority(count.alive + count.suspect, head_count_total(count)) &&
           !not_joined_holds(node, now_ns) &&
           membership_join_state(node->gossip->membership) != JOIN_IN_PROGRESS;
}

static void no_majority_describe(const struct henge_node *node, struct henge_condition_state *out) {
    if (declared_dead_holds(node, 0)) {
        declared_dead_describe(node, out); /* for its remedy */
        CONDITION_CAUSE(out, "the majority cannot reach %s, and has gone on without it",
                        node->config.name);
        return;
    }
    const struct head_count count = membership_head_count(node->gossip->membership);
    if (is_majority(count.alive, head_count_total(count))) {
        unconfirmed_majority_describe(node, out);
        return;
    }
    const uint64_t unreachable = count.suspect + count.missing;
    const bool is_managed = node->gossip->topology != NULL;
    const bool is_of_all =
        !is_managed && unreachable + count.alive == live_count(node) + down_count(node);
    const bool has_newcomers =
        owner_list_newcomers(membership_owner_list(node->gossip->membership)) > 0;
    CONDITION_CAUSE(out,
                    "%" PRIu64 " of %" PRIu64 " %s are unreachable from %s: either they are "
                    "down, or the network is partitioned%s%s",
                    unreachable, unreachable + count.alive, is_of_all ? "members" : "owners",
                    node->config.name,
                    rings_follow_deaths(node) ? " and other nodes own the same keys" : "",
                    has_newcomers ? "; owners that have joined since cannot make up for them" : "");
    if (advise_on_dead_members(node, out)) {
        return;
    }
    CONDITION_REMEDY(out,
                     "run 'henge status' on an unreachable member's host, then repair the "
                     "network or restart the members that are down%s%s",
                     is_managed ? ""
                                : "; only if they are gone for good, and not just partitioned, "
                                  "'henge evict --dead --yes' restores the majority",
                     down_members_could_be_forgotten(node)
                         ? "; a cache recovers by itself if ring.forget_dead_ms is set"
                         : "");
}

static bool isolated_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return gossip_node_is_isolated(node->gossip);
}

static void isolated_describe(const struct henge_node *node, struct henge_condition_state *out) {
    CONDITION_CAUSE(out, "%s is isolated from most of its cluster: nearly all of its probes fail",
                    node->config.name);
    CONDITION_REMEDY(out, "check this host's network and firewall");
}

/* --- Limits --- */

static bool member_table_full_holds(const struct henge_node *node, uint64_t now_ns) {
    return now_ns < inputs_of(node)->members_rejected.until_ns;
}

static void member_table_full_describe(const struct henge_node *node,
                                       struct henge_condition_state *out) {
    CONDITION_CAUSE(out, "members were rejected because the member table is limited to %u entries",
                    node->config.members_max);
    CONDITION_REMEDY(out, "raise members_max on every node");
}

static bool ring_too_large_holds(const struct henge_node *node, uint64_t now_ns) {
    return ring_set_is_refused(&node->gossip->rings) ||
           now_ns < inputs_of(node)->rings_rejected.until_ns;
}

static void ring_too_large_describe(const struct henge_node *node,
                                    struct henge_condition_state *out) {
    if (ring_set_is_refused(&node->gossip->rings)) {
        CONDITION_CAUSE(out, "the ring no longer follows the membership: it would exceed %u points",
                        node->gossip->settings.ring_points_max);
        CONDITION_REMEDY(out, "lower vnodes or the weights, or raise ring.points_max");
    } else {
        CONDITION_CAUSE(out, "an installed ring was rejected because it exceeds %u bytes",
                        node->config.ring_installed_bytes_max);
        CONDITION_REMEDY(out, "raise ring.installed_bytes_max on every node");
    }
}

/* An installed or managed ring need not follow the zones and weights that the members advertise. */
static bool ring_unbalanced_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    const bool is_overloaded = node->gossip->installed == NULL &&
                               inputs_of(node)->zone_load_percent > ZONE_BALANCE_PERCENT_MAX;
    return node->gossip->topology == NULL && (is_overloaded || inputs_of(node)->zone_risk > 0);
}

static void ring_unbalanced_describe(const struct henge_node *node,
                                     struct henge_condition_state *out) {
    const struct condition_inputs *inputs = inputs_of(node);
    if (inputs->zone_risk > 0) {
        zone_risk_describe(inputs->zone_risk, inputs->zone_risk_replicas, out);
        CONDITION_REMEDY(
            out,
            "if the data survives a restart, stop all nodes, and start them with ring.even_zones = yes; nodes whose values differ cannot join each other");
    } else {
        zone_balance_describe(inputs->zone_load_percent, ZONE_BALANCE_REPLICAS,
                              down_count(node) > 0, out);
    }
}

/* --- Other members --- */

static bool zone_down_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return inputs_of(node)->zones_down > 0 && down_count(node) > 1;
}

static void zone_down_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const struct condition_inputs *inputs = inputs_of(node);
    char others[48] = "";
    if (inputs->zones_down > 1) {
        snprintf(others, sizeof(others), " (%u zones are down in total)", inputs->zones_down);
    }
    CONDITION_CAUSE(out, "all %u members of zone %s are dead%s", inputs->zone_members,
                    inputs->zone[0] != '\0' ? inputs->zone : "\"\"", others);
    CONDITION_REMEDY(out, "look for a shared cause, such as power, a switch or configuration");
}

static bool members_suspect_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return inputs_of(node)->counters.suspect > 0;
}

static void members_suspect_describe(const struct henge_node *node,
                                     struct henge_condition_state *out) {
    const struct membership *membership = node->gossip->membership;
    struct name_list names = {0};
    for (uint32_t slot = 0; slot < membership_slots(membership); slot++) {
        const struct member *member = membership_member(membership, slot);
        if (member->record != NULL && member->status == HENGE_SUSPECT) {
            name_list_add(&names, member->record->name);
        }
    }
    CONDITION_CAUSE(out, "%u %s suspected: %s", names.count, members_are(names.count),
                    name_list_finish(&names));
    CONDITION_REMEDY(out, "wait: a suspect either responds or is declared dead within seconds");
}

static bool members_down_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return down_count(node) > node->down.expired || down_owners_count(node) > 0;
}

static void describe_down_owners(const struct henge_node *node, struct henge_condition_state *out) {
    const struct topology_record *record = &node->gossip->topology->record;
    struct name_list names = {0};
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        if (member->status == TOPOLOGY_DOWN && member->weight > 0) {
            name_list_add(&names, member->name);
        }
    }
    CONDITION_CAUSE(out, "%u %s down in epoch %" PRIu64 ", so some keys have fewer replicas: %s",
                    names.count, members_are(names.count), record->epoch, name_list_finish(&names));
}

/* Returns whether a dead member may still have ranges, because no epoch has marked it down yet. */
static bool is_any_owner_dead(const struct henge_node *node) {
    const struct missing_member *down;
    for (uint32_t index = 0;
         node->gossip->topology != NULL && (down = down_members_next(node, &index)) != NULL;) {
        const struct topology_member *member =
            topology_record_find(&node->gossip->topology->record, down->name);
        if (member != NULL && member->weight > 0) {
            return true;
        }
    }
    return false;
}

static void members_down_describe(const struct henge_node *node,
                                  struct henge_condition_state *out) {
    struct name_list names = {0};
    const char *reason = "";
    const struct missing_member *down;
    if (planned_stops_describe(node, out)) {
        return;
    }
    for (uint32_t index = 0; (down = down_members_next(node, &index)) != NULL;) {
        if (!down_member_is_expired(node, down)) {
            name_list_add(&names, down->name);
            reason = henge_event_cause_text((enum henge_event_cause)down->cause);
        }
    }
    if (down_owners_count(node) > 0) {
        describe_down_owners(node, out);
    } else if (names.count == 1) {
        CONDITION_CAUSE(out, "%s is dead%s%s", names.text, reason[0] != '\0' ? ": " : "", reason);
    } else {
        CONDITION_CAUSE(out, "%u members are dead: %s", names.count, name_list_finish(&names));
    }
    shrinkage_describe(node, out);
    last_vote_describe(node, out);
    if (advise_on_dead_members(node, out)) {
        return;
    }
    /* Evictions ordered by a minority remove healthy members when the partition heals. Open
     * suspicions may be the start of such a partition. */
    if (no_majority_holds(node, 0) || isolated_holds(node, 0) || members_suspect_holds(node, 0)) {
        CONDITION_REMEDY(out, "check whether the network is partitioned: a member that this node "
                              "cannot reach may still be running");
    } else if (down_owners_count(node) > 0 || is_any_owner_dead(node)) {
        CONDITION_REMEDY(
            out,
            "restart the members that are down, which moves no ranges; 'henge topology show' has the next step");
    } else if (names.count == 1) {
        CONDITION_REMEDY(out, "restart it, or run 'henge evict %s' if it will not return",
                         names.text);
    } else {
        const int length = (int)strcspn(names.text, ",");
        CONDITION_REMEDY(
            out,
            "restart them, or evict each one that will not return, as in 'henge evict %.*s'; 'henge explain %.*s' shows why it died",
            length, names.text, length, names.text);
    }
}

struct troubled {
    struct name_list names;
    uint32_t unreduced; /* those that still own all of their keys */
};

static struct troubled troubled_members(const struct henge_node *node,
                                        enum member_trouble trouble) {
    const struct membership *membership = node->gossip->membership;
    struct troubled troubled = {0};
    for (uint32_t slot = 0; slot < membership_slots(membership); slot++) {
        const struct member *member = membership_member(membership, slot);
        if (member->record != NULL && member->status < HENGE_DEAD &&
            member_has_trouble(member->record, trouble)) {
            name_list_add(&troubled.names, member->record->name);
            troubled.unreduced += (record_health_marks(member->record) & MARK_REDUCED) == 0;
        }
    }
    (void)name_list_finish(&troubled.names);
    return troubled;
}

static void describe_self_reported(struct troubled troubled, const char *health,
                                   struct henge_condition_state *out) {
    const struct name_list *names = &troubled.names;
    char keys[64] = "";
    if (troubled.unreduced > 0) {
        snprintf(keys, sizeof(keys), "; no keys have moved off %u of them", troubled.unreduced);
    }
    CONDITION_CAUSE(out, "%u %s %s: %s%s", names->count,
                    names->count == 1 ? "member reports that it is"
                                      : "members report that they are",
                    health, names->text, keys);
    CONDITION_REMEDY(out,
                     "see 'henge explain %.*s'; after the repair, run 'henge set-health "
                     "healthy' on that member, unless its application does that",
                     (int)strcspn(names->text, ","), names->text);
}

static bool members_not_serving_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return inputs_of(node)->troubled[TROUBLE_NOT_SERVING] > 0;
}

static void members_not_serving_describe(const struct henge_node *node,
                                         struct henge_condition_state *out) {
    const struct name_list names = troubled_members(node, TROUBLE_NOT_SERVING).names;
    CONDITION_CAUSE(out, "%u %s alive, but not serving: %s", names.count, members_are(names.count),
                    names.text);
    CONDITION_REMEDY(
        out, "check whether the application or its health check there is starting or has hung; "
             "once it is ready, run 'henge set-serving yes' there, unless it does that itself");
}

static bool members_failing_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return inputs_of(node)->troubled[TROUBLE_FAILING] > 0;
}

static void members_failing_describe(const struct henge_node *node,
                                     struct henge_condition_state *out) {
    describe_self_reported(troubled_members(node, TROUBLE_FAILING), "failing", out);
}

static bool members_degraded_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return inputs_of(node)->troubled[TROUBLE_DEGRADED] > 0;
}

static void members_degraded_describe(const struct henge_node *node,
                                      struct henge_condition_state *out) {
    describe_self_reported(troubled_members(node, TROUBLE_DEGRADED), "slow", out);
}

static bool members_slow_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return inputs_of(node)->troubled[TROUBLE_SLOW] > 0;
}

static void members_slow_describe(const struct henge_node *node,
                                  struct henge_condition_state *out) {
    const struct name_list names = troubled_members(node, TROUBLE_SLOW).names;
    CONDITION_CAUSE(out, "%u %s reachable, but slow for many peers: %s", names.count,
                    members_are(names.count), names.text);
    CONDITION_REMEDY(out, "check the CPU and network there; if the latency is due to distance, "
                          "raise health.slow_ms on every node");
}

/* --- This node's own view --- */

/* The score only recovers through successful probes, so it is stale on a node without peers. */
static bool node_slow_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    const struct detector_counters counters = detector_node_counters(node->detector);
    return live_count(node) > 1 &&
           (counters.health >= HEALTH_SCORE_SLOW || counters.keeps_pausing != 0);
}

static void node_slow_describe(const struct henge_node *node, struct henge_condition_state *out) {
    CONDITION_CAUSE(out, "%s is slow: %s", node->config.name,
                    detector_node_counters(node->detector).keeps_pausing != 0
                        ? "its process keeps pausing, so it may not notice that a member has failed"
                        : "many of its probes are answered late or not at all");
    CONDITION_REMEDY(out, "check this host's CPU and network");
}

/* Views are expected to differ for a while after every change. */
static bool views_differ_holds(const struct henge_node *node, uint64_t now_ns) {
    return inputs_of(node)->counters.agreement_permille < 1000 &&
           membership_fingerprint_since(node->gossip->membership) + ROUTINE_MS * NS_PER_MS < now_ns;
}

static void views_differ_describe(const struct henge_node *node,
                                  struct henge_condition_state *out) {
    CONDITION_CAUSE(out,
                    "only %" PRIu64 "%% of the peers that %s heard from recently share its view",
                    inputs_of(node)->counters.agreement_permille / 10, node->config.name);
    CONDITION_REMEDY(out, "compare 'henge status' on several members: the network may be "
                          "partitioned between some of them");
}

/* --- Posts that the node can refute while their service is stalled --- */

static bool has_topology(const struct henge_node *node) {
    return node->gossip->topology != NULL;
}

static bool has_change_ended(const struct henge_node *node) {
    const uint64_t epoch = has_topology(node) ? node->gossip->topology->record.change_epoch : 0;
    return epoch == 0 || epoch != counter_get(&node->services.topology.change_epoch);
}

#define CRITICAL .severity = HENGE_SEVERITY_CRITICAL
#define WARNING .severity = HENGE_SEVERITY_WARNING
#define UNREADY .blocks_readiness = true
#define UNSTABLE .blocks_stability = true
#define MISROUTES .affects_routes = true
#define EXCLUSIVE .is_exclusive = true
#define BY_TOPOLOGY .service = CONDITION_BY_TOPOLOGY
#define BY_REPLICA .service = CONDITION_BY_REPLICA
#define BY_TRANSFERS .service = CONDITION_BY_TRANSFERS

#define SERVICE(id, label, ...) {.name = #label, __VA_ARGS__},
#define NODE(id, label, ...)                                                                       \
    {.name = #label, .holds = label##_holds, .describe = label##_describe, __VA_ARGS__},

const struct condition_rule condition_rules[CONDITION_COUNT] = {CONDITIONS(NODE, SERVICE)};

bool condition_is_present(const struct henge_node *node, enum condition_id id, uint64_t now_ns) {
    const struct condition_rule *rule = &condition_rules[id];
    if (node->conditions.mailboxes[id].taken != NULL) {
        return rule->is_obsolete == NULL || !rule->is_obsolete(node);
    }
    return rule->holds != NULL && rule->holds(node, now_ns);
}

void condition_describe(const struct henge_node *node, enum condition_id id,
                        struct henge_condition_state *out) {
    const struct condition_post *post = node->conditions.mailboxes[id].taken;
    if (post != NULL) {
        CONDITION_CAUSE(out, "%s", post->cause);
        CONDITION_REMEDY(out, "%s", post->remedy);
    } else {
        condition_rules[id].describe(node, out);
    }
}
