/* replication/lib/topology/health/availability.c - compares the record with gossip.
 *
 * The record is frozen without a store or a majority, so it alone does not show whether keys can be
 * served. The result is this node's opinion, and feeds only the status and the conditions. */
#include "base/hash.h"
#include "replication/lib/topology/member/topology_internal.h"

enum { PARTS_PER_MILLION = 1000000 };

struct presence presence_of(const struct henge_topology *topology, uint32_t index) {
    if (topology->health.presences != NULL) {
        return topology->health.presences[index];
    }
    const struct topology_member *member = &topology->record->members[index];
    const uint32_t slot = view_topology_slot(topology->view->topology, index);
    struct presence presence = {.kind = HENGE_PRESENCE_GONE};
    struct henge_member peer;
    if (henge_members_by_slot(topology->view, slot, &peer) != HENGE_OK ||
        peer.status > HENGE_SUSPECT) {
        return presence;
    }
    presence.faults = fault_report_read(henge_member_metadata_get(&peer, FAULT_REPORT_KEY));
    presence.is_failing = henge_member_health(&peer) == HENGE_FAILING ||
                          (presence.faults.flags & (FAULTS_NOT_SERVING | FAULTS_STORAGE)) != 0;
    presence.has_fault = presence.is_failing || presence.faults.peers_count > 0;
    presence.is_in_other_zone = strcmp(peer.zone != NULL ? peer.zone : "", member->zone) != 0;
    if (!topology_report_read(henge_member_metadata_get(&peer, TOPOLOGY_REPORT_KEY),
                              &presence.report)) {
        presence.kind = HENGE_PRESENCE_SILENT;
    } else if (presence.report.disk_id != member->disk_id) {
        presence.kind = HENGE_PRESENCE_OTHER_DISK;
    } else if (presence.report.run != member->run) {
        presence.kind = HENGE_PRESENCE_RESTARTED;
    } else {
        presence.kind =
            peer.status == HENGE_ALIVE ? HENGE_PRESENCE_RECORDED : HENGE_PRESENCE_SUSPECT;
    }
    return presence;
}

bool presence_lacks_disk(const struct henge_topology *topology, uint32_t index) {
    return topology->record->members[index].weight != 0 &&
           presence_of(topology, index).kind == HENGE_PRESENCE_OTHER_DISK;
}

struct attendance availability_attendance(const struct henge_topology *topology) {
    struct attendance attendance = {0};
    for (uint32_t i = 0; i < topology->record->members_count; i++) {
        const struct topology_member *member = &topology->record->members[i];
        if (member_is_elector(member)) {
            const struct topology_report report = presence_of(topology, i).report;
            attendance.electors++;
            attendance.running += report.run != 0;
            attendance.witnesses += report_is_of_witness(&report, member);
        }
    }
    return attendance;
}

const char *availability_unanswered_client(const struct henge_topology *topology) {
    struct henge_member peer;
    for (size_t i = 0; henge_members_at(topology->view, i, &peer) == HENGE_OK; i++) {
        if (peer.status > HENGE_SUSPECT ||
            fault_report_read(henge_member_metadata_get(&peer, FAULT_REPORT_KEY)).peers_count ==
                0) {
            continue;
        }
        const struct topology_member *member = topology_record_find(topology->record, peer.name);
        if (member == NULL || !member_is_in_a_ring(member)) {
            return peer.name;
        }
    }
    return NULL;
}

/* --- Members --- */

/* Returns why the member cannot vote or act as a primary (enum outage_cause), or 0. */
static uint8_t impairment_of(const struct topology_member *member,
                             const struct presence *presence) {
    static const uint8_t causes[] = {[HENGE_PRESENCE_SILENT] = OUTAGE_SILENT,
                                     [HENGE_PRESENCE_RESTARTED] = OUTAGE_UNRECORDED,
                                     [HENGE_PRESENCE_OTHER_DISK] = OUTAGE_OTHER_DISK};
    /* A member that reaches no other may be unable to fetch the epoch in which it has to vote. */
    const bool is_failing = presence->is_failing || (member->status == TOPOLOGY_DOWN &&
                                                     fault_report_is_isolated(&presence->faults));
    return (uint8_t)(causes[presence->kind] |
                     (presence_is_gone(presence->kind, member) ? OUTAGE_GONE : 0) |
                     (is_failing ? OUTAGE_FAILING : 0) |
                     (member_is_empty(member) ? OUTAGE_EMPTY : 0) |
                     (member->status == TOPOLOGY_DOWN ? OUTAGE_MARKED_DOWN : 0));
}

/* A replica votes with its recorded disk, even before an epoch has recorded its restart. */
static uint8_t state_of(uint32_t impairment) {
    if ((impairment & (OUTAGE_GONE | OUTAGE_SILENT | OUTAGE_OTHER_DISK | OUTAGE_FAILING)) != 0) {
        return OWNER_ABSENT;
    }
    return (impairment & OUTAGE_UNRECORDED) != 0 ? OWNER_VOTING : OWNER_SERVING;
}

