/* absence.c - see absence.h. */
#include "membership/protocol/liveness/absence.h"
#include "base/min_max.h"
#include "membership/state/dissemination_bound.h"
#include "membership/state/isolation.h"
#include "membership/state/node_state.h"
#include "membership/state/suspicion.h"
#include <string.h>

enum side { SIDE_MINORITY, SIDE_UNCLEAR /* or the split is exactly even */, SIDE_MAJORITY };

static bool is_recent(const struct node_state *state, uint64_t at_ns) {
    return at_ns != 0 && state->now_ns - at_ns <= RETURNS_PERIODS * state->settings.probe_period_ns;
}

void absence_lost(struct absence *absence, const struct node_state *state,
                  uint32_t members_before) {
    struct partition *partition = &absence->partition;
    const uint64_t gap_ns = 2 * suspicion_max_ns(state, members_before);
    const bool has_healed =
        partition->returned_ns > partition->lost_ns && members_before >= partition->size;
    if (partition->lost_ns == 0 || state->now_ns - partition->lost_ns > gap_ns || has_healed) {
        partition->size = partition->least_live = partition->least_alive = members_before;
    }
    if (has_healed) {
        partition->returned_count = 0;
    }
    partition->lost_ns = state->now_ns;
    partition->least_live = min_of(partition->least_live, table_size(&state->table));
    partition->least_alive = min_of(partition->least_alive, state->table.statuses[HENGE_ALIVE]);
}

static uint32_t returned_word(uint64_t name_hash, uint32_t bit) {
    return (uint32_t)(name_hash >> (16 * bit)) & (RETURNS_WORDS - 1);
}

static uint64_t returned_mask(uint64_t name_hash, uint32_t bit) {
    return UINT64_C(1) << (name_hash >> (16 * bit + 8) & 63);
}

static bool is_returned(const struct partition *partition, uint64_t name_hash) {
    bool is_marked = true;
    for (uint32_t bit = 0; bit < 2; bit++) {
        is_marked &= (partition->returned[returned_word(name_hash, bit)] &
                      returned_mask(name_hash, bit)) != 0;
    }
    return is_marked;
}

static void returned_add(struct partition *partition, uint64_t name_hash) {
    partition->returned_count++;
    for (uint32_t bit = 0; bit < 2; bit++) {
        partition->returned[returned_word(name_hash, bit)] |= returned_mask(name_hash, bit);
    }
}

void absence_recovered(struct absence *absence, const struct node_state *state) {
    struct partition *partition = &absence->partition;
    if (!is_recent(state, partition->returned_ns)) {
        partition->least_live += partition->least_live < partition->size;
        partition->least_alive += partition->least_alive < partition->size;
    }
}

static uint64_t silent_ns(const struct node_state *state) {
    return SILENT_PERIODS * state->settings.probe_period_ns;
}

static void return_note(struct partition *partition, const struct node_state *state,
                        uint64_t name_hash) {
    if (!is_recent(state, partition->returned_ns)) {
        partition->returned_count = 0;
        memset(partition->returned, 0, sizeof partition->returned);
    }
    partition->returned_ns = state->now_ns;
    returned_add(partition, name_hash);
}

void absence_returned(struct absence *absence, const struct node_state *state, uint64_t name_hash,
                      uint64_t dead_ns) {
    if (dead_ns < silent_ns(state)) {
        absence_recovered(absence, state); /* perhaps a false positive on this node's side */
    }
    return_note(&absence->partition, state, name_hash);
}

void absence_refuted(struct absence *absence, const struct node_state *state, uint64_t name_hash,
                     uint64_t suspect_ns) {
    if (suspect_ns >= silent_ns(state)) {
        return_note(&absence->partition, state, name_hash);
    }
}

void absence_discovered(struct absence *absence, const struct node_state *state,
                        uint64_t name_hash) {
    if (is_recent(state, absence->partition.returned_ns)) {
        returned_add(&absence->partition, name_hash);
    }
}

