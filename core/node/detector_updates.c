/* core/node/detector_updates.c - see detector_updates.h. */
#include "core/node/detector_updates.h"
#include "base/assert.h"

enum { MARK_CHANGED = 1, MARK_NEW = 2, MARK_BITS = 2, MARKS_PER_BYTE = 4 };

#define MARK_MASK 3U

static size_t marks_bytes(const struct detector_updates *updates) {
    return updates->members_max / MARKS_PER_BYTE + 1;
}

bool detector_updates_init(struct detector_updates *updates, struct memory *memory,
                           uint32_t members_max) {
    *updates = (struct detector_updates){.memory = memory, .members_max = members_max};
    updates->marks = memory_alloc_zeroed(memory, marks_bytes(updates), HENGE_MEMORY_MEMBER);
    return updates->marks != NULL;
}

void detector_updates_deinit(struct detector_updates *updates) {
    memory_release(updates->memory, updates->marks, marks_bytes(updates), HENGE_MEMORY_MEMBER);
    memory_release(updates->memory, updates->list, updates->list_capacity * sizeof(*updates->list),
                   HENGE_MEMORY_MEMBER);
}

static uint32_t mark_of(const struct detector_updates *updates, uint32_t slot) {
    uint32_t marks = updates->marks[slot / MARKS_PER_BYTE];
    return marks >> slot % MARKS_PER_BYTE * MARK_BITS & MARK_MASK;
}

static void mark_set(struct detector_updates *updates, uint32_t slot, uint32_t mark) {
    uint32_t shift = slot % MARKS_PER_BYTE * MARK_BITS;
    uint8_t *marks = &updates->marks[slot / MARKS_PER_BYTE];
    *marks = (uint8_t)((*marks & ~(MARK_MASK << shift)) | mark << shift);
}

void detector_updates_peer_changed(struct detector_updates *updates, uint32_t slot,
                                   bool is_new_process) {
    if (slot == 0) {
        return;
    }
    const uint32_t before = mark_of(updates, slot);
    mark_set(updates, slot, before | (is_new_process ? MARK_NEW : MARK_CHANGED));
    if (before != 0) {
        return;
    }
    if (memory_grow_array(updates->memory, &updates->list, &updates->list_capacity, updates->listed,
                          DETECTOR_UPDATES_LISTED, sizeof(*updates->list), HENGE_MEMORY_MEMBER)) {
        updates->list[updates->listed++] = (uint16_t)slot;
    } else {
        updates->unlisted++;
    }
}

void detector_updates_peer_wanted(struct detector_updates *updates, uint32_t slot) {
    ASSERT(slot != 0);
    if (mark_of(updates, slot) == 0) {
        mark_set(updates, slot, MARK_CHANGED);
        updates->unlisted++;
    }
}

static bool flush_peer(struct detector_updates *updates, uint32_t slot,
                       detector_update_sender *send, void *context) {
    const bool is_new = (mark_of(updates, slot) & MARK_NEW) != 0;
    if (!send(context, is_new ? DETECTOR_UPDATE_NEW_PEER : DETECTOR_UPDATE_PEER, slot)) {
        return false;
    }
    mark_set(updates, slot, 0);
    return true;
}

/* Once the list is empty, the remaining marks are the unlisted ones. */
static bool flush_peers(struct detector_updates *updates, detector_update_sender *send,
                        void *context) {
    while (updates->listed > 0) {
        if (!flush_peer(updates, updates->list[updates->listed - 1], send, context)) {
            return false;
        }
        updates->listed--;
    }
    for (uint32_t slot = 1; updates->unlisted > 0; slot++) {
        if (mark_of(updates, slot) == 0) {
            continue;
        }
        if (!flush_peer(updates, slot, send, context)) {
            return false;
        }
        updates->unlisted--;
    }
    return true;
}

bool detector_updates_flush(struct detector_updates *updates, uint64_t fingerprint,
                            detector_update_sender *send, void *context) {
    if (updates->has_generation) {
        if (!send(context, DETECTOR_UPDATE_GENERATION, 0)) {
            return false;
        }
        updates->has_generation = false;
    }
    if (!flush_peers(updates, send, context)) {
        return false;
    }
    if (fingerprint != updates->fingerprint_sent || updates->has_checksums) {
        if (!send(context, DETECTOR_UPDATE_CHECKSUMS, 0)) {
            return false;
        }
        updates->fingerprint_sent = fingerprint;
        updates->has_checksums = false;
    }
    return true;
}

void detector_updates_verify(const struct detector_updates *updates, uint32_t slots) {
    ASSERT(slots <= updates->members_max && updates->listed <= updates->list_capacity);
    for (uint32_t i = 0; i < updates->listed; i++) {
        ASSERT(updates->list[i] < slots && mark_of(updates, updates->list[i]) != 0);
    }
    uint32_t marked = 0;
    for (uint32_t slot = 1; slot < slots; slot++) {
        marked += mark_of(updates, slot) != 0;
    }
    ASSERT(marked == detector_updates_peers_count(updates));
}
