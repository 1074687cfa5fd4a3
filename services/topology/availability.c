/* services/topology/availability.c - compares the record with gossip.
 *
 * The record is frozen without a store or a majority, so it alone does not show whether keys can be
 * served. The result is this node's opinion, and feeds only the status and the conditions. */
#include "base/hash.h"
#include "services/topology/affected_ranges.h"
#include "services/topology/topology_internal.h"

enum { PARTS_PER_MILLION = 1000000 };

struct presence presence_of(const struct henge_topology *topology, uint32_t index) {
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
        if (member == NULL || (member->weight == 0 && member->next_weight == 0)) {
            return peer.name;
        }
    }
    return NULL;
}

/* Returns why the member cannot vote or act as a primary (enum outage_cause), or 0. */
static uint8_t impairment_of(const struct topology_member *member,
                             const struct presence *presence) {
    static const uint8_t causes[] = {[HENGE_PRESENCE_GONE] = OUTAGE_GONE,
                                     [HENGE_PRESENCE_SILENT] = OUTAGE_SILENT,
                                     [HENGE_PRESENCE_RESTARTED] = OUTAGE_UNRECORDED,
                                     [HENGE_PRESENCE_OTHER_DISK] = OUTAGE_OTHER_DISK};
    /* A member that reaches no other may be unable to fetch the epoch in which it has to vote. */
    const bool is_failing = presence->is_failing || (member->status == TOPOLOGY_DOWN &&
                                                     fault_report_is_isolated(&presence->faults));
    return (uint8_t)(causes[presence->kind] | (is_failing ? OUTAGE_FAILING : 0) |
                     (member_is_empty(member) ? OUTAGE_EMPTY : 0) |
                     (member->status == TOPOLOGY_DOWN ? OUTAGE_MARKED_DOWN : 0));
}

/* A replica votes with its recorded disk, regardless of its run and status. */
static bool can_vote(uint32_t impairment) {
    return (impairment & ~(uint32_t)(OUTAGE_UNRECORDED | OUTAGE_MARKED_DOWN)) == 0;
}

/* Returns why these owners (roster indexes) cannot serve their range, or 0 if they can. */
static uint32_t outage_ignoring(uint32_t ignored, const struct topology_record *record,
                                const uint8_t *impairments, const uint16_t *owners, uint32_t count,
                                bool needs_primary) {
    uint32_t causes = 0, voters = 0, sources = 0;
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t impairment = impairments[owners[i]] & ~ignored;
        causes |= impairment;
        voters += can_vote(impairment);
        sources += (impairment & OUTAGE_EMPTY) == 0;
    }
    const uint32_t quorum = count / 2 + 1;
    if (voters < quorum) {
        const bool needs_lost = needs_primary && sources < count - quorum + 1 &&
                                !topology_record_accepts_loss(record, owners, count);
        return causes | (needs_lost ? OUTAGE_NO_SOURCES : 0);
    }
    if (!needs_primary) {
        return 0;
    }
    uint64_t token;
    const uint32_t primary = topology_record_primary_among(record, owners, count, &token);
    return primary == HENGE_NO_SLOT || (impairments[owners[primary]] & ~ignored) != 0
               ? causes | OUTAGE_NO_FAILOVER
               : 0;
}

/* A failing member may still serve, so this cause is reported only for a range that has no
 * other. */
static uint32_t outage_of(const struct topology_record *record, const uint8_t *impairments,
                          const uint16_t *owners, uint32_t count, bool needs_primary) {
    if (outage_ignoring(0, record, impairments, owners, count, needs_primary) == 0) {
        return 0;
    }
    const uint32_t certain =
        outage_ignoring(OUTAGE_FAILING, record, impairments, owners, count, needs_primary);
    return certain != 0 ? certain : OUTAGE_FAILING;
}

/* The state of one member's links, according to the fault reports. */
struct links {
    struct fault_report faults;
    uint32_t id;
    bool is_named;       /* some member reports a failing link to it */
    bool is_unreachable; /* from a member that serves clients, and is not itself at fault */
};

/* Returns true if failing links separate the primary from its quorum, or from the members that
 * forward to it, and the range would otherwise be available. */
static bool is_cut(const struct topology_record *record, const uint8_t *impairments,
                   const struct links *links, const struct affected_range *range) {
    uint64_t token;
    const uint32_t place =
        topology_record_primary_among(record, range->owners, range->owners_count, &token);
    const struct links *primary = &links[range->owners[place]];
    uint32_t voters = 0;
    for (uint32_t i = 0; i < range->owners_count; i++) {
        const uint32_t index = range->owners[i];
        voters += can_vote(impairments[index]) &&
                  (i == place || (!fault_report_names(&primary->faults, links[index].id) &&
                                  !fault_report_is_isolated(&primary->faults)));
    }
    return primary->is_unreachable || 2 * voters <= range->owners_count;
}

