/* conditions.c - the rules of the topology's health conditions. health.c samples
 * their inputs (health_state.h), and posts their results. */
#include "core/managed/health/condition_epochs.h"
#include "core/health/zone_balance.h"
#include "replication/lib/topology/member/topology_internal.h"
#include <inttypes.h>

#define NO_PROGRESS_NS (600 * NS_PER_S)

static void advise(const struct henge_topology *topology, struct henge_condition_state *out,
                   const char *otherwise) {
    const char *next_step = topology->health.next_step;
    CONDITION_REMEDY(out, "%s", next_step[0] != '\0' ? next_step : otherwise);
}

/* --- This member does not fit the record --- */

static bool foreign_record_holds(const struct henge_topology *topology) {
    return topology->readiness.state == READINESS_FOREIGN;
}

static void foreign_record_describe(const struct henge_topology *topology,
                                    struct henge_condition_state *out) {
    foreign_topology_describe(topology->node, out);
}

static bool placement_mismatch_holds(const struct henge_topology *topology) {
    return topology->placement.state == PLACEMENT_OTHER_SALT ||
           topology->placement.state == PLACEMENT_OTHER_REPLICAS;
}

static void placement_mismatch_describe(const struct henge_topology *topology,
                                        struct henge_condition_state *out) {
    const uint64_t replicas = topology->placement.other_replicas;
    if (topology->placement.state == PLACEMENT_OTHER_SALT) {
        CONDITION_CAUSE(out, "%s has another ring_salt than the topology, so it serves nothing",
                        topology->env->config->name);
        CONDITION_REMEDY(out, "restart it with the cluster's key_file");
        return;
    }
    CONDITION_CAUSE(out,
                    "the cluster was converted with another number of replicas than the %" PRIu64
                    " that its data has, so %s serves nothing",
                    replicas, topology->env->config->name);
    CONDITION_REMEDY(out,
                     "stop all members, delete the record from the topology store, and restart "
                     "them with topology.replicas = %" PRIu64 " and topology.init_members",
                     replicas);
}

/* The default is indistinguishable from an explicit "ring", so the opposite case is only logged. */
static bool placement_ignored_holds(const struct henge_topology *topology) {
    return topology->options.placement == HENGE_PLACEMENT_PARTITIONS && topology->record != NULL &&
           !topology_tables_are_needed(topology->record);
}

static void placement_ignored_describe(const struct henge_topology *topology,
                                       struct henge_condition_state *out) {
    CONDITION_CAUSE(out, "%s has topology.placement = partitions, but the topology has a ring",
                    topology->env->config->name);
    CONDITION_REMEDY(
        out,
        "convert it with 'henge topology partition' (try --dry-run first), or remove the setting");
}

/* --- The store --- */

static const char *consequence_of(const struct henge_topology *topology) {
    return topology->record != NULL
               ? "so the topology is frozen and failed primaries are not replaced"
               : "so the topology cannot be initialized";
}

static bool store_unusable_holds(const struct henge_topology *topology) {
    return topology->health.store > HENGE_STORE_UNREACHABLE;
}

