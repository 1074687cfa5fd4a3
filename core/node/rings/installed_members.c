/* core/node/rings/installed_members.c - see installed_members.h. */
#include "core/node/rings/installed_members.h"
#include "base/hash.h"
#include "ring/member_list.h"
#include "ring/spec.h"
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

/* Returns the role that all owners have, or NULL if they differ. */
static const char *common_role(const struct ring_spec *spec) {
    const char *role = NULL;
    for (uint32_t i = 0; i < spec->count; i++) {
        if (spec->members[i].weight == 0) {
            continue;
        }
        if (role != NULL && strcmp(role, spec->members[i].role) != 0) {
            return NULL;
        }
        role = spec->members[i].role;
    }
    return role;
}

enum henge_status installed_members_create(struct ring_cache *cache, struct installed_ring *ring,
                                           struct installed_members **installed_out) {
    struct ring_spec spec;
    const enum henge_status status = ring_spec_read(cache->memory, ring->bytes, ring->size, &spec);
    if (status != HENGE_OK) {
        return status;
    }
    *installed_out = NULL;
    struct installed_members *installed =
        spec.count > 0 ? memory_alloc(cache->memory, sizeof(*installed), HENGE_MEMORY_RING) : NULL;
    if (installed == NULL || !slots_hold(cache, spec.members, spec.count)) {
        ring_spec_release(cache->memory, &spec);
        memory_release(cache->memory, installed, sizeof(*installed), HENGE_MEMORY_RING);
        return spec.count == 0 ? HENGE_OK : HENGE_NO_MEMORY;
    }
    *installed = (struct installed_members){.ring = installed_ring_retain(ring),
                                            .version = ring->id.version,
                                            .references = 1,
                                            .count = spec.count,
                                            .members = spec.members,
                                            .is_imported = spec.is_imported,
                                            .has_own_hash = spec.has_own_hash};
    if (!ring_spec_place(cache->memory, &spec, installed->partitions)) {
        installed_members_release(cache, installed);
        return HENGE_NO_MEMORY;
    }
    installed->table_role = spec.kind == SPEC_TABLE ? common_role(&spec) : NULL;
    *installed_out = installed;
    return HENGE_OK;
}

void installed_members_free(struct ring_cache *cache, struct installed_members *installed) {
    members_free(cache, installed->members, installed->count);
    memory_release(cache->memory, installed->next_weights,
                   installed->count * sizeof(*installed->next_weights), HENGE_MEMORY_RING);
    ring_partitions_release(cache->memory, &installed->partitions[HENGE_RING_CURRENT]);
    ring_partitions_release(cache->memory, &installed->partitions[HENGE_RING_NEXT]);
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

bool installed_members_has_owner(const struct installed_members *installed, const char *name) {
    const struct ring_member *member = member_list_find(installed->members, installed->count, name);
    return member != NULL && installed_member_is_owner(member);
}

const struct ring_partitions *installed_members_table(const struct installed_members *installed,
                                                      enum henge_ring_which which,
                                                      const char *role) {
    const bool is_of_role =
        role == NULL || (installed->table_role != NULL && strcmp(role, installed->table_role) == 0);
    return is_of_role && installed->partitions[which].count != 0 ? &installed->partitions[which]
                                                                 : NULL;
}

bool installed_members_get(const struct installed_members *installed, uint32_t index,
                           enum henge_ring_which which, const char *role,
                           struct ring_member *member_out) {
    const struct ring_member *member = &installed->members[index];
    if (!ring_has_state(which, member->ring_state) ||
        (role != NULL && strcmp(member->role, role) != 0)) {
        return false;
    }
    /* Tokens for a role would place its keys in a way that the imported table does not. */
    if (installed->is_imported && installed->partitions[which].count != 0 &&
        installed_members_table(installed, which, role) == NULL) {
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
