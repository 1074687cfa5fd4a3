/* membership/state/tombstones.c - see tombstones.h. */
#include "membership/state/tombstones.h"
#include <string.h>

bool tombstones_init(struct tombstones *tombstones, struct memory *memory, uint32_t max,
                     uint64_t retention_ns) {
    *tombstones = (struct tombstones){.memory = memory,
                                      .max = max,
                                      .oldest = NO_SLOT,
                                      .newest = NO_SLOT,
                                      .free_first = NO_SLOT,
                                      .retention_ns = retention_ns};
    return map_init(&tombstones->by_name, memory, TOMBSTONES_FIRST, HENGE_MEMORY_MEMBER);
}

void tombstones_deinit(struct tombstones *tombstones) {
    memory_release(tombstones->memory, tombstones->entries,
                   tombstones->capacity * sizeof(*tombstones->entries), HENGE_MEMORY_MEMBER);
    map_deinit(&tombstones->by_name);
}

/* All expiry times shift equally, so their order is preserved. */
void tombstones_retain(struct tombstones *tombstones, uint64_t retention_ns) {
    for (uint32_t i = 0; i < tombstones->reached; i++) {
        struct tombstone *entry = &tombstones->entries[i];
        if (entry->is_used) {
            entry->expires_ns = entry->expires_ns - tombstones->retention_ns + retention_ns;
        }
    }
    tombstones->retention_ns = retention_ns;
}

struct tombstone *tombstones_find(const struct tombstones *tombstones, uint64_t name_hash) {
    const uint32_t *index = map_find(&tombstones->by_name, name_hash);
    return index == NULL ? NULL : &tombstones->entries[*index];
}

static void unlink_entry(struct tombstones *tombstones, uint32_t index) {
    struct tombstone *tombstone = &tombstones->entries[index];
    if (tombstone->previous != NO_SLOT) {
        tombstones->entries[tombstone->previous].next = tombstone->next;
    } else {
        tombstones->oldest = tombstone->next;
    }
    if (tombstone->next != NO_SLOT) {
        tombstones->entries[tombstone->next].previous = tombstone->previous;
    } else {
        tombstones->newest = tombstone->previous;
    }
}

static void link_newest(struct tombstones *tombstones, uint32_t index) {
    struct tombstone *tombstone = &tombstones->entries[index];
    tombstone->next = NO_SLOT;
    tombstone->previous = tombstones->newest;
    if (tombstones->newest != NO_SLOT) {
        tombstones->entries[tombstones->newest].next = index;
    } else {
        tombstones->oldest = index;
    }
    tombstones->newest = index;
}

static void remove_entry(struct tombstones *tombstones, uint32_t index) {
    struct tombstone *tombstone = &tombstones->entries[index];
    (void)map_remove(&tombstones->by_name, tombstone->name_hash);
    unlink_entry(tombstones, index);
    *tombstone = (struct tombstone){.next = tombstones->free_first};
    tombstones->free_first = index;
    tombstones->count--;
}

/* The address to keep when the oldest tombstone is dropped. A DEAD member may be found again; a
 * member that has left will not. */
static struct former_peer former_peer(const struct tombstones *tombstones) {
    const struct tombstone *oldest = &tombstones->entries[tombstones->oldest];
    return oldest->liveness.status == HENGE_DEAD
               ? (struct former_peer){oldest->name_hash, oldest->address}
               : (struct former_peer){0};
}

/* Allocates an entry, displacing the oldest tombstone if all are in use. Returns NO_SLOT if the
 * first entry cannot be allocated. */
static uint32_t take(struct tombstones *tombstones, struct former_peer *dropped_out) {
    bool has_space = tombstones->free_first != NO_SLOT ||
                     memory_grow_array(tombstones->memory, &tombstones->entries,
                                       &tombstones->capacity, tombstones->reached, tombstones->max,
                                       sizeof(*tombstones->entries), HENGE_MEMORY_MEMBER);
    if (!has_space && tombstones->oldest != NO_SLOT) {
        *dropped_out = former_peer(tombstones);
        remove_entry(tombstones, tombstones->oldest);
    }
    if (tombstones->free_first != NO_SLOT) {
        uint32_t index = tombstones->free_first;
        tombstones->free_first = tombstones->entries[index].next;
        return index;
    }
    return tombstones->reached < tombstones->capacity ? tombstones->reached++ : NO_SLOT;
}

