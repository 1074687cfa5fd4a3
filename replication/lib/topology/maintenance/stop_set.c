/* replication/lib/topology/maintenance/stop_set.c - see stop_set.h. */
#include "replication/lib/topology/maintenance/stop_set.h"
#include "base/hash.h"
#include "replication/lib/mutant.h"
#include "replication/lib/topology/health/copies.h"
#include <stdio.h>

/* --- The survey --- */

static uint32_t slots_count(const struct henge_topology *topology) {
    uint32_t slots = 0;
    struct henge_member peer;
    for (size_t i = 0; henge_members_at(topology->view, i, &peer) == HENGE_OK; i++) {
        slots = peer.slot < slots ? slots : peer.slot + 1;
    }
    for (uint32_t i = 0; i < topology->record->members_count; i++) {
        const uint32_t slot = view_topology_slot(topology->view->topology, i);
        slots = slot < slots ? slots : slot + 1;
    }
    return slots;
}

/* Adds the members that gossip lists, and collects the ends of failing links in `blamed`. */
static bool peers_survey(struct stop_set *set, struct map *blamed) {
    struct henge_member peer;
    struct topology_report report;
    bool has_memory = true;
    for (size_t i = 0; henge_members_at(set->view, i, &peer) == HENGE_OK; i++) {
        const struct fault_report faults =
            fault_report_read(henge_member_metadata_get(&peer, FAULT_REPORT_KEY));
        const char *zone = peer.zone != NULL ? peer.zone : "";
        const bool is_present = peer.status == HENGE_ALIVE &&
                                map_find(&set->roll_call->present, hash64_text(peer.name)) != NULL;
        (void)topology_report_read(henge_member_metadata_get(&peer, TOPOLOGY_REPORT_KEY), &report);
        set->members[peer.slot] = (struct stop_member){
            .name = peer.name,
            .zone = zone,
            .advertised_zone = zone,
            .is_present = is_present,
            .is_coordinator = is_present && report.has_store && report.may_propose &&
                              report.store == HENGE_STORE_OK && (faults.flags & FAULTS_HUNG) == 0};
        /* If the reporter has been set aside, the fault is at its end of the links. */
        const struct topology_member *recorded =
            faults.peers_count > 0 ? topology_record_find(&set->view->topology->record, peer.name)
                                   : NULL;
        const bool is_credible =
            peer.status <= HENGE_SUSPECT && (recorded == NULL || recorded->status != TOPOLOGY_DOWN);
        for (uint32_t j = 0; is_credible && j < faults.peers_count; j++) {
            has_memory &= map_set(blamed, faults.peers[j], 0);
        }
    }
    return has_memory;
}

static const char *problem_of(const struct stop_member *member,
                              const struct topology_member *recorded,
                              const struct presence *presence, struct copy_lag lag) {
    static const char *const unrecorded[] = {
        [HENGE_PRESENCE_SUSPECT] = "suspected",
        [HENGE_PRESENCE_GONE] = "unreachable, but not marked down yet",
        [HENGE_PRESENCE_SILENT] = "not serving",
        [HENGE_PRESENCE_RESTARTED] = "restarted",
        [HENGE_PRESENCE_OTHER_DISK] = "restarted with another disk"};
    if (recorded->status == TOPOLOGY_DOWN) {
        return member->has_gray_failure ? "set aside" : "down";
    }
    if (presence->kind != HENGE_PRESENCE_RECORDED) {
        return unrecorded[presence->kind];
    }
    if (recorded->status != TOPOLOGY_UP) {
        return member_is_empty(recorded) ? "refilling" : "catching up";
    }
    if (member->has_gray_failure) {
        return "slow, stalled, failing or behind a failing link";
    }
    if (lag.seconds > 0 && !MUTANT(STOP_IGNORES_LAG)) {
        return "behind on writes";
    }
    return member->is_present ? NULL : "did not confirm the current epoch";
}

/* A link to a member that is marked down costs no quorum of healthy owners. */
static bool reports_owner_in_service(const struct topology_record *record,
                                     const struct fault_report *faults) {
    uint32_t down = 0;
    for (uint32_t i = 0; faults->peers_count > 0 && i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        down += member->status == TOPOLOGY_DOWN &&
                fault_report_names(faults, fault_peer_id(hash64_text(member->name)));
    }
    return down < faults->peers_count;
}

static void roster_survey(struct stop_set *set, const struct henge_topology *topology,
                          const struct map *blamed, const struct copy_lags *lags) {
    for (uint32_t i = 0; i < topology->record->members_count; i++) {
        const struct topology_member *recorded = &topology->record->members[i];
        struct stop_member *member = stop_set_member(set, i);
        member->name = recorded->name;
        member->zone = recorded->zone;
        if (member->advertised_zone == NULL) {
            member->advertised_zone = recorded->zone;
        }
        if (member_is_in_a_ring(recorded)) {
            const struct presence presence = presence_of(topology, i);
            const bool is_blamed =
                map_find(blamed, fault_peer_id(hash64_text(recorded->name))) != NULL;
            member->is_owner = true;
            member->is_elector = member_is_elector(recorded);
            member->has_gray_failure =
                presence.kind != HENGE_PRESENCE_GONE &&
                (presence.is_failing || is_blamed ||
                 reports_owner_in_service(topology->record, &presence.faults) ||
                 (presence.faults.flags & (FAULT_LOSSY_LINKS | FAULT_DISK_SLOW | FAULT_DAMAGED)) !=
                     0);
            member->problem = problem_of(member, recorded, &presence, copy_lag_of(lags, recorded));
        }
    }
}

