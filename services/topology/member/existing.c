/* existing.c - protects the records that a replica's storages had before the
 * member was given any ranges. They may exist nowhere else, and FETCH and DELETE would erase them.
 *
 * Invariant: until the replica has described such records, the member neither lets the topology be
 * initialized nor joins one. The first epoch then takes them into account (coordinator/init.c).
 * Later it is too late: the cluster has served without them, and may have deleted their keys. */
#include "services/topology/member/topology_internal.h"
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
    const uint32_t replicas = topology->options.replicas;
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

/* Returns whether an owner has brought the same records into this cluster, and still says so. */
static bool is_copy(const struct henge_topology *topology) {
    for (uint32_t i = 0; i < topology->record->members_count; i++) {
        const struct topology_member *member = &topology->record->members[i];
        const uint32_t slot = view_topology_slot(topology->view->topology, i);
        struct henge_member peer;
        struct topology_report report;
        if (member->weight != 0 && henge_members_by_slot(topology->view, slot, &peer) == HENGE_OK &&
            topology_report_read(henge_member_metadata_get(&peer, TOPOLOGY_REPORT_KEY), &report) &&
            report.run == member->run && report.contents == topology->existing.records.contents) {
            return true;
        }
    }
    return false;
}

bool existing_step(struct henge_topology *topology) {
    struct existing *existing = &topology->existing;
    topology->report.balance = existing->ring = 0;
    if (has_ranges(topology)) {
        existing->state = EXISTING_ACCEPTED;
    } else if (may_be_loaded_since(topology) && existing->records.ring != 0) {
        existing->state = EXISTING_UNKNOWN; /* that answer is from gossip mode */
    } else if (existing->state == EXISTING_KNOWN) {
        const bool is_redundant = existing->records.contents == 0 || existing->was_replicated ||
                                  existing->records.may_be_leftovers || is_copy(topology);
        existing->state = is_redundant ? EXISTING_ACCEPTED : EXISTING_REJECTED;
    }
    return existing->state == EXISTING_ACCEPTED;
}
