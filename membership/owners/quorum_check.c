/* quorum_check.c - see quorum_check.h. */
#include "membership/owners/quorum_check.h"
#include "base/assert.h"
#include "membership/state/owner_list.h"
#include "membership/state/suspicion.h"

static void release(struct sample **sample, const struct node_state *state) {
    memory_release(state->memory, *sample, sizeof(**sample), HENGE_MEMORY_MEMBER);
    *sample = NULL;
}

void quorum_check_discard(struct quorum_check *check, const struct node_state *state) {
    release(&check->open, state);
    release(&check->result, state);
    *check = (struct quorum_check){0};
}

static bool is_eligible(const struct node_state *state, enum group group, uint32_t slot) {
    return member_at(state, slot)->status == HENGE_ALIVE &&
           owner_list_includes(state->owners, group, slot);
}

void quorum_check_start(struct quorum_check *check, struct node_state *state, enum group group,
                        enum quorum_check_kind kind) {
    release(&check->open, state);
    struct sample *sample =
        memory_alloc_zeroed(state->memory, sizeof(*sample), HENGE_MEMORY_MEMBER);
    *check = (struct quorum_check){.open = sample,
                                   .result = check->result,
                                   .due_ns = state->now_ns,
                                   .group = group,
                                   .is_repeat = kind == QUORUM_CHECK_REPEAT};
    if (sample == NULL) {
        return;
    }
    sample->started_ns = state->now_ns;
    /* Selection sampling (Knuth, TAOCP 3.4.2, algorithm S). */
    uint32_t left = state->owners->groups[group].alive - is_eligible(state, group, 0);
    for (uint32_t i = 0; left > 0 && sample->count < QUORUM_CHECK_SAMPLE; i++) {
        ASSERT(i < state->table.live_count);
        const uint32_t slot = state->table.live[i];
        if (is_eligible(state, group, slot) &&
            random_below(&state->random, left--) < QUORUM_CHECK_SAMPLE - sample->count) {
            const struct record *record = member_at(state, slot)->record;
            /* The table is ordered by zone, so shuffle. */
            const uint64_t place = random_below(&state->random, sample->count + 1);
            sample->members[sample->count++] = sample->members[place];
            sample->members[place] = (struct sampled){.name_hash = record->name_hash,
                                                      .generation = record->held_generation,
                                                      .slot = slot};
        }
    }
    check->is_screening = kind == QUORUM_CHECK_SCREENED && sample->count > SCREENING_SAMPLE;
}

void quorum_check_resume(struct quorum_check *check, struct node_state *state, uint32_t slot) {
    if (check->is_delayed && repeat_budget_reopen(node_state_budget(state, slot), state->now_ns)) {
        check->due_ns = time_earlier(check->due_ns, state->now_ns + RETRY_NS);
    }
}

void quorum_check_answered(struct quorum_check *check, struct node_state *state,
                           const struct identity_answer *answer) {
    struct sample *sample = check->open;
    if (sample == NULL || answer->reply.nonce != sample->started_ns) {
        return;
    }
    for (uint32_t i = 0; i < sample->count; i++) {
        struct sampled *sampled = &sample->members[i];
        if (sampled->name_hash == answer->update.name_hash && !sampled->has_answered) {
            sampled->has_answered = true;
            if (member_at(state, sampled->slot)->record != NULL) {
                repeat_budget_answered(node_state_budget(state, sampled->slot),
                                       state->settings.probe_period_ns, state->now_ns);
                quorum_check_resume(check, state, sampled->slot);
            }
        }
    }
}

static void note_heard(struct sample *sample, uint64_t sender) {
    for (uint32_t i = 0; sample != NULL && i < sample->count; i++) {
        sample->members[i].is_heard |= sample->members[i].name_hash == sender;
    }
}

void quorum_check_heard(struct quorum_check *check, uint64_t sender) {
    note_heard(check->open, sender);
    note_heard(check->result, sender);
}

static void excuse_heard(struct sample *sample) {
    for (uint32_t i = 0; sample != NULL && i < sample->count; i++) {
        sample->members[i].is_excused = sample->members[i].is_heard;
    }
}

void quorum_check_excuse(struct quorum_check *check) {
    excuse_heard(check->open);
    excuse_heard(check->result);
}

