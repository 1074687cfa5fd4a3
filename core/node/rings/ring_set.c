/* core/node/rings/ring_set.c - see ring_set.h. */
#include "core/node/rings/ring_set.h"
#include "base/assert.h"
#include "base/min_max.h"
#include "membership/state/table.h"
#include <string.h>

enum rebuild_event { REBUILD_STARTED, RING_TOO_LARGE, RING_REPLACED, REBUILD_FINISHED };

/* Each rebuild decides again whether a ring is refused. A set stays torn until one finishes. */
static void transition(struct ring_set *set, enum rebuild_event event) {
    switch (event) {
    case REBUILD_STARTED:
        set->state = ring_set_is_torn(set) ? RINGS_TORN : RINGS_COMPLETE;
        break;
    case RING_TOO_LARGE:
        set->state = ring_set_is_torn(set) ? RINGS_TORN_AND_REFUSED : RINGS_REFUSED;
        break;
    case RING_REPLACED:
        set->state = ring_set_is_refused(set) ? RINGS_TORN_AND_REFUSED : RINGS_TORN;
        break;
    case REBUILD_FINISHED:
        set->state = ring_set_is_refused(set) ? RINGS_REFUSED : RINGS_COMPLETE;
        break;
    }
}

/* henge_config_set has validated the number and the length of the roles. */
static struct ring_roles *roles_create(struct memory *memory, const char *text) {
    struct ring_roles *roles = memory_alloc_zeroed(memory, sizeof(*roles), HENGE_MEMORY_RING);
    while (roles != NULL && *text != '\0' && roles->count < HENGE_RING_ROLES_MAX) {
        const size_t bytes = strcspn(text, ",");
        const size_t kept = bytes < HENGE_LABEL_BYTES ? bytes : HENGE_LABEL_BYTES - 1;
        char *name = roles->names[roles->count];
        memcpy(name, text, kept);
        roles->rings[roles->count++].role = name;
        text += bytes + (text[bytes] == ',');
    }
    return roles;
}

bool ring_set_init(struct ring_set *set, struct memory *memory, struct ring_cache *cache,
                   const char *roles) {
    *set = (struct ring_set){.memory = memory, .cache = cache};
    if (roles == NULL || *roles == '\0') {
        return true;
    }
    set->roles = roles_create(memory, roles);
    return set->roles != NULL;
}

void ring_set_deinit(struct ring_set *set) {
    ring_set_clear(set);
    memory_release(set->memory, set->roles, sizeof(*set->roles), HENGE_MEMORY_RING);
}

/* The identity of the current ring. */

/* The empty ring that stands in for a refused one must not claim to be the installed ring. */
static struct installed_members *installed_of(const struct ring_source *source,
                                              const struct ring_content *content) {
    return content->is_too_large ? NULL : source->installed;
}

static uint64_t installed_version(const struct ring_source *source,
                                  const struct ring_content *content) {
    const struct installed_members *installed = installed_of(source, content);
    return installed != NULL ? installed->version : 0;
}

static bool has_identity(const struct ring_set *set, const struct ring_source *source,
                         const struct ring_content *content) {
    return set->version != 0 && set->fingerprint == content->fingerprint &&
           set->installed_version == installed_version(source, content);
}

static void advance_identity(struct ring_set *set, const struct ring_source *source,
                             const struct ring_content *content) {
    set->version++;
    set->has_same_owners = set->owners.members == content->owners.members;
    set->owners.members = content->owners.members;
    set->fingerprint = content->fingerprint;
    set->installed_version = installed_version(source, content);
}

static bool is_made_of_joiners(const struct ring_content *current) {
    return current->which == HENGE_RING_NEXT && current->points > 0;
}

void ring_set_advance(struct ring_set *set, const struct ring_source *source) {
    const struct ring_content now =
        ring_content_of(source, HENGE_RING_CURRENT, NULL, &set->live_sums);
    transition(set, REBUILD_STARTED);
    set->has_only_joiners = is_made_of_joiners(&now);
    if (now.is_too_large) {
        transition(set, RING_TOO_LARGE);
    } else if (!has_identity(set, source, &now)) {
        advance_identity(set, source, &now);
    }
    transition(set, REBUILD_FINISHED);
}