static void store_unusable_describe(const struct henge_topology *topology,
                                    struct henge_condition_state *out) {
    const char *cause = "is unusable";
    const char *remedy = "see 'henge topology show' on a coordinator";
    switch (topology->health.store) {
    case HENGE_STORE_DENIED:
        cause = "rejects the coordinators' credentials";
        remedy = "check topology.password_file, topology.cert_file and the store's permissions";
        break;
    case HENGE_STORE_CORRUPT:
        cause = "holds a record that is damaged, too large or in a newer format";
        remedy = "check topology.store and the coordinators' version; if the record is damaged, "
                 "delete it and run 'henge topology recover'";
        break;
    case HENGE_STORE_FOREIGN:
        cause = "holds the record of another cluster, or of one that this node has not joined";
        /* A node that cannot join does not know whether that cluster is running. */
        remedy = henge_condition_is_active(topology->node, "not_joined")
                     ? "check this node's key_file, label and seeds; if they are right, correct "
                       "topology.store: each cluster needs a dedicated key or file"
                     : "correct topology.store: each cluster needs a dedicated key or file. If all "
                       "members of that cluster are gone for good, restore them from backups, or "
                       "delete the record to start an empty cluster";
        break;
    case HENGE_STORE_BEHIND:
        cause = topology->advice.is_forked
                    ? "has one of two conflicting records that members have served under"
                    : "is behind the members: it was wiped, deleted or restored from a backup";
        remedy = "check topology.store, and create its ConfigMap again if that was deleted; then "
                 "run 'henge topology recover'";
        break;
    case HENGE_STORE_FULL:
        cause = "is full: a quota or a size limit prevents writes";
        remedy = "free some space or raise the limit that a coordinator's log names; for etcd's "
                 "quota, compact and defragment it, then run 'etcdctl alarm disarm'";
        break;
    case HENGE_STORE_MISSING:
        cause = "does not exist, and the coordinators cannot create it";
        remedy = "check the namespace and name in topology.store, or create an empty ConfigMap "
                 "with 'kubectl create configmap NAME'";
        break;
    case HENGE_STORE_UNSUPPORTED:
        cause = "responds, but not with etcd's JSON gateway or the Kubernetes API";
        remedy = "check the port in topology.store; for etcd, set enable-grpc-gateway: true, and "
                 "with client-cert-auth give its server certificate the clientAuth usage";
        break;
    case HENGE_STORE_MISCONFIGURED:
        cause = "cannot be used, because the coordinators' credential files are invalid";
        remedy =
            "check topology.key_file, cert_file, ca_file and password_file: the key must match "
            "an unexpired certificate. A coordinator's log names the file, which can be "
            "replaced without a restart";
        break;
    default:
        break;
    }
    CONDITION_CAUSE(out, "the topology store %s, %s", cause, consequence_of(topology));
    /* A plain recover is refused while members are missing, and can lose writes after a fork, or
     * while disks are missing. */
    const bool needs_advice =
        topology->health.store == HENGE_STORE_BEHIND &&
        (topology->advice.is_forked || topology->health.availability.unavailable_ppm > 0 ||
         topology->health.availability.unrecorded > 0 ||
         counter_get(&topology->env->counters->topology.down) > 0);
    if (needs_advice) {
        advise(topology, out, remedy);
    } else {
        CONDITION_REMEDY(out, "%s", remedy);
    }
}

static bool store_unreachable_holds(const struct henge_topology *topology) {
    return topology->health.store == HENGE_STORE_UNREACHABLE ||
           (topology->health.store == HENGE_STORE_UNKNOWN && topology->record != NULL);
}

static void store_unreachable_describe(const struct henge_topology *topology,
                                       struct henge_condition_state *out) {
    if (topology->health.store == HENGE_STORE_UNKNOWN) {
        CONDITION_CAUSE(out, "%s knows no live member that watches the topology store, %s",
                        topology->env->config->name, consequence_of(topology));
        CONDITION_REMEDY(out,
                         "restart a member whose topology.store is a URL, or set it on another");
    } else {
        CONDITION_CAUSE(out, "the coordinators cannot reach the topology store, %s",
                        consequence_of(topology));
        CONDITION_REMEDY(out, "repair the store or the network; a coordinator's log and its 'henge "
                              "topology show' have the error");
    }
}

static bool coordinators_failing_holds(const struct henge_topology *topology) {
    return topology->health.access_failure[0] != '\0';
}

static void coordinators_failing_describe(const struct henge_topology *topology,
                                          struct henge_condition_state *out) {
    CONDITION_CAUSE(out, "some coordinators cannot use the topology store: %s",
                    topology->health.access_failure);
    CONDITION_REMEDY(out, "check topology.store, the credentials and the network on those members, "
                          "one at a time; their logs have the error");
}

/* --- The roster, compared with gossip --- */

static bool keys_unavailable_holds(const struct henge_topology *topology) {
    return topology->health.availability.unavailable_ppm != 0;
}

