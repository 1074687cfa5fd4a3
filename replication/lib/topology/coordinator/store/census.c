/* replication/lib/topology/coordinator/store/census.c - counts the answers to a census.
 *
 * What the census cannot prevent:
 *
 * - Members confirm the stored epoch before every swap, but a restore can lose an epoch that has
 *   not reached a majority, or that was committed in the moment between another coordinator's
 *   confirmation and its swap. A member that starts without its volume has forgotten its epochs, so
 *   it cannot confirm the store. If a coordinator starts or reconnects while half of the owners or
 *   more are stopped or lack their volumes, and some range needs one of them, nothing fails over
 *   until volumes return or they are declared lost.
 * - If the number of a lost epoch is reused, as when members are declared lost on a restored store,
 *   writes can be lost. When a member with a lost epoch returns, the status reports that fork, and
 *   the topology freezes. After 64 more epochs, it is noticed only if the ring or that member's
 *   status has not changed since the lost epoch's number. After a fork, `recover` continues from
 *   the highest epoch, and members that it does not list rejoin without their data.
 * - If the store was wiped or restored, and half or more of the owners lack their disks, the
 *   remaining disks may hold an outdated ring. A recovery supersedes any later record, so its plan
 *   reports all keys as at risk until the volumes return.
 * - If all members start without their volumes, one coordinator with a wrong topology.store can
 *   initialize a new, empty cluster before the others have read the right store.
 *   coordinators_failing then names those others as `foreign`.
 * - Only the coordinators read the store, so a wrong topology.store on another member shows only
 *   when it becomes one. */
#include "replication/lib/topology/coordinator/store/census.h"
#include "base/clock.h"
#include "base/hash.h"
#include "core/managed/record/quorum.h"
#include "replication/lib/mutant.h"
#include "replication/lib/topology/coordinator/gossip/election.h"
#include <string.h>

/* Once a majority has answered, wait this long for the other live members, since one of them may be
 * the only one with the newest epoch. */
#define STRAGGLERS_NS (200 * NS_PER_MS)
/* An unfinished census starts over, because the roster may have changed. */
#define RESTART_NS (5 * NS_PER_S)
/* A restored store may reuse revisions, so a swap does not rely on a read that is older than
 * this. */
#define CONFIRMATION_NS (2 * NS_PER_S)

static void start(struct census *census, const struct situation *situation,
                  const struct topology_record *record) {
    census->id++;
    census->wanted = 0;
    census->cluster_id = record->cluster_id;
    census->began_ns = situation->now_ns;
    for (uint32_t i = 0; i < situation->watches->count; i++) {
        situation->watches->all[i].has_answered = false;
    }
}

static bool is_witness(const struct situation *situation, const struct topology_member *member) {
    const struct peer *peer = survey_find(situation->survey, member->name);
    return member_is_elector(member) && peer_is_live(peer) &&
           report_is_of_witness(&peer->report, member);
}

/* They are chosen at the start, so that an answer is never credited to a later process. */
static void choose_witnesses(struct census *census, const struct situation *situation,
                             const struct topology_record *record) {
    census->is_witnessed = false;
    census->witnesses_asked = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        situation->watches->all[i].is_witness = is_witness(situation, &record->members[i]);
        census->witnesses_asked += situation->watches->all[i].is_witness;
    }
}

static bool has_answered(const struct situation *situation, uint32_t index) {
    const struct watch *watch = &situation->watches->all[index];
    return watch->has_answered || strcmp(watch->name, situation->self) == 0;
}

static void count_witnesses(struct census *census, const struct situation *situation,
                            const struct topology_record *record) {
    uint32_t electors = 0, answered = 0, unheard = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        electors += member_is_elector(member);
        answered += member_is_elector(member) && situation->watches->all[i].is_witness;
        unheard += !situation->watches->all[i].is_witness && is_witness(situation, member);
    }
    census->is_witnessed =
        answered >= quorum_majority(electors) || electors == 0 || MUTANT(CENSUS_SKIPPED);
    if (!census->is_witnessed && unheard > 0 &&
        (answered + unheard > census->witnesses_asked ||
         situation->now_ns >= census->began_ns + CONFIRMATION_NS)) {
        census->stage = CENSUS_NONE;
    }
}

const char *census_advance(struct census *census, struct situation *situation,
                           const struct topology_record *record, const struct batch *recovery) {
    if (census->stage == CENSUS_CONFIRMED && !census->is_witnessed && recovery == NULL) {
        count_witnesses(census, situation, record);
    }
    if (census->stage == CENSUS_NONE ||
        (census->stage == CENSUS_ASKING && situation->now_ns >= census->began_ns + RESTART_NS)) {
        start(census, situation, record);
        choose_witnesses(census, situation, record);
        census->stage = CENSUS_ASKING;
        census->is_for_swap = false;
    }
    if (census->stage != CENSUS_ASKING) {
        return NULL;
    }
    uint32_t electors = 0, answers = 0;
    const char *missing = NULL;
    bool has_stragglers = false;
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        const bool is_heard = has_answered(situation, i);
        const bool is_needed = recovery == NULL
                                   ? member_is_elector(member)
                                   : member_is_in_a_ring(member) && !member_is_lost(member) &&
                                         !batch_has(*recovery, HENGE_CHANGE_LOST, member->name);
        const bool is_live = peer_is_live(survey_find(situation->survey, member->name));
        electors += is_needed;
        answers += is_needed && is_heard;
        has_stragglers |= !is_heard && is_live;
        if (is_needed && !is_heard && (missing == NULL || !is_live)) {
            missing = member->name;
        }
    }
    const bool has_enough =
        missing == NULL || (recovery == NULL && answers >= quorum_majority(electors));
    const uint64_t wait_ns = !has_enough ? RESTART_NS : has_stragglers ? STRAGGLERS_NS : 0;
    if (situation->now_ns >= census->began_ns + wait_ns || MUTANT(CENSUS_SKIPPED)) {
        census->stage = CENSUS_ANSWERED;
        for (uint32_t i = 0; i < record->members_count; i++) {
            situation->watches->all[i].is_witness &= has_answered(situation, i);
        }
        return NULL;
    }
    situation->next_ns = time_earlier(situation->next_ns, census->began_ns + wait_ns);
    return has_enough ? NULL : missing;
}

static uint64_t basis_of(const struct store_session *session) {
    return hash64_pair(hash64_text(session->revision), session->hash);
}

bool census_covers_swap(const struct census *census, const struct store_session *session,
                        uint64_t now_ns) {
    return census->is_for_swap && census->basis == basis_of(session) &&
           now_ns < census->began_ns + CONFIRMATION_NS;
}

bool census_confirm_swap(struct census *census, struct situation *situation,
                         const struct store_session *session) {
    const struct topology_record *record = &session->record;
    if (!census_covers_swap(census, session, situation->now_ns)) {
        start(census, situation, record);
        census->is_for_swap = true;
        census->basis = basis_of(session);
    }
    struct reach reach = {0};
    for (uint32_t i = 0; i < record->members_count; i++) {
        reach_add(&reach, &record->members[i], has_answered(situation, i));
    }
    census->wanted = reach_shortfall(&reach, record, situation->self);
    situation->next_ns = time_earlier(situation->next_ns, census->began_ns + CONFIRMATION_NS);
    return census->wanted == 0 || MUTANT(CENSUS_SKIPPED);
}
