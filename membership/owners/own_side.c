/* own_side.c - see own_side.h. */
#include "membership/owners/own_side.h"
#include "base/mutant.h"
#include "membership/state/owner_list.h"

void own_side_init(struct own_side *side) {
    const struct group_side alone = {.has_majority = true, .lost_ns = TIME_NEVER};
    *side = (struct own_side){.cluster = alone, .role = alone, .history.current = SIDE_MAJORITY};
}

void own_side_deinit(struct own_side *side, const struct node_state *state) {
    quorum_check_discard(&side->cluster.quorum_check, state);
    quorum_check_discard(&side->role.quorum_check, state);
}

/* A replaced owner may still be in the ring, but only a majority can remove it from there. */
static struct head_count count_of(const struct owner_list *list, enum group group) {
    struct head_count count = list->groups[group];
    const bool omits_replaced =
        group == GROUP_OWNERS && !list->is_placed && !MUTANT(REPLACED_OWNERS_COUNT);
    count.missing -= omits_replaced ? list->replaced : 0;
    return count;
}

static enum side side_in(const struct node_state *state, enum group group,
                         const struct sample *sample) {
    return side_of(count_of(state->owners, group), sample_count_of(sample, state, group));
}

enum side own_side_among_voters(const struct own_side *side, const struct node_state *state) {
    return side_in(state, owner_list_electorate(state->owners), side->cluster.quorum_check.result);
}

static enum group deciding_group(const struct node_state *state) {
    return side_in(state, GROUP_OWNERS, NULL) == SIDE_MINORITY
               ? GROUP_OWNERS
               : owner_list_electorate(state->owners);
}

struct head_count own_side_head_count(const struct own_side *side, const struct node_state *state) {
    const enum group group = deciding_group(state);
    const struct head_count count = count_of(state->owners, group);
    const uint32_t reached =
        reached_estimate(count, sample_count_of(side->cluster.quorum_check.result, state, group));
    return (struct head_count){reached, count.suspect + count.alive - reached, count.missing};
}

static uint64_t belief_deadline(const struct group_side *standing, const struct node_state *state) {
    return standing->has_majority && standing->lost_ns != TIME_NEVER
               ? standing->lost_ns + SILENT_PERIODS * state->settings.probe_period_ns
               : TIME_NEVER;
}

static enum side update_standing(struct group_side *standing, const struct node_state *state,
                                 enum group group, const struct sample *sample) {
    const enum side side = side_in(state, group, sample);
    const struct head_count count = count_of(state->owners, group);
    const bool has_new_death = count.missing > standing->missing;
    standing->missing = count.missing;
    if (side != SIDE_MINORITY) {
        standing->lost_ns = TIME_NEVER;
        standing->has_majority |= side == SIDE_MAJORITY;
        return side;
    }
    standing->lost_ns = time_earlier(standing->lost_ns, state->now_ns);
    /* There is nothing to wait for if not even the suspects would make a majority. */
    if (has_new_death || belief_deadline(standing, state) <= state->now_ns ||
        !is_majority(count.alive + count.suspect, head_count_total(count))) {
        standing->has_majority = false;
    }
    return side;
}

/* If a partition leaks, refutations from the other side can make a minority's table show a majority
 * again. So while there are suspects, a node's notices claim one only after a new check. Of
 * the many checks in a partition, a few show a majority by chance, so all must have answered it. */
static void verify_recovery(struct own_side *side, const struct node_state *state) {
    const struct quorum_check *check = &side->cluster.quorum_check;
    if (side->history.current != SIDE_MAJORITY) {
        side->unverified_ns = side->history.lacked_majority_ns = state->now_ns;
    } else if (state->owners->groups[GROUP_OWNERS].suspect == 0 || state->is_udp_blocked ||
               (check->result != NULL && check->result->started_ns >= side->unverified_ns &&
                check->result->is_unanimous)) {
        side->unverified_ns = 0;
    } else if (side->unverified_ns != 0) {
        side->history.lacked_majority_ns = state->now_ns;
        side->wants_quorum_check |= check->open == NULL;
    }
}

static bool are_answers_late(const struct own_side *side, const struct node_state *state) {
    return state->now_ns < side->excuses_until_ns;
}

/* Hearing a member proves only one direction, which can keep a majority but not restore one. */
static void allow_for_congestion(struct group_side *standing) {
    if (standing->has_majority) {
        quorum_check_excuse(&standing->quorum_check);
    }
}

/* Excused members do not count here, because a change of the list cannot be taken back. */
static bool reaches_voters(const struct own_side *side, const struct node_state *state) {
    const struct sample *sample = side->cluster.quorum_check.result;
    const enum group group = owner_list_electorate(state->owners);
    struct sample_count count = sample_count_of(sample, state, group);
    if (sample != NULL) {
        const uint32_t answers = sample_answers_of(sample, state, group);
        count = (struct sample_count){.answered = answers,
                                      .silent = count.silent + count.answered - answers};
    }
    return side_of(count_of(state->owners, group), count) == SIDE_MAJORITY;
}

