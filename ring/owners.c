/* ring/owners.c - the per-slot tables: the member that owns a slot's points, and its zone.
 *
 * A ring does not store zone names. Instead, a zone is numbered by its lowest slot. Only equality
 * matters, so nothing that other nodes see depends on these numbers. */
#include "ring/ring_internal.h"
#include "base/hash.h"
#include "base/map.h"
#include <string.h>

bool member_name_fits(const char *name) {
    size_t length = strnlen(name, HENGE_NAME_BYTES);
    return length > 0 && length < HENGE_NAME_BYTES;
}

enum henge_status members_measure(const struct ring_member *all, size_t count,
                                  struct ring_members *members_out) {
    struct ring_members members = {.all = all, .count = count};
    if (count > SLOTS_MAX) {
        return HENGE_INVALID;
    }
    for (size_t i = 0; i < count; i++) {
        if (all[i].slot >= SLOTS_MAX) {
            return HENGE_INVALID;
        }
        if (all[i].slot >= members.slots_count) {
            members.slots_count = (size_t)all[i].slot + 1;
        }
        members.points_count += member_points(&all[i]);
        if (members.points_count > RING_POINTS_MAX) {
            return HENGE_INVALID;
        }
    }
    *members_out = members;
    return HENGE_OK;
}

enum henge_status members_index(struct ring_members *members) {
    static_assert(NO_MEMBER == 0xffff, "can be written with memset");
    memset(members->index_of_slot, 0xff, members->slots_count * sizeof(*members->index_of_slot));
    for (size_t i = 0; i < members->count; i++) {
        uint16_t *index = &members->index_of_slot[members->all[i].slot];
        if (*index != NO_MEMBER) {
            return HENGE_INVALID;
        }
        *index = (uint16_t)i;
    }
    return HENGE_OK;
}

static void owner_set(struct henge_ring *ring, size_t slot, const struct ring_member *member) {
    ring->hashes[slot] = owner_hash(member);
    memcpy(ring_name(ring, (uint32_t)slot), member->name, strlen(member->name));
    ring->members_count++;
}

/* Assigns a slot its zone number. Slots are visited in ascending order, so the first in a zone is
 * the lowest. `first_slots` maps the hash of a zone's name to that slot. */
static bool zone_set(struct henge_ring *ring, struct map *first_slots,
                     const struct ring_members *members, const struct ring_member *member) {
    /* On a hash collision, the later name takes the next free key. */
    for (uint64_t key = hash64_text(member->zone);; key++) {
        const uint32_t *first = map_find(first_slots, key);
        if (first == NULL) {
            ring->zone_of_slot[member->slot] = member->slot;
            ring->zones_count++;
            return map_set(first_slots, key, member->slot);
        }
        if (strcmp(owner_of_slot(members, *first)->zone, member->zone) == 0) {
            ring->zone_of_slot[member->slot] = (uint16_t)*first;
            return true;
        }
    }
}

enum henge_status owners_fill(struct memory *memory, struct henge_ring *ring,
                              const struct ring_members *members) {
    struct map first_slots;
    if (!map_init(&first_slots, memory, 16, HENGE_MEMORY_RING)) {
        return HENGE_NO_MEMORY;
    }
    bool has_memory = true;
    for (size_t slot = 0; slot < members->slots_count && has_memory; slot++) {
        const struct ring_member *member = owner_of_slot(members, slot);
        if (member != NULL) {
            owner_set(ring, slot, member);
            has_memory = zone_set(ring, &first_slots, members, member);
        }
    }
    map_deinit(&first_slots);
    return has_memory ? HENGE_OK : HENGE_NO_MEMORY;
}

static bool is_in_zone(const struct henge_ring *ring, size_t slot, uint16_t zone) {
    return ring->hashes[slot] != 0 && ring->zone_of_slot[slot] == zone;
}

