/* membership/departure.c - see departure.h. */
#include "membership/departure.h"
#include "membership/membership.h"
#include "membership/membership_internal.h"

struct departure membership_departure(const struct membership *membership) {
    const struct ring_place *place = &membership->place;
    const bool is_draining = place->wanted == HENGE_RING_DRAINING;
    const bool has_had_weight = !place->is_weightless || place->last_weight > 0;
    return (struct departure){
        .is_draining = is_draining,
        .is_handing_off = place->hands_off && !is_draining,
        .may_shrink_ring = place->is_forced || membership->state.owners->is_placed,
        /* A drain never gives a node keys, so one without a place has nothing to withdraw. */
        .is_revocable =
            (is_draining || place->is_weightless) && has_had_weight && !place->drains_without_place,
        .has_withdrawn = place->has_withdrawn};
}

enum henge_status membership_force_drain(struct membership *membership, uint64_t now_ns) {
    const enum henge_status status =
        membership_set_ring_state(membership, HENGE_RING_DRAINING, now_ns);
    membership->place.is_forced |= status == HENGE_OK;
    return status;
}

void membership_end_handoff(struct membership *membership) {
    membership->place.hands_off = false;
}

enum henge_status membership_withdraw_departure(struct membership *membership, uint64_t now_ns) {
    const struct ring_place place = membership->place;
    const struct load_shedding shedding = membership->load_shedding;
    struct record_fields fields;
    membership->state.now_ns = now_ns;
    membership_own_fields(membership, &fields);
    fields.weight = fields.weight > 0 ? fields.weight : place.last_weight;
    load_shedding_withdraw(&membership->load_shedding);
    if (place.wanted == HENGE_RING_DRAINING) {
        place_want(&membership->place, &membership->state, HENGE_RING_ACTIVE);
    }
    membership->place.has_withdrawn = true;
    const enum henge_status status = own_record_set(membership, &fields);
    if (status != HENGE_OK) {
        membership->place = place;
        membership->load_shedding = shedding;
    }
    return status;
}

void membership_set_lacks_successors(struct membership *membership, bool lacks_successors) {
    membership->load_shedding.lacks_successors = lacks_successors;
}
