/* absence.c - see absence.h. */
#include "membership/protocol/partitions/absence.h"
#include "base/assert.h"
#include "base/min_max.h"
#include "membership/state/dissemination_bound.h"
#include "membership/state/owner_list.h"
#include "membership/state/suspicion.h"

void absence_new_generation(struct absence *absence) {
    absence->counted = absence->removed = (struct absence_mark){0};
}

/* A death rests on the suspicion before it. Of a long one, only the end matters: a partition that
 * healed well before that was another one. */
uint64_t absence_relevant_since(const struct node_state *state, uint64_t dead_ns, uint64_t end_ns) {
    const uint64_t settling_ns = SETTLING_PERIODS * state->settings.probe_period_ns;
    const uint64_t length_ns = min_of(dead_ns, settling_ns) + suspicion_min_ns(state);
    return end_ns - min_of(end_ns, length_ns);
}

bool absence_read_notice(const struct node_state *state, const struct update *update,
                         uint64_t sender, bool had_majority, struct death_report *report_out) {
    const struct notice *notice = &update->notice;
    ASSERT(notice->kind == NOTICE_RETURNED || notice->kind == NOTICE_FOUND);
    const uint64_t ago_ns = notice->ago_ms * NS_PER_MS, dead_ns = update->age_ms * NS_PER_MS;
    const uint64_t uptime_ns = table_status_age_ns(&state->table, 0, state->now_ns);
    const bool is_earlier = notice->kind == NOTICE_FOUND;
    /* After an ordinary restart the node is known again immediately, and has missed nothing since
     * it started. */
    const uint64_t restart_ns = 2 * dissemination_bound_ns(state);
    if (ago_ns > uptime_ns || (is_earlier && uptime_ns - ago_ns < restart_ns)) {
        return false;
    }
    /* The earlier process cannot refute a suspicion, so a sender that has missed the restart
     * declares it dead. If its peers correct it immediately, it has acted without them. */
    const bool was_alone = is_earlier && dead_ns < restart_ns;
    /* A restart is not held back just because the node was slow to find its cluster. */
    const bool is_starting =
        is_earlier && uptime_ns - ago_ns < suspicion_max_ns(state, table_size(&state->table));
    /* Nor is a node that has long been back in the ring when the notice gets through. */
    const bool is_late = ago_ns >= SETTLING_PERIODS * state->settings.probe_period_ns;
    *report_out =
        (struct death_report){.reporter = sender,
                              .had_majority = had_majority && !was_alone,
                              .is_removal = !is_starting && !is_late && !notice->was_kept &&
                                            dead_ns >= state->settings.removal_delay_ns,
                              .is_of_majority = notice->was_removed && !is_late,
                              .versions = is_earlier ? 0 : update->liveness.version + 1,
                              .dead_ns = dead_ns,
                              .returned_ns = state->now_ns - ago_ns};
    return true;
}

/* True if the report is about a later death than the mark, or shows that the death lasted well past
 * the mark. The latter happens when this node learns of its death long before its own messages get
 * through again. */
static bool mark_advance(struct absence_mark *mark, const struct node_state *state,
                         const struct death_report *report) {
    const uint64_t spread_ns = 2 * dissemination_bound_ns(state) + state->settings.probe_period_ns;
    const bool is_later_return = mark->at_ns == 0 || report->returned_ns > mark->at_ns + spread_ns;
    if (report->versions <= mark->versions_seen && !is_later_return) {
        return false;
    }
    mark->at_ns = state->now_ns;
    mark->versions_seen = max_of(mark->versions_seen, report->versions);
    return true;
}

/* If a router's side had any owners, they report the death too. */
static bool is_router(const struct node_state *state, uint64_t name_hash) {
    const uint32_t slot = table_find(&state->table, name_hash);
    return slot != NO_SLOT && owner_list_electorate(state->owners) == GROUP_VOTERS &&
           !owner_list_includes(state->owners, GROUP_OWNERS, slot);
}

struct absence_result absence_reported(struct absence *absence, const struct node_state *state,
                                       const struct side_history *history,
                                       const struct recent_returns *returns,
                                       const struct death_report *report) {
    ASSERT(report->returned_ns <= state->now_ns);
    const uint64_t since_ns = absence_relevant_since(
        state, report->dead_ns, report->returned_ns != 0 ? report->returned_ns : state->now_ns);
    const bool was_unnoticed =
        has_seen_no_fault(returns, state, since_ns) && member_is_witness(state, report->reporter);
    /* Of two voters, neither has a majority without the other, so the one that noticed prevails. */
    const bool prevails =
        report->had_majority || (was_unnoticed && owner_list_electorate_size(state->owners) == 2);
    /* Only a majority removes a member, so that needs no judgment of the sides. But a peer that has
     * restarted may report a removal from its saved ring, which this node has long dealt with. */
    const bool is_known =
        report->versions != 0 && report->versions <= absence->removed.versions_seen;
    const enum verdict verdict =
        report->is_of_majority && !is_known
            ? VERDICT_OUTVOTED
            : verdict_of(side_since(history, since_ns), prevails, was_unnoticed);
    struct absence_result result = {0};
    if (verdict == VERDICT_PRESENT || !node_state_is_active(state) ||
        (is_router(state, report->reporter) && !report->is_of_majority)) {
        return result;
    }
    result.is_new_absence = mark_advance(&absence->counted, state, report);
    absence->count += result.is_new_absence;
    /* The storage policy keeps some members beyond the delay, so there the time proves nothing. */
    const bool is_removal =
        report->is_of_majority || (report->is_removal && !node_state_keeps_dead_owners(state));
    if (verdict == VERDICT_OUTVOTED && is_removal) {
        result.is_new_death = report->versions > absence->removed.versions_seen;
        result.was_removed = mark_advance(&absence->removed, state, report);
    }
    return result;
}
