/* replication/lib/topology/coordinator/failover/set_aside.c - see set_aside.h.
 *
 * A guard keeps a failover from making things worse. It looks only at the member's own ranges and
 * co-owners, so faults elsewhere in the cluster never matter, and there is no limit on how many
 * members are aside. A live owner counts toward a quorum unless it is hung or isolated, and it can
 * then be the primary unless it is down.
 *
 * - Takeover: one of its ranges has a quorum, and another owner without storage faults that can be
 *   the primary. Also, at most half of its group (the member and its live co-owners) is hung,
 *   isolated or full. More than half suggests overload, which a failover would spread.
 * - Primary: each of its ranges that has a quorum keeps another owner that can be the primary. If
 *   only some members can be set aside, those that qualify first are, in name order.
 * - Majority: each of its ranges has a quorum of other owners that are live, are not down and have
 *   no cause. An owner that is being removed counts as healthy. This guard is stricter because the
 *   member still serves most keys.
 * - Capacity: no co-owner has lagged in the last second, and fewer than half of its group report
 *   lossy links.
 *
 * A member skips its relapse delay if it asks to be drained. It returns immediately if it restarts,
 * or if a guard to stay aside stops holding, because it is then needed. A silent member returns
 * when fewer than two reports remain, unless it is suspected by then.
 *
 * Limits:
 *
 * - Primaries move by member, not by range. A member with storage errors therefore stays a primary
 *   if all other owners of one of its ranges are down too.
 * - A change that gives ranges to a member that is set aside waits until that member returns or is
 *   taken out. */
#include "replication/lib/topology/coordinator/failover/set_aside.h"
#include "replication/lib/mutant.h"

/* --- The rules --- */

enum guard {
    TAKEOVER = 1 << 0, /* others can take over some of its ranges, and are not overloaded */
    PRIMARY = 1 << 1,  /* no range with a quorum loses its last primary */
    MAJORITY = 1 << 2, /* every range has a healthy quorum without it */
    CAPACITY = 1 << 3  /* the network is not saturated */
};

struct rule {
    const char *reason; /* for the history */
    /* How long it must have been at fault. This gives other members with the same problem time to
     * report it too. */
    uint32_t wait_ms;
    uint8_t guards, guards_to_stay;
    bool is_own_report; /* the evidence comes from the member itself */
};

/* Indexed by enum blame, in which the most severe cause that applies wins. */
static const struct rule rules[] = {
    /* A hung or isolated member serves nothing, so no range can lose a primary. */
    [BLAME_HUNG] = {"stalled", 1000, TAKEOVER, TAKEOVER, true},
    /* A storage error does not indicate overload, so faults elsewhere do not bring it back. */
    [BLAME_STORAGE] = {"failing", 1000, TAKEOVER | PRIMARY, PRIMARY, true},
    [BLAME_FULL] = {"failing", 1000, TAKEOVER | PRIMARY, TAKEOVER | PRIMARY, true},
    [BLAME_ISOLATED] = {"unreachable", 1000, TAKEOVER, TAKEOVER, false},
    [BLAME_LINKS] = {"unreachable", 1000, TAKEOVER | PRIMARY, TAKEOVER | PRIMARY, false},
    /* The link may be the first of several with the same member at the other end. */
    [BLAME_ONE_LINK] = {"unreachable", 2500, TAKEOVER | PRIMARY, TAKEOVER | PRIMARY, false},
    [BLAME_LAGGING] = {"lagging", 1000, TAKEOVER | PRIMARY | CAPACITY, TAKEOVER | PRIMARY, false},
    /* These members may still be serving most of their keys. */
    [BLAME_PINNED] = {"view pinned", 1000, MAJORITY | PRIMARY, MAJORITY | PRIMARY, true},
    [BLAME_FAILING] = {"failing", 2000, MAJORITY | PRIMARY, MAJORITY | PRIMARY, true},
    /* It has recovered, and waits for its relapse delay. */
    [BLAME_NONE] = {.reason = "backoff", .guards_to_stay = TAKEOVER | PRIMARY},
};

/* The reports name no process, so they may concern one that has just been replaced. The wait
 * therefore counts from when the member became UP. */
static const struct rule silence_rule = {.wait_ms = 1000, .guards = TAKEOVER | PRIMARY};

