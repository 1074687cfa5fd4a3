/* core/node/rings/installed_members.c - see installed_members.h. */
#include "core/node/rings/installed_members.h"
#include "base/hash.h"
#include "core/managed/record/topology_record.h"
#include "ring/member_list.h"
#include <stdlib.h>
#include <string.h>

static void members_free(struct ring_cache *cache, struct ring_member *members, uint32_t count) {
    memory_release(cache->memory, members, count * sizeof(*members), HENGE_MEMORY_RING);
}

static void slots_release(struct ring_cache *cache, const struct ring_member *members,
                          uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        names_release(&cache->slots, members[i].slot);
    }
}

/* Returns false if out of slots or memory. */
static bool slots_hold(struct ring_cache *cache, struct ring_member *members, uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t slot = names_hold(&cache->slots, hash64_text(members[i].name));
        if (slot == NAME_NONE) {
            slots_release(cache, members, i);
            return false;
        }
        members[i].slot = (uint16_t)slot;
    }
    return true;
}

enum henge_status installed_members_create(struct ring_cache *cache, struct installed_ring *ring,
                                           struct installed_members **installed_out) {
    struct ring_member *members = NULL;
    uint32_t count = 0;
    const enum henge_status status =
        member_list_read(cache->memory, ring->bytes, ring->size, &members, &count);
    if (status != HENGE_OK) {
        return status;
    }
    struct installed_members *installed =
        count > 0 ? memory_alloc(cache->memory, sizeof(*installed), HENGE_MEMORY_RING) : NULL;
    const bool is_held = installed != NULL && slots_hold(cache, members, count);
    if (!is_held) {
        members_free(cache, members, count);
        memory_release(cache->memory, installed, sizeof(*installed), HENGE_MEMORY_RING);
        *installed_out = NULL;
        return count == 0 ? HENGE_OK : HENGE_NO_MEMORY;
    }
    *installed = (struct installed_members){.ring = installed_ring_retain(ring),
                                            .version = ring->id.version,
                                            .references = 1,
                                            .count = count,
                                            .members = members};
    *installed_out = installed;
    return HENGE_OK;
}

void installed_members_free(struct ring_cache *cache, struct installed_members *installed) {
    members_free(cache, installed->members, installed->count);
    memory_release(cache->memory, installed->next_weights,
                   installed->count * sizeof(*installed->next_weights), HENGE_MEMORY_RING);
    topology_partitions_release(cache->memory, &installed->partitions[HENGE_RING_CURRENT]);
    topology_partitions_release(cache->memory, &installed->partitions[HENGE_RING_NEXT]);
    installed_ring_release(cache->memory, installed->ring);
    topology_blob_release(installed->blob);
    memory_release(cache->memory, installed, sizeof(*installed), HENGE_MEMORY_RING);
}

void installed_members_release(struct ring_cache *cache, struct installed_members *installed) {
    if (installed == NULL || --installed->references > 0) {
        return;
    }
    slots_release(cache, installed->members, installed->count);
    installed_members_free(cache, installed);
}

static int compare_name(const void *name, const void *member) {
    return strcmp(name, ((const struct ring_member *)member)->name);
}

bool installed_members_has_owner(const struct installed_members *installed, const char *name) {
    if (installed->count == 0) {
        return false;
    }
    const struct ring_member *member =
        bsearch(name, installed->members, installed->count, sizeof(*member), compare_name);
    return member != NULL && installed_member_is_owner(member);
}

bool installed_members_get(const struct installed_members *installed, uint32_t index,
                           enum henge_ring_which which, const char *role,
                           struct ring_member *member_out) {
    const struct ring_member *member = &installed->members[index];
    if (!ring_has_state(which, member->ring_state) ||
        (role != NULL && strcmp(member->role, role) != 0)) {
        return false;
    }
    *member_out = *member;
    if (installed->next_weights != NULL) {
        if (which == HENGE_RING_NEXT && installed->next_weights[index] != member->weight) {
            member_out->weight = installed->next_weights[index];
            member_out->hash = ring_member_hash(member_out);
        }
        return member_out->weight > 0;
    }
    if (which == HENGE_RING_NEXT && member->ring_state != HENGE_RING_ACTIVE) {
        member_out->ring_state = HENGE_RING_ACTIVE;
        member_out->hash = ring_member_hash(member_out);
    }
    return true;
}
