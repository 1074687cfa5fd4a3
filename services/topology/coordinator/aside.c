/* services/topology/coordinator/aside.c - see aside.h. */
#include "services/topology/coordinator/aside.h"
#include "base/clock.h"
#include "base/mutant.h"
#include "services/topology/coordinator/transitions.h"

/* How long a member must have been failing. The delay gives other members with the same problem
 * time to report it too. */
#define FAILING_NS (2 * NS_PER_S)
/* The same delay for a reported fault. A single failing link waits longer, because it may be the
 * first of several with the same member at the other end. */
#define BLAMED_NS NS_PER_S
#define ONE_LINK_NS (2500 * NS_PER_MS)
#define SETTLED_NS NS_PER_S /* by when reports about an earlier process have been withdrawn */
enum { REPLICAS_MIN = 3 };  /* with fewer, every quorum needs the faulty member */
enum { EXAMINED_MAX = BLOCKERS_MAX - 4 };

static bool can_vote(const struct topology_member *member, const struct peer *peer) {
    return peer_is_live(peer) && peer_is_recorded(peer, member) && !member_is_empty(member) &&
           peer->blame < BLAME_ISOLATED;
}

/* The test for a member that may still be serving most of its keys. Returns true if the other
 * owners of each of its ranges are certain to include a healthy majority whose status is no worse
 * than `worst`. */
static bool are_others_healthy(const struct draft *draft, const struct topology_member *member,
                               enum topology_status worst, bool ignores_leavers) {
    const struct topology_record *record = &draft->record;
    uint32_t owners = 0, impaired = 1;
    /* A joiner is the primary of no range. */
    if (member->weight == 0 && member->next_weight != 0) {
        return true;
    }
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *other = &record->members[i];
        owners += other->weight != 0;
        if (other != member && other->weight != 0 &&
            (other->next_weight != 0 || !ignores_leavers)) {
            const struct peer *peer = survey_find(draft->situation->survey, other->name);
            impaired += other->status > worst || !can_vote(other, peer) ||
                        peer->gossip.is_failing || peer->blame != BLAME_NONE;
        }
        if (2 * impaired >= record->replicas) {
            return false;
        }
    }
    return 2 * impaired < owners;
}

/* The test for a member that serves nothing, so that marking it down loses nothing. Returns true if
 * some range would benefit. If most members are in that state, the cause is shared, and a failover
 * would only add load. */
static bool can_others_serve(const struct draft *draft) {
    const struct topology_record *record = &draft->record;
    const struct survey *survey = draft->situation->survey;
    uint32_t voters = 0;
    if (2 * survey->unusable_owners > survey->live_owners) {
        return false;
    }
    for (uint32_t i = 0; i < record->members_count && 2 * voters <= record->replicas; i++) {
        const struct topology_member *other = &record->members[i];
        voters += other->weight != 0 && can_vote(other, survey_find(survey, other->name));
    }
    return 2 * voters > record->replicas;
}

static bool still_votes(const struct draft *draft, const struct topology_member *member) {
    const struct peer *peer = survey_find(draft->situation->survey, member->name);
    /* A storage error may concern a single key. */
    return can_vote(member, peer) || (peer != NULL && peer->blame == BLAME_STORAGE);
}

/* The test for a member that still votes. Returns true if every range with a quorum keeps a
 * primary. A range loses it if all of its owners are marked down, although a majority of them can
 * vote. */
static bool leaves_primaries(const struct draft *draft, const struct topology_member *member) {
    const struct topology_record *record = &draft->record;
    uint32_t down = 1, voters = 1;
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *other = &record->members[i];
        if (other != member && other->weight != 0) {
            const bool votes = still_votes(draft, other);
            down += !votes || other->status == TOPOLOGY_DOWN;
            voters += votes && other->status == TOPOLOGY_DOWN;
        }
    }
    /* With too few faults to affect all owners of any range, there is no need to examine the
     * ranges. */
    if (down < record->replicas || 2 * voters <= record->replicas) {
        return true;
    }
    /* Each member that is set aside requires a ring to be built whenever a status changes, so their
     * number is limited. */
    return voters <= EXAMINED_MAX && !quorums_strand_a_range(draft, member, still_votes);
}