uint64_t ring_set_members_fingerprint(const struct ring_set *set, const struct table *table) {
    return set->live_hashes + ring_hash_of_record(table_member(table, 0)->record, 0);
}

/* Building one ring. */

/* Takes over the reference to `replacement`, which may be NULL. */
static void replace(struct ring_set *set, struct shared_ring **ring,
                    struct shared_ring *replacement) {
    shared_ring_release(*ring);
    *ring = replacement;
    transition(set, RING_REPLACED);
}

/* The members are gathered only if no node has this table yet. Returns NULL if out of memory. */
static struct ring_table *get_table(struct ring_cache *cache, const struct ring_source *source,
                                    const struct ring_content *content,
                                    const struct ring_parameters *parameters,
                                    const struct shared_ring *like) {
    struct ring_table *table = ring_cache_share(cache, content->fingerprint, content->slots_sum);
    if (table != NULL) {
        return table;
    }
    const struct ring_request request = {.parameters = parameters,
                                         .members = cache->scratch,
                                         .count =
                                             ring_content_gather(source, content, cache->scratch),
                                         .fingerprint = content->fingerprint,
                                         .slots_sum = content->slots_sum};
    return ring_cache_get(cache, &request, like != NULL ? like->table : NULL);
}

/* Replaces *ring with a ring of this content. Returns false if out of memory. */
static bool build(struct ring_set *set, const struct ring_source *source,
                  const struct ring_content *content, uint64_t version, struct shared_ring **ring) {
    const struct ring_parameters parameters = ring_content_parameters(source, content, version);
    struct ring_table *table =
        get_table(set->cache, source, content, &parameters, *ring != NULL ? *ring : set->current);
    if (table == NULL) {
        return false;
    }
    table->members_fingerprint = ring_set_members_fingerprint(set, source->table);
    struct shared_ring *built = shared_ring_create(set->memory, set->cache, table, &parameters,
                                                   installed_of(source, content));
    if (built == NULL) {
        return false;
    }
    replace(set, ring, built);
    return true;
}

/* Rebuilding the set. */

static bool is_made_of(const struct shared_ring *ring, const struct ring_source *source,
                       const struct ring_content *content) {
    return ring != NULL && ring->installed == source->installed &&
           henge_ring_fingerprint(ring->ring) == content->fingerprint &&
           ring->table->slots_sum == content->slots_sum;
}

/* Returns whether `ring` serves for this content: either it matches, or the content is refused. */
static bool try_keep(struct ring_set *set, const struct ring_source *source,
                     const struct ring_content *content, const struct shared_ring *ring) {
    if (content->is_too_large) {
        transition(set, RING_TOO_LARGE);
        return ring != NULL;
    }
    return is_made_of(ring, source, content);
}

static bool rebuild_current(struct ring_set *set, const struct ring_source *source,
                            const struct ring_content *now) {
    if (try_keep(set, source, now, set->current)) {
        return true;
    }
    /* The first ring that is built may keep its version. A later one needs a new version even if
     * only its slots differ, because applications cache slots by ring version. */
    const bool is_new = set->current != NULL || !has_identity(set, source, now);
    const bool has_same_slots = set->current == NULL || set->owners.slots == now->owners.slots;
    if (!build(set, source, now, set->version + is_new, &set->current)) {
        return false;
    }
    if (is_new) {
        advance_identity(set, source, now);
        set->has_same_owners &= has_same_slots;
    }
    set->owners.slots = now->owners.slots;
    return true;
}

