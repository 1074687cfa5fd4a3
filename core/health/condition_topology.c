/* core/health/condition_topology.c - see condition_topology.h. */
#include "core/health/condition_topology.h"
#include "core/health/condition_advice.h"
#include "core/health/condition_text.h"
#include "core/node/view_topology.h"
#include "core/runtime/runtime_internal.h"
#include "henge/topology.h"
#include <inttypes.h>

/* A persistent mismatch is observed again well within this interval. */
#define MISMATCH_RECENT_NS (60 * NS_PER_S)
#define UNSYNCED_NS (10 * NS_PER_S)
#define NO_PROGRESS_NS (600 * NS_PER_S)

static const struct topology_health *health_of(const struct henge_node *node) {
    return &node->conditions.topology;
}

static const struct topology_diagnosis *diagnosis_of(const struct henge_node *node) {
    return membership_topology_diagnosis(node->gossip->membership);
}

/* --- Inputs --- */

static void roster_count(struct topology_health *health, const struct topology_record *record) {
    uint64_t members = 0, down = 0, catching_up = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        if (member->weight > 0 || member->next_weight > 0) {
            members++;
            down += member->status == TOPOLOGY_DOWN && member->weight > 0;
            catching_up += member->status == TOPOLOGY_CATCHING_UP;
        }
    }
    counter_set(&health->members, members);
    counter_set(&health->down, down);
    counter_set(&health->catching_up, catching_up);
    counter_set(&health->changes, record->queue_count + (record->change_epoch != 0));
    counter_set(&health->is_held, record->is_held);
}

static void unchanged_sample(struct unchanged *unchanged, uint64_t value, bool is_reset,
                             uint64_t now_ns) {
    if (is_reset || value != unchanged->value) {
        *unchanged = (struct unchanged){.value = value, .since_ns = now_ns};
    }
}

void topology_inputs_sample(struct henge_node *node, uint64_t now_ns) {
    struct topology_health *health = &node->conditions.topology;
    if (node->gossip->topology == NULL) {
        return;
    }
    const struct topology_record *record = &node->gossip->topology->record;
    const bool has_new_cause = advice_take(&health->store_access);
    const bool has_new_names = advice_take(&health->outdated);
    if (advice_take(&health->advice) || has_new_cause || has_new_names) {
        node->conditions.report.conditions.is_current = false;
    }
    const uint64_t unsynced_epoch = counter_get(&health->unsynced_epoch);
    unchanged_sample(&health->unsynced, unsynced_epoch, unsynced_epoch > health->epoch, now_ns);
    unchanged_sample(&health->progress, counter_get(&health->progress_percent),
                     record->change_epoch != health->change_epoch ||
                         counter_get(&health->watches_change) == 0,
                     now_ns);
    if (record->epoch != health->epoch) {
        health->epoch = record->epoch;
        health->change_epoch = record->change_epoch;
        roster_count(health, record);
        node->conditions.report.conditions.is_current = false; /* their causes name members */
    }
}

/* --- Records that do not belong together --- */

static bool is_recent(uint64_t count, uint64_t seen_ns, uint64_t now_ns) {
    return count > 0 && now_ns < seen_ns + MISMATCH_RECENT_NS;
}

bool foreign_topology_holds(const struct henge_node *node, uint64_t now_ns) {
    const struct topology_diagnosis *diagnosis = diagnosis_of(node);
    return counter_get(&health_of(node)->is_foreign) != 0 ||
           (diagnosis->is_outsider &&
            is_recent(diagnosis->foreign_count, diagnosis->foreign_ns, now_ns));
}

void foreign_topology_describe(const struct henge_node *node, struct henge_condition_state *out) {
    CONDITION_CAUSE(out, "%s holds the topology of a different cluster than its peers do",
                    node->config.name);
    CONDITION_REMEDY(out,
                     "check its data_dir, seeds and topology.store; in a restore, stop it and run "
                     "'henge topology import' for it; otherwise, to add it to this cluster, "
                     "restart it with an empty data_dir");
}

bool placement_mismatch_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return counter_get(&health_of(node)->has_other_salt) != 0 ||
           counter_get(&health_of(node)->other_replicas) != 0;
}

