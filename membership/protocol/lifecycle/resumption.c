/* resumption.c - see resumption.h. */
#include "membership/protocol/lifecycle/resumption.h"
#include "membership/state/node_state.h"
#include <string.h>

static bool is_same_text(const char *former, const char *text, size_t bytes) {
    return strlen(former) == bytes && (bytes == 0 || memcmp(former, text, bytes) == 0);
}

/* The restarted member decides whether it keeps the rest of its placement (place.h). */
static bool is_same_placement(const struct record *former, const struct record_fields *fields) {
    return fields->vnodes == former->vnodes &&
           is_same_text(record_role(former), fields->role, fields->role_bytes) &&
           is_same_text(record_region(former), fields->region, fields->region_bytes) &&
           is_same_text(record_zone(former), fields->zone, fields->zone_bytes);
}

static bool is_same_place(const struct record *former, const struct record_fields *fields) {
    const bool drops_out =
        fields->ring_state == HENGE_RING_JOINING && former->ring_state != HENGE_RING_JOINING;
    return !drops_out && fields->choices_bytes == former->choices_bytes &&
           (fields->choices_bytes == 0 ||
            memcmp(fields->choices, record_choices(former), fields->choices_bytes) == 0);
}

bool resumption_holds_back(struct node_state *state, const struct update *update,
                           const struct record_fields *fields) {
    if (fields == NULL || !resumption_is_provisional(fields->payload_version) ||
        !node_state_delays_removals(state) || update->liveness.status >= HENGE_DEAD) {
        return false;
    }
    const uint32_t slot = table_find(&state->table, update->name_hash);
    if (slot == NO_SLOT || !node_state_is_owner(state, slot)) {
        return false;
    }
    const struct member *member = member_at(state, slot);
    const struct record *former = member->record;
    const bool is_restart = fields->generation > member_generation(member) &&
                            memcmp(fields->boot_id, record_boot_id(former), RECORD_BOOT_BYTES) != 0;
    const bool may_move = node_state_keeps_dead_owners(state) && !is_same_placement(former, fields);
    if (!is_restart || (is_same_place(former, fields) && !may_move)) {
        return false;
    }
    const struct update offer = {.name_hash = former->name_hash,
                                 .liveness = {former->generation, 0, .status = HENGE_ALIVE},
                                 .encoded = former->encoded,
                                 .encoded_bytes = former->encoded_bytes,
                                 .notice = {.kind = NOTICE_RESUME}};
    if (token_bucket_take(&state->replies, state->now_ns)) {
        (void)message_send_update(state, &offer, &fields->address);
    }
    return true;
}
