/* ring/change.c - updates a ring's members incrementally, without a rebuild.
 *
 * A ring stores a hash of each owner (owner_hash), so it can be compared directly with the desired
 * members and needs no change log:
 *
 *     compare       find the slots that differ
 *     find points   those to remove, by scanning for these slots; those to add, from the tokens
 *     owners.c      update the names, zones and hashes of these slots
 *     points.c      remove and insert
 *     cells.c       refill the cells that lost or gained a point, and affected ones before them
 *
 * Invariant: all allocations, and the check for HENGE_FULL, precede the first write. */
#include "base/min_max.h"
#include "ring/ring_internal.h"
#include <string.h>

/* Up to 8 slots plus an eighth of the members may differ. Beyond that, a rebuild is about as
 * fast. */
enum { CHANGED_MIN = 8, CHANGED_PART = 8 };

struct change {
    struct memory *memory;
    struct henge_ring *ring;
    struct ring_members members; /* the desired ones; slots_count covers both rings */
    uint64_t hash_sum;           /* of all members, for the fingerprint */

    /* Per-slot arrays, in one block that starts with members.index_of_slot. */
    size_t by_slot_bytes;
    uint16_t *changed; /* the slots that differ */
    size_t changed_count;
    uint8_t *change_of_slot; /* enum slot_change */
    size_t kept_count;       /* points of unchanged owners */

    /* Point arrays, in one block that starts with `added`. */
    size_t points_bytes;
    uint64_t *added;
    size_t added_count;
    uint64_t *scratch; /* one word per added point */
    uint64_t *marks;   /* one bit per cell, set if it must be refilled */
    uint32_t *removed; /* indexes, ascending */
    size_t removed_count;
};

static size_t changed_max(const struct henge_ring *ring) {
    return CHANGED_MIN + ring->members_count / CHANGED_PART;
}

size_t ring_difference(const struct henge_ring *ring, const struct ring_member *members,
                       size_t count) {
    size_t owners = 0, same = 0;
    for (size_t i = 0; i < count; i++) {
        if (member_points(&members[i]) > 0) {
            const uint32_t slot = members[i].slot;
            owners++;
            same += slot < ring->slots_count && ring->hashes[slot] == owner_hash(&members[i]);
        }
    }
    return max_of(owners, ring->members_count) - same;
}

static enum henge_status index_by_slot(struct change *change) {
    const size_t slots = change->members.slots_count;
    change->by_slot_bytes = slots * (2 * sizeof(uint16_t) + sizeof(uint8_t));
    change->members.index_of_slot =
        memory_alloc_zeroed(change->memory, change->by_slot_bytes, HENGE_MEMORY_RING);
    if (change->members.index_of_slot == NULL) {
        return HENGE_NO_MEMORY;
    }
    change->changed = change->members.index_of_slot + slots;
    change->change_of_slot = (uint8_t *)(change->changed + slots);
    return members_index(&change->members);
}

/* Lists the slots that differ. Returns HENGE_FULL if there are too many, or if a name does not
 * fit. */
static enum henge_status compare(struct change *change) {
    for (size_t slot = 0; slot < change->members.slots_count; slot++) {
        const uint16_t index = change->members.index_of_slot[slot];
        const uint64_t old = change->ring->hashes[slot];
        uint64_t new = 0;
        if (index != NO_MEMBER) {
            const struct ring_member *member = &change->members.all[index];
            const uint32_t points = member_points(member);
            const uint64_t hash = member_hash(member);
            change->hash_sum += hash;
            new = points > 0 ? hash | OWNER_HASH_BIT : 0;
            if (new == old && points > 0) {
                change->kept_count += points;
            } else if (!member_name_fits(member->name)) {
                return HENGE_INVALID;
            } else if (strlen(member->name) >= change->ring->name_bytes) {
                return HENGE_FULL;
            }
        }
        if (new != old) {
            change->changed[change->changed_count++] = (uint16_t)slot;
            change->change_of_slot[slot] = SLOT_OWNER_CHANGED;
        }
    }
    return change->changed_count > changed_max(change->ring) ? HENGE_FULL : HENGE_OK;
}

