/* release_check.c - see release_check.h. */
#include "membership/protocol/lifecycle/release_check.h"
#include "base/min_max.h"
#include "membership/state/record_marks.h"
#include <stdio.h>

void release_check_deinit(struct release_check *check, const struct node_state *state) {
    memory_release(state->memory, check->refusals, sizeof(*check->refusals), HENGE_MEMORY_MEMBER);
}

static bool was_refused(const struct release_check *check, const struct message_header *header) {
    const struct refusals *refusals = check->refusals;
    const uint32_t count = refusals != NULL ? min_of(refusals->count, (uint32_t)REFUSALS_KEPT) : 0;
    for (uint32_t i = 0; i < count; i++) {
        if (refusals->latest[i].name_hash == header->source_name_hash &&
            refusals->latest[i].generation == header->source_generation) {
            return true;
        }
    }
    return false;
}

/* If out of memory, the joiner's next attempt is noted instead. */
void release_check_refused(struct release_check *check, const struct node_state *state,
                           const struct message_header *header,
                           const struct record_fields *joiner) {
    if (check->refusals == NULL) {
        check->refusals =
            memory_alloc_zeroed(state->memory, sizeof(*check->refusals), HENGE_MEMORY_MEMBER);
    }
    struct refusals *refusals = check->refusals;
    if (refusals == NULL || was_refused(check, header)) {
        return;
    }
    refusals->latest[refusals->count++ % REFUSALS_KEPT] =
        (struct refused_process){header->source_name_hash, header->source_generation};
    (void)snprintf(refusals->name, sizeof(refusals->name), "%.*s", joiner->name_bytes,
                   joiner->name);
    refusals->is_for_ring = boot_id_is_supported(joiner->boot_id);
    boot_id_release_text(joiner->boot_id, refusals->release);
}

bool release_check_ignores(const struct release_check *check, const struct node_state *state,
                           const struct message_header *header) {
    if (!was_refused(check, header)) {
        return false;
    }
    const uint32_t slot = table_find(&state->table, header->source_name_hash);
    return slot == NO_SLOT ||
           member_generation(member_at(state, slot)) != header->source_generation;
}

void release_check_follow(struct release_check *check, const struct node_state *state,
                          uint32_t slot) {
    const struct member *member = member_at(state, slot);
    if (check->is_first_start && member->status == HENGE_ALIVE &&
        !record_is_supported(member->record)) {
        check->unsupported_slot = slot;
    }
}