static void keys_unavailable_describe(const struct henge_topology *topology,
                                      struct henge_condition_state *out) {
    const uint32_t causes = topology->health.availability.causes;
    const char *cause = "the topology has not recorded that their owners have failed or restarted";
    const char *state = "have no usable primary or quorum";
    if (causes == OUTAGE_FAILING) {
        state = "are at risk";
        cause = "their primary or quorum depends on members that are stalled or isolated, or "
                "report that they are failing, although those may still be serving";
    } else if ((causes & OUTAGE_LINKS) != 0) {
        cause = "requests to or from their primary get no answer";
    } else if ((causes & OUTAGE_NO_SOURCES) != 0) {
        cause =
            "too many of their owners have started with an empty disk, or with a backup, which counts as empty";
    } else if ((causes & OUTAGE_NO_FAILOVER) == 0 && (causes & OUTAGE_GONE) != 0) {
        cause = "too many of their owners are down";
    } else if ((causes & OUTAGE_SILENT) != 0) {
        cause = "their owners cannot write to data_dir, or take no part in the topology";
    } else if ((causes & (OUTAGE_EMPTY | OUTAGE_OTHER_DISK | OUTAGE_NO_FAILOVER)) == OUTAGE_EMPTY) {
        cause = "their owners are still refilling empty disks";
    }
    const bool is_upper_bound =
        causes != OUTAGE_FAILING && (causes & (OUTAGE_FAILING | OUTAGE_LINKS)) != 0;
    CONDITION_CAUSE(out, "%s%.3g%% of the keys %s, because %s", is_upper_bound ? "up to " : "",
                    (double)topology->health.availability.unavailable_ppm / 1e4, state, cause);
    advise(topology, out, "'henge topology show' lists the members that are not serving");
}

static bool members_outdated_holds(const struct henge_topology *topology) {
    return topology->health.outdated.count > 0;
}

static void members_outdated_describe(const struct henge_topology *topology,
                                      struct henge_condition_state *out) {
    CONDITION_CAUSE(
        out,
        "the topology has expiry, which the storage engine on these members lacks, so they serve no keys: %s",
        topology->health.outdated.text);
    CONDITION_REMEDY(out, "upgrade those members, or stop them");
}

static bool zone_mismatch_holds(const struct henge_topology *topology) {
    return topology->health.availability.misplaced != 0;
}

static void zone_mismatch_describe(const struct henge_topology *topology,
                                   struct henge_condition_state *out) {
    const struct topology_record *record = topology->record;
    const uint32_t count = topology->health.availability.misplaced;
    /* For one sample, the index may be that of an earlier epoch. */
    const uint32_t index = topology->health.availability.first_misplaced;
    const bool is_known = index < record->members_count;
    CONDITION_CAUSE(
        out,
        "%s is not in its recorded zone \"%s\"%s, so a key's replicas may share a zone; a new member in the wrong zone blocks its change",
        is_known ? record->members[index].name : "a member",
        is_known ? record->members[index].zone : "?",
        count > 1 ? ", and other members are not in theirs" : "");
    const char *name = is_known ? record->members[index].name : "NAME";
    if (is_known && record->members[index].weight == 0) {
        CONDITION_REMEDY(out, "restart %s in the recorded zone, or run 'henge topology abort'",
                         name);
    } else {
        CONDITION_REMEDY(
            out,
            "restart %s in the recorded zone; to change its zone, run 'henge topology drain %s' and then 'henge topology in %s'",
            name, name, name);
    }
}

static bool ring_unbalanced_holds(const struct henge_topology *topology) {
    return topology->health.zone_risk > 0 ||
           topology->health.zone_load_percent > ZONE_BALANCE_PERCENT_MAX;
}

static void ring_unbalanced_describe(const struct henge_topology *topology,
                                     struct henge_condition_state *out) {
    const struct topology_record *record = topology->record;
    if (topology->health.zone_risk <= 0) {
        zone_balance_describe(topology->health.zone_load_percent, record->replicas, false, out);
        return;
    }
    zone_risk_describe(topology->health.zone_risk, record->replicas, out);
    if (record->steps.is_uneven) {
        CONDITION_REMEDY(out, "a rebalance starts once every owner is up and has the space%s",
                         record->is_held ? ", and you have run 'henge topology release'" : "");
    } else {
        CONDITION_REMEDY(out, "run 'henge topology %s'; --dry-run shows how much data moves",
                         record->is_partitioned ? "rebalance" : "partition");
    }
}

/* --- Copies --- */

static bool copies_behind_holds(const struct henge_topology *topology) {
    return topology->health.lagging.members.count > 0 || topology->health.catching_up.count > 0;
}

static void copies_behind_describe(const struct henge_topology *topology,
                                   struct henge_condition_state *out) {
    const struct lagging_copies *lagging = &topology->health.lagging;
    const struct name_list *returned = &topology->health.catching_up;
    if (lagging->members.count == 0) {
        CONDITION_CAUSE(out, "%s %s still catching up, so some keys have fewer copies",
                        returned->text, returned->count > 1 ? "are" : "is");
        CONDITION_REMEDY(out,
                         "keep the other members running; 'henge topology show' has the progress");
        return;
    }
    CONDITION_CAUSE(out, "%s %s %u s behind, so %u or more keys have fewer copies",
                    lagging->members.text, lagging->members.count > 1 ? "are up to" : "is",
                    lagging->total.seconds, lagging->total.keys > 0 ? lagging->total.keys : 1);
    CONDITION_REMEDY(
        out,
        "keep the other members running while henge repairs the missed writes; if the number of keys does not fall, check the network and the disks of the members that are behind, or write less");
}

