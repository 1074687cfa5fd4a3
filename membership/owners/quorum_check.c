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
    release(&check->result, state);
}

void quorum_check_deinit(struct quorum_check *check, const struct node_state *state) {
    release(&check->open, state);
    release(&check->result, state);
}

static bool is_eligible(const struct node_state *state, enum group group, uint32_t slot) {
    return member_at(state, slot)->status == HENGE_ALIVE &&
           owner_list_includes(state->owners, group, slot);
}

void quorum_check_start(struct quorum_check *check, struct node_state *state, enum group group,
                        bool may_screen) {
    ASSERT(check->open == NULL);
    struct sample *sample =
        memory_alloc_zeroed(state->memory, sizeof(*sample), HENGE_MEMORY_MEMBER);
    check->open = sample;
    check->due_ns = state->now_ns;
    check->tries = 0;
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
    check->is_screening = may_screen && sample->count > SCREENING_SAMPLE;
}

void quorum_check_answered(struct quorum_check *check, const struct identity_answer *answer) {
    struct sample *sample = check->open;
    if (sample == NULL || answer->reply.nonce != sample->started_ns) {
        return;
    }
    for (uint32_t i = 0; i < sample->count; i++) {
        sample->members[i].has_answered |= sample->members[i].name_hash == answer->update.name_hash;
    }
}

/* The status of the process that was sampled, which is DEAD if its member has restarted. */
static uint8_t status_of(const struct node_state *state, const struct sampled *sampled) {
    const struct member *member = member_at(state, sampled->slot);
    const bool is_same = member->record != NULL &&
                         member->record->name_hash == sampled->name_hash &&
                         member_generation(member) == sampled->generation;
    return is_same ? member->status : HENGE_DEAD;
}

static bool is_awaited(const struct node_state *state, const struct sampled *sampled) {
    return !sampled->has_answered && status_of(state, sampled) < HENGE_DEAD;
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
static bool ask(const struct quorum_check *check, const struct node_state *state,
                const struct wire_claim *claim) {
    const struct sample *sample = check->open;
    for (uint32_t i = 0; i < asked_count(check); i++) {
        const struct sampled *sampled = &sample->members[i];
        if (!is_awaited(state, sampled)) {
            continue;
        }
        struct bytes_writer writer = message_begin(state, MESSAGE_IDENTITY_QUERY);
        if (writer.start == NULL) {
            return false;
        }
        const struct wire_identity_query query = {sample->started_ns, sampled->name_hash, *claim};
        wire_identity_query_put(&writer, &query);
        (void)message_commit(state, &writer, &member_at(state, sampled->slot)->record->address,
                             sampled->generation);
    }
    return true;
}

/* The table accounts for the members that are no longer ALIVE, and will for their return. */
static void finish(struct quorum_check *check, const struct node_state *state) {
    struct sample *sample = check->open;
    for (uint32_t i = sample->count; i-- > 0;) {
        if (status_of(state, &sample->members[i]) != HENGE_ALIVE) {
            sample->members[i] = sample->members[--sample->count];
        }
    }
    quorum_check_discard(check, state);
    *check = (struct quorum_check){.result = sample, .due_ns = state->now_ns};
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
    if (check->is_screening && awaited_count(check, state) <= 1) {
        check->is_screening = false;
        check->open->count = 0;
    } else if (check->is_screening && check->tries == SCREENING_TRIES) {
        check->is_screening = false;
        check->tries = 0;
    }
    if (check->tries == QUORUM_CHECK_TRIES || awaited_count(check, state) == 0) {
        finish(check, state);
    } else {
        check->tries += ask(check, state, claim);
        check->due_ns = state->now_ns + node_state_scaled_ns(state, suspicion_answer_ns(state));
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

struct sample_count sample_count_of(const struct sample *sample, const struct node_state *state,
                                    enum group group) {
    if (sample == NULL) {
        return (struct sample_count){0};
    }
    struct sample_count count = {.answered = is_eligible(state, group, 0)};
    for (uint32_t i = 0; i < sample->count; i++) {
        const struct sampled *sampled = &sample->members[i];
        if (status_of(state, sampled) == HENGE_ALIVE &&
            owner_list_includes(state->owners, group, sampled->slot)) {
            count.answered += sampled->has_answered;
            count.silent += !sampled->has_answered;
        }
    }
    return count;
}
