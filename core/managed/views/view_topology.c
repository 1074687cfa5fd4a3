/* core/managed/views/view_topology.c - see view_topology.h.
 *
 * A record's rings take the place of an installed ring. Epochs with equal rings share one struct
 * installed_members, so adopting such an epoch costs a node one view and no pass over the roster.
 * Only the first node of a thread to see a record decodes it. */
#include "core/managed/views/view_topology.h"
#include "base/hash.h"
#include "core/node/rings/installed_members.h"

static void slots_release(struct ring_cache *cache, uint16_t *slots, uint32_t held,
                          uint32_t capacity) {
    for (uint32_t i = 0; slots != NULL && i < held; i++) {
        names_release(&cache->slots, slots[i]);
    }
    memory_release(cache->memory, slots, capacity * sizeof(*slots), HENGE_MEMORY_RING);
}

/* Returns NULL if out of slots or memory. */
static uint16_t *slots_hold(struct ring_cache *cache, const struct topology_record *record) {
    const uint32_t count = record->members_count;
    uint16_t *slots = memory_alloc(cache->memory, count * sizeof(*slots), HENGE_MEMORY_RING);
    for (uint32_t i = 0; slots != NULL && i < count; i++) {
        const uint32_t slot = names_hold(&cache->slots, hash64_text(record->members[i].name));
        if (slot == NAME_NONE) {
            slots_release(cache, slots, i, count);
            return NULL;
        }
        slots[i] = (uint16_t)slot;
    }
    return slots;
}

static bool is_owner(const struct topology_member *member) {
    return member->weight > 0 || member->next_weight > 0;
}

/* Identifies both rings by content, so that a wrong rings_epoch cannot hide a change. */
static uint64_t rings_hash_of(const struct topology_record *record) {
    uint64_t hash = hash64_pair(record->rings_epoch,
                                hash64_pair(topology_record_table_hash(record, HENGE_RING_CURRENT),
                                            topology_record_table_hash(record, HENGE_RING_NEXT)));
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        if (is_owner(member)) {
            const struct ring_member current = topology_ring_member(member, HENGE_RING_CURRENT);
            hash = hash64_pair(hash64_pair(hash, ring_member_hash(&current)),
                               topology_member_weight(member, HENGE_RING_NEXT));
        }
    }
    return hash;
}

static struct installed_members *
rings_create(struct ring_cache *cache, const struct view_topology *topology, uint64_t rings_hash) {
    const struct topology_record *record = &topology->record;
    uint32_t count = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        count += is_owner(&record->members[i]);
    }
    struct installed_members *rings =
        memory_alloc(cache->memory, sizeof(*rings), HENGE_MEMORY_RING);
    if (rings == NULL) {
        return NULL;
    }
    *rings = (struct installed_members){
        .blob = topology_blob_retain(topology->blob),
        .version = record->rings_epoch,
        .rings_hash = rings_hash,
        .references = 1,
        .count = count,
        .members =
            memory_alloc_array(cache->memory, count, sizeof(*rings->members), HENGE_MEMORY_RING),
        .next_weights = memory_alloc_array(cache->memory, count, sizeof(*rings->next_weights),
                                           HENGE_MEMORY_RING)};
    if (rings->members == NULL || rings->next_weights == NULL ||
        !topology_record_partitions(cache->memory, record, HENGE_RING_CURRENT, topology->slots,
                                    &rings->partitions[HENGE_RING_CURRENT]) ||
        !topology_record_partitions(cache->memory, record, HENGE_RING_NEXT, topology->slots,
                                    &rings->partitions[HENGE_RING_NEXT])) {
        installed_members_free(cache, rings);
        return NULL;
    }
    for (uint32_t i = 0, owner = 0; i < record->members_count; i++) {
        if (is_owner(&record->members[i])) {
            struct ring_member *member = &rings->members[owner];
            *member = topology_ring_member(&record->members[i], HENGE_RING_CURRENT);
            member->hash = ring_member_hash(member);
            /* Cannot fail: the topology already holds this name. */
            member->slot = (uint16_t)names_hold(&cache->slots, hash64_text(member->name));
            rings->next_weights[owner++] =
                topology_member_weight(&record->members[i], HENGE_RING_NEXT);
        }
    }
    return rings;
}

/* Returns the rings of another epoch if they are equal, or else new ones. NULL if out of memory. */
static struct installed_members *rings_get(struct ring_cache *cache,
                                           const struct view_topology *topology) {
    const uint64_t rings_hash = rings_hash_of(&topology->record);
    for (struct view_topology *other = cache->topologies; other != NULL; other = other->next) {
        if (other->rings != NULL && other->rings->rings_hash == rings_hash) {
            return installed_members_retain(other->rings);
        }
    }
    return rings_create(cache, topology, rings_hash);
}

void view_topology_release(struct ring_cache *cache, struct view_topology *topology) {
    if (topology == NULL || --topology->references > 0) {
        return;
    }
    struct view_topology **link = &cache->topologies;
    while (*link != topology) {
        link = &(*link)->next;
    }
    *link = topology->next;
    const uint32_t count = topology->record.members_count;
    installed_members_release(cache, topology->rings);
    primary_table_deinit(&topology->primaries, cache->memory);
    slots_release(cache, topology->slots, count, count);
    topology_record_release(cache->memory, &topology->record);
    topology_blob_release(topology->blob);
    memory_release(cache->memory, topology, sizeof(*topology), HENGE_MEMORY_RING);
}

static enum henge_status topology_fill(struct ring_cache *cache, struct view_topology *topology) {
    const struct topology_blob *blob = topology->blob;
    struct topology_record *record = &topology->record;
    const enum henge_status status =
        topology_record_decode(cache->memory, blob->bytes, blob->size, record);
    if (status != HENGE_OK) {
        return status;
    }
    if (record->cluster_id != blob->id.cluster_id || record->epoch != blob->id.epoch) {
        return HENGE_CORRUPT;
    }
    topology->points_max = topology_record_points(record);
    topology->slots = slots_hold(cache, record);
    if (topology->slots != NULL &&
        primary_table_init(&topology->primaries, cache->memory, record, topology->slots)) {
        topology->rings = rings_get(cache, topology);
    }
    return topology->rings != NULL ? HENGE_OK : HENGE_NO_MEMORY;
}

enum henge_status view_topology_get(struct ring_cache *cache, struct topology_blob *blob,
                                    struct view_topology **topology_out) {
    struct view_topology *topology = cache->topologies;
    while (topology != NULL && topology->blob != blob) {
        topology = topology->next;
    }
    if (topology != NULL) {
        *topology_out = view_topology_retain(topology);
        return HENGE_OK;
    }
    topology = memory_alloc(cache->memory, sizeof(*topology), HENGE_MEMORY_RING);
    *topology_out = topology;
    if (topology == NULL) {
        return HENGE_NO_MEMORY;
    }
    *topology = (struct view_topology){
        .blob = topology_blob_retain(blob), .next = cache->topologies, .references = 1};
    cache->topologies = topology;
    return topology_fill(cache, topology);
}