enum { REPLICAS_MIN = 3 }; /* with fewer, every quorum needs the faulty member */

/* --- The guards --- */

/* The member in question, and its co-owners. */
struct subject {
    const struct draft *draft;
    uint32_t index;
    struct owner_group group;
};

/* What a guard assumes about an owner. */
typedef enum owner_state owner_judge(const struct topology_member *member, const struct peer *peer);

/* A storage fault may concern a single key, so that member still votes. */
static enum owner_state by_blame(const struct topology_member *member, const struct peer *peer) {
    if (!peer_is_live(peer) || !peer_is_recorded(peer, member) || peer->blame == BLAME_ISOLATED ||
        peer->blame == BLAME_HUNG) {
        return OWNER_ABSENT;
    }
    return peer->blame == BLAME_FULL || peer->blame == BLAME_STORAGE ? OWNER_VOTING : OWNER_SERVING;
}

/* Even a primary with a bad disk is better than none. */
static enum owner_state leniently(const struct topology_member *member, const struct peer *peer) {
    return by_blame(member, peer) == OWNER_ABSENT ? OWNER_ABSENT : OWNER_SERVING;
}

/* An owner that is catching up may be waiting for a member with a pinned view. The ranges of one
 * that is leaving have new tokens, which that member already rejects. So both count as healthy. */
static enum owner_state strictly(const struct topology_member *member, const struct peer *peer) {
    const bool is_healthy = member->status != TOPOLOGY_DOWN &&
                            by_blame(member, peer) == OWNER_SERVING && peer->blame == BLAME_NONE;
    return is_healthy || member->next_weight == 0 ? OWNER_SERVING : OWNER_ABSENT;
}

static const struct peer *peer_at(const struct subject *subject, uint32_t place) {
    const struct draft *draft = subject->draft;
    return survey_find(draft->situation->survey,
                       draft->record.members[subject->group.members[place]].name);
}

/* Of the subject's ranges in the current ring. */
struct range_counts {
    uint32_t with_quorum;
    uint32_t with_successor; /* they also have another owner that could be the primary */
};

static struct range_counts count_ranges(const struct subject *subject, owner_judge *judge,
                                        bool subject_votes) {
    const struct topology_record *record = &subject->draft->record;
    const struct co_owners *co_owners = &subject->draft->situation->watches->co_owners;
    uint8_t *states = subject->group.states;
    states[subject->index] = subject_votes ? OWNER_VOTING : OWNER_ABSENT;
    for (uint32_t i = 1; i < subject->group.count; i++) {
        const uint32_t index = subject->group.members[i];
        states[index] = (uint8_t)judge(&record->members[index], peer_at(subject, i));
    }
    struct range_counts counts = {0};
    for (uint32_t i = 0; i < subject->group.ranges_count; i++) {
        const struct owner_list owners = co_owners_range(co_owners, subject->index, i);
        const struct range_service service =
            quorum_evaluate(record, states, (struct owner_list[2]){owners, owners});
        counts.with_quorum += service.has_quorum;
        counts.with_successor += service.has_quorum && service.candidates != 0;
    }
    return counts;
}

/* Of the subject's group. */
struct fault_counts {
    uint32_t live;
    uint32_t overloaded; /* they are hung, isolated or full, all of which load can cause */
    uint32_t congested;  /* they report lossy links, and do not lag themselves */
};

static struct fault_counts count_faults(const struct subject *subject) {
    struct fault_counts counts = {0};
    for (uint32_t i = 0; i < subject->group.count; i++) {
        const struct peer *peer = peer_at(subject, i);
        if (peer_is_live(peer) && peer_has_report(peer)) {
            counts.live++;
            counts.overloaded += peer->blame >= BLAME_ISOLATED && peer->blame != BLAME_STORAGE;
            counts.congested +=
                peer->blame != BLAME_LAGGING && (peer->faults.flags & FAULT_LOSSY_LINKS) != 0;
        }
    }
    return counts;
}

/* If most of the group is overloaded, a failover would only add load. */
static bool can_take_over(const struct subject *subject) {
    const struct fault_counts faults = count_faults(subject);
    const struct topology_member *member = &subject->draft->record.members[subject->index];
    const bool votes = by_blame(member, peer_at(subject, 0)) != OWNER_ABSENT;
    return 2 * faults.overloaded <= faults.live &&
           count_ranges(subject, by_blame, votes).with_successor > 0;
}