/* Returns the name of a zone, or NULL if no unchanged member is in it. */
static const char *zone_name(const struct henge_ring *ring, const struct ring_members *members,
                             const uint8_t *change_of_slot, uint16_t zone) {
    for (size_t slot = zone; slot < members->slots_count; slot++) {
        if (change_of_slot[slot] == SLOT_UNCHANGED && is_in_zone(ring, slot, zone)) {
            return owner_of_slot(members, slot)->zone;
        }
    }
    return NULL;
}

/* True if the slot's member keeps its name and zone. If no unchanged member supplies the name of
 * the old zone, the zone counts as changed, which costs a little time but is always safe. */
static bool keeps_name_and_zone(const struct henge_ring *ring, const struct ring_members *members,
                                const uint8_t *change_of_slot, uint16_t slot) {
    const struct ring_member *member = owner_of_slot(members, slot);
    if (member == NULL || strcmp(member->name, ring_name(ring, slot)) != 0) {
        return false;
    }
    const char *zone = zone_name(ring, members, change_of_slot, ring->zone_of_slot[slot]);
    return zone != NULL && strcmp(zone, member->zone) == 0;
}

/* Renumbers a zone, none of whose members has a slot below `first`. */
static void zone_renumber(struct henge_ring *ring, const struct ring_members *members,
                          uint16_t zone, size_t first, uint16_t number) {
    for (size_t slot = first; slot < members->slots_count; slot++) {
        if (is_in_zone(ring, slot, zone)) {
            ring->zone_of_slot[slot] = number;
        }
    }
}

static void owner_remove(struct henge_ring *ring, const struct ring_members *members,
                         uint16_t slot) {
    const uint16_t zone = ring->zone_of_slot[slot];
    ring->hashes[slot] = 0;
    ring->zone_of_slot[slot] = 0;
    memset(ring_name(ring, slot), 0, ring->name_bytes);
    ring->members_count--;
    if (zone != slot) {
        return;
    }
    /* The zone was numbered by this slot, so renumber it by its next member. */
    for (size_t next = (size_t)slot + 1; next < members->slots_count; next++) {
        if (is_in_zone(ring, next, zone)) {
            zone_renumber(ring, members, zone, next, (uint16_t)next);
            return;
        }
    }
    ring->zones_count--;
}

static void owner_add(struct henge_ring *ring, const struct ring_members *members, uint16_t slot,
                      const struct ring_member *member) {
    uint16_t zone = slot;
    bool is_new_zone = true;
    for (size_t first = 0; first < members->slots_count && is_new_zone; first++) {
        if (is_in_zone(ring, first, (uint16_t)first) &&
            strcmp(owner_of_slot(members, first)->zone, member->zone) == 0) {
            is_new_zone = false;
            if (first < slot) {
                zone = (uint16_t)first;
            } else {
                zone_renumber(ring, members, (uint16_t)first, first, slot);
            }
        }
    }
    ring->zones_count += is_new_zone;
    ring->zone_of_slot[slot] = zone;
    owner_set(ring, slot, member);
}

/* All changed owners are removed before any is added, so every owner that remains in the ring is in
 * `members`, which supplies its zone name. */
void owners_update(struct henge_ring *ring, const struct ring_members *members,
                   const uint16_t *changed, size_t changed_count, uint8_t *change_of_slot) {
    for (size_t i = 0; i < changed_count; i++) {
        const uint16_t slot = changed[i];
        if (ring->hashes[slot] != 0 && keeps_name_and_zone(ring, members, change_of_slot, slot)) {
            ring->hashes[slot] = owner_hash(owner_of_slot(members, slot));
            change_of_slot[slot] = SLOT_POINTS_CHANGED;
        }
    }
    for (size_t i = 0; i < changed_count; i++) {
        if (change_of_slot[changed[i]] == SLOT_OWNER_CHANGED && ring->hashes[changed[i]] != 0) {
            owner_remove(ring, members, changed[i]);
        }
    }
    for (size_t i = 0; i < changed_count; i++) {
        const struct ring_member *member = owner_of_slot(members, changed[i]);
        if (change_of_slot[changed[i]] == SLOT_OWNER_CHANGED && member != NULL) {
            owner_add(ring, members, changed[i], member);
        }
    }
}
