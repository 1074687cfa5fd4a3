/* replication/lib/topology/coordinator/loop/proposals.c - when a coordinator proposes an epoch by
 * itself. */
#include "base/clock.h"
#include "base/hash.h"
#include "base/log.h"
#include "core/managed/record/change_phase.h"
#include "core/managed/record/zone_links.h"
#include "replication/lib/topology/coordinator/checks/quorums.h"
#include "replication/lib/topology/coordinator/decisions/automatic_changes.h"
#include "replication/lib/topology/coordinator/decisions/enable_expiry.h"
#include "replication/lib/topology/coordinator/decisions/first_epoch.h"
#include "replication/lib/topology/coordinator/draft/limits.h"
#include "replication/lib/topology/coordinator/failover/checkpoints.h"
#include "replication/lib/topology/coordinator/failover/liveness.h"
#include "replication/lib/topology/coordinator/loop/coordinator_internal.h"

/* A standby takes over if a coordinator before it has left work undone for this long. That covers
 * one whose application has stalled while its gossip thread keeps answering. */
#define TAKEOVER_NS NS_PER_S
#define LAST_TAKEOVER_NS (10 * NS_PER_S)
#define RETRY_NS (2 * NS_PER_S)
#define HINT_PERIOD_NS (10 * NS_PER_S)

bool proposal_prepare(struct coordinator *coordinator, struct round *round) {
    struct census *census = &coordinator->census;
    /* A revision that was read earlier may since have been reused for another record. */
    if (round->outcome != OUTCOME_FULL_READ &&
        !census_covers_swap(census, &coordinator->session, round->situation.now_ns)) {
        round->wants_full_read = true;
        return false;
    }
    /* The first epoch has no roster to ask, and a recovery skips all epochs that may be in use. */
    if (round->record == NULL || coordinator->change.is_recovery) {
        return true;
    }
    round->awaits_confirmation =
        !census_confirm_swap(census, &round->situation, &coordinator->session);
    return !round->awaits_confirmation;
}

enum henge_status proposal_submit(struct coordinator *coordinator, struct round *round,
                                  const struct draft *draft, uint64_t proposal) {
    uint8_t *bytes = NULL;
    size_t size = 0;
    const enum henge_status status = draft_seal(draft, proposal, &bytes, &size);
    if (status == HENGE_OK) {
        store_session_swap(&coordinator->session, bytes, size, round->situation.now_ns);
        round->output->store_request = &coordinator->session.request;
    }
    return status;
}

static void log_hint(struct coordinator *coordinator, const struct round *round) {
    const struct situation *situation = &round->situation;
    const uint64_t hint = hash64_text(situation->reason);
    if (situation->reason[0] == '\0' || coordinator->election.rank > 0 ||
        hint == coordinator->logged_hint || situation->now_ns < coordinator->hint_ns) {
        return;
    }
    coordinator->logged_hint = hint;
    coordinator->hint_ns = situation->now_ns + HINT_PERIOD_NS;
    if (round->record == NULL) {
        log_write(coordinator->log, situation->needs_operator ? HENGE_LOG_WARN : HENGE_LOG_INFO,
                  "topology: not initialized yet: %s", situation->reason);
    } else {
        log_write(coordinator->log, HENGE_LOG_WARN, "topology: %s", situation->reason);
    }
}

/* Returns false if there is nothing to propose. Failures and returns come first and in an epoch of
 * their own, so that a failover never waits for a ring to be built. */
static bool compose(struct coordinator *coordinator, struct draft *draft) {
    if (draft->base == NULL) {
        const struct henge_ring *ring = draft->situation->survey->cluster->ring;
        if (coordinator->init_members == 0 || ring == NULL ||
            henge_ring_members_count(ring) < coordinator->init_members ||
            !draft_is_due(draft, coordinator->policy_ns)) {
            return false;
        }
        const uint64_t cluster_id =
            store_session_cluster_id(&coordinator->session, random_u64(&coordinator->random));
        return init_compose(draft, cluster_id, coordinator->replicas) == HENGE_OK &&
               limits_check(draft) == HENGE_OK;
    }
    /* A missing disk may hold later epochs, which new ones would supersede. */
    if (!coordinator->census.is_witnessed && quorums_lack_witnesses(draft)) {
        return false;
    }
    liveness_update(draft);
    if (!draft_has_notes(draft)) {
        expiry_enable_if_wanted(draft);
    }
    if (!draft_has_notes(draft) && draft_is_due(draft, coordinator->policy_ns) &&
        policy_advance(&coordinator->policy, draft) != HENGE_OK) {
        return false;
    }
    checkpoints_update(draft);
    return draft_has_notes(draft);
}

