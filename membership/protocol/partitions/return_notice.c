/* return_notice.c - see return_notice.h. */
#include "membership/protocol/partitions/return_notice.h"
#include "base/min_max.h"
#include "membership/state/node_state.h"
#include <string.h>

#define SPREAD_PER_MEMBER_NS (2 * NS_PER_MS)

void return_notices_deinit(struct return_notices *notices, const struct node_state *state) {
    memory_release(state->memory, notices->all, notices->capacity * sizeof(*notices->all),
                   HENGE_MEMORY_MEMBER);
    *notices = (struct return_notices){0};
}

static struct return_notice *find(const struct return_notices *notices, uint64_t name_hash) {
    for (uint32_t i = 0; i < notices->count; i++) {
        if (notices->all[i].name_hash == name_hash) {
            return &notices->all[i];
        }
    }
    return NULL;
}

/* Returns NULL if the first entry cannot be allocated. */
static struct return_notice *take(struct return_notices *notices, struct node_state *state) {
    if (memory_grow_array(state->memory, &notices->all, &notices->capacity, notices->count,
                          RETURN_NOTICES_MAX, sizeof(*notices->all), HENGE_MEMORY_MEMBER)) {
        return &notices->all[notices->count++];
    }
    return notices->count > 0 ? &notices->all[random_below(&state->random, notices->count)] : NULL;
}

void return_notices_add(struct return_notices *notices, struct node_state *state,
                        const struct return_notice *notice) {
    const uint64_t first_ns = return_notices_deadline(notices);
    struct return_notice *entry = find(notices, notice->name_hash);
    /* The new notice also covers an earlier death that was never acknowledged. */
    const bool has_earlier =
        entry != NULL && entry->liveness.generation == notice->liveness.generation;
    const uint32_t earlier_ms = has_earlier ? entry->dead_ms : 0;
    /* Its claim of a majority carries over only if it was about this process too. A restart can
     * arrive late because a partition has just begun, before this node knows its side. If a real
     * majority missed the restart, any later majority includes a member that says so. */
    const bool had_majority = has_earlier && entry->kind == NOTICE_RETURNED && entry->had_majority;
    const bool was_removed = has_earlier && entry->was_removed;
    /* A member that is too busy to acknowledge may return many times, so the backoff continues. */
    const uint8_t doublings = has_earlier ? entry->doublings : 0;
    entry = entry != NULL ? entry : take(notices, state);
    if (entry == NULL) {
        return;
    }
    *entry = *notice;
    entry->dead_ms = earlier_ms > notice->dead_ms ? earlier_ms : notice->dead_ms;
    entry->was_kept &= earlier_ms == 0;
    entry->was_removed |= was_removed;
    entry->had_majority |= had_majority;
    entry->doublings = doublings;
    entry->returned_ns = state->now_ns;
    entry->due_ns = state->now_ns +
                    random_below(&state->random, table_size(&state->table) * SPREAD_PER_MEMBER_NS);
    notices->due_ns = time_earlier(first_ns, entry->due_ns);
}

static uint32_t id_of(const struct return_notice *notice) {
    return (uint32_t)(notice->returned_ns / NS_PER_MS);
}

static void drop(struct return_notices *notices, const struct node_state *state,
                 struct return_notice *notice) {
    *notice = notices->all[--notices->count];
    if (notices->count == 0) {
        return_notices_deinit(notices, state);
    }
}

void return_notice_acknowledge(struct node_state *state, const struct update *update,
                               const struct incoming_message *incoming) {
    const struct update acknowledgement = {
        .name_hash = state->name_hash,
        .liveness = {update->liveness.generation, 0, .status = HENGE_ALIVE},
        .notice = {.kind = NOTICE_ACK, .id = update->notice.id}};
    if (token_bucket_take(&state->replies, state->now_ns)) {
        (void)message_send_update(state, &acknowledgement, &incoming->source->address);
    }
}

void return_notices_acknowledged(struct return_notices *notices, const struct node_state *state,
                                 const struct update *acknowledgement) {
    struct return_notice *notice = find(notices, acknowledgement->name_hash);
    if (notice != NULL && id_of(notice) == acknowledgement->notice.id) {
        drop(notices, state, notice);
    }
}

