/* older_peers.c - see older_peers.h. */
#include "membership/protocol/partitions/older_peers.h"
#include "base/min_max.h"
#include "membership/protocol/partitions/stale_reports.h"
#include "membership/state/owner_list.h"
#include "membership/state/record_marks.h"
#include "membership/state/suspicion.h"

/* They only compare the sizes with half of their cluster, and with their own side. */
void older_peers_complete_notice(const struct node_state *state, struct update *update) {
    struct notice *notice = &update->notice;
    const uint32_t members = head_count_total(state->owners->groups[GROUP_MEMBERS]);
    notice->side = (uint16_t)(notice->had_majority ? members / 2 + 1 : 1);
    if (notice->had_majority && notice->kind == NOTICE_RETURNED) {
        update->liveness.status = HENGE_DEAD;
    }
}

/* Sides that overlap have a member in common. So while this node has a majority itself, it accepts
 * another majority only from a voter with which it has stayed in contact. */
bool older_peer_had_majority(const struct node_state *state, const struct side_history *history,
                             const struct notice *notice, uint64_t sender) {
    const uint64_t since_ns = absence_relevant_since(state, TIME_NEVER, state->now_ns);
    return is_majority(notice->has_voters ? notice->voters : notice->side,
                       owner_list_electorate_size(state->owners)) &&
           (side_since(history, since_ns) != SIDE_MAJORITY || member_is_witness(state, sender));
}

static bool is_before_0_5(const struct record *record) {
    return (record_features(record) & HENGE_FEATURE_SERVING) == 0;
}

bool older_peer_may_not_acknowledge(const struct record *record) {
    return is_before_0_5(record);
}

bool older_peer_needs_flood(const struct record *record) {
    return (record_features(record) & HENGE_FEATURE_OWNER_DIGEST) == 0;
}

static bool has_member_before_0_5(const struct node_state *state) {
    for (uint32_t slot = 1; slot < state->table.count; slot++) {
        const struct member *member = member_at(state, slot);
        if (member->record != NULL && member->status != HENGE_LEFT &&
            is_before_0_5(member->record)) {
            return true;
        }
    }
    return false;
}

/* A lower bound on how long `sender` has considered this node dead. */
static uint64_t estimated_dead_ns(const struct node_state *state, uint64_t sender,
                                  uint64_t pause_ns) {
    const struct missing_member *entry = missing_find(&state->owners->missing, sender);
    const uint64_t away_ns = max_of(pause_ns, entry != NULL ? state->now_ns - entry->since_ns : 0);
    return away_ns - min_of(away_ns, suspicion_max_ns(state, table_size(&state->table)));
}

/* Such a member puts this node back in its ring before any notice has arrived, if it sends one at
 * all. The reporter is therefore presumed to have a majority whenever that is possible. */
void older_peers_complete_report(const struct node_state *state, struct head_count count,
                                 const struct update *death, uint64_t pause_ns,
                                 struct death_report *report) {
    if (!has_member_before_0_5(state)) {
        return;
    }
    report->had_majority = is_majority(count.suspect + count.missing, head_count_total(count)) ||
                           (is_majority(count.alive, head_count_total(count)) &&
                            member_is_witness(state, report->reporter));
    const uint64_t dead_ns = death->has_age ? death->age_ms * NS_PER_MS
                                            : estimated_dead_ns(state, report->reporter, pause_ns);
    report->is_removal = dead_ns >= state->settings.removal_delay_ns;
}
