/* core/node/views/live_status.c - see live_status.h. */
#include "core/node/views/live_status.h"
#include "base/prefetch.h"
#include "core/node/rings/ring_cache.h"
#include "ring/ring.h"

/* The values above SHARED_SLOTS_MAX are always down: see struct endpoint_lookup. */
enum { UP_BYTES = HENGE_NO_SLOT + 1 };

static size_t parts_bytes(uint32_t slots) {
    return (slots + LIVE_STATUS_PART_SLOTS - 1) / LIVE_STATUS_PART_SLOTS *
           sizeof(struct live_status_part *);
}

static size_t contacts_index(uint32_t slot) {
    return slot % LIVE_STATUS_PART_SLOTS / LIVE_STATUS_CONTACT_SLOTS;
}

/* The part may be NULL. Acquire: pairs with the release in contacts_hold. */
static struct live_contacts *contacts_of(const struct live_status_part *part, uint32_t slot) {
    return part != NULL
               ? atomic_load_explicit(&part->contacts[contacts_index(slot)], memory_order_acquire)
               : NULL;
}

bool live_status_init(struct live_status *live_status, struct memory *memory, uint32_t slots) {
    *live_status = (struct live_status){.memory = memory, .slots = slots};
    live_status->parts = memory_alloc_zeroed(memory, parts_bytes(slots), HENGE_MEMORY_MEMBER);
    return live_status->parts != NULL;
}

void live_status_deinit(struct live_status *live_status, struct memory *memory) {
    for (uint32_t slot = 0; live_status->parts != NULL && slot < live_status->slots;
         slot += LIVE_STATUS_PART_SLOTS) {
        struct live_status_part *part = atomic_load_explicit(
            &live_status->parts[slot / LIVE_STATUS_PART_SLOTS], memory_order_relaxed);
        for (uint32_t i = 0; part != NULL && i < LIVE_STATUS_PART_SLOTS;
             i += LIVE_STATUS_CONTACT_SLOTS) {
            memory_release(memory, contacts_of(part, i), sizeof(struct live_contacts),
                           HENGE_MEMORY_MEMBER);
        }
        memory_release(memory, part, sizeof(*part), HENGE_MEMORY_MEMBER);
    }
    memory_release(memory, (void *)live_status->parts, parts_bytes(live_status->slots),
                   HENGE_MEMORY_MEMBER);
    memory_release(memory, (void *)live_status->up, UP_BYTES, HENGE_MEMORY_MEMBER);
    *live_status = (struct live_status){0};
}

bool live_status_open(struct live_status *live_status, struct memory *memory) {
    if (live_status->up == NULL) {
        live_status->up = memory_alloc_zeroed(memory, UP_BYTES, HENGE_MEMORY_MEMBER);
    }
    return live_status->up != NULL;
}

/* Acquire: pairs with the release in live_status_hold, so that a reader sees the chunk zeroed. */
static struct live_status_part *part_of(const struct live_status *live_status, uint32_t slot) {
    return slot < live_status->slots
               ? atomic_load_explicit(&live_status->parts[slot / LIVE_STATUS_PART_SLOTS],
                                      memory_order_acquire)
               : NULL;
}

bool live_status_hold(struct live_status *live_status, struct memory *memory, uint32_t slot) {
    if (part_of(live_status, slot) != NULL) {
        return true;
    }
    struct live_status_part *part = memory_alloc_zeroed(memory, sizeof(*part), HENGE_MEMORY_MEMBER);
    if (part != NULL) {
        atomic_store_explicit(&live_status->parts[slot / LIVE_STATUS_PART_SLOTS], part,
                              memory_order_release);
    }
    return part != NULL;
}

