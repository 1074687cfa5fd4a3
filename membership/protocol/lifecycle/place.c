/* place.c - see place.h. */
#include "membership/protocol/lifecycle/place.h"
#include "base/mutant.h"
#include "membership/protocol/lifecycle/resumption.h"
#include "membership/state/record_marks.h"
#include <string.h>

void place_init(struct ring_place *place, const struct node_state *state,
                const struct membership_settings *settings) {
    const struct record_fields *own = settings->self;
    const bool awaits_data = own->ring_state == HENGE_RING_JOINING;
    /* Only its peers know whether a restarted drain still has a place. They keep none for a dead
     * member unless removals are delayed, and a node that has never had a peer cannot ask. */
    const bool must_ask = node_state_delays_removals(state) && settings->former_count > 0;
    *place = (struct ring_place){.wanted = awaits_data ? HENGE_RING_ACTIVE : own->ring_state,
                                 .drains_without_place =
                                     own->ring_state == HENGE_RING_DRAINING && must_ask,
                                 .awaits_data = awaits_data,
                                 .starts_joining = awaits_data,
                                 .is_weightless = own->weight == 0};
}

bool place_may_be_resumed(const struct ring_place *place, const struct node_state *state) {
    return node_state_delays_removals(state) &&
           (place->awaits_data || place->drains_without_place ||
            state->settings.has_token_choices || state->settings.inherits_placement);
}

static bool is_shown_joining(const struct node_state *state) {
    return member_own(state)->record->ring_state == HENGE_RING_JOINING;
}

/* With the storage policy, a node that may hold data keeps its tokens, even if it joins later. */
static void note_data(struct ring_place *place, const struct node_state *state) {
    place->has_chosen_tokens |= place->starts_joining && node_state_keeps_dead_owners(state);
}

void place_want(struct ring_place *place, const struct node_state *state, uint8_t wanted) {
    /* Cancelling a drain gains no place either, if the data can be fetched first. Otherwise, the
     * command is the owner's word that the data is there. */
    place->awaits_data =
        wanted == HENGE_RING_ACTIVE && place->drains_without_place && place->can_refill;
    place->drains_without_place = wanted == HENGE_RING_DRAINING && !state->owners->is_placed &&
                                  (place->drains_without_place || is_shown_joining(state));
    note_data(place, state);
    /* A node enters the current ring only with its final tokens. */
    place->is_choosing_tokens &= wanted == HENGE_RING_ACTIVE;
    place->starts_joining = place->is_forced = false;
    place->hands_off &= wanted != HENGE_RING_JOINING;
    place->wanted = wanted;
}

static bool is_in_ring(const struct ring_place *place, const struct node_state *state) {
    return !is_shown_joining(state) && !place->awaits_data && !place->drains_without_place;
}

void place_follow_weight(struct ring_place *place, const struct node_state *state,
                         const struct record_fields *fields) {
    if (fields->weight > 0) {
        place->last_weight = fields->weight;
        place->last_vnodes = fields->vnodes;
        place->hands_off = false;
    } else if (!place->is_weightless) {
        place->hands_off = place->can_refill && !state->owners->is_placed &&
                           is_in_ring(place, state) && !MUTANT(WEIGHT_DROPS_BEFORE_HANDOFF);
    }
    place->is_weightless = fields->weight == 0;
}

void place_await_data(struct ring_place *place, const struct node_state *state, bool awaits_data) {
    /* The caller may have seen the provisional JOINING record of a node that has since resumed. */
    if (awaits_data && place->has_resumed && !is_shown_joining(state)) {
        return;
    }
    if (!awaits_data) {
        note_data(place, state);
    }
    place->awaits_data = awaits_data;
}

void place_lost(struct ring_place *place, const struct node_state *state) {
    /* An installed ring or a managed topology keeps a member's place, whatever becomes of it. */
    if (state->owners->is_placed) {
        return;
    }
    place->drains_without_place = place->wanted == HENGE_RING_DRAINING;
    place->awaits_data |= place->wanted == HENGE_RING_ACTIVE && place->can_refill;
    place->has_resumed = place->hands_off = false;
}

void place_predecessor_left(struct ring_place *place, const struct node_state *state) {
    /* A drain that has ended does not get its place back. A peer's offer is better evidence. */
    if (place->wanted == HENGE_RING_DRAINING && !place->has_resumed) {
        place_lost(place, state);
    }
}

void place_undo_resumption(struct ring_place *place, const struct node_state *state) {
    if (place->has_resumed && !state->owners->is_placed) {
        place_lost(place, state);
        place->awaits_data |= place->starts_joining; /* its store may not be open yet */
    }
}

static bool is_reduced(const struct record_fields *fields) {
    return (fields->payload_version & MARK_REDUCED) != 0;
}

static bool has_place(const struct record_fields *fields) {
    return fields->ring_state == HENGE_RING_ACTIVE ||
           (fields->ring_state == HENGE_RING_DRAINING && fields->weight > 0);
}

