/* core/health/condition_rules.c - see condition_rules.h. */
#include "core/health/condition_rules.h"
#include "core/health/condition_faults.h"
#include "core/health/condition_advice.h"
#include "core/health/condition_inputs.h"
#include "core/health/down_members.h"
#include "core/health/condition_limits.h"
#include "core/health/condition_network.h"
#include "core/health/condition_replica.h"
#include "core/health/condition_topology.h"
#include "core/health/condition_transfers.h"
#include "core/node/view_topology.h"
#include "core/runtime/runtime_internal.h"
#include "membership/state/record_marks.h"
#include "core/health/zone_balance.h"
#include <inttypes.h>
#include <string.h>

/* A single failover also makes a repair and some operations fail. */
enum { REPAIR_HOLD_MS = 60000, OPERATIONS_HOLD_MS = 15000 };

enum {
    NAMES_SHOWN = 3,
    HEALTH_SCORE_SLOW = 4, /* of 8: half of this node's probes are answered late */
    ROUTINE_MS = 3000,     /* most joins finish, and most suspicions are refuted, within this */
    SUSPECTS_HOLD_MS = 5000,
    STORE_HOLD_MS = 5000,    /* longer than a store leader election or a change of coordinator */
    FAILOVER_HOLD_MS = 5000, /* longer than a failover */
    STALLED_HOLD_MS = 20000, /* longer than a process restart */
    UNBALANCED_PERCENT =
        200, /* zones of 2, 2 and 1 members give 166, which is too common to warn */
    UNBALANCED_HOLD_MS = 10000, /* zones are uneven while a cluster starts */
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

/* --- Lists of members --- */

struct name_list {
    uint32_t count;
    uint32_t unreduced; /* of unhealthy members: those that still own all of their keys */
    char text[NAMES_SHOWN * (HENGE_NAME_BYTES + 2) + 24];
};

static void name_list_add(struct name_list *list, const char *name) {
    const size_t used = strlen(list->text);
    if (list->count++ < NAMES_SHOWN) {
        snprintf(list->text + used, sizeof(list->text) - used, "%s%s", used > 0 ? ", " : "", name);
    }
}

/* "n1, n2, n3 and 4 more" */
static const char *name_list_finish(struct name_list *list) {
    const size_t used = strlen(list->text);
    if (list->count > NAMES_SHOWN) {
        snprintf(list->text + used, sizeof(list->text) - used, " and %u more",
                 list->count - NAMES_SHOWN);
    }
    return list->text;
}

static const char *members_are(uint32_t count) {
    return count == 1 ? "member is" : "members are";
}

/* --- This node is not in the cluster --- */

static bool has_name_conflict(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return counter_get(&node->gossip->counters.has_name_conflict) != 0;
}

static void describe_name_conflict(const struct henge_node *node,
                                   struct henge_condition_state *out) {
    char address[HENGE_ADDRESS_TEXT_BYTES];
    CONDITION_CAUSE(out, "another process at %s uses the name %s, so this node has withdrawn",
                    henge_address_format(&node->gossip->name_taken_at, address), node->config.name);
    CONDITION_REMEDY(out, "restart this node with a unique name");
}

/* The process that loses a name usually exits before any monitor notices it, so the winner reports
 * the conflict too. */
static bool is_name_contested(const struct henge_node *node, uint64_t now_ns) {
    return now_ns < inputs_of(node)->name_challenges.until_ns;
}

static void describe_name_contested(const struct henge_node *node,
                                    struct henge_condition_state *out) {
    CONDITION_CAUSE(out, "another process has claimed the name %s within the last five minutes",
                    node->config.name);
    CONDITION_REMEDY(out, "give a unique name to the process that exited with a name conflict");
}

/* An application that embeds henge need not have a control socket. */
#define REJOIN_REMEDY "restart this node or run 'henge join HOST:PORT' to rejoin; otherwise stop it"

static bool is_evicted(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return node->gossip->is_evicted;
}

static void describe_evicted(const struct henge_node *node, struct henge_condition_state *out) {
    CONDITION_CAUSE(out, "%s was evicted from the cluster, so its view is out of date",
                    node->config.name);
    CONDITION_REMEDY(out, REJOIN_REMEDY);
}

static bool has_left(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return membership_member(node->gossip->membership, 0)->status == HENGE_LEFT;
}

static void describe_left(const struct henge_node *node, struct henge_condition_state *out) {
    CONDITION_CAUSE(out, "%s has left the cluster, so its view is out of date", node->config.name);
    CONDITION_REMEDY(out, REJOIN_REMEDY);
}

static bool is_not_joined(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return (inputs_of(node)->has_other_seeds || inputs_of(node)->has_requested_join) &&
           counter_get(&node->gossip->counters.is_joined) == 0;
}

static void describe_not_joined(const struct henge_node *node, struct henge_condition_state *out) {
    const char *seeds = inputs_of(node)->seeds;
    if (membership_join_is_incomplete(node->gossip->membership)) {
        CONDITION_CAUSE(out, "%s has reached its cluster, but does not have the member list yet",
                        node->config.name);
        CONDITION_REMEDY(out, "wait: if this persists, join_incomplete names the likely cause");
        return;
    }
    CONDITION_CAUSE(out, "%s has not joined its cluster%s: no seed%s%s%s has answered",
                    node->config.name, node->gossip->topology == NULL ? " and owns every key" : "",
                    seeds[0] != '\0' ? " (" : "", seeds, seeds[0] != '\0' ? ")" : "");
    CONDITION_REMEDY(out, "see the log for details, or run 'henge join HOST:PORT' "
                          "with the address of a live member");
}

/* --- Partitions --- */

/* Suspects count as unreachable, because a minority takes much longer to declare members dead than
 * to suspect them. Members that left or were evicted do not count at all. */
static bool lacks_majority(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return 2 * inputs_of(node)->counters.alive <= live_count(node) + down_count(node);
}

/* While a node joins, its restored down members can outnumber the live ones it has found so far. */
static bool is_majority_dead(const struct henge_node *node, uint64_t now_ns) {
    return down_count(node) >= live_count(node) && !is_not_joined(node, now_ns) &&
           membership_join_state(node->gossip->membership) != JOIN_IN_PROGRESS;
}

static void describe_no_majority(const struct henge_node *node, struct henge_condition_state *out) {
    const uint64_t known = live_count(node) + down_count(node);
    CONDITION_CAUSE(out,
                    "%" PRIu64 " of %" PRIu64 " members are unreachable from %s: either they are "
                    "down, or the network is partitioned%s",
                    known - inputs_of(node)->counters.alive, known, node->config.name,
                    node->gossip->topology == NULL ? " and other nodes own the same keys" : "");
    if (!advice_for_dead_members(node, out)) {
        CONDITION_REMEDY(out, "run 'henge status' on an unreachable member's host, then repair the "
                              "network or restart the members that are down");
    }
}

static bool is_isolated(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return gossip_node_is_isolated(node->gossip);
}

static void describe_isolated(const struct henge_node *node, struct henge_condition_state *out) {
    CONDITION_CAUSE(out, "%s is isolated from most of its cluster: nearly all of its probes fail",
                    node->config.name);
    CONDITION_REMEDY(out, "check this host's network and firewall");
}

/* --- Limits --- */

static bool is_table_full(const struct henge_node *node, uint64_t now_ns) {
    return now_ns < inputs_of(node)->members_rejected.until_ns;
}

static void describe_table_full(const struct henge_node *node, struct henge_condition_state *out) {
    CONDITION_CAUSE(out, "members were rejected because the member table is limited to %u entries",
                    node->config.members_max);
    CONDITION_REMEDY(out, "raise members_max on every node");
}

static bool is_ring_too_large(const struct henge_node *node, uint64_t now_ns) {
    return node->gossip->is_ring_refused || now_ns < inputs_of(node)->rings_rejected.until_ns;
}

static void describe_ring_too_large(const struct henge_node *node,
                                    struct henge_condition_state *out) {
    if (node->gossip->is_ring_refused) {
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
static uint32_t zone_load_percent_of(const struct henge_node *node) {
    if (node->gossip->topology != NULL) {
        return (uint32_t)counter_get(&node->conditions.topology.zone_load_percent);
    }
    return node->gossip->installed == NULL ? inputs_of(node)->zone_load_percent : 0;
}

static bool is_ring_unbalanced(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return zone_load_percent_of(node) > UNBALANCED_PERCENT;
}

static void describe_ring_unbalanced(const struct henge_node *node,
                                     struct henge_condition_state *out) {
    const uint32_t percent = zone_load_percent_of(node);
    const int replicas = node->gossip->topology != NULL ? node->gossip->topology->record.replicas
                                                        : ZONE_BALANCE_REPLICAS;
    CONDITION_CAUSE(
        out,
        "the zones are so uneven that, with %d replicas per key, some members hold at least %u.%02u times their share",
        replicas, percent / 100, percent % 100);
    CONDITION_REMEDY(out,
                     "give the zones equal total weight; 'henge ring' shows each member's load");
}

/* --- Other members --- */

static bool has_zone_down(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return inputs_of(node)->zones_down > 0 && down_count(node) > 1;
}

static void describe_zone_down(const struct henge_node *node, struct henge_condition_state *out) {
    const struct condition_inputs *inputs = inputs_of(node);
    char others[48] = "";
    if (inputs->zones_down > 1) {
        snprintf(others, sizeof(others), " (%u zones are down in total)", inputs->zones_down);
    }
    CONDITION_CAUSE(out, "all %u members of zone %s are dead%s", inputs->zone_members,
                    inputs->zone[0] != '\0' ? inputs->zone : "\"\"", others);
    CONDITION_REMEDY(out, "look for a shared cause, such as power, a switch or configuration");
}

static bool has_suspects(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return inputs_of(node)->counters.suspect > 0;
}

static void describe_suspects(const struct henge_node *node, struct henge_condition_state *out) {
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

/* In a managed topology, a member that has left or was evicted still owns its ranges. */
static uint64_t down_owners_count(const struct henge_node *node) {
    return counter_get(&node->conditions.topology.down);
}

static bool has_down_members(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return down_count(node) > 0 || down_owners_count(node) > 0;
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
    const struct down_member *down;
    for (uint32_t index = 0; node->gossip->topology != NULL &&
                             (down = down_members_next(&node->down, &index)) != NULL;) {
        const struct topology_member *member =
            topology_record_find(&node->gossip->topology->record, down->texts);
        if (member != NULL && member->weight > 0) {
            return true;
        }
    }
    return false;
}

static void describe_down_members(const struct henge_node *node,
                                  struct henge_condition_state *out) {
    struct name_list names = {0};
    const char *reason = "";
    const struct down_member *down;
    for (uint32_t index = 0; (down = down_members_next(&node->down, &index)) != NULL;) {
        name_list_add(&names, down->texts);
        reason = henge_event_cause_text((enum henge_event_cause)down->cause);
    }
    if (down_owners_count(node) > 0) {
        describe_down_owners(node, out);
    } else if (names.count == 1) {
        CONDITION_CAUSE(out, "%s is dead%s%s", names.text, reason[0] != '\0' ? ": " : "", reason);
    } else {
        CONDITION_CAUSE(out, "%u members are dead: %s", names.count, name_list_finish(&names));
    }
    if (advice_for_dead_members(node, out)) {
        return;
    }
    /* Evictions ordered by a minority remove healthy members when the partition heals. Open
     * suspicions may be the start of such a partition. */
    if (lacks_majority(node, 0) || is_isolated(node, 0) || has_suspects(node, 0)) {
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

static struct name_list troubled_members(const struct henge_node *node,
                                         enum member_trouble trouble) {
    const struct membership *membership = node->gossip->membership;
    struct name_list names = {0};
    for (uint32_t slot = 0; slot < membership_slots(membership); slot++) {
        const struct member *member = membership_member(membership, slot);
        if (member->record != NULL && member->status < HENGE_DEAD &&
            member_has_trouble(member->record, trouble)) {
            name_list_add(&names, member->record->name);
            names.unreduced += (record_health_marks(member->record) & MARK_REDUCED) == 0;
        }
    }
    (void)name_list_finish(&names);
    return names;
}

static void describe_self_reported(const struct name_list *names, const char *health,
                                   struct henge_condition_state *out) {
    char keys[64] = "";
    if (names->unreduced > 0) {
        snprintf(keys, sizeof(keys), "; no keys have moved off %u of them", names->unreduced);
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

static bool has_failing_members(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return inputs_of(node)->troubled[TROUBLE_FAILING] > 0;
}

static void describe_failing_members(const struct henge_node *node,
                                     struct henge_condition_state *out) {
    const struct name_list names = troubled_members(node, TROUBLE_FAILING);
    describe_self_reported(&names, "failing", out);
}

static bool has_degraded_members(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return inputs_of(node)->troubled[TROUBLE_DEGRADED] > 0;
}

static void describe_degraded_members(const struct henge_node *node,
                                      struct henge_condition_state *out) {
    const struct name_list names = troubled_members(node, TROUBLE_DEGRADED);
    describe_self_reported(&names, "slow", out);
}

static bool has_slow_members(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return inputs_of(node)->troubled[TROUBLE_SLOW] > 0;
}

static void describe_slow_members(const struct henge_node *node,
                                  struct henge_condition_state *out) {
    const struct name_list names = troubled_members(node, TROUBLE_SLOW);
    CONDITION_CAUSE(out, "%u %s reachable, but slow for many peers: %s", names.count,
                    members_are(names.count), names.text);
    CONDITION_REMEDY(out, "check the CPU and network there; if the latency is due to distance, "
                          "raise health.slow_ms on every node");
}

/* --- This node's own view --- */

/* The score only recovers through successful probes, so it is stale on a node without peers. */
static bool is_node_slow(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    const struct detector_counters counters = detector_node_counters(node->detector);
    return live_count(node) > 1 &&
           (counters.health >= HEALTH_SCORE_SLOW || counters.keeps_pausing != 0);
}

static void describe_node_slow(const struct henge_node *node, struct henge_condition_state *out) {
    CONDITION_CAUSE(out, "%s is slow: %s", node->config.name,
                    detector_node_counters(node->detector).keeps_pausing != 0
                        ? "its process keeps pausing, so it may not notice that a member has failed"
                        : "many of its probes are answered late or not at all");
    CONDITION_REMEDY(out, "check this host's CPU and network");
}

/* Views are expected to differ for a while after every change. */
static bool do_views_differ(const struct henge_node *node, uint64_t now_ns) {
    return inputs_of(node)->counters.agreement_permille < 1000 &&
           membership_fingerprint_since(node->gossip->membership) + ROUTINE_MS * NS_PER_MS < now_ns;
}

static void describe_views_differ(const struct henge_node *node,
                                  struct henge_condition_state *out) {
    CONDITION_CAUSE(out,
                    "only %" PRIu64 "%% of the peers that %s heard from recently share its view",
                    inputs_of(node)->counters.agreement_permille / 10, node->config.name);
    CONDITION_REMEDY(out, "compare 'henge status' on several members: the network may be "
                          "partitioned between some of them");
}

#define CRITICAL .severity = HENGE_SEVERITY_CRITICAL
#define WARNING .severity = HENGE_SEVERITY_WARNING
#define UNREADY .blocks_readiness = true
#define UNSTABLE .blocks_stability = true

/* clang-format off */
const struct condition_rule condition_rules[CONDITION_COUNT] = {
    [CONDITION_NAME_CONFLICT] = {"name_conflict", CRITICAL, UNREADY, UNSTABLE, .is_exclusive = true,
        .is_present = has_name_conflict, .describe = describe_name_conflict},
    [CONDITION_EVICTED] = {"evicted", CRITICAL, UNREADY, UNSTABLE, .is_exclusive = true,
        .is_present = is_evicted, .describe = describe_evicted},
    [CONDITION_LEFT] = {"left", CRITICAL, UNREADY, .is_exclusive = true,
        .log_after_ms = 2 * ROUTINE_MS, /* every clean shutdown passes through it */
        .is_present = has_left, .describe = describe_left},
    [CONDITION_ADDRESS_LOST] = {"address_lost", CRITICAL, UNREADY, UNSTABLE,
        .is_present = address_lost_holds, .describe = address_lost_describe},
    [CONDITION_ADDRESS_UNREACHABLE] = {"address_unreachable", CRITICAL, UNREADY, UNSTABLE,
        .is_present = address_unreachable_holds, .describe = address_unreachable_describe},
    [CONDITION_UDP_BLOCKED] = {"udp_blocked", CRITICAL, UNREADY, UNSTABLE,
        .is_present = udp_blocked_holds, .describe = udp_blocked_describe},
    [CONDITION_JOIN_INCOMPLETE] = {"join_incomplete", CRITICAL, UNREADY, UNSTABLE,
        .is_present = join_incomplete_holds, .describe = join_incomplete_describe},
    [CONDITION_NOT_JOINED] = {"not_joined", CRITICAL, UNREADY, UNSTABLE, .log_after_ms = ROUTINE_MS,
        .is_present = is_not_joined, .describe = describe_not_joined},
    [CONDITION_FOREIGN_TOPOLOGY] = {"foreign_topology", CRITICAL, UNREADY, UNSTABLE,
        .is_present = foreign_topology_holds, .describe = foreign_topology_describe},
    [CONDITION_PLACEMENT_MISMATCH] = {"placement_mismatch", CRITICAL, UNREADY, UNSTABLE,
        .is_present = placement_mismatch_holds, .describe = placement_mismatch_describe},
    [CONDITION_EPOCH_NOT_SYNCED] = {"epoch_not_synced", CRITICAL, UNREADY,
        .is_present = epoch_not_synced_holds, .describe = epoch_not_synced_describe},
    [CONDITION_NO_MAJORITY] = {"no_majority", CRITICAL, UNSTABLE, .hold_ms = SUSPECTS_HOLD_MS,
        .is_present = lacks_majority, .is_certain = is_majority_dead,
        .describe = describe_no_majority},
    [CONDITION_ISOLATED] = {"isolated", CRITICAL, UNREADY, UNSTABLE,
        .is_present = is_isolated, .describe = describe_isolated},
    [CONDITION_MEMBER_TABLE_FULL] = {"member_table_full", CRITICAL,
        .is_present = is_table_full, .describe = describe_table_full},
    [CONDITION_RING_TOO_LARGE] = {"ring_too_large", CRITICAL, UNSTABLE,
        .is_present = is_ring_too_large, .describe = describe_ring_too_large},
    [CONDITION_ZONE_DOWN] = {"zone_down", CRITICAL,
        .is_present = has_zone_down, .describe = describe_zone_down},
    [CONDITION_TOPOLOGY_CONFLICT] = {"topology_conflict", CRITICAL, UNSTABLE,
        .is_present = topology_conflict_holds, .describe = topology_conflict_describe},
    [CONDITION_STORE_UNUSABLE] = {"store_unusable", CRITICAL,
        .is_present = store_unusable_holds, .describe = store_unusable_describe},
    [CONDITION_NOT_INITIALIZED] = {"not_initialized", CRITICAL, .hold_ms = FAILOVER_HOLD_MS,
        .is_present = not_initialized_holds, .describe = not_initialized_describe},
    [CONDITION_DISKS_FULL] = {"disks_full", CRITICAL,
        .is_present = disks_full_holds, .describe = disks_full_describe},
    [CONDITION_KEYS_UNAVAILABLE] = {"keys_unavailable", CRITICAL, .hold_ms = FAILOVER_HOLD_MS,
        .is_present = keys_unavailable_holds, .describe = keys_unavailable_describe},
    [CONDITION_KEYS_UNRECOVERABLE] = {"keys_unrecoverable", CRITICAL,
        .is_present = keys_unrecoverable_holds, .describe = keys_unrecoverable_describe},
    [CONDITION_RINGS_DIFFER] = {"rings_differ", CRITICAL, UNSTABLE,
        .is_present = rings_differ_holds, .describe = rings_differ_describe},
    [CONDITION_STORE_UNREACHABLE] = {"store_unreachable", WARNING, .hold_ms = STORE_HOLD_MS,
        .is_present = store_unreachable_holds, .describe = store_unreachable_describe},
    [CONDITION_COORDINATORS_FAILING] = {"coordinators_failing", WARNING, .hold_ms = STORE_HOLD_MS,
        .is_present = coordinators_failing_holds, .describe = coordinators_failing_describe},
    [CONDITION_SETTINGS_DIFFER] = {"settings_differ", WARNING,
        .is_present = settings_differ_holds, .describe = settings_differ_describe},
    [CONDITION_NAME_CONTESTED] = {"name_contested", WARNING,
        .is_present = is_name_contested, .describe = describe_name_contested},
    [CONDITION_NODE_SLOW] = {"node_slow", WARNING, .log_after_ms = ROUTINE_MS,
        .is_present = is_node_slow, .describe = describe_node_slow},
    [CONDITION_DISK_SPACE_LOW] = {"disk_space_low", WARNING,
        .is_present = disk_space_low_holds, .describe = disk_space_low_describe},
    [CONDITION_STORAGE_FAILING] = {"storage_failing", WARNING,
        .is_present = storage_failing_holds, .describe = storage_failing_describe},
    [CONDITION_STORAGE_DAMAGED] = {"storage_damaged", WARNING,
        .is_present = storage_damaged_holds, .describe = storage_damaged_describe},
    [CONDITION_DATA_DIR_MISSING] = {"data_dir_missing", WARNING,
        .is_present = data_dir_missing_holds, .describe = data_dir_missing_describe},
    [CONDITION_MEMBERS_STALLED] = {"members_stalled", WARNING,
        .is_present = members_stalled_holds, .describe = members_stalled_describe},
    [CONDITION_LINKS_FAILING] = {"links_failing", WARNING,
        .is_present = links_failing_holds, .describe = links_failing_describe},
    [CONDITION_LINKS_LOSSY] = {"links_lossy", WARNING,
        .is_present = links_lossy_holds, .describe = links_lossy_describe},
    [CONDITION_DISKS_SLOW] = {"disks_slow", WARNING,
        .is_present = disks_slow_holds, .describe = disks_slow_describe},
    [CONDITION_MEMBERS_SUSPECT] = {"members_suspect", WARNING, UNSTABLE, .log_after_ms = ROUTINE_MS,
        .is_present = has_suspects, .describe = describe_suspects},
    [CONDITION_MEMBERS_DOWN] = {"members_down", WARNING,
        .is_present = has_down_members, .describe = describe_down_members},
    [CONDITION_ZONE_MISMATCH] = {"zone_mismatch", WARNING,
        .is_present = zone_mismatch_holds, .describe = zone_mismatch_describe},
    [CONDITION_MEMBERS_OUTDATED] = {"members_outdated", WARNING,
        .is_present = members_outdated_holds, .describe = members_outdated_describe},
    [CONDITION_PLACEMENT_IGNORED] = {"placement_ignored", WARNING,
        .is_present = placement_ignored_holds, .describe = placement_ignored_describe},
    [CONDITION_TOPOLOGY_FULL] = {"topology_full", WARNING,
        .is_present = topology_full_holds, .describe = topology_full_describe},
    [CONDITION_CHANGE_STALLED] = {"change_stalled", WARNING, .hold_ms = STALLED_HOLD_MS,
        .is_present = change_stalled_holds, .describe = change_stalled_describe},
    [CONDITION_HANDOFF_STALLED] = {"handoff_stalled", WARNING,
        .is_present = handoff_stalled_holds, .describe = handoff_stalled_describe},
    [CONDITION_FETCH_STALLED] = {"fetch_stalled", WARNING,
        .is_present = fetch_stalled_holds, .describe = fetch_stalled_describe},
    [CONDITION_REPAIR_INCOMPLETE] = {"repair_incomplete", WARNING, .hold_ms = REPAIR_HOLD_MS,
        .is_present = repair_incomplete_holds, .describe = repair_incomplete_describe},
    [CONDITION_MEMBERS_FAILING] = {"members_failing", WARNING,
        .is_present = has_failing_members, .describe = describe_failing_members},
    [CONDITION_MEMBERS_DEGRADED] = {"members_degraded", WARNING,
        .is_present = has_degraded_members, .describe = describe_degraded_members},
    [CONDITION_MEMBERS_SLOW] = {"members_slow", WARNING,
        .is_present = has_slow_members, .describe = describe_slow_members},
    [CONDITION_OPERATIONS_FAILING] = {"operations_failing", WARNING, .hold_ms = OPERATIONS_HOLD_MS,
        .is_present = operations_failing_holds, .describe = operations_failing_describe},
    [CONDITION_VIEWS_DIFFER] = {"views_differ", WARNING, UNSTABLE, .hold_ms = CONVERGENCE_MS,
        .is_present = do_views_differ, .describe = describe_views_differ},
    [CONDITION_RING_UNBALANCED] = {"ring_unbalanced", WARNING, .hold_ms = UNBALANCED_HOLD_MS,
        .is_present = is_ring_unbalanced, .describe = describe_ring_unbalanced},
};
/* clang-format on */