/* The member to notify, or NULL if it has left, restarted or been forgotten. */
static const struct member *recipient(const struct node_state *state,
                                      const struct return_notice *notice) {
    const uint32_t slot = table_find(&state->table, notice->name_hash);
    const struct member *member = slot != NO_SLOT ? member_at(state, slot) : NULL;
    return member != NULL && member->status != HENGE_LEFT &&
                   member_generation(member) == notice->liveness.generation
               ? member
               : NULL;
}

static void transmit(struct return_notice *notice, struct node_state *state,
                     const struct henge_address *address) {
    const struct update update = {
        .name_hash = notice->name_hash,
        .liveness = notice->liveness,
        .has_age = true,
        .age_ms = notice->dead_ms,
        .notice = {.kind = notice->kind,
                   .was_kept = notice->was_kept,
                   .was_removed = notice->was_removed,
                   .had_majority = notice->had_majority,
                   .id = id_of(notice),
                   .ago_ms = update_age_ms(state->now_ns - notice->returned_ns)}};
    if (token_bucket_take(&state->notices, state->now_ns) &&
        message_send_update(state, &update, address)) {
        notice->due_ns = state->now_ns + (state->settings.probe_period_ns / 4 << notice->doublings);
        notice->doublings = (uint8_t)min_of(notice->doublings + 1, (int)RETURN_NOTICE_DOUBLINGS);
    } else {
        notice->due_ns = state->now_ns + NS_PER_S / NOTICES_PER_S;
    }
}

void return_notices_contacted(struct return_notices *notices, struct node_state *state,
                              const struct incoming_message *incoming) {
    const struct packet_source *source = incoming->source;
    struct return_notice *notice = find(notices, incoming->header.source_name_hash);
    const struct member *member = notice != NULL ? recipient(state, notice) : NULL;
    if (member != NULL && source->stream == 0 &&
        memcmp(&source->address, &member->record->address, sizeof(source->address)) != 0) {
        transmit(notice, state, &source->address);
    }
}

/* Only a notice's first attempt can be free. Otherwise all that have waited for the end of a
 * congestion would renew it. */
static void transmit_within_budget(struct return_notice *notice, struct node_state *state,
                                   const struct member *member) {
    const uint64_t period_ns = state->settings.probe_period_ns;
    const uint32_t slot = table_find(&state->table, notice->name_hash);
    if (notice->doublings == 0
            ? node_state_may_repeat(state, slot, 1)
            : repeat_budget_try(node_state_budget(state, slot), 1, period_ns, state->now_ns)) {
        transmit(notice, state, &member->record->address);
    } else {
        notice->doublings = (uint8_t)max_of((int)notice->doublings, 1);
        notice->due_ns = state->now_ns + period_ns / 4 +
                         random_below(&state->random, period_ns / 4 << RETURN_NOTICE_DOUBLINGS);
    }
}

void return_notices_step(struct return_notices *notices, struct node_state *state) {
    if (return_notices_deadline(notices) > state->now_ns) {
        return;
    }
    uint64_t due_ns = TIME_NEVER;
    for (uint32_t i = notices->count; i-- > 0;) {
        struct return_notice *notice = &notices->all[i];
        if (!token_bucket_has(&state->notices, state->now_ns)) {
            due_ns = token_bucket_ready(&state->notices);
            break;
        }
        if (notice->due_ns > state->now_ns) {
            due_ns = time_earlier(due_ns, notice->due_ns);
            continue;
        }
        const struct member *member = recipient(state, notice);
        if (member == NULL || !node_state_is_active(state)) {
            drop(notices, state, notice);
        } else {
            transmit_within_budget(notice, state, member);
            due_ns = time_earlier(due_ns, notice->due_ns);
        }
    }
    notices->due_ns = due_ns;
}

uint64_t return_notices_deadline(const struct return_notices *notices) {
    return notices->count > 0 ? notices->due_ns : TIME_NEVER;
}