static bool is_harmless(const struct draft *draft, const struct topology_member *member,
                        const struct peer *peer) {
    const enum blame blame = peer->blame;
    /* Unlike a stall, a storage error does not indicate overload, so faults elsewhere do not bring
     * the member back. */
    if (blame == BLAME_STORAGE) {
        const bool stays =
            member->status == TOPOLOGY_DOWN && (peer->faults.flags & FAULT_STORAGE_ERROR) != 0;
        return (stays || can_others_serve(draft)) && leaves_primaries(draft, member);
    }
    if (blame >= BLAME_ISOLATED) {
        return can_others_serve(draft);
    }
    /* A member that is catching up may be waiting for the one with the pinned view. The ranges of
     * one that is leaving have new tokens, which the pinned member already rejects. */
    return blame == BLAME_PINNED ? are_others_healthy(draft, member, TOPOLOGY_CATCHING_UP, true)
                                 : can_others_serve(draft) && leaves_primaries(draft, member);
}

/* A member that has just returned is normally not marked down again for a while, because the
 * evidence may predate its return. That does not apply to a fault that the member itself has
 * reported since. */
static bool may_reverse_return(const struct draft *draft, const struct peer *peer,
                               const struct watch *watch) {
    return (peer->blame >= BLAME_STORAGE && watch->blamed_ns > watch->return_ns) ||
           draft_is_due(draft, watch_reversal_ns(watch));
}

static bool heeds_reports(const struct draft *draft) {
    /* A coordinator that ignores fault reports would bring the member back immediately. */
    return !draft->situation->survey->has_older_coordinator &&
           draft->record.replicas >= REPLICAS_MIN && !MUTANT(FAULTS_IGNORED);
}

bool aside_for_silence(const struct draft *draft, const struct topology_member *member,
                       const struct peer *peer, const struct watch *watch) {
    if (!peer_is_silent(peer) || !heeds_reports(draft)) {
        return false;
    }
    if (member->status != TOPOLOGY_UP) {
        return member->status == TOPOLOGY_DOWN;
    }
    /* The reports name no process, so they may concern one that has just been replaced. */
    return draft_is_due(draft, watch->status_ns + SETTLED_NS) &&
           draft->situation->now_ns >= draft->situation->watches->cautious_ns &&
           can_others_serve(draft) && leaves_primaries(draft, member);
}

static const char *fault_reason(const struct draft *draft, const struct topology_member *member,
                                const struct peer *peer, const struct watch *watch) {
    if (!heeds_reports(draft) ||
        (!member_is_in_a_ring(member) && member->status != TOPOLOGY_DOWN)) {
        return NULL;
    }
    if (peer->blame == BLAME_NONE) {
        return member->status == TOPOLOGY_DOWN && !draft_is_due(draft, watch_backoff_ns(watch)) &&
                       is_harmless(draft, member, peer)
                   ? "backoff"
                   : NULL;
    }
    const uint64_t wait_ns = peer->blame == BLAME_ONE_LINK ? ONE_LINK_NS : BLAMED_NS;
    if ((member->status != TOPOLOGY_DOWN && (!draft_is_due(draft, watch->blamed_ns + wait_ns) ||
                                             !may_reverse_return(draft, peer, watch))) ||
        !is_harmless(draft, member, peer)) {
        return NULL;
    }
    if (peer->blame == BLAME_HUNG) {
        return (peer->faults.flags & FAULT_DISK_HUNG) != 0 ? "disk hung" : "stalled";
    }
    if (peer->blame == BLAME_STORAGE) {
        return "failing";
    }
    return peer->blame == BLAME_PINNED    ? "view pinned"
           : peer->blame == BLAME_LAGGING ? "lagging"
                                          : "unreachable";
}

const char *aside_reason(const struct draft *draft, const struct topology_member *member,
                         const struct peer *peer, const struct watch *watch) {
    /* A member that asks to be drained must not be down, or its request would be ignored. */
    const bool must_stay = peer->gossip.ring_state == HENGE_RING_DRAINING;
    if (peer->gossip.is_failing && !must_stay &&
        (member->status == TOPOLOGY_DOWN || (draft_is_due(draft, watch->failing_ns + FAILING_NS) &&
                                             draft_is_due(draft, watch_reversal_ns(watch)))) &&
        are_others_healthy(draft, member, TOPOLOGY_UP, false)) {
        return "failing";
    }
    return fault_reason(draft, member, peer, watch);
}