void absence_paused(struct absence *absence, const struct node_state *state, uint64_t pause_ns) {
    absence->resumed_ns = state->now_ns;
    absence->pause_ns = pause_ns;
}

void absence_new_generation(struct absence *absence) {
    absence->counted = absence->removed = (struct absence_mark){0};
}

static bool is_silent(const struct node_state *state, uint32_t slot) {
    return member_at(state, slot)->status == HENGE_SUSPECT &&
           table_status_age_ns(&state->table, slot, state->now_ns) >= silent_ns(state);
}

/* True if the member is unreachable from here, or was until recently. */
static bool was_away(const struct absence *absence, const struct node_state *state,
                     uint64_t name_hash) {
    const struct partition *partition = &absence->partition;
    const uint32_t slot = table_find(&state->table, name_hash);
    if (slot == NO_SLOT) {
        const struct tombstone *tombstone = tombstones_find(&state->tombstones, name_hash);
        return tombstone != NULL && tombstone->liveness.status == HENGE_DEAD;
    }
    return member_at(state, slot)->status == HENGE_DEAD || is_silent(state, slot) ||
           (is_recent(state, partition->returned_ns) && is_returned(partition, name_hash));
}

bool absence_doubts_death(const struct absence *absence, const struct node_state *state,
                          uint32_t slot, uint64_t sender) {
    /* While other members are returning, even a gossiped death must leave time for a refutation. */
    const struct partition *partition = &absence->partition;
    const bool is_healing = partition->returned_ns != 0 &&
                            state->now_ns - partition->returned_ns < suspicion_min_ns(state) &&
                            !is_returned(partition, member_at(state, slot)->record->name_hash);
    const uint32_t sender_slot = table_find(&state->table, sender);
    const bool is_sender_suspect =
        sender_slot != NO_SLOT && member_at(state, sender_slot)->status == HENGE_SUSPECT;
    return was_away(absence, state, sender) ||
           ((is_healing || is_sender_suspect) && !is_silent(state, slot));
}

/* The members that have been reachable throughout, including this node. */
static uint32_t members_here(const struct absence *absence, const struct node_state *state) {
    const struct partition *partition = &absence->partition;
    const struct suspicions *suspicions = &state->suspicions;
    uint32_t away = is_recent(state, partition->returned_ns) ? partition->returned_count : 0;
    for (uint32_t id = 0; id < suspicions->reached; id++) {
        const uint32_t slot = suspicions->entries[id].slot;
        away += slot != NO_SLOT && is_silent(state, slot);
    }
    const uint32_t size = table_size(&state->table);
    return size > away ? size - away : 1;
}

uint32_t absence_side(const struct absence *absence, const struct node_state *state) {
    if (is_recent(state, absence->resumed_ns) || isolation_recent_ns(state) != 0) {
        return 1;
    }
    const uint32_t here = members_here(absence, state);
    return absence->partition.lost_ns != 0 ? min_of(here, absence->partition.least_alive) : here;
}

/* `sender_side` is 0 if the report does not state it. */
static enum side side_of(const struct absence *absence, const struct node_state *state,
                         uint64_t sender, uint32_t sender_side, uint64_t dead_ns) {
    const struct partition *partition = &absence->partition;
    const uint32_t live = table_size(&state->table);
    const uint32_t size = live > partition->size ? live : partition->size;
    const uint32_t here = members_here(absence, state);
    /* After this long both sides have finished declaring each other dead. */
    const bool is_settled = dead_ns >= suspicion_max_ns(state, size);
    if (isolation_recent_ns(state) != 0 || 2 * here < size) {
        return SIDE_MINORITY;
    }
    /* An unknown sender may have joined the other side, or have been forgotten. */
    const bool is_unknown = partition->lost_ns != 0 && table_find(&state->table, sender) == NO_SLOT;
    if (!is_unknown && !was_away(absence, state, sender)) {
        const bool is_outvoted = sender_side != 0 && 2 * sender_side < here;
        const bool may_be_unnoticed = here < live && !is_settled;
        return (is_outvoted || may_be_unnoticed) && !is_recent(state, absence->resumed_ns)
                   ? SIDE_UNCLEAR
                   : SIDE_MINORITY;
    }
    /* A later crash on this side resets partition.size, so the two sides are compared as well. */
    const uint32_t own_side = partition->lost_ns != 0 ? partition->least_live : here;
    if (is_settled && sender_side >= own_side) {
        return sender_side > own_side ? SIDE_MINORITY : SIDE_UNCLEAR;
    }
    /* Until then, each side may consider itself the majority. */
    const bool is_disputed = !is_settled && 2 * sender_side > size;
    return 2 * here == size || is_disputed ? SIDE_UNCLEAR : SIDE_MAJORITY;
}