void live_status_set(struct live_status *live_status, uint32_t slot, uint8_t status,
                     uint64_t generation, uint32_t version) {
    struct live_status_part *part = part_of(live_status, slot);
    if (part != NULL) {
        uint64_t state = generation << 40 | (uint64_t)version << 8 | status;
        _Atomic uint64_t *word = &part->state[slot % LIVE_STATUS_PART_SLOTS];
        if (atomic_load_explicit(word, memory_order_relaxed) != (state | LIVE_STATUS_FIRM)) {
            atomic_store_explicit(word, state, memory_order_relaxed);
        }
    }
}

void live_status_set_firm(struct live_status *live_status, uint32_t slot) {
    struct live_status_part *part = part_of(live_status, slot);
    if (part != NULL) {
        atomic_fetch_or_explicit(&part->state[slot % LIVE_STATUS_PART_SLOTS], LIVE_STATUS_FIRM,
                                 memory_order_relaxed);
    }
}

void live_status_up_set(struct live_status *live_status, uint32_t number, enum slot_state state) {
    if (live_status->up != NULL && number < SHARED_SLOTS_MAX) {
        ring_slot_set_state(live_status->up, number, state);
    }
}

/* Returns NULL if the slot has no storage, or if out of memory. */
static struct live_contacts *contacts_hold(struct live_status *live_status, uint32_t slot) {
    struct live_status_part *part = part_of(live_status, slot);
    struct live_contacts *contacts = contacts_of(part, slot);
    if (part != NULL && contacts == NULL) {
        contacts = memory_alloc_zeroed(live_status->memory, sizeof(*contacts), HENGE_MEMORY_MEMBER);
        atomic_store_explicit(&part->contacts[contacts_index(slot)], contacts,
                              memory_order_release);
    }
    return contacts;
}

void live_status_contact(struct live_status *live_status, uint32_t slot, uint64_t now_ns,
                         uint32_t rtt_us) {
    struct live_contacts *contacts = contacts_hold(live_status, slot);
    const uint32_t at = slot % LIVE_STATUS_CONTACT_SLOTS;
    if (contacts == NULL) {
        return;
    }
    atomic_store_explicit(&contacts->last_seen_ns[at], now_ns, memory_order_relaxed);
    if (rtt_us != 0) {
        atomic_store_explicit(&contacts->rtt_us[at], rtt_us, memory_order_relaxed);
    }
}

void live_status_contact_prefetch(const struct live_status *live_status, uint32_t slot,
                                  bool is_second_stage) {
    const struct live_status_part *part = is_second_stage ? part_of(live_status, slot) : NULL;
    if (part != NULL) {
        prefetch_bytes((const void *)&part->contacts[contacts_index(slot)], 1);
    } else if (slot < live_status->slots) {
        prefetch_bytes((const void *)&live_status->parts[slot / LIVE_STATUS_PART_SLOTS], 1);
    }
}

void live_status_contact_reset(struct live_status *live_status, uint32_t slot) {
    struct live_contacts *contacts = contacts_of(part_of(live_status, slot), slot);
    const uint32_t at = slot % LIVE_STATUS_CONTACT_SLOTS;
    if (contacts != NULL) {
        atomic_store_explicit(&contacts->last_seen_ns[at], 0, memory_order_relaxed);
        atomic_store_explicit(&contacts->rtt_us[at], 0, memory_order_relaxed);
    }
}

struct live_status_entry live_status_read(const struct live_status *live_status, uint32_t slot) {
    const struct live_status_part *part = part_of(live_status, slot);
    if (part == NULL) {
        return (struct live_status_entry){0};
    }
    struct live_status_entry entry = {
        .state = atomic_load_explicit(&part->state[slot % LIVE_STATUS_PART_SLOTS],
                                      memory_order_relaxed)};
    const struct live_contacts *contacts = contacts_of(part, slot);
    const uint32_t at = slot % LIVE_STATUS_CONTACT_SLOTS;
    if (contacts != NULL) {
        entry.last_seen_ns =
            atomic_load_explicit(&contacts->last_seen_ns[at], memory_order_relaxed);
        entry.rtt_us = atomic_load_explicit(&contacts->rtt_us[at], memory_order_relaxed);
    }
    return entry;
}
