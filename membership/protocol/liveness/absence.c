/* absence.c - see absence.h. */
#include "membership/protocol/liveness/absence.h"
#include "base/min_max.h"
#include "base/mutant.h"
#include "membership/state/dissemination_bound.h"
#include "membership/state/isolation.h"
#include "membership/state/node_state.h"
#include "membership/state/record_marks.h"
#include "membership/state/suspicion.h"

/* The number of notices that must be expected from witnesses, since some may never arrive. */
enum { WITNESSES_MIN = 8 };

/* Where this node was. */
enum side {
    SIDE_OUTVOTED, /* the reporter was with the majority */
    SIDE_MINORITY, /* but perhaps every side was one */
    SIDE_UNCLEAR,  /* or the split is exactly even */
    SIDE_MAJORITY
};

struct report {
    uint64_t sender;
    bool has_side;
    uint32_t side; /* of the sender, in voters */
    uint64_t dead_ns;
    struct outage outage;
    uint32_t versions; /* one more than the version declared dead; 0 for an earlier generation */
    /* When the sender saw this node return, or 0 if it has not. */
    uint64_t returned_ns;
};

static bool is_recent(const struct node_state *state, uint64_t at_ns) {
    return at_ns != 0 && state->now_ns - at_ns <= RETURNS_PERIODS * state->settings.probe_period_ns;
}

void absence_paused(struct absence *absence, const struct node_state *state, uint64_t pause_ns) {
    absence->resumed_ns = state->now_ns;
    absence->pause_ns = pause_ns;
}

void absence_new_generation(struct absence *absence) {
    absence->counted = absence->removed = (struct absence_mark){0};
}

struct own_side absence_side(const struct absence *absence, const struct sides *sides,
                             const struct node_state *state, uint64_t dead_ns) {
    const struct tally cluster = sides_cluster(sides, state);
    const uint32_t size = sides_voters(sides, state, cluster);
    const struct outage outage = {.started_ago_ns = dead_ns};
    uint32_t voters = sides_voters(sides, state, sides_here(sides, state, outage));
    if (is_recent(state, absence->resumed_ns) || state->isolation.is_isolated ||
        is_recent(state, state->isolation.until_ns)) {
        voters = sides_is_voter(sides, state, 0);
    } else if (sides->lost_ns != 0) {
        voters = min_of(voters, sides_voters(sides, state, sides->least_alive));
    }
    const bool is_majority = 2 * voters > size;
    const uint32_t routers = is_majority ? cluster.members - size : 0;
    return (struct own_side){
        .voters = voters, .members = max_of(voters + routers, 1U), .is_majority = is_majority};
}

static bool is_router(const struct sides *sides, const struct node_state *state,
                      uint64_t name_hash) {
    const uint32_t slot = table_find(&state->table, name_hash);
    return slot != NO_SLOT && !sides_is_voter(sides, state, slot);
}

/* Releases up to 0.4 are the ones without this feature. */
static bool has_older_member(const struct node_state *state) {
    for (uint32_t slot = 1; slot < state->table.count; slot++) {
        const struct member *member = member_at(state, slot);
        if (member->record != NULL && member->status != HENGE_LEFT &&
            (record_features(member->record) & HENGE_FEATURE_SERVING) == 0) {
            return true;
        }
    }
    return false;
}

/* Only a notice states its sender's side. An older release does not wait for that before it puts
 * this node back in its ring, so with such members, the other side is presumed the majority. */
static bool is_from_majority(const struct node_state *state, const struct report *report,
                             uint32_t size) {
    return report->has_side ? 2 * report->side > size || MUTANT(EVERY_MINORITY_REJOINS)
                            : has_older_member(state);
}

/* An unknown sender may have joined the other side, or have been forgotten. */
static bool is_witness(const struct sides *sides, const struct node_state *state, uint64_t sender,
                       struct outage outage) {
    const bool is_unknown = sides->lost_ns != 0 && table_find(&state->table, sender) == NO_SLOT;
    return !is_unknown && !sides_is_away(sides, state, sender, outage);
}