/* A failing member may still serve. */
static uint8_t certain_part(uint8_t impairment) {
    return impairment & (uint8_t)~OUTAGE_FAILING;
}

/* A suspect normally counts as present, because it soon refutes the suspicion or is replaced.
 * Without a majority there is no failover, and too few members may be left to confirm the suspicion
 * quickly. */
static void impair_suspects(const struct henge_topology *topology, uint8_t *impairments) {
    for (uint32_t i = 0; i < topology->record->members_count; i++) {
        impairments[i] |= presence_of(topology, i).kind == HENGE_PRESENCE_SUSPECT ? OUTAGE_GONE : 0;
    }
}

/* Sets each member's impairment, and the counts of members in `result`. Returns whether some member
 * reports a failing link. */
static bool members_survey(const struct henge_topology *topology, uint8_t *impairments,
                           struct availability *result) {
    const struct topology_record *record = topology->record;
    bool has_failing_links = false;
    uint32_t electors = 0, present = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        impairments[i] = 0;
        if (!member_is_in_a_ring(member)) {
            continue;
        }
        const struct presence presence = presence_of(topology, i);
        impairments[i] = impairment_of(member, &presence);
        electors += member_is_elector(member);
        present += member_is_elector(member) && presence.kind != HENGE_PRESENCE_SUSPECT &&
                   presence.kind != HENGE_PRESENCE_GONE;
        has_failing_links |= presence.faults.peers_count > 0;
        result->unrecorded += presence_is_unrecorded(presence.kind, member);
        if (presence.is_in_other_zone && result->misplaced++ == 0) {
            result->first_misplaced = i;
        }
    }
    if (present < quorum_majority(electors)) {
        impair_suspects(topology, impairments);
    }
    return has_failing_links;
}

void availability_states(const struct henge_topology *topology, uint8_t *states_out) {
    (void)members_survey(topology, states_out, &(struct availability){.causes = 0});
    for (uint32_t i = 0; i < topology->record->members_count; i++) {
        states_out[i] = state_of(certain_part(states_out[i]));
    }
}

/* --- Links --- */

/* The state of one member's links, according to the fault reports. */
struct links {
    struct fault_report faults;
    uint32_t id;
    bool is_unreachable; /* from a member that serves clients, and is not itself at fault */
};

/* Returns an entry for each member of the roster, or NULL if out of memory. */
static struct links *links_survey(struct henge_topology *topology) {
    const struct topology_record *record = topology->record;
    struct links *links = memory_alloc_array(&topology->memory, record->members_count,
                                             sizeof(*links), HENGE_MEMORY_CORE);
    for (uint32_t i = 0; links != NULL && i < record->members_count; i++) {
        links[i] = (struct links){.faults = presence_of(topology, i).faults,
                                  .id = fault_peer_id(hash64_text(record->members[i].name))};
        if ((links[i].faults.flags & FAULT_RELAYED) != 0) {
            links[i].faults.peers_count = 0;
        }
    }
    /* Only a few members report each peer, so most iterations of the outer loop do nothing. */
    for (uint32_t i = 0; links != NULL && i < record->members_count; i++) {
        const struct fault_report *faults = &links[i].faults;
        for (uint32_t j = 0; faults->peers_count > 0 && j < record->members_count; j++) {
            const bool is_named = fault_report_names(faults, links[j].id);
            links[j].is_unreachable |= is_named && record->members[i].status == TOPOLOGY_UP &&
                                       !fault_report_is_isolated(faults);
        }
    }
    return links;
}

/* --- Ranges --- */

/* The arrays are indexed like the roster. */
struct outage {
    const struct topology_record *record;
    struct links *links;  /* NULL if no link is failing */
    uint8_t *impairments; /* enum outage_cause */
    uint8_t *certain;     /* enum owner_state, if failing members still serve */
    uint8_t *feared;      /* the same, if they do not */
    uint8_t *examined;    /* not OWNER_SERVING if the member's ranges may be unavailable */
};
enum { OUTAGE_ARRAYS = 4 };

static uint32_t impairments_among(const struct outage *outage, const struct owner_list *owners) {
    uint32_t causes = 0;
    for (uint32_t i = 0; i < owners->count; i++) {
        causes |= certain_part(outage->impairments[owners->indexes[i]]);
    }
    return causes;
}