void placement_mismatch_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const uint64_t replicas = counter_get(&health_of(node)->other_replicas);
    if (replicas == 0) {
        CONDITION_CAUSE(out, "%s has another ring_salt than the topology, so it serves nothing",
                        node->config.name);
        CONDITION_REMEDY(out, "restart it with the cluster's key_file");
        return;
    }
    CONDITION_CAUSE(out,
                    "the cluster was converted with another number of replicas than the %" PRIu64
                    " that its data has, so %s serves nothing",
                    replicas, node->config.name);
    CONDITION_REMEDY(out,
                     "stop all members, delete the record from the topology store, and restart "
                     "them with topology.replicas = %" PRIu64 " and topology.init_members",
                     replicas);
}

static bool has_epoch_conflict(const struct henge_node *node, uint64_t now_ns) {
    const struct topology_diagnosis *diagnosis = diagnosis_of(node);
    return is_recent(diagnosis->conflict_count, diagnosis->conflict_ns, now_ns);
}

bool topology_conflict_holds(const struct henge_node *node, uint64_t now_ns) {
    const struct topology_diagnosis *diagnosis = diagnosis_of(node);
    return has_epoch_conflict(node, now_ns) ||
           (is_recent(diagnosis->foreign_count, diagnosis->foreign_ns, now_ns) &&
            !foreign_topology_holds(node, now_ns));
}

void topology_conflict_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const struct topology_diagnosis *diagnosis = diagnosis_of(node);
    if (diagnosis->conflict_count > 0 && diagnosis->conflict_ns >= diagnosis->foreign_ns) {
        CONDITION_CAUSE(out,
                        "members hold different records for epoch %" PRIu64
                        ", so keys may have two primaries",
                        diagnosis->conflict_epoch);
        CONDITION_REMEDY(out,
                         "back up every member, give all coordinators the same topology.store, "
                         "then run 'henge topology recover', which keeps only one of the records");
    } else {
        CONDITION_CAUSE(out,
                        "within the last minute, a member held the topology of another cluster "
                        "(%016" PRIx64 ")",
                        diagnosis->foreign_cluster_id);
        CONDITION_REMEDY(out, "check the data_dir and seeds of the member that reports "
                              "foreign_topology");
    }
}

/* --- This node lags behind its own view --- */

bool epoch_not_synced_holds(const struct henge_node *node, uint64_t now_ns) {
    const struct topology_health *health = health_of(node);
    return health->unsynced.value != 0 && health->unsynced.value <= health->epoch &&
           now_ns >= health->unsynced.since_ns + UNSYNCED_NS;
}

void epoch_not_synced_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const bool has_save_failed = counter_get(&health_of(node)->has_save_failed) != 0;
    CONDITION_CAUSE(out,
                    "%s %s epoch %" PRIu64
                    ", so it rejects requests for the keys that have changed since its last one",
                    node->config.name,
                    has_save_failed ? "cannot save" : "has not finished adopting",
                    health_of(node)->epoch);
    CONDITION_REMEDY(out, "%s",
                     has_save_failed
                         ? "make its data_dir writable, or free some space; the log has the error"
                         : "check that the disk responds, that the application calls "
                           "henge_topology_poll, and that no reader holds an old view");
}

/* --- The store --- */

static enum henge_store_health store_of(const struct henge_node *node) {
    return (enum henge_store_health)counter_get(&health_of(node)->store);
}

static bool is_forked(const struct henge_node *node) {
    return counter_get(&health_of(node)->is_forked) != 0;
}

static bool is_outside(const struct henge_node *node) {
    return node->conditions.inputs.has_other_seeds &&
           counter_get(&node->gossip->counters.is_joined) == 0;
}

static const char *consequence_of(const struct henge_node *node) {
    return health_of(node)->epoch != 0
               ? "so the topology is frozen and failed primaries are not replaced"
               : "so the topology cannot be initialized";
}

bool store_unusable_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return store_of(node) > HENGE_STORE_UNREACHABLE;
}

void store_unusable_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const char *cause = "is unusable";
    const char *remedy = "see 'henge topology show' on a coordinator";
    switch (store_of(node)) {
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
        remedy = is_outside(node)
                     ? "check this node's key_file, label and seeds; if they are right, correct "
                       "topology.store: each cluster needs a dedicated key or file"
                     : "correct topology.store: each cluster needs a dedicated key or file. If all "
                       "members of that cluster are gone for good, restore them from backups, or "
                       "delete the record to start an empty cluster";
        break;
    case HENGE_STORE_BEHIND:
        cause = is_forked(node)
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
    default: /* it has recovered since the condition was evaluated */
        break;
    }
    CONDITION_CAUSE(out, "the topology store %s, %s", cause, consequence_of(node));
    /* A plain recover is refused while members are missing, and can lose writes after a fork, or
     * while disks are missing. */
    const bool needs_advice =
        store_of(node) == HENGE_STORE_BEHIND &&
        (is_forked(node) || counter_get(&health_of(node)->unavailable_ppm) > 0 ||
         counter_get(&health_of(node)->down) + counter_get(&health_of(node)->unrecorded) > 0);
    if (!needs_advice || !advice_as_remedy(node, out)) {
        CONDITION_REMEDY(out, "%s", remedy);
    }
}