/* True if the sender's side, as stated, overlaps this node's so far that witnesses would be sure to
 * report the same death. Each of them notifies at most RETURN_NOTICES_MAX members. */
static bool expects_witnesses(const struct sides *sides, const struct node_state *state,
                              const struct report *report, uint32_t here) {
    const uint32_t absent = state->table.statuses[HENGE_DEAD] + state->tombstones.count;
    const uint32_t known = sides_voters(sides, state, sides_live(state)) + absent;
    const uint32_t needed =
        WITNESSES_MIN * (1 + (table_size(&state->table) + absent) / (2 * RETURN_NOTICES_MAX));
    return table_find(&state->table, report->sender) != NO_SLOT && report->side <= known &&
           report->side + here >= known + needed;
}

static enum side side_of(const struct absence *absence, const struct sides *sides,
                         const struct node_state *state, const struct report *report) {
    const struct tally cluster = sides_cluster(sides, state);
    const uint32_t size = sides_voters(sides, state, cluster);
    const uint32_t here = sides_voters(sides, state, sides_here(sides, state, report->outage));
    const bool was_paused = is_recent(state, absence->resumed_ns);
    /* After this long both sides have finished declaring each other dead. */
    const bool is_settled = report->dead_ns >= suspicion_max_ns(state, cluster.members);
    /* If a router's side had any voters, they report the death too. */
    if (is_router(sides, state, report->sender)) {
        return SIDE_MAJORITY;
    }
    if (isolation_recent_ns(state) != 0 || 2 * here < size) {
        return is_from_majority(state, report, size) ? SIDE_OUTVOTED : SIDE_MINORITY;
    }
    if (is_witness(sides, state, report->sender, report->outage)) {
        const bool is_outnumbered = report->has_side && 2 * report->side < here;
        const bool may_be_unnoticed =
            !is_settled && (sides_are_unsettled(sides, state) ||
                            here < sides_voters(sides, state, sides_live(state)));
        if (MUTANT(WITNESSES_IGNORED)) {
            return SIDE_MAJORITY;
        }
        return (is_outnumbered || may_be_unnoticed) && !was_paused ? SIDE_UNCLEAR : SIDE_OUTVOTED;
    }
    if (2 * here > size && expects_witnesses(sides, state, report, here)) {
        return SIDE_MAJORITY;
    }
    /* A later crash on this side resets sides.size, so the two sides are compared as well. */
    const uint32_t own_side =
        sides->lost_ns != 0 ? sides_voters(sides, state, sides->least_live) : here;
    if (is_settled && report->side >= own_side) {
        return report->side > own_side ? SIDE_OUTVOTED : SIDE_UNCLEAR;
    }
    /* Until then, each side may consider itself the majority. */
    const bool is_disputed = !is_settled && 2 * report->side > size;
    return 2 * here == size || is_disputed ? SIDE_UNCLEAR : SIDE_MAJORITY;
}

/* A lower bound on how long `sender` has considered this node dead, for reports without an age:
 * probes, and updates from older releases. */
static uint64_t estimated_dead_ns(const struct absence *absence, const struct sides *sides,
                                  const struct node_state *state, uint64_t sender) {
    uint64_t away_ns = is_recent(state, absence->resumed_ns) ? absence->pause_ns : 0;
    const uint32_t slot = table_find(&state->table, sender);
    if (slot != NO_SLOT && member_at(state, slot)->status == HENGE_DEAD) {
        const uint64_t lost_ns = table_status_age_ns(&state->table, slot, state->now_ns);
        away_ns = lost_ns > away_ns ? lost_ns : away_ns;
    }
    const uint64_t detection_ns = suspicion_max_ns(state, sides_cluster(sides, state).members);
    return away_ns > detection_ns ? away_ns - detection_ns : 0;
}

/* True if the report is about a later death than the mark, or shows that the death lasted well past
 * the mark. The latter happens when this node learns of its death long before its own messages get
 * through again. */
