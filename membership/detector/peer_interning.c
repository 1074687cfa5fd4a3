/* membership/detector/peer_interning.c - see peer_interning.h.
 *
 * The identities with the same name are chained. A chain normally has one entry, two while a change
 * propagates, and rarely more. */
#include "membership/detector/peer_interning.h"

#include "base/assert.h"
#include <string.h>

static const enum henge_memory_tag TAG = HENGE_MEMORY_MEMBER;

struct peer_interning *peer_interning_create(struct memory *memory) {
    struct peer_interning *interning = memory_alloc_zeroed(memory, sizeof(*interning), TAG);
    if (interning == NULL) {
        return NULL;
    }
    interning->count = IDENTITY_NONE + 1;
    if (!names_init(&interning->names, memory, NAME_NONE, TAG)) {
        peer_interning_destroy(interning);
        return NULL;
    }
    return interning;
}

void peer_interning_destroy(struct peer_interning *peer_interning) {
    if (peer_interning == NULL) {
        return;
    }
    struct memory *memory = peer_interning->names.memory;
    memory_release(memory, peer_interning->all,
                   peer_interning->capacity * sizeof(*peer_interning->all), TAG);
    names_deinit(&peer_interning->names);
    memory_release(memory, peer_interning, sizeof(*peer_interning), TAG);
}

static bool is_same(const struct detector_peer *one, const struct detector_peer *other) {
    return one->generation == other->generation && one->version == other->version &&
           one->status == other->status && one->zone == other->zone &&
           one->is_path_tracked == other->is_path_tracked &&
           memcmp(&one->address, &other->address, sizeof(one->address)) == 0;
}

static uint32_t find(struct peer_interning *interning, const struct detector_peer *known) {
    const uint32_t number = names_find(&interning->names, known->name_hash);
    uint32_t index = number != NAME_NONE ? interning->names.all[number].value.index : IDENTITY_NONE;
    while (index != IDENTITY_NONE && !is_same(&interning->all[index].known, known)) {
        index = interning->all[index].next;
    }
    return index;
}

static uint32_t add(struct peer_interning *interning, const struct detector_peer *known) {
    const bool is_reused = interning->free_first != IDENTITY_NONE;
    const uint32_t index = is_reused ? interning->free_first : interning->count;
    if (!memory_grow_array(interning->names.memory, &interning->all, &interning->capacity, index,
                           UINT32_MAX, sizeof(*interning->all), TAG)) {
        return IDENTITY_NONE;
    }
    const uint32_t number = names_hold(&interning->names, known->name_hash);
    if (number == NAME_NONE) {
        return IDENTITY_NONE;
    }
    if (is_reused) {
        interning->free_first = interning->all[index].next;
    } else {
        interning->count++;
    }
    uint32_t *first = &interning->names.all[number].value.index;
    interning->all[index] =
        (struct identity){.known = *known, .name_number = number, .references = 1, .next = *first};
    *first = index;
    return index;
}

uint32_t peer_interning_acquire(struct peer_interning *peer_interning,
                                const struct detector_peer *known) {
    const uint32_t index = find(peer_interning, known);
    if (index == IDENTITY_NONE) {
        return add(peer_interning, known);
    }
    peer_interning->all[index].references++;
    return index;
}

void peer_interning_release(struct peer_interning *peer_interning, uint32_t index) {
    struct identity *identity = &peer_interning->all[index];
    ASSERT(identity->references > 0);
    if (--identity->references > 0) {
        return;
    }
    uint32_t *link = &peer_interning->names.all[identity->name_number].value.index;
    while (*link != index) {
        link = &peer_interning->all[*link].next;
    }
    *link = identity->next;
    names_release(&peer_interning->names, identity->name_number);
    identity->next = peer_interning->free_first;
    peer_interning->free_first = index;
}