void own_side_update(struct own_side *side, const struct node_state *state) {
    const struct sample *sample = side->cluster.quorum_check.result;
    const struct sample *role_sample = side->role.quorum_check.result;
    if (are_answers_late(side, state)) {
        allow_for_congestion(&side->cluster);
        allow_for_congestion(&side->role);
    }
    verify_recovery(side, state);
    side->history.current = update_standing(&side->cluster, state, deciding_group(state), sample);
    (void)update_standing(&side->role, state, GROUP_ROLE,
                          role_sample != NULL ? role_sample : sample);
    side->voters_reached_ns = reaches_voters(side, state)
                                  ? time_earlier(side->voters_reached_ns, state->now_ns)
                                  : TIME_NEVER;
    side->inherits_minority &= state->owners->is_forming;
    /* The table of a node that is shut out shows a majority, but that has gone on without it. */
    if (side->presumes_minority || side->inherits_minority || node_state_is_shut_out(state)) {
        side->history.current = SIDE_MINORITY;
        side->cluster.has_majority = side->role.has_majority = false;
    }
}

void own_side_presume_minority(struct own_side *side) {
    side->presumes_minority = side->wants_quorum_check = true;
}

void own_side_inherit(struct own_side *side, const struct node_state *state, bool is_minority) {
    side->inherits_minority = is_minority;
    own_side_update(side, state);
}

void own_side_healed(struct own_side *side, const struct node_state *state) {
    if (side->history.current != SIDE_MAJORITY) {
        side->history.healed_ns[side->history.current] = state->now_ns;
    }
}

/* A paused process is a minority of one. */
void own_side_paused(struct own_side *side, const struct node_state *state) {
    side->history.healed_ns[SIDE_MINORITY] = side->history.lacked_majority_ns = state->now_ns;
}

/* Quorum checks. */

void own_side_answered(struct own_side *side, struct node_state *state,
                       const struct identity_answer *answer) {
    quorum_check_answered(&side->cluster.quorum_check, state, answer);
    quorum_check_answered(&side->role.quorum_check, state, answer);
}

void own_side_heard(struct own_side *side, uint64_t sender) {
    quorum_check_heard(&side->cluster.quorum_check, sender);
    quorum_check_heard(&side->role.quorum_check, sender);
}

void own_side_answer_late(struct own_side *side, const struct node_state *state) {
    side->excuses_until_ns = state->now_ns + EXCUSE_PERIODS * state->settings.probe_period_ns;
}

/* While answers are late, a probe can take several periods, so this node's own may fail too late.
 * Those of its peers then stand in for them. */
void own_side_member_suspected(struct own_side *side, const struct node_state *state) {
    side->wants_quorum_check |=
        are_answers_late(side, state) && side->history.current == SIDE_MAJORITY;
}

void own_side_reached(struct own_side *side, struct node_state *state, uint32_t slot) {
    quorum_check_resume(&side->cluster.quorum_check, state, slot);
    quorum_check_resume(&side->role.quorum_check, state, slot);
}

void own_side_prove(struct own_side *side, struct node_state *state, uint64_t since_ns) {
    struct quorum_check *check = &side->cluster.quorum_check;
    if (check->open == NULL && (check->result == NULL || check->result->started_ns < since_ns) &&
        !state->is_udp_blocked) {
        quorum_check_start(check, state, owner_list_electorate(state->owners), QUORUM_CHECK_WHOLE);
    }
}

uint64_t own_side_proven_ns(const struct own_side *side, const struct node_state *state) {
    const struct quorum_check *check = &side->cluster.quorum_check;
    const struct sample *sample = check->open != NULL ? check->open : check->result;
    const enum group group = owner_list_electorate(state->owners);
    return sample != NULL && !check->is_delayed &&
                   is_majority(sample_answers_of(sample, state, group),
                               head_count_total(state->owners->groups[group]))
               ? sample->started_ns
               : TIME_NEVER;
}

static bool is_running(const struct quorum_check *check) {
    return check->open != NULL && !check->is_delayed;
}

/* A result is valid for one period, and no other quorum check starts during that time. A delayed
 * check may take minutes, so it is reconsidered as often. */
static uint64_t renewal_deadline(const struct own_side *side, const struct node_state *state) {
    const struct quorum_check *check = &side->cluster.quorum_check;
    if (is_running(check) || is_running(&side->role.quorum_check)) {
        return TIME_NEVER;
    }
    const uint64_t period_ns = state->settings.probe_period_ns;
    if (check->result != NULL) {
        const uint64_t ended_ns = check->is_delayed ? side->renewed_ns : check->due_ns;
        return ended_ns + node_state_scaled_ns(state, period_ns);
    }
    return side->wants_quorum_check ? 0 : TIME_NEVER;
}

