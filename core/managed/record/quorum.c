/* core/managed/record/quorum.c - see quorum.h. */
#include "core/managed/record/quorum.h"

static uint8_t state_of(const uint8_t *states, uint32_t index) {
    return states != NULL ? states[index] : (uint8_t)OWNER_SERVING;
}

static int spare_votes(const struct topology_record *record, const uint8_t *states,
                       const struct owner_list *owners) {
    int votes = 0;
    for (uint32_t i = 0; i < owners->count; i++) {
        const uint32_t index = owners->indexes[i];
        votes += quorum_has_vote(&record->members[index], state_of(states, index));
    }
    return votes - (int)quorum_majority(owners->count);
}

static void find_primary(const struct topology_record *record, const uint8_t *states,
                         const struct owner_list *owners, struct range_service *service) {
    for (uint32_t i = 0; i < owners->count; i++) {
        const uint32_t index = owners->indexes[i];
        if (quorum_can_lead(&record->members[index], state_of(states, index))) {
            service->candidates |= 1u << i;
        }
    }
    uint64_t token;
    const uint32_t place =
        topology_record_primary_among(record, owners->indexes, owners->count, &token);
    service->primary = place == HENGE_NO_SLOT ? (uint32_t)HENGE_NO_SLOT : owners->indexes[place];
    service->is_served =
        service->has_quorum && place != HENGE_NO_SLOT && (service->candidates >> place & 1) != 0;
}

static void find_sources(const struct topology_record *record, const uint8_t *states,
                         const struct owner_list *owners, struct range_service *service) {
    uint32_t count = 0, answering = 0;
    for (uint32_t i = 0; i < owners->count; i++) {
        const struct topology_member *member = &record->members[owners->indexes[i]];
        if (member->disk == TOPOLOGY_DISK_INTACT) {
            service->sources |= 1u << i;
            count++;
            answering += state_of(states, owners->indexes[i]) != OWNER_ABSENT;
        }
    }
    service->sources_needed = quorum_overlap(owners->count);
    /* An operator has accepted the loss of the writes that the remaining sources lack. */
    if (count < service->sources_needed &&
        topology_record_accepts_loss(record, owners->indexes, owners->count)) {
        service->sources_needed = count;
    }
    if (answering < service->sources_needed) {
        service->loss = answering == 0 ? LOSS_ALL_DATA : LOSS_LATEST_WRITES;
    }
}

struct range_service quorum_evaluate(const struct topology_record *record, const uint8_t *states,
                                     const struct owner_list owners[2]) {
    const int current = spare_votes(record, states, &owners[HENGE_RING_CURRENT]);
    const int next = spare_votes(record, states, &owners[HENGE_RING_NEXT]);
    struct range_service service = {
        .spare_votes = {[HENGE_RING_CURRENT] = current, [HENGE_RING_NEXT] = next},
        .has_quorum = current >= 0 && next >= 0};
    find_primary(record, states, &owners[HENGE_RING_CURRENT], &service);
    find_sources(record, states, &owners[HENGE_RING_CURRENT], &service);
    return service;
}
