/* existing.c - protects the records that a replica's storages had before the
 * member was given any ranges. They may exist nowhere else, and FETCH and DELETE would erase them.
 *
 * Invariant: until the replica has described such records, the member neither lets the topology be
 * initialized nor joins one. The first epoch then takes them into account
 * (coordinator/decisions/first_epoch.c). Later it is too late: the cluster has served without them,
 * and may have deleted their keys.
 *
 * The application can load more after the description that the coordinator has used. So each first
 * owner scans again when the first epoch arrives, and accepts it only if nothing is lost. */
#include "replication/lib/topology/member/topology_internal.h"
#include <stdio.h>

#define RECHECK_NS NS_PER_S
enum { REPLICAS_DEFAULT = 3, RECHECK_FACTOR = 10 };

/* The application may still load the storage while the member is waiting. */
static bool may_be_loaded_since(const struct henge_topology *topology) {
    const struct existing *existing = &topology->existing;
    return existing->state == EXISTING_KNOWN && !existing->records.is_in_use &&
           !topology->link.has_transfers;
}

void topology_describe_records(struct henge_topology *topology, struct existing_records records) {
    /* Repeated scans of a large storage take only a small share of the time. */
    records.recheck_ns =
        topology->now_ns + RECHECK_NS + RECHECK_FACTOR * (topology->now_ns - records.asked_ns);
    topology->existing.records = records;
    if (topology->existing.state == EXISTING_UNKNOWN) {
        topology->existing.state = EXISTING_KNOWN;
    }
    wake_now(topology);
}

bool topology_asks_for_records(const struct henge_topology *topology,
                               struct existing_records *question_out) {
    const uint32_t replicas = topology->existing.replicas;
    *question_out =
        (struct existing_records){.ring = topology->existing.ring,
                                  .asked_ns = topology->now_ns,
                                  .replicas = replicas != 0 ? replicas : REPLICAS_DEFAULT};
    return topology->existing.state == EXISTING_UNKNOWN ||
           (may_be_loaded_since(topology) &&
            topology->now_ns >= topology->existing.records.recheck_ns);
}

bool topology_rejects_records(const struct henge_topology *topology,
                              char reason_out[HENGE_REASON_BYTES]) {
    if (topology->existing.state != EXISTING_REJECTED) {
        return false;
    }
    (void)snprintf(reason_out, HENGE_REASON_BYTES,
                   "cannot join: the cluster was initialized without this storage's records, and "
                   "joining would erase them. Move the data aside and restart. To keep them, put "
                   "them through the cluster, or initialize a new one with this member");
    return true;
}

void existing_describe(struct henge_topology *topology) {
    struct existing *existing = &topology->existing;
    struct topology_report *report = &topology->report;
    const struct existing_records *records = &existing->records;
    /* An empty member of a new cluster can follow whatever replica count the coordinator has. */
    const bool is_new = topology->options.init_members != 0;
    if (existing->state == EXISTING_ACCEPTED) {
        report->replicas = topology->options.is_empty && is_new ? 0 : report->replicas;
        return;
    }
    existing->replicas = topology->options.replicas;
    existing->ring = henge_ring_fingerprint(henge_view_ring(topology->view, HENGE_RING_CURRENT));
    /* Transfers, or the application's own protocol, place the records of gossip mode. */
    const bool is_placed = records->is_in_use || topology->link.has_transfers;
    report->contents = is_placed ? 0 : records->contents;
    report->balance = report->contents != 0 ? records->balance + records->ring : 0;
    if (report->contents != 0 && records->ring != existing->ring) {
        existing->state = EXISTING_UNKNOWN;
    }
    report->replicas = !is_placed && records->contents == 0 && is_new ? 0 : report->replicas;
    report->is_blank = !is_placed && records->is_empty && is_new;
}

