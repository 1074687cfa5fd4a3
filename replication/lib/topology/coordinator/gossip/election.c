/* replication/lib/topology/coordinator/gossip/election.c - elects coordinators by name. */
#include "replication/lib/topology/coordinator/gossip/election.h"
#include "core/managed/record/quorum.h"
#include <string.h>

/* A coordinator runs on its application's thread and syncs each epoch to disk, so it hangs if
 * either of them does. */
static bool is_candidate(const struct coordinator_cluster *cluster, struct peer *peer) {
    return peer_is_live(peer) && topology_report_read(peer->gossip.report, &peer->report) &&
           peer->report.has_store && !peer_lacks_expiry(&peer->gossip, cluster->record) &&
           !peer_is_foreign(peer, cluster->record) &&
           (fault_report_read(peer->gossip.faults).flags & FAULTS_HUNG) == 0;
}

static bool can_act(const struct topology_report *report) {
    return report->store == HENGE_STORE_OK && report->may_propose;
}

struct election election_hold(const struct coordinator_cluster *cluster, const char *self) {
    struct election election = {0};
    uint32_t before = 0;
    bool have_all_failed = true;
    for (size_t i = 0; i < cluster->peers_count; i++) {
        struct peer peer = {0};
        cluster->peer_at(cluster->context, i, &peer.gossip);
        if (strcmp(peer.gossip.name, self) == 0) {
            election.is_coordinator = peer_is_live(&peer);
            break;
        }
        if (!is_candidate(cluster, &peer)) {
            continue;
        }
        before++;
        election.rank += can_act(&peer.report);
        have_all_failed &= peer.report.store != HENGE_STORE_UNKNOWN && !can_act(&peer.report);
        if (before >= (have_all_failed ? COORDINATORS_MAX : COORDINATORS)) {
            break;
        }
    }
    return election;
}

const char *coordinator_find(const struct coordinator_cluster *cluster,
                             struct topology_report *report_out) {
    const char *name = NULL;
    *report_out = (struct topology_report){0};
    uint32_t seen = 0;
    for (size_t i = 0; i < cluster->peers_count && seen < COORDINATORS_MAX; i++) {
        struct peer peer = {0};
        cluster->peer_at(cluster->context, i, &peer.gossip);
        if (!is_candidate(cluster, &peer)) {
            continue;
        }
        seen++;
        if (name == NULL || can_act(&peer.report) ||
            (report_out->store == HENGE_STORE_UNKNOWN &&
             peer.report.store != HENGE_STORE_UNKNOWN)) {
            name = peer.gossip.name;
            *report_out = peer.report;
        }
        if (can_act(&peer.report)) {
            break;
        }
    }
    return name;
}

struct store_access coordinator_store_access(const struct coordinator_cluster *cluster) {
    struct store_access access = {0};
    uint32_t seen = 0;
    for (size_t i = 0; i < cluster->peers_count &&
                       seen < (access.usable_count > 0 ? COORDINATORS : COORDINATORS_MAX);
         i++) {
        struct peer peer = {0};
        cluster->peer_at(cluster->context, i, &peer.gossip);
        if (!is_candidate(cluster, &peer)) {
            continue;
        }
        seen++;
        if (peer.report.store > HENGE_STORE_OK) {
            access.failing[access.failing_count].name = peer.gossip.name;
            access.failing[access.failing_count++].store = peer.report.store;
        } else if (peer.report.store == HENGE_STORE_OK && access.usable_count++ == 0) {
            access.first_usable = peer.gossip.name;
        }
    }
    return access;
}

void reach_add(struct reach *reach, const struct topology_member *member, bool is_reached) {
    if (member_is_elector(member)) {
        const bool is_up = member->status != TOPOLOGY_DOWN;
        reach->electors++;
        reach->reached += is_reached;
        reach->up += is_up;
        reach->up_reached += is_up && is_reached;
    }
}

static uint32_t shortfall(uint32_t count, uint32_t needed) {
    return count < needed ? needed - count : 0;
}

uint32_t reach_shortfall(const struct reach *reach, const struct topology_record *record,
                         const char *self) {
    /* All owners have been declared lost, so no key is being served. Any member may record their
     * return, or admit their successors. */
    if (reach->electors == 0) {
        return 0;
    }
    const struct topology_member *own = topology_record_find(record, self);
    const uint32_t of_majority = shortfall(reach->reached, quorum_majority(reach->electors));
    const uint32_t of_up = shortfall(reach->up_reached, quorum_overlap(reach->up));
    /* Any half of the electors overlaps every majority, so an epoch that a majority holds is never
     * reused. */
    const uint32_t of_all = shortfall(reach->reached, quorum_overlap(reach->electors));
    const uint32_t of_half = of_up > of_all ? of_up : of_all;
    const bool is_up = own != NULL && own->status != TOPOLOGY_DOWN;
    return is_up && of_half < of_majority ? of_half : of_majority;
}

bool election_may_propose(const struct survey *survey, const struct topology_record *record,
                          const char *self) {
    struct reach reach = {0};
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct peer *peer = survey_find(survey, record->members[i].name);
        reach_add(&reach, &record->members[i],
                  peer_is_alive(peer) && !peer_is_foreign(peer, record));
    }
    return reach_shortfall(&reach, record, self) == 0;
}
