/* member_check.c - see member_check.h. */
#include "membership/protocol/liveness/member_check.h"
#include "membership/state/precedence.h"
#include "membership/state/suspicion.h"
#include <string.h>

/* Returns NO_SLOT if this name needs no verification. */
static uint32_t checked_slot(const struct node_state *state, uint64_t name_hash) {
    const uint32_t slot =
        state->settings.verifies_members ? table_find(&state->table, name_hash) : NO_SLOT;
    return slot != NO_SLOT && member_at(state, slot)->status < HENGE_DEAD ? slot : NO_SLOT;
}

static bool is_at(const struct node_state *state, uint32_t slot,
                  const struct henge_address *address) {
    return memcmp(&member_at(state, slot)->record->address, address, sizeof(*address)) == 0;
}

void member_check_ask(struct identity_queries *queries, struct node_state *state, uint32_t slot) {
    const struct record *record = member_at(state, slot)->record;
    (void)identity_queries_ask(queries, state, record->name_hash, &record->address);
}

bool member_check_holds_back(struct identity_queries *queries, struct node_state *state,
                             const struct update *update, const struct record_fields *fields,
                             const struct incoming_message *incoming) {
    const uint32_t slot = fields != NULL ? checked_slot(state, update->name_hash) : NO_SLOT;
    if (slot == NO_SLOT) {
        return false;
    }
    /* An IDENTITY_REPLY gets here only if it has the nonce of an outstanding query. */
    if (incoming->header.type == MESSAGE_IDENTITY_REPLY &&
        is_at(state, slot, &incoming->source->address)) {
        return false;
    }
    const struct payload_key held = payload_key_of(member_at(state, slot)->record);
    const struct payload_key received = {fields->generation, fields->payload_version,
                                         update->encoded, update->encoded_bytes};
    if (payload_compare(&received, &held) <= 0) {
        return false;
    }
    member_check_ask(queries, state, slot);
    return true;
}

void member_check_ended(struct node_state *state, uint64_t name_hash,
                        const struct henge_address *address, const struct liveness *answer) {
    const uint32_t slot = checked_slot(state, name_hash);
    if (slot == NO_SLOT || !is_at(state, slot, address)) {
        return;
    }
    /* A process that has left, or has an older generation, does not keep this one alive. */
    const uint64_t held = member_generation(member_at(state, slot));
    suspicion_asked(state, slot,
                    answer != NULL && answer->status < HENGE_DEAD && answer->generation >= held);
}