/* An owner with a new disk is left to the refill, which keeps old records too. */
static bool has_ranges(const struct henge_topology *topology) {
    const struct topology_member *self = topology->self;
    return self != NULL &&
           (self->weight != 0 || (self->next_weight != 0 && has_recorded_disk(topology)));
}

/* Returns whether the first epoch relies on a description that may be outdated, and could erase
 * records. It cannot if every owner has all keys, or if gossip mode has placed them. */
static bool is_unverified_owner(const struct henge_topology *topology) {
    return topology->readiness.synced_epoch == 0 && has_recorded_disk(topology) &&
           topology->self->weight != 0 && !member_is_empty(topology->self) &&
           henge_ring_members_count(henge_view_ring(topology->view, HENGE_RING_CURRENT)) >
               topology->record->replicas &&
           !topology->existing.records.is_in_use && !topology->link.has_transfers &&
           topology->placement.saved_digest == 0;
}

/* Returns zeros if the member has no report. */
static struct topology_report report_of(const struct henge_topology *topology, uint32_t index) {
    const uint32_t slot = view_topology_slot(topology->view->topology, index);
    struct henge_member peer;
    struct topology_report report;
    return henge_members_by_slot(topology->view, slot, &peer) == HENGE_OK &&
                   topology_report_read(henge_member_metadata_get(&peer, TOPOLOGY_REPORT_KEY),
                                        &report)
               ? report
               : (struct topology_report){.run = 0};
}

/* Returns whether an owner has brought the same records into this cluster, and still says so. */
static bool is_copy(const struct henge_topology *topology) {
    for (uint32_t i = 0; i < topology->record->members_count; i++) {
        const struct topology_member *member = &topology->record->members[i];
        const struct topology_report report = report_of(topology, i);
        if (member->weight != 0 && report.run == member->run &&
            report.contents == topology->existing.records.contents) {
            return true;
        }
    }
    return false;
}

/* A first owner may drop the records that it does not own only if all the others have them too.
 * Their reports are not final until they have accepted the cluster. */
static void verify_owner(struct henge_topology *topology) {
    struct existing *existing = &topology->existing;
    bool differs = false, is_final = false;
    topology->report.contents = existing->records.contents;
    for (uint32_t i = 0; existing->records.has_strays && i < topology->record->members_count; i++) {
        const struct topology_member *member = &topology->record->members[i];
        const struct topology_report report = report_of(topology, i);
        if (member != topology->self && member->weight != 0 &&
            member->disk_epoch == topology->self->disk_epoch &&
            report.contents != existing->records.contents) {
            differs = true;
            is_final |= report.cluster_id != 0;
        }
    }
    if (!differs || is_final) {
        existing->state = differs ? EXISTING_REJECTED : EXISTING_ACCEPTED;
        return;
    }
    log_problem(topology, &topology->placement.log, HENGE_LOG_WARN,
                "waiting for the other owners, because the first epoch would erase records that "
                "they have not reported. If this lasts, stop all members, delete the record from "
                "the topology store, and start them again");
}

bool existing_step(struct henge_topology *topology) {
    struct existing *existing = &topology->existing;
    topology->report.balance = existing->ring = 0;
    existing->replicas = topology->record->replicas;
    if (existing->state == EXISTING_ACCEPTED ||
        (has_ranges(topology) && !is_unverified_owner(topology))) {
        existing->state = EXISTING_ACCEPTED;
    } else if (may_be_loaded_since(topology) && existing->records.ring != 0) {
        existing->state = EXISTING_UNKNOWN; /* that answer is from gossip mode */
    } else if (existing->state == EXISTING_KNOWN && has_ranges(topology)) {
        verify_owner(topology);
    } else if (existing->state == EXISTING_KNOWN) {
        const bool is_redundant = existing->records.contents == 0 || existing->was_replicated ||
                                  existing->records.may_be_leftovers || is_copy(topology);
        existing->state = is_redundant ? EXISTING_ACCEPTED : EXISTING_REJECTED;
    }
    return existing->state == EXISTING_ACCEPTED;
}