/* Rebuilds the next ring that goes with `now`. If the two are equal, it shares the current ring. */
static bool rebuild_next(struct ring_set *set, const struct ring_source *source,
                         const struct ring_content *now, struct shared_ring *current,
                         struct shared_ring **next, uint64_t version) {
    const struct ring_content then =
        now->is_steady ? *now : ring_content_of(source, HENGE_RING_NEXT, now->role, NULL);
    if (try_keep(set, source, &then, current)) {
        if (*next != current) {
            replace(set, next, shared_ring_retain(current));
        }
        return true;
    }
    /* Each current ring has its own version, so a next ring never outlives it. */
    if (is_made_of(*next, source, &then) && henge_ring_version((*next)->ring) == version) {
        return true;
    }
    if (!build(set, source, &then, version, next)) {
        return false;
    }
    shared_ring_follow(*next, current);
    return true;
}

static bool rebuild_role(struct ring_set *set, const struct ring_source *source,
                         struct role_rings *rings) {
    const struct ring_content now = ring_content_of(source, HENGE_RING_CURRENT, rings->role, NULL);
    set->has_only_joiners |= is_made_of_joiners(&now);
    if (!try_keep(set, source, &now, rings->current)) {
        if (!build(set, source, &now, rings->version + 1, &rings->current)) {
            return false;
        }
        rings->version++;
    }
    return rebuild_next(set, source, &now, rings->current, &rings->next, rings->version);
}

static bool reserve_scratch(struct ring_cache *cache, const struct ring_source *source) {
    const uint32_t slots = source->table->count;
    const uint32_t installed = source->installed != NULL ? source->installed->count : 0;
    return ring_cache_scratch(cache, max_of(slots, installed)) != NULL;
}

bool ring_set_rebuild(struct ring_set *set, const struct ring_source *source) {
    const struct ring_content now = ring_content_of(source, HENGE_RING_CURRENT, NULL, NULL);
    transition(set, REBUILD_STARTED);
    set->has_only_joiners = is_made_of_joiners(&now);
    if (!reserve_scratch(set->cache, source) || !rebuild_current(set, source, &now) ||
        !rebuild_next(set, source, &now, set->current, &set->next, set->version)) {
        return false;
    }
    for (size_t i = 0; i < ring_set_roles_count(set); i++) {
        if (!rebuild_role(set, source, &set->roles->rings[i])) {
            return false;
        }
    }
    transition(set, REBUILD_FINISHED);
    return true;
}

void ring_set_clear(struct ring_set *set) {
    replace(set, &set->current, NULL);
    replace(set, &set->next, NULL);
    for (size_t i = 0; i < ring_set_roles_count(set); i++) {
        replace(set, &set->roles->rings[i].current, NULL);
        replace(set, &set->roles->rings[i].next, NULL);
    }
    transition(set, REBUILD_FINISHED);
}

bool ring_set_has_slot(const struct ring_set *set, uint32_t shown_slot) {
    bool has_slot = shared_rings_have_slot(set->current, set->next, shown_slot);
    for (size_t i = 0; i < ring_set_roles_count(set); i++) {
        const struct role_rings *rings = &set->roles->rings[i];
        has_slot |= shared_rings_have_slot(rings->current, rings->next, shown_slot);
    }
    return has_slot;
}

static void verify_pair(const struct ring_set *set, const struct shared_ring *current,
                        const struct shared_ring *next, uint64_t version) {
    ASSERT(current != NULL && next != NULL);
    ASSERT(current->references >= (current == next ? 2 : 1) && next->references >= 1);
    ASSERT(henge_ring_version(current->ring) == version);
    ASSERT(henge_ring_version(next->ring) == version || ring_set_is_torn(set));
}

void ring_set_verify(const struct ring_set *set) {
    if (set->current == NULL) {
        ASSERT(set->next == NULL && !ring_set_is_torn(set));
        return;
    }
    ASSERT(henge_ring_fingerprint(set->current->ring) == set->fingerprint);
    ASSERT(set->current->installed_version == set->installed_version);
    verify_pair(set, set->current, set->next, set->version);
    for (size_t i = 0; i < ring_set_roles_count(set); i++) {
        const struct role_rings *rings = &set->roles->rings[i];
        verify_pair(set, rings->current, rings->next, rings->version);
    }
}