static bool keeps_primaries(const struct subject *subject) {
    const struct range_counts counts = count_ranges(subject, leniently, true);
    return counts.with_successor == counts.with_quorum;
}

static bool has_healthy_majorities(const struct subject *subject) {
    return count_ranges(subject, strictly, false).with_quorum == subject->group.ranges_count;
}

/* On a saturated network, a failover would only spread the load. */
static bool has_capacity(const struct subject *subject) {
    const struct draft *draft = subject->draft;
    for (uint32_t i = 1; i < subject->group.count; i++) {
        const struct watch *watch = &draft->situation->watches->all[subject->group.members[i]];
        if (!draft_is_due(draft, watch->lag_end_ns)) {
            return false;
        }
    }
    const struct fault_counts faults = count_faults(subject);
    return 2 * faults.congested < faults.live;
}

static bool guards_hold(const struct draft *draft, const struct watch *watch, uint32_t guards) {
    struct watches *watches = draft->situation->watches;
    const uint32_t index = (uint32_t)(watch - watches->all);
    const struct subject subject = {
        .draft = draft, .index = index, .group = co_owners_group(&watches->co_owners, index)};
    /* A joiner is the primary of no range, so setting it aside cannot harm one. */
    return subject.group.ranges_count == 0 ||
           (((guards & TAKEOVER) == 0 || can_take_over(&subject)) &&
            ((guards & PRIMARY) == 0 || keeps_primaries(&subject)) &&
            ((guards & MAJORITY) == 0 || has_healthy_majorities(&subject)) &&
            ((guards & CAPACITY) == 0 || has_capacity(&subject)));
}

/* --- Applying the rules --- */

static bool heeds_reports(const struct draft *draft) {
    return draft->record.replicas >= REPLICAS_MIN && !MUTANT(FAULTS_IGNORED);
}

/* Evidence may predate a member's return, so that is not reversed for a while, unless the member
 * itself has reported a fault since. */
static bool has_waited(const struct draft *draft, const struct rule *rule,
                       const struct watch *watch) {
    return draft_is_due(draft, watch->cause_ns + rule->wait_ms * NS_PER_MS) &&
           ((rule->is_own_report && watch->cause_ns > watch->return_ns) ||
            draft_is_due(draft, watch_reversal_ns(watch)));
}

const char *aside_reason(const struct draft *draft, const struct topology_member *member,
                         const struct peer *peer, const struct watch *watch) {
    /* A member's health counts with any number of replicas. */
    if (!heeds_reports(draft) && !peer_asks_to_be_aside(peer)) {
        return NULL;
    }
    const enum blame blame = heeds_reports(draft) ? peer->blame : BLAME_FAILING;
    const struct rule *rule = &rules[blame];
    /* The request of a member that asks to be drained is ignored while it is down. */
    const bool may_return =
        blame == BLAME_NONE && (peer->gossip.ring_state == HENGE_RING_DRAINING ||
                                draft_is_due(draft, watch_relapse_ns(watch)));
    const bool is_aside = member->status == TOPOLOGY_DOWN
                              ? !may_return && guards_hold(draft, watch, rule->guards_to_stay)
                              : blame != BLAME_NONE && member_is_in_a_ring(member) &&
                                    has_waited(draft, rule, watch) &&
                                    guards_hold(draft, watch, rule->guards);
    if (!is_aside) {
        return NULL;
    }
    return (peer->faults.flags & FAULT_DISK_HUNG) != 0 ? "disk hung" : rule->reason;
}

bool aside_for_silence(const struct draft *draft, const struct topology_member *member,
                       const struct peer *peer, const struct watch *watch) {
    if (!peer_is_silent(peer) || !heeds_reports(draft)) {
        return false;
    }
    if (member->status != TOPOLOGY_UP) {
        return member->status == TOPOLOGY_DOWN;
    }
    return draft_is_due(draft, watch->status_ns + silence_rule.wait_ms * NS_PER_MS) &&
           draft->situation->now_ns >= watch_wrong_mark_ns(watch) &&
           guards_hold(draft, watch, silence_rule.guards);
}