/* The status of the process that was sampled, which is DEAD if its member has restarted. */
static uint8_t status_of(const struct node_state *state, const struct sampled *sampled) {
    const struct member *member = member_at(state, sampled->slot);
    const bool is_same = member->record != NULL &&
                         member->record->name_hash == sampled->name_hash &&
                         member_generation(member) == sampled->generation;
    return is_same ? member->status : HENGE_DEAD;
}

static bool is_silent(const struct sampled *sampled) {
    return !sampled->has_answered && !sampled->is_excused;
}

static bool is_awaited(const struct node_state *state, const struct sampled *sampled) {
    return is_silent(sampled) && status_of(state, sampled) < HENGE_DEAD;
}

static uint32_t asked_count(const struct quorum_check *check) {
    return check->is_screening ? SCREENING_SAMPLE : check->open->count;
}

static uint32_t awaited_count(const struct quorum_check *check, const struct node_state *state) {
    uint32_t awaited = 0;
    for (uint32_t i = 0; i < asked_count(check); i++) {
        awaited += is_awaited(state, &check->open->members[i]);
    }
    return awaited;
}

/* Returns false if the outbox is full. */
static bool ask(const struct sample *sample, const struct sampled *sampled,
                const struct node_state *state, const struct wire_claim *claim) {
    struct bytes_writer writer = message_begin(state, MESSAGE_IDENTITY_QUERY);
    if (writer.start == NULL) {
        return false;
    }
    const struct wire_identity_query query = {sample->started_ns, sampled->name_hash, *claim};
    wire_identity_query_put(&writer, &query);
    (void)message_commit(state, &writer, &member_at(state, sampled->slot)->record->address,
                         sampled->generation);
    return true;
}

static uint64_t try_ns(const struct node_state *state) {
    return node_state_scaled_ns(state, suspicion_answer_ns(state));
}

/* Asks the awaited members that have not had the current try, and counts it once all have. Returns
 * false if one of them is still to be asked because of a budget. */
static bool continue_try(struct quorum_check *check, struct node_state *state,
                         const struct wire_claim *claim, bool is_limited) {
    const uint64_t period_ns = state->settings.probe_period_ns;
    struct sample *sample = check->open;
    bool is_complete = true;
    for (uint32_t i = 0; i < asked_count(check); i++) {
        struct sampled *sampled = &sample->members[i];
        if (sampled->is_asked || !is_awaited(state, sampled)) {
            continue;
        }
        struct repeat_budget *budget = node_state_budget(state, sampled->slot);
        const bool is_paid =
            is_limited || (check->tries > 0 && repeat_budget_is_congested(budget, state->now_ns));
        if (is_paid && !repeat_budget_take(budget, 1, period_ns, state->now_ns)) {
            is_complete &= !is_limited; /* an urgent check goes on without this retry */
            continue;
        }
        if (!ask(sample, sampled, state, claim)) {
            return true;
        }
        sampled->is_asked = true;
        if (!is_paid) {
            repeat_budget_asked(budget, period_ns, state->now_ns);
        }
    }
    for (uint32_t i = 0; is_complete && i < sample->count; i++) {
        sample->members[i].is_asked = false;
    }
    check->tries += is_complete;
    return is_complete;
}

static enum side side_by(const struct sample *sample, const struct node_state *state,
                         enum group group) {
    return side_of(state->owners->groups[group], sample_count_of(sample, state, group));
}

static bool shows_majority(const struct quorum_check *check, const struct node_state *state) {
    return side_by(check->open, state, check->group) == SIDE_MAJORITY;
}

/* Further answers can only improve the side that a check shows. So once that is as good as the one
 * that the node already assumes, the remaining questions are not needed for safety. */
static bool can_wait(const struct quorum_check *check, const struct node_state *state) {
    const enum side assumed =
        check->is_repeat ? side_by(check->result, state, check->group) : SIDE_MAJORITY;
    return side_by(check->open, state, check->group) >= assumed;
}

/* The table accounts for the members that are no longer ALIVE, and will for their return. A
 * member is silent only if it has missed all tries. */