/* Also true for a member that wants no keys, such as an operator's henged. */
static bool is_up(const struct draft *draft, const struct peer *peer) {
    if (draft->base == NULL || peer == NULL) {
        return true;
    }
    const struct topology_member *member = topology_record_find(draft->base, peer->gossip.name);
    return member != NULL ? member->status == TOPOLOGY_UP : peer_request(peer) == 0;
}

/* When a zone fails, the suspicion of its coordinator can be among the last to arrive here. */
static bool is_in_failing_zone(const struct survey *survey, const struct peer *self,
                               const struct peer *peer) {
    enum { FAILURES_MIN = 2 };
    const uint32_t zone = zone_id(peer->gossip.zone);
    uint32_t failures = 0;
    for (const struct peer *other = survey->peers; other < survey->peers + survey->count; other++) {
        failures += other->gossip.status == HENGE_SUSPECT && other->gossip.is_confirmed &&
                    zone_id(other->gossip.zone) == zone;
    }
    return failures >= FAILURES_MIN && self != NULL && zone_id(self->gossip.zone) != zone;
}

/* Returns how long this coordinator leaves the work to others. One that is not up may
 * be behind a firewall, where its view of the cluster is wrong, so it goes last. */
static uint64_t takeover_delay_ns(const struct coordinator *coordinator,
                                  const struct draft *draft) {
    const struct survey *survey = draft->situation->survey;
    const struct peer *self = survey_find(survey, coordinator->name);
    const bool is_self_up = is_up(draft, self);
    uint32_t rank = coordinator->election.rank;
    for (const struct peer *peer = survey->peers; peer < survey->peers + survey->count; peer++) {
        /* The election has already passed over these. */
        if (!peer_is_live(peer) || !peer->report.may_propose || peer->blame == BLAME_HUNG ||
            peer_is_foreign(peer, draft->base)) {
            continue;
        }
        const bool is_peer_up = is_up(draft, peer);
        if (peer_is_silent(peer) || is_in_failing_zone(survey, self, peer) ||
            (is_self_up && !is_peer_up)) {
            rank -= rank > 0 && self != NULL && peer < self;
        } else if (!is_self_up && is_peer_up && peer->blame == BLAME_NONE) {
            return LAST_TAKEOVER_NS;
        }
    }
    return rank * TAKEOVER_NS;
}

static bool is_my_turn(struct coordinator *coordinator, const struct draft *draft) {
    if (coordinator->work_ns == TIME_NEVER || coordinator->work_epoch != draft->record.epoch) {
        coordinator->work_ns = draft->situation->now_ns;
        coordinator->work_epoch = draft->record.epoch;
    }
    const struct store_session *session = &coordinator->session;
    return draft_is_due(draft, coordinator->work_ns + takeover_delay_ns(coordinator, draft)) &&
           (session->write_health == HENGE_STORE_UNKNOWN ||
            draft_is_due(draft, session->write_failed_ns + RETRY_NS));
}

void proposals_advance(struct coordinator *coordinator, struct round *round) {
    struct draft draft;
    round->situation.reason[0] = '\0';
    round->situation.exceeded = LIMIT_NONE;
    round->situation.lacks_space = false;
    const bool is_changing = round->record != NULL && change_is_in_progress(round->record);
    /* After running out of memory, the next periodic read brings another attempt. */
    if (!draft_begin(&draft, &round->situation, round->record,
                     is_changing ? round->record->members_count : 0)) {
        return;
    }
    if (!compose(coordinator, &draft)) {
        coordinator->work_ns = TIME_NEVER;
    } else if (is_my_turn(coordinator, &draft) && proposal_prepare(coordinator, round) &&
               proposal_submit(coordinator, round, &draft, random_u64(&coordinator->random)) !=
                   HENGE_OK) {
        coordinator->policy_ns = round->situation.now_ns + RETRY_NS;
    }
    if (round->situation.exceeded != LIMIT_NONE) {
        coordinator->exceeded = round->situation.exceeded;
        coordinator->exceeded_ns = round->situation.now_ns + 2 * RETRY_NS;
    }
    if (round->situation.lacks_space) {
        coordinator->lacks_space_ns = round->situation.now_ns + 2 * RETRY_NS;
    }
    log_hint(coordinator, round);
    draft_release(&draft);
}