bool stop_set_survey(struct stop_set *set, struct henge_topology *topology,
                     const struct roll_call_result *roll_call) {
    const uint32_t count = topology->record->members_count;
    *set = (struct stop_set){.memory = &topology->memory,
                             .view = topology->view,
                             .roll_call = roll_call,
                             .rings = rings_of(topology->view),
                             .slots = slots_count(topology)};
    set->members =
        memory_alloc_array(set->memory, set->slots, sizeof(*set->members), HENGE_MEMORY_CORE);
    set->before = memory_alloc(set->memory, count, HENGE_MEMORY_CORE);
    set->after = memory_alloc(set->memory, count, HENGE_MEMORY_CORE);
    if (set->members == NULL || set->before == NULL || set->after == NULL) {
        return false;
    }
    struct map blamed = map_of(set->memory, HENGE_MEMORY_CORE);
    struct copy_lags lags;
    const bool has_memory = copy_lags_collect(topology, &lags) && peers_survey(set, &blamed);
    roster_survey(set, topology, &blamed, &lags);
    copy_lags_release(&lags);
    map_deinit(&blamed);
    return has_memory;
}

void stop_set_release(struct stop_set *set) {
    memory_release(set->memory, set->before, set->rings.record->members_count, HENGE_MEMORY_CORE);
    memory_release(set->memory, set->after, set->rings.record->members_count, HENGE_MEMORY_CORE);
    memory_release(set->memory, set->members, set->slots * sizeof(*set->members),
                   HENGE_MEMORY_CORE);
}

/* --- The query --- */

static bool select_member(struct stop_set *set, const char *name) {
    const struct view_topology *managed = set->view->topology;
    const struct topology_member *recorded = topology_record_find(&managed->record, name);
    struct henge_member peer;
    if (recorded != NULL) {
        peer.slot = view_topology_slot(managed, (uint32_t)(recorded - managed->record.members));
    } else if (henge_members_find(set->view, name, &peer) != HENGE_OK) {
        return false;
    }
    set->members[peer.slot].is_stopping = true;
    return true;
}

/* A member that has changed zones is still placed by its recorded zone, but is stopped along with
 * its actual one. */
static bool select_zone(struct stop_set *set, const char *zone) {
    bool is_known = false;
    for (uint32_t slot = 0; slot < set->slots; slot++) {
        struct stop_member *member = &set->members[slot];
        if (member->name != NULL &&
            (strcmp(member->zone, zone) == 0 || strcmp(member->advertised_zone, zone) == 0)) {
            member->is_stopping = is_known = true;
        }
    }
    return is_known;
}

enum henge_status stop_set_select(struct stop_set *set, const struct henge_stop_query *query,
                                  char reason[HENGE_REASON_BYTES]) {
    set->is_local = query->is_local;
    for (size_t i = 0; i < query->members_count; i++) {
        if (!select_member(set, query->members[i])) {
            (void)snprintf(reason, HENGE_REASON_BYTES, "there is no member named \"%.80s\"",
                           query->members[i]);
            return HENGE_NOT_FOUND;
        }
    }
    for (size_t i = 0; i < query->zones_count; i++) {
        if (!select_zone(set, query->zones[i])) {
            (void)snprintf(reason, HENGE_REASON_BYTES, "no member is in a zone named \"%.80s\"",
                           query->zones[i]);
            return HENGE_NOT_FOUND;
        }
    }
    if (query->members_count == 0 && query->zones_count == 0) {
        for (uint32_t slot = 0; slot < set->slots; slot++) {
            set->members[slot].is_stopping = set->members[slot].is_owner;
        }
    }
    return HENGE_OK;
}

/* --- What remains --- */

void stop_set_walk(const struct stop_set *set, struct range_walk *walk_out) {
    for (uint32_t i = 0; i < set->rings.record->members_count; i++) {
        const struct stop_member *member = stop_set_member(set, i);
        set->before[i] = member->problem == NULL ? OWNER_SERVING : OWNER_ABSENT;
        set->after[i] = member->is_stopping ? OWNER_ABSENT : set->before[i];
    }
    range_walk_begin(walk_out, &set->rings, set->after);
}

/* Half of the electors are enough for a running coordinator, but not for one that has to
 * reconnect. */
struct failover_margin stop_set_margin(const struct stop_set *set) {
    struct failover_margin margin = {0};
    uint32_t all = 0;
    for (uint32_t slot = 0; slot < set->slots; slot++) {
        const struct stop_member *member = &set->members[slot];
        all += member->is_elector;
        margin.electors += member->is_elector && member->is_present && !member->is_stopping;
        margin.coordinators += member->is_coordinator && !member->is_stopping;
    }
    margin.needed_electors = quorum_majority(all);
    return margin;
}