static void finish(struct quorum_check *check, const struct node_state *state) {
    struct sample *sample = check->open;
    sample->is_unanimous = true;
    for (uint32_t i = sample->count; i-- > 0;) {
        const bool is_alive = status_of(state, &sample->members[i]) == HENGE_ALIVE;
        sample->is_unanimous &= sample->members[i].has_answered || !is_alive;
        if (!is_alive || (is_silent(&sample->members[i]) && check->tries < QUORUM_CHECK_TRIES)) {
            sample->members[i] = sample->members[--sample->count];
        }
    }
    release(&check->result, state);
    *check = (struct quorum_check){.result = sample, .due_ns = state->now_ns};
}

/* The answers to a delayed check add up to a majority. That may be the luck of the sample, so a
 * second one has to confirm it, with answers that are all recent. */
static void conclude_delayed(struct quorum_check *check, struct node_state *state) {
    const uint64_t age_ns = state->now_ns - check->open->started_ns;
    if (check->is_confirming && age_ns < ANSWERS_VALID_PERIODS * state->settings.probe_period_ns) {
        finish(check, state);
    } else {
        quorum_check_start(check, state, check->group, QUORUM_CHECK_REPEAT);
        check->is_confirming = true;
    }
}

void quorum_check_step(struct quorum_check *check, struct node_state *state,
                       const struct wire_claim *claim, uint64_t watermark_ns) {
    if (check->open == NULL || check->due_ns > state->now_ns) {
        return;
    }
    /* The answers may be waiting to be read. Asking again would only add to the backlog. */
    if (check->tries > 0 && check->due_ns > watermark_ns) {
        return;
    }
    if (check->is_delayed && shows_majority(check, state)) {
        conclude_delayed(check, state);
        return;
    }
    if (check->is_screening && awaited_count(check, state) <= 1) {
        check->is_screening = false;
        check->open->count = 0;
    } else if (check->is_screening && check->tries == SCREENING_TRIES) {
        check->is_screening = false;
        check->tries = 0;
    }
    const bool is_decided = shows_majority(check, state);
    /* A node that is waiting to regain its majority need not wait for the stragglers. */
    const bool is_regained = is_decided && check->tries > 0 && check->result != NULL &&
                             side_by(check->result, state, check->group) != SIDE_MAJORITY;
    if (check->tries == QUORUM_CHECK_TRIES || awaited_count(check, state) == 0 || is_regained) {
        finish(check, state);
        return;
    }
    check->due_ns = state->now_ns + try_ns(state);
    if (continue_try(check, state, claim, can_wait(check, state))) {
        return;
    }
    if (is_decided) {
        finish(check, state);
    } else {
        check->is_delayed = true;
    }
}

bool quorum_check_wants_watermark(const struct quorum_check *check,
                                  const struct node_state *state) {
    return check->tries > 0 && check->due_ns <= state->now_ns;
}

uint64_t quorum_check_deadline(const struct quorum_check *check, const struct node_state *state) {
    if (check->open == NULL) {
        return TIME_NEVER;
    }
    return quorum_check_wants_watermark(check, state) ? state->now_ns + RETRY_NS : check->due_ns;
}

static bool is_counted(const struct node_state *state, enum group group,
                       const struct sampled *sampled) {
    return status_of(state, sampled) == HENGE_ALIVE &&
           owner_list_includes(state->owners, group, sampled->slot);
}

uint32_t sample_answers_of(const struct sample *sample, const struct node_state *state,
                           enum group group) {
    uint32_t answers = is_eligible(state, group, 0);
    for (uint32_t i = 0; i < sample->count; i++) {
        answers += sample->members[i].has_answered && is_counted(state, group, &sample->members[i]);
    }
    return answers;
}

struct sample_count sample_count_of(const struct sample *sample, const struct node_state *state,
                                    enum group group) {
    if (sample == NULL) {
        return (struct sample_count){0};
    }
    struct sample_count count = {.answered = is_eligible(state, group, 0)};
    for (uint32_t i = 0; i < sample->count; i++) {
        const struct sampled *sampled = &sample->members[i];
        if (is_counted(state, group, sampled)) {
            count.answered += !is_silent(sampled);
            count.silent += is_silent(sampled);
        }
    }
    return count;
}

bool sample_has_heard_silent(const struct sample *sample) {
    for (uint32_t i = 0; sample != NULL && i < sample->count; i++) {
        if (sample->members[i].is_heard && !sample->members[i].has_answered) {
            return true;
        }
    }
    return false;
}