static enum henge_status allocate_points(struct change *change) {
    const size_t marks = change->ring->cells_count / 64 + 1;
    change->removed_count = change->ring->points_count - change->kept_count;
    change->added_count = change->members.points_count - change->kept_count;
    change->points_bytes = (2 * change->added_count + marks) * sizeof(uint64_t) +
                           change->removed_count * sizeof(uint32_t);
    change->added = memory_alloc(change->memory, change->points_bytes, HENGE_MEMORY_RING);
    if (change->added == NULL) {
        return HENGE_NO_MEMORY;
    }
    change->scratch = change->added + change->added_count;
    change->marks = change->scratch + change->added_count;
    change->removed = (uint32_t *)(void *)(change->marks + marks);
    memset(change->marks, 0, marks * sizeof(*change->marks));
    return HENGE_OK;
}

static void find_removed(struct change *change) {
    uint64_t slots[POINTS_FIND_SLOTS];
    size_t slots_count = 0;
    for (size_t i = 0; i < change->changed_count; i++) {
        if (change->ring->hashes[change->changed[i]] != 0) {
            slots[slots_count % POINTS_FIND_SLOTS] = change->changed[i];
            slots_count++;
        }
    }
    points_find(change->ring, change->change_of_slot, slots, slots_count, change->removed,
                change->removed_count);
}

static void find_added(struct change *change, const struct ring_parameters *parameters) {
    uint64_t *next = change->added;
    for (size_t i = 0; i < change->changed_count; i++) {
        const struct ring_member *member = owner_of_slot(&change->members, change->changed[i]);
        if (member != NULL) {
            member_points_fill(parameters, member, next);
            next += member_points(member);
        }
    }
    points_sort(change->added, change->scratch, change->added_count);
}

/* Skips the points that would be removed and added again. If a member only changes its weight, most
 * of its points stay. Both lists are sorted, so one pass is enough. */
static void keep_common(struct change *change) {
    size_t removed = 0, removed_left = 0;
    size_t added = 0, added_left = 0;
    while (removed < change->removed_count && added < change->added_count) {
        const uint64_t old = change->ring->points[change->removed[removed]];
        const uint64_t new = change->added[added];
        if (old == new && change->change_of_slot[point_slot(old)] == SLOT_POINTS_CHANGED) {
            removed++;
            added++;
        } else if (old < new) {
            change->removed[removed_left++] = change->removed[removed++];
        } else {
            change->added[added_left++] = change->added[added++];
        }
    }
    while (removed < change->removed_count) {
        change->removed[removed_left++] = change->removed[removed++];
    }
    while (added < change->added_count) {
        change->added[added_left++] = change->added[added++];
    }
    change->removed_count = removed_left;
    change->added_count = added_left;
}

static enum henge_status execute(struct change *change, const struct ring_parameters *parameters) {
    struct henge_ring *ring = change->ring;
    find_removed(change);
    find_added(change, parameters);
    owners_update(ring, &change->members, change->changed, change->changed_count,
                  change->change_of_slot);
    keep_common(change);
    if (!points_order_ties(ring, change->added, change->added_count)) {
        return HENGE_INVALID;
    }
    points_remove(ring, change->removed, change->removed_count, change->marks);
    if (!points_insert(ring, change->added, change->added_count,
                       (uint32_t *)(void *)change->scratch, change->marks)) {
        return HENGE_INVALID;
    }
    cells_refill(ring, change->marks, change->change_of_slot);
    return HENGE_OK;
}

/* Everything that precedes the first write. */
static enum henge_status prepare(struct change *change) {
    change->members.slots_count = max_of(change->members.slots_count, change->ring->slots_count);
    enum henge_status status = index_by_slot(change);
    if (status == HENGE_OK) {
        status = compare(change);
    }
    return status == HENGE_OK ? allocate_points(change) : status;
}