/* A lower bound on how long `sender` has considered this node dead, for reports without an age:
 * probes, and updates from older releases. */
static uint64_t estimated_dead_ns(const struct absence *absence, const struct node_state *state,
                                  uint64_t sender) {
    const struct partition *partition = &absence->partition;
    uint64_t away_ns = is_recent(state, absence->resumed_ns) ? absence->pause_ns : 0;
    const uint32_t slot = table_find(&state->table, sender);
    if (slot != NO_SLOT && member_at(state, slot)->status == HENGE_DEAD) {
        const uint64_t lost_ns = table_status_age_ns(&state->table, slot, state->now_ns);
        away_ns = lost_ns > away_ns ? lost_ns : away_ns;
    }
    const uint32_t size = table_size(&state->table);
    const uint64_t detection_ns =
        suspicion_max_ns(state, size > partition->size ? size : partition->size);
    return away_ns > detection_ns ? away_ns - detection_ns : 0;
}

struct report {
    enum side side;
    uint64_t dead_ns;
    uint32_t versions; /* one more than the version declared dead; 0 for an earlier generation */
    /* When the sender saw this node return, or 0 if it has not. */
    uint64_t returned_ns;
};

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

static struct absence_result take(struct absence *absence, const struct node_state *state,
                                  const struct report *report, bool may_be_removed) {
    struct absence_result result = {0};
    /* A node in the majority has missed nothing, regardless of what the other side reports. */
    if (report->side == SIDE_MAJORITY || !node_state_is_active(state)) {
        return result;
    }
    if (mark_advance(&absence->counted, state, report)) {
        absence->count++;
        result.was_in_minority = report->side == SIDE_MINORITY;
    }
    if (may_be_removed && report->side == SIDE_MINORITY &&
        report->dead_ns >= state->settings.removal_delay_ns) {
        result.is_new_death = report->versions > absence->removed.versions_seen;
        result.was_removed = mark_advance(&absence->removed, state, report);
    }
    return result;
}

struct absence_result absence_declared_dead(struct absence *absence, const struct node_state *state,
                                            const struct update *death, uint64_t sender) {
    const uint64_t dead_ns =
        death->has_age ? death->age_ms * NS_PER_MS : estimated_dead_ns(absence, state, sender);
    const struct report report = {.side = side_of(absence, state, sender, 0, dead_ns),
                                  .dead_ns = dead_ns,
                                  .versions = death->liveness.version + 1};
    return take(absence, state, &report, true);
}

struct absence_result absence_notified(struct absence *absence, const struct node_state *state,
                                       const struct update *update, uint64_t sender) {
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
    const struct report report = {.side = side_of(absence, state, sender, notice->side, dead_ns),
                                  .dead_ns = dead_ns,
                                  .versions = is_earlier ? 0 : update->liveness.version + 1,
                                  .returned_ns = state->now_ns - ago_ns};
    /* A restart is not held back just because the node was slow to find its cluster. */
    const bool is_starting =
        is_earlier && uptime_ns - ago_ns < suspicion_max_ns(state, table_size(&state->table));
    struct absence_result result = take(absence, state, &report, !is_starting);
    /* This node may be unsure of its side, while the sender has stayed with most members. */
    result.was_in_minority |= report.side == SIDE_UNCLEAR &&
                              2 * notice->side > table_size(&state->table) &&
                              node_state_is_active(state);
    return result;
}