/* True while a node without a majority has members that are ALIVE in its table but do not answer.
 * Even if the table shows no majority either, the return of a single member could change that. */
static bool contradicts_table(const struct own_side *side, const struct quorum_check *check,
                              const struct node_state *state, enum group group) {
    const struct sample_count count = sample_count_of(check->result, state, group);
    /* A node whose probes all succeed does reach its cluster, if only indirectly or over TCP. That
     * may just be luck while there are suspects, or if few members are silent. Late answers make
     * probes rare, so then it must also have heard from a silent one. */
    const bool is_reached =
        state->isolation.failed == 0 &&
        state->owners->groups[owner_list_electorate(state->owners)].suspect == 0 &&
        4 * count.silent >= count.answered &&
        (!are_answers_late(side, state) || sample_has_heard_silent(check->result));
    return side_in(state, group, check->result) != SIDE_MAJORITY && count.silent > 0 && !is_reached;
}

static void start_check(struct group_side *standing, struct node_state *state, enum group group,
                        enum quorum_check_kind kind, bool has_new_evidence) {
    /* A node that is about to give up its claim gets a last chance, which cannot wait. */
    if (kind == QUORUM_CHECK_REPEAT && belief_deadline(standing, state) != TIME_NEVER) {
        kind = QUORUM_CHECK_WHOLE;
    }
    /* A delayed check continues, unless the claim of a majority has to be tested afresh. */
    if (kind != QUORUM_CHECK_REPEAT || !standing->quorum_check.is_delayed ||
        (has_new_evidence && standing->has_majority)) {
        quorum_check_start(&standing->quorum_check, state, group, kind);
    }
}

static void renew_quorum_checks(struct own_side *side, struct node_state *state) {
    const struct owner_list *list = state->owners;
    const enum group electorate = owner_list_electorate(list);
    const bool is_still_needed =
        contradicts_table(side, &side->cluster.quorum_check, state, electorate) ||
        contradicts_table(side, &side->role.quorum_check, state, GROUP_ROLE);
    const bool starts = (side->wants_quorum_check || is_still_needed) && !state->is_udp_blocked &&
                        !MUTANT(QUORUM_UNCHECKED);
    /* A few lucky answers must not overturn the result of a whole sample. */
    const bool may_screen = !is_still_needed && !side->presumes_minority &&
                            (side->unverified_ns == 0 || side->history.current != SIDE_MAJORITY);
    const bool is_repeat = is_still_needed && !side->presumes_minority;
    const enum quorum_check_kind kind = may_screen  ? QUORUM_CHECK_SCREENED
                                        : is_repeat ? QUORUM_CHECK_REPEAT
                                                    : QUORUM_CHECK_WHOLE;
    const bool has_new_evidence = side->wants_quorum_check;
    side->wants_quorum_check = false;
    side->renewed_ns = state->now_ns;
    if (starts) {
        start_check(&side->cluster, state, electorate, kind, has_new_evidence);
    } else {
        quorum_check_discard(&side->cluster.quorum_check, state);
    }
    /* A sample of the whole cluster may contain no member of a small role. */
    if (starts && list->groups[GROUP_ROLE].alive < list->groups[electorate].alive) {
        start_check(&side->role, state, GROUP_ROLE, kind, has_new_evidence);
    } else {
        quorum_check_discard(&side->role.quorum_check, state);
    }
}

void own_side_step(struct own_side *side, struct node_state *state, const struct wire_claim *claim,
                   uint64_t watermark_ns) {
    if (own_side_deadline(side, state) > state->now_ns && !own_side_wants_watermark(side, state)) {
        return;
    }
    const enum side before = own_side_among_voters(side, state);
    if (renewal_deadline(side, state) <= state->now_ns) {
        renew_quorum_checks(side, state);
    }
    quorum_check_step(&side->cluster.quorum_check, state, claim, watermark_ns);
    quorum_check_step(&side->role.quorum_check, state, claim, watermark_ns);
    side->presumes_minority &= side->cluster.quorum_check.open != NULL;
    if (own_side_among_voters(side, state) > before) {
        own_side_healed(side, state);
    }
    own_side_update(side, state);
}

bool own_side_wants_watermark(const struct own_side *side, const struct node_state *state) {
    return quorum_check_wants_watermark(&side->cluster.quorum_check, state) ||
           quorum_check_wants_watermark(&side->role.quorum_check, state);
}

static uint64_t standing_deadline(const struct group_side *standing,
                                  const struct node_state *state) {
    return time_earlier(quorum_check_deadline(&standing->quorum_check, state),
                        belief_deadline(standing, state));
}

uint64_t own_side_deadline(const struct own_side *side, const struct node_state *state) {
    return time_earlier(renewal_deadline(side, state),
                        time_earlier(standing_deadline(&side->cluster, state),
                                     standing_deadline(&side->role, state)));
}