struct outage {
    const struct topology_record *record;
    const uint8_t *impairments;
    const struct links *links; /* NULL if no link is failing */
    bool needs_primary;
    uint32_t causes;
    double share;
};

static bool is_impaired(const void *context, uint32_t index) {
    const struct outage *outage = context;
    return outage->impairments[index] != 0 ||
           (outage->links != NULL &&
            (outage->links[index].is_named || outage->links[index].faults.peers_count > 0));
}

static void outage_add(void *context, const struct affected_range *range) {
    struct outage *outage = context;
    uint32_t causes = outage_of(outage->record, outage->impairments, range->owners,
                                range->owners_count, outage->needs_primary);
    if (causes == 0 && outage->links != NULL &&
        is_cut(outage->record, outage->impairments, outage->links, range)) {
        causes = OUTAGE_LINKS;
    }
    outage->causes |= causes;
    outage->share += causes != 0 ? range->share : 0;
}

static double ring_outage(const struct henge_topology *topology, enum henge_ring_which which,
                          const uint8_t *impairments, const struct links *links, uint32_t *causes) {
    struct outage outage = {.record = topology->record,
                            .impairments = impairments,
                            .links = links,
                            .needs_primary = which == HENGE_RING_CURRENT};
    affected_ranges_visit(topology->view, which, is_impaired, outage_add, &outage);
    *causes |= outage.causes;
    return outage.share;
}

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
            links[j].is_named |= is_named;
            links[j].is_unreachable |= is_named && record->members[i].status == TOPOLOGY_UP &&
                                       !fault_report_is_isolated(faults);
        }
    }
    return links;
}

/* A suspect normally counts as present, because it soon refutes the suspicion or is replaced.
 * Without a majority there is no failover, and too few members may be left to confirm the suspicion
 * quickly. */
static void impair_suspects(const struct henge_topology *topology, uint8_t *impairments) {
    for (uint32_t i = 0; i < topology->record->members_count; i++) {
        impairments[i] |= presence_of(topology, i).kind == HENGE_PRESENCE_SUSPECT ? OUTAGE_GONE : 0;
    }
}

bool availability_measure(struct henge_topology *topology, struct availability *result_out) {
    const struct topology_record *record = topology->record;
    uint8_t *impairments =
        memory_alloc_array(&topology->memory, record->members_count, 1, HENGE_MEMORY_CORE);
    if (impairments == NULL) {
        return false;
    }
    struct availability result = {.causes = 0};
    bool is_any_impaired = false, has_failing_links = false;
    uint32_t owners = 0, absent = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        if (member->weight == 0 && member->next_weight == 0) {
            continue; /* a former member */
        }
        const struct presence presence = presence_of(topology, i);
        impairments[i] = impairment_of(member, &presence);
        is_any_impaired |= impairments[i] != 0;
        const bool is_owner = member->weight != 0 && !member_is_lost(member);
        owners += is_owner;
        absent += is_owner &&
                  (presence.kind == HENGE_PRESENCE_SUSPECT || presence.kind == HENGE_PRESENCE_GONE);
        has_failing_links |= presence.faults.peers_count > 0;
        result.unrecorded += presence_is_unrecorded(presence.kind, member);
        if (presence.is_in_other_zone && result.misplaced++ == 0) {
            result.first_misplaced = i;
        }
    }
    if (2 * absent >= owners) {
        impair_suspects(topology, impairments);
        is_any_impaired = true;
    }
    struct links *links = has_failing_links ? links_survey(topology) : NULL;
    if (is_any_impaired || links != NULL) {
        double share =
            ring_outage(topology, HENGE_RING_CURRENT, impairments, links, &result.causes);
        if (record->change_epoch != 0) { /* quorums are joint; the larger share is a lower bound */
            const double next =
                ring_outage(topology, HENGE_RING_NEXT, impairments, NULL, &result.causes);
            share = next > share ? next : share;
        }
        const uint32_t rounded = (uint32_t)(share * PARTS_PER_MILLION + 0.5);
        result.unavailable_ppm = rounded == 0 && share > 0 ? 1 : rounded;
    }
    memory_release(&topology->memory, impairments, record->members_count, HENGE_MEMORY_CORE);
    memory_release(&topology->memory, links, record->members_count * sizeof(*links),
                   HENGE_MEMORY_CORE);
    *result_out = result;
    return links != NULL || !has_failing_links;
}