static bool mark_advance(struct absence_mark *mark, const struct node_state *state,
                         const struct report *report) {
    const uint64_t spread_ns = 2 * dissemination_bound_ns(state) + state->settings.probe_period_ns;
    const bool is_later_return =
        report->returned_ns != 0 &&
        (mark->at_ns == 0 || report->returned_ns > mark->at_ns + spread_ns);
    if (report->versions <= mark->versions_seen && !is_later_return) {
        return false;
    }
    mark->at_ns = state->now_ns;
    if (report->versions > mark->versions_seen) {
        mark->versions_seen = report->versions;
    }
    return true;
}

static struct absence_result take(struct absence *absence, const struct sides *sides,
                                  const struct node_state *state, const struct report *report,
                                  bool may_be_removed) {
    struct absence_result result = {0};
    enum side side = side_of(absence, sides, state, report);
    /* A node that was paused was on no side at all. */
    if (side == SIDE_MAJORITY && is_recent(state, absence->resumed_ns)) {
        side = SIDE_UNCLEAR;
    }
    /* A node in the majority has missed nothing, regardless of what the other side reports. */
    if (side == SIDE_MAJORITY || !node_state_is_active(state)) {
        return result;
    }
    if (mark_advance(&absence->counted, state, report)) {
        absence->count++;
        result.was_in_minority = side != SIDE_UNCLEAR;
    }
    /* This node may be unsure of its side, while the sender has stayed with most voters. */
    result.was_in_minority |=
        side == SIDE_UNCLEAR && 2 * report->side > sides_voters(sides, state, sides_live(state));
    if (may_be_removed && side == SIDE_OUTVOTED &&
        report->dead_ns >= state->settings.removal_delay_ns) {
        result.is_new_death = report->versions > absence->removed.versions_seen;
        result.was_removed = mark_advance(&absence->removed, state, report);
    }
    return result;
}

struct absence_result absence_declared_dead(struct absence *absence, const struct sides *sides,
                                            const struct node_state *state,
                                            const struct update *death, uint64_t sender) {
    const uint64_t dead_ns = death->has_age ? death->age_ms * NS_PER_MS
                                            : estimated_dead_ns(absence, sides, state, sender);
    const struct report report = {.sender = sender,
                                  .dead_ns = dead_ns,
                                  .outage = sides_outage_of(sides, state, sender),
                                  .versions = death->liveness.version + 1};
    return take(absence, sides, state, &report, true);
}

struct absence_result absence_notified(struct absence *absence, const struct sides *sides,
                                       const struct node_state *state, const struct update *update,
                                       uint64_t sender) {
    const struct notice *notice = &update->notice;
    const uint64_t ago_ns = notice->ago_ms * NS_PER_MS;
    const uint64_t uptime_ns = table_status_age_ns(&state->table, 0, state->now_ns);
    const bool is_earlier = notice->kind == NOTICE_FOUND;
    /* After an ordinary restart the node is known again immediately, and has missed nothing since
     * it started. */
    if (ago_ns > uptime_ns ||
        (is_earlier && uptime_ns - ago_ns < 2 * dissemination_bound_ns(state))) {
        return (struct absence_result){0};
    }
    const uint64_t dead_ns = update->age_ms * NS_PER_MS;
    const struct report report = {.sender = sender,
                                  .has_side = true,
                                  .side = notice->has_voters ? notice->voters : notice->side,
                                  .dead_ns = dead_ns,
                                  .outage = {ago_ns + dead_ns, ago_ns},
                                  .versions = is_earlier ? 0 : update->liveness.version + 1,
                                  .returned_ns = state->now_ns - ago_ns};
    /* A restart is not held back just because the node was slow to find its cluster. */
    const bool is_starting =
        is_earlier && uptime_ns - ago_ns < suspicion_max_ns(state, table_size(&state->table));
    return take(absence, sides, state, &report, !is_starting && !notice->was_kept);
}