static void inherit_placement(const struct ring_place *place, const struct node_state *state,
                              const struct record_fields *former, struct record_fields *fields) {
    if (state->settings.has_role_rings && (place->claimed_labels & LABEL_ROLE) == 0) {
        fields->role = former->role;
        fields->role_bytes = former->role_bytes;
    }
    if ((place->claimed_labels & LABEL_REGION) == 0) {
        fields->region = former->region;
        fields->region_bytes = former->region_bytes;
    }
    if ((place->claimed_labels & LABEL_ZONE) == 0) {
        fields->zone = former->zone;
        fields->zone_bytes = former->zone_bytes;
    }
    /* A member that was shedding load did not advertise its real number. */
    if (!is_reduced(former)) {
        fields->vnodes = former->vnodes;
    }
}

static bool has_store(const struct record_fields *fields) {
    for (uint16_t i = 0; i < fields->metadata_count; i++) {
        if (fields->metadata[i].key_bytes == strlen(RECORD_STORE_KEY) &&
            memcmp(fields->metadata[i].key, RECORD_STORE_KEY, strlen(RECORD_STORE_KEY)) == 0) {
            return true;
        }
    }
    return false;
}

/* A restart with weight 0 is a drop too. The store may not be open yet, so the predecessor's record
 * has to say whether there is one. */
static void resume_handoff(struct ring_place *place, const struct record_fields *former) {
    const bool awaits_data =
        place->starts_joining || place->can_refill || place->drains_without_place;
    if (place->is_weightless && former->weight > 0 && awaits_data && has_store(former)) {
        place->hands_off = !MUTANT(WEIGHT_DROPS_BEFORE_HANDOFF);
        place->last_weight = former->weight;
        place->last_vnodes = former->vnodes;
    }
}

void place_resume(struct ring_place *place, const struct node_state *state,
                  const struct record_fields *former, struct record_fields *fields) {
    const bool has_tokens = has_place(former) ||
                            (former->ring_state == HENGE_RING_JOINING && former->choices_bytes > 0);
    const bool inherits = state->settings.inherits_placement && has_place(former) &&
                          (former->weight > 0 || is_reduced(former));
    if (inherits) {
        inherit_placement(place, state, former, fields);
    }
    if (inherits || (state->settings.has_token_choices && has_tokens)) {
        fields->choices = former->choices;
        fields->choices_bytes = former->choices_bytes;
        place_tokens_chosen(place);
    }
    if (has_place(former)) {
        resume_handoff(place, former);
        place->awaits_data = place->drains_without_place = false;
        place->has_resumed = true;
    }
}

/* A node that knows other members has been in the cluster before, and has its tokens. */
bool place_must_choose_tokens(struct ring_place *place, const struct node_state *state) {
    if (!state->settings.chooses_tokens_first || place->has_chosen_tokens ||
        state->table.live_count > 0 || place->wanted != HENGE_RING_ACTIVE) {
        return false;
    }
    place->has_chosen_tokens = true;
    place->is_choosing_tokens = true;
    return true;
}

void place_tokens_chosen(struct ring_place *place) {
    place->has_chosen_tokens = true;
    place->is_choosing_tokens = false;
}

static uint8_t ring_state_of(const struct ring_place *place, bool is_held) {
    if (place->hands_off) {
        return HENGE_RING_DRAINING;
    }
    const bool is_joining = is_held || place->is_choosing_tokens || place->awaits_data;
    return is_joining && place->wanted == HENGE_RING_ACTIVE ? HENGE_RING_JOINING : place->wanted;
}

/* A peer offers the predecessor's place to a DRAINING record only if the token choices differ
 * (resumption.h). Without a weight they place no token, so any others will do. */
bool place_hides_choices(const struct ring_place *place, const struct record_fields *fields) {
    return place->drains_without_place && resumption_is_provisional(fields->payload_version);
}

void place_apply(const struct ring_place *place, bool is_held, struct record_fields *fields) {
    static const uint8_t others[] = {1, 2};
    fields->ring_state = ring_state_of(place, is_held);
    if (place->drains_without_place) {
        fields->weight = 0;
    } else if (place->hands_off) {
        fields->weight = place->last_weight;
        fields->vnodes = place->last_vnodes;
    }
    if (place_hides_choices(place, fields)) {
        fields->choices = &others[fields->choices_bytes == 1 && fields->choices[0] == others[0]];
        fields->choices_bytes = 1;
    }
}

static bool is_outdated(const struct ring_place *place, const struct node_state *state,
                        bool is_held) {
    const struct record *own = member_own(state)->record;
    const bool shows_no_weight =
        place->drains_without_place || (place->is_weightless && !place->hands_off);
    return node_state_is_active(state) && (own->ring_state != ring_state_of(place, is_held) ||
                                           (shows_no_weight && own->weight > 0));
}

bool place_step(struct ring_place *place, const struct node_state *state, bool is_held) {
    /* The record decides nothing in such a ring, but an application may copy the weight from it. */
    if (state->owners->is_placed && (place->drains_without_place || place->hands_off)) {
        place->drains_without_place = place->hands_off = false;
        return node_state_is_active(state);
    }
    return is_outdated(place, state, is_held);
}

uint64_t place_deadline(const struct ring_place *place, const struct node_state *state,
                        bool is_held) {
    return is_outdated(place, state, is_held) ? state->now_ns + RETRY_NS : TIME_NEVER;
}