/* --- Changes --- */

static bool change_stalled_holds(const struct henge_topology *topology) {
    const struct topology_health *health = &topology->health;
    return health->change_epoch != 0 &&
           (health->is_blocked || topology->now_ns >= health->progress_ns + NO_PROGRESS_NS);
}

static void change_stalled_describe(const struct henge_topology *topology,
                                    struct henge_condition_state *out) {
    CONDITION_CAUSE(
        out, "the topology change of epoch %" PRIu64 " %s", topology->health.change_epoch,
        topology->health.is_blocked
            ? "is waiting for a member that is down, failing, not started yet or in the wrong zone"
            : "has made no progress for ten minutes");
    advise(topology, out, "'henge topology show' lists the members that it is waiting for");
}

static bool topology_full_holds(const struct henge_topology *topology) {
    return topology->health.exceeded != LIMIT_NONE;
}

static void topology_full_describe(const struct henge_topology *topology,
                                   struct henge_condition_state *out) {
    const char *setting = topology_limit_name(topology->health.exceeded);
    const char *refused = topology->record == NULL ? "the topology cannot be initialized"
                                                   : "a member cannot join or gain weight";
    if (topology->health.exceeded >= LIMIT_STORE) {
        CONDITION_CAUSE(out, "%s, because the record would be too large for the store", refused);
        CONDITION_REMEDY(out, "use fewer members, shorter names or fewer token choices");
        return;
    }
    CONDITION_CAUSE(out, "%s, because the record would exceed a member's %s", refused, setting);
    CONDITION_REMEDY(out,
                     "raise %s and restart the members one at a time; the coordinator's log names "
                     "the member and the value that is needed",
                     setting);
}

/* The node raises the same condition for a disk that is merely low on space. */
static bool disk_space_low_holds(const struct henge_topology *topology) {
    return topology->health.lacks_space;
}

static void disk_space_low_describe(const struct henge_topology *topology,
                                    struct henge_condition_state *out) {
    const struct name_list *low = &topology->health.low_on_space;
    CONDITION_CAUSE(out, "a topology change would not fit on the disks%s%s",
                    low->count > 0 ? ", and space is low on " : "", low->text);
    CONDITION_REMEDY(out, SPACE_REMEDY "; the coordinator's log names the member that lacks space. "
                                       "Restart or replace a member that is down");
}

const struct topology_rule topology_rules[CONDITION_COUNT] = {
    [CONDITION_FOREIGN_TOPOLOGY] = {foreign_record_holds, foreign_record_describe},
    [CONDITION_PLACEMENT_MISMATCH] = {placement_mismatch_holds, placement_mismatch_describe},
    [CONDITION_PLACEMENT_IGNORED] = {placement_ignored_holds, placement_ignored_describe},
    [CONDITION_STORE_UNUSABLE] = {store_unusable_holds, store_unusable_describe},
    [CONDITION_STORE_UNREACHABLE] = {store_unreachable_holds, store_unreachable_describe},
    [CONDITION_COORDINATORS_FAILING] = {coordinators_failing_holds, coordinators_failing_describe},
    [CONDITION_KEYS_UNAVAILABLE] = {keys_unavailable_holds, keys_unavailable_describe},
    [CONDITION_MEMBERS_OUTDATED] = {members_outdated_holds, members_outdated_describe},
    [CONDITION_ZONE_MISMATCH] = {zone_mismatch_holds, zone_mismatch_describe},
    [CONDITION_RING_UNBALANCED] = {ring_unbalanced_holds, ring_unbalanced_describe},
    [CONDITION_COPIES_BEHIND] = {copies_behind_holds, copies_behind_describe},
    [CONDITION_CHANGE_STALLED] = {change_stalled_holds, change_stalled_describe},
    [CONDITION_TOPOLOGY_FULL] = {topology_full_holds, topology_full_describe},
    [CONDITION_DISK_SPACE_LOW] = {disk_space_low_holds, disk_space_low_describe},
};