/* True if a ring of these members would have the same number and kind of cells. */
static bool has_same_cells(const struct henge_ring *ring, const struct ring_parameters *parameters,
                           const struct ring_members *members) {
    return ring->partitions == 0 && parameters->partitions == NULL &&
           ring->is_compact == parameters->is_compact &&
           cells_count_for(members->points_count, ring->is_compact) == ring->cells_count &&
           is_narrow_for(members->slots_count, members->points_count) == ring_is_narrow(ring);
}

static bool has_capacity(const struct henge_ring *ring, const struct ring_parameters *parameters,
                         const struct ring_members *members) {
    return members->slots_count <= ring->slots_capacity &&
           members->points_count <= ring->points_capacity &&
           has_same_cells(ring, parameters, members);
}

enum henge_status ring_apply(struct memory *memory, struct henge_ring *ring,
                             const struct ring_parameters *parameters,
                             const struct ring_member *members, size_t count) {
    struct change change = {.memory = memory, .ring = ring};
    if (members_measure(members, count, &change.members) != HENGE_OK) {
        return HENGE_INVALID;
    }
    if (!has_capacity(ring, parameters, &change.members)) {
        return HENGE_FULL;
    }
    const size_t slots_count = change.members.slots_count;
    enum henge_status status = prepare(&change);
    if (status == HENGE_OK) {
        status = execute(&change, parameters);
    }
    memory_release(memory, change.added, change.points_bytes, HENGE_MEMORY_RING);
    memory_release(memory, change.members.index_of_slot, change.by_slot_bytes, HENGE_MEMORY_RING);
    if (status == HENGE_OK) {
        ring->slots_count = (uint32_t)slots_count;
        ring->fingerprint = ring_fingerprint_of_sum(parameters, change.hash_sum, count);
        ring_adopt_parameters(ring, parameters);
    }
    return status;
}

/* Copies a ring, with enough capacity for `members` as well. */
static struct henge_ring *copy(struct memory *memory, const struct henge_ring *old,
                               const struct ring_members *members) {
    const size_t slots = old->slots_count;
    const size_t cells = old->cells_count;
    struct henge_ring *ring = ring_allocate(memory, max_of(slots, members->slots_count),
                                            max_of(old->points_count, members->points_count),
                                            old->name_bytes, old->is_compact);
    if (ring != NULL) {
        memcpy(ring->cells, old->cells, cells * sizeof(*old->cells));
        memcpy(ring->replicas, old->replicas, cells * sizeof(*old->replicas));
        memcpy(ring->points, old->points, old->points_count * sizeof(*old->points));
        memcpy(ring->starts, old->starts, (cells + 1) * sizeof(*old->starts));
        memcpy(ring->hashes, old->hashes, slots * sizeof(*old->hashes));
        memcpy(ring->zone_of_slot, old->zone_of_slot, slots * sizeof(*old->zone_of_slot));
        memcpy(ring->names, old->names, slots * old->name_bytes);
        ring->points_count = old->points_count;
        ring->slots_count = old->slots_count;
        ring->members_count = old->members_count;
        ring->zones_count = old->zones_count;
    }
    return ring;
}

enum henge_status ring_copy_changed(struct memory *memory, const struct henge_ring *old,
                                    const struct ring_parameters *parameters,
                                    const struct ring_member *all, size_t count,
                                    struct henge_ring **ring_out) {
    struct ring_members members;
    if (members_measure(all, count, &members) != HENGE_OK) {
        return HENGE_INVALID;
    }
    if (!has_same_cells(old, parameters, &members) ||
        ring_difference(old, all, count) > changed_max(old)) {
        return ring_build(memory, parameters, all, count, ring_out);
    }
    struct henge_ring *ring = copy(memory, old, &members);
    if (ring == NULL) {
        return HENGE_NO_MEMORY;
    }
    const enum henge_status status = ring_apply(memory, ring, parameters, all, count);
    if (status == HENGE_OK) {
        *ring_out = ring;
        return HENGE_OK;
    }
    ring_destroy(memory, ring);
    return status == HENGE_FULL ? ring_build(memory, parameters, all, count, ring_out) : status;
}