void tombstones_put(struct tombstones *tombstones, uint64_t name_hash,
                    const struct liveness *liveness, const struct henge_address *address,
                    bool is_second_hand, uint64_t now_ns, struct former_peer *dropped_out) {
    static const struct henge_address none;
    *dropped_out = (struct former_peer){0};
    const uint32_t *known = map_find(&tombstones->by_name, name_hash);
    uint32_t index;
    struct proof proof = {.kind = PROOF_NONE};
    if (known != NULL) {
        index = *known;
        unlink_entry(tombstones, index);
        if (tombstones->entries[index].liveness.generation == liveness->generation) {
            proof = tombstones->entries[index].proof;
        }
        if (address == NULL || address->family == 0) {
            address = &tombstones->entries[index].address; /* the last known address */
        }
    } else {
        index = take(tombstones, dropped_out);
        if (index == NO_SLOT) {
            return;
        }
        if (!map_set(&tombstones->by_name, name_hash, index)) {
            tombstones->entries[index].next = tombstones->free_first;
            tombstones->free_first = index;
            return;
        }
        tombstones->count++;
    }
    struct tombstone tombstone = {.name_hash = name_hash,
                                  .expires_ns = now_ns + tombstones->retention_ns,
                                  .liveness = *liveness,
                                  .proof = proof,
                                  .address = address == NULL ? none : *address,
                                  .is_used = 1,
                                  .is_second_hand = is_second_hand};
    tombstones->entries[index] = tombstone;
    link_newest(tombstones, index);
}

void tombstones_prove(struct tombstones *tombstones, uint64_t name_hash,
                      const struct proof *proof) {
    struct tombstone *tombstone = tombstones_find(tombstones, name_hash);
    if (tombstone != NULL) {
        tombstone->proof = *proof;
    }
}

uint64_t tombstone_kept_ns(const struct tombstones *tombstones, const struct tombstone *tombstone,
                           uint64_t now_ns) {
    return now_ns - (tombstone->expires_ns - tombstones->retention_ns);
}

uint64_t tombstone_age_ns(const struct tombstones *tombstones, const struct tombstone *tombstone,
                          uint64_t now_ns) {
    return tombstone->age_ms * NS_PER_MS + tombstone_kept_ns(tombstones, tombstone, now_ns);
}

void tombstones_date(struct tombstones *tombstones, uint64_t name_hash, uint32_t age_ms) {
    struct tombstone *tombstone = tombstones_find(tombstones, name_hash);
    if (tombstone != NULL) {
        tombstone->age_ms = age_ms;
    }
}

struct update tombstone_update(const struct tombstone *tombstone) {
    struct update update = {.name_hash = tombstone->name_hash, .liveness = tombstone->liveness};
    if (tombstone->liveness.status == HENGE_LEFT) {
        update.proof = tombstone->proof;
    }
    return update;
}

void tombstones_remove(struct tombstones *tombstones, uint64_t name_hash) {
    const uint32_t *index = map_find(&tombstones->by_name, name_hash);
    if (index != NULL) {
        remove_entry(tombstones, *index);
    }
}

uint64_t tombstones_deadline(const struct tombstones *tombstones) {
    return tombstones->oldest == NO_SLOT ? TIME_NEVER
                                         : tombstones->entries[tombstones->oldest].expires_ns;
}

bool tombstones_expire(struct tombstones *tombstones, uint64_t now_ns,
                       struct former_peer *dropped_out) {
    if (tombstones_deadline(tombstones) > now_ns) {
        return false;
    }
    *dropped_out = former_peer(tombstones);
    remove_entry(tombstones, tombstones->oldest);
    return true;
}