bool store_unreachable_holds(const struct henge_node *node, uint64_t now_ns) {
    const struct topology_health *health = health_of(node);
    (void)now_ns;
    return store_of(node) == HENGE_STORE_UNREACHABLE ||
           (store_of(node) == HENGE_STORE_UNKNOWN && health->epoch != 0 &&
            counter_get(&health->is_polled) != 0);
}

void store_unreachable_describe(const struct henge_node *node, struct henge_condition_state *out) {
    if (store_of(node) == HENGE_STORE_UNKNOWN) {
        CONDITION_CAUSE(out, "%s knows no live member that watches the topology store, %s",
                        node->config.name, consequence_of(node));
        CONDITION_REMEDY(out,
                         "restart a member whose topology.store is a URL, or set it on another");
    } else {
        CONDITION_CAUSE(out, "the coordinators cannot reach the topology store, %s",
                        consequence_of(node));
        CONDITION_REMEDY(out, "repair the store or the network; a coordinator's log and its 'henge "
                              "topology show' have the error");
    }
}

bool coordinators_failing_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return health_of(node)->store_access.taken[0] != '\0';
}

void coordinators_failing_describe(const struct henge_node *node,
                                   struct henge_condition_state *out) {
    CONDITION_CAUSE(out, "%s", health_of(node)->store_access.taken);
    CONDITION_REMEDY(out, "check topology.store, the credentials and the network on those members, "
                          "one at a time; their logs have the error");
}

/* --- The roster, compared with gossip --- */

bool keys_unavailable_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return counter_get(&health_of(node)->unavailable_ppm) != 0;
}

void keys_unavailable_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const uint64_t causes = counter_get(&health_of(node)->outage_causes);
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
                    (double)counter_get(&health_of(node)->unavailable_ppm) / 1e4, state, cause);
    if (!advice_as_remedy(node, out)) {
        CONDITION_REMEDY(out, "'henge topology show' lists the members that are not serving");
    }
}

bool members_outdated_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return health_of(node)->outdated.taken[0] != '\0';
}

void members_outdated_describe(const struct henge_node *node, struct henge_condition_state *out) {
    CONDITION_CAUSE(
        out,
        "the topology has partitions, which the release on these members cannot follow, so they serve no keys: %.220s",
        health_of(node)->outdated.taken);
    CONDITION_REMEDY(out, "upgrade those members, or stop them");
}

bool placement_ignored_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return counter_get(&health_of(node)->lacks_partitions) != 0;
}

void placement_ignored_describe(const struct henge_node *node, struct henge_condition_state *out) {
    CONDITION_CAUSE(out, "%s has topology.placement = partitions, but the topology has a ring",
                    node->config.name);
    CONDITION_REMEDY(
        out,
        "convert it with 'henge topology partition' (try --dry-run first), or remove the setting");
}

bool zone_mismatch_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return counter_get(&health_of(node)->misplaced) != 0 && node->gossip->topology != NULL;
}

void zone_mismatch_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const struct topology_record *record = &node->gossip->topology->record;
    const uint64_t count = counter_get(&health_of(node)->misplaced);
    /* For one sample, the index may be that of an earlier epoch. */
    const uint64_t index = counter_get(&health_of(node)->first_misplaced);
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

/* --- Changes --- */

bool change_stalled_holds(const struct henge_node *node, uint64_t now_ns) {
    const struct topology_health *health = health_of(node);
    return health->change_epoch != 0 && counter_get(&health->watches_change) != 0 &&
           (counter_get(&health->is_blocked) != 0 ||
            now_ns >= health->progress.since_ns + NO_PROGRESS_NS);
}

void change_stalled_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const struct topology_health *health = health_of(node);
    CONDITION_CAUSE(
        out, "the topology change of epoch %" PRIu64 " %s", health->change_epoch,
        counter_get(&health->is_blocked) != 0
            ? "is waiting for a member that is down, failing, not started yet or in the wrong zone"
            : "has made no progress for ten minutes");
    if (!advice_as_remedy(node, out)) {
        CONDITION_REMEDY(out, "'henge topology show' lists the members that it is waiting for");
    }
}