/* Explains why a range is certainly not served. */
static uint32_t certain_causes(const struct outage *outage, const struct owner_list owners[2],
                               const struct range_service *service) {
    if (service->has_quorum) {
        return impairments_among(outage, &owners[HENGE_RING_CURRENT]) | OUTAGE_NO_FAILOVER;
    }
    const bool lacks_sources =
        (uint32_t)__builtin_popcount(service->sources) < service->sources_needed;
    uint32_t causes = 0;
    if (service->spare_votes[HENGE_RING_CURRENT] < 0) {
        causes = impairments_among(outage, &owners[HENGE_RING_CURRENT]) |
                 (lacks_sources ? OUTAGE_NO_SOURCES : 0);
    }
    if (service->spare_votes[HENGE_RING_NEXT] < 0) {
        causes |= impairments_among(outage, &owners[HENGE_RING_NEXT]);
    }
    return causes;
}

/* Sets the owners' `feared` states to what the primary sees over its links, or, given
 * HENGE_NO_SLOT, back to what gossip shows. */
static void view_from(const struct outage *outage, uint32_t primary,
                      const struct owner_list owners[2]) {
    const struct fault_report *faults =
        primary != HENGE_NO_SLOT ? &outage->links[primary].faults : NULL;
    for (int which = HENGE_RING_CURRENT; which <= HENGE_RING_NEXT; which++) {
        for (uint32_t i = 0; i < owners[which].count; i++) {
            const uint32_t index = owners[which].indexes[i];
            const bool is_cut = faults != NULL && index != primary &&
                                (fault_report_is_isolated(faults) ||
                                 fault_report_names(faults, outage->links[index].id));
            outage->feared[index] = is_cut ? OWNER_ABSENT : state_of(outage->impairments[index]);
        }
    }
}

/* Returns true if failing links separate the primary from its quorum, or from the members that
 * forward to it. */
static bool is_cut(const struct outage *outage, uint32_t primary,
                   const struct owner_list owners[2]) {
    view_from(outage, primary, owners);
    const bool has_quorum = quorum_evaluate(outage->record, outage->feared, owners).has_quorum;
    view_from(outage, HENGE_NO_SLOT, owners);
    return outage->links[primary].is_unreachable || !has_quorum;
}

/* Returns why the range is not served, or 0 if it is. A failing member or link is reported only for
 * a range that has no other cause. */
static uint32_t causes_of(const struct outage *outage, const struct owner_list owners[2]) {
    const struct range_service feared = quorum_evaluate(outage->record, outage->feared, owners);
    if (feared.is_served) {
        return outage->links != NULL && is_cut(outage, feared.primary, owners) ? OUTAGE_LINKS : 0;
    }
    const struct range_service certain = quorum_evaluate(outage->record, outage->certain, owners);
    return certain.is_served ? OUTAGE_FAILING : certain_causes(outage, owners, &certain);
}

static void ranges_measure(const struct henge_topology *topology, const struct outage *outage,
                           struct availability *result) {
    for (uint32_t i = 0; i < outage->record->members_count; i++) {
        const bool has_failing_link =
            outage->links != NULL &&
            (outage->links[i].is_unreachable || outage->links[i].faults.peers_count > 0);
        outage->certain[i] = state_of(certain_part(outage->impairments[i]));
        outage->feared[i] = state_of(outage->impairments[i]);
        outage->examined[i] = has_failing_link ? OWNER_ABSENT : outage->feared[i];
    }
    const struct record_rings rings = rings_of(topology->view);
    struct range_walk walk;
    struct owned_range range;
    double share = 0;
    range_walk_begin(&walk, &rings, outage->examined);
    while (range_walk_next(&walk, &range)) {
        const uint32_t causes = causes_of(outage, range.owners);
        result->causes |= causes;
        share += causes != 0 ? range.share : 0;
    }
    const uint32_t rounded = (uint32_t)(share * PARTS_PER_MILLION + 0.5);
    result->unavailable_ppm = rounded == 0 && share > 0 ? 1 : rounded;
}

bool availability_measure(struct henge_topology *topology, struct availability *result_out) {
    const size_t count = topology->record->members_count;
    uint8_t *block = memory_alloc_array(&topology->memory, OUTAGE_ARRAYS, count, HENGE_MEMORY_CORE);
    if (block == NULL) {
        return false;
    }
    *result_out = (struct availability){.causes = 0};
    const bool has_failing_links = members_survey(topology, block, result_out);
    const struct outage outage = {.record = topology->record,
                                  .links = has_failing_links ? links_survey(topology) : NULL,
                                  .impairments = block,
                                  .certain = block + count,
                                  .feared = block + 2 * count,
                                  .examined = block + 3 * count};
    const bool has_memory = outage.links != NULL || !has_failing_links;
    ranges_measure(topology, &outage, result_out);
    memory_release(&topology->memory, block, OUTAGE_ARRAYS * count, HENGE_MEMORY_CORE);
    memory_release(&topology->memory, outage.links, count * sizeof(*outage.links),
                   HENGE_MEMORY_CORE);
    return has_memory;
}
