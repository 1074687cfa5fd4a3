/* core/node/gossip_topology.c - adopts the records of a managed topology.
 *
 * A record's rings take the place of an installed ring (gossip_installed.c). Epochs with equal
 * rings share one struct installed_members, so adopting such an epoch costs a node one view and no
 * pass over the roster. Only the first node of a thread to see a record decodes it. */
#include "base/hash.h"
#include "core/node/gossip_node.h"

static void slots_release(struct gossip_node *node, uint16_t *slots, uint32_t held,
                          uint32_t capacity) {
    for (uint32_t i = 0; slots != NULL && i < held; i++) {
        names_release(&node->rings->slots, slots[i]);
    }
    memory_release(node->memory, slots, capacity * sizeof(*slots), HENGE_MEMORY_RING);
}

/* Returns NULL if out of slots or memory. */
static uint16_t *slots_hold(struct gossip_node *node, const struct topology_record *record) {
    const uint32_t count = record->members_count;
    uint16_t *slots = memory_alloc(node->memory, count * sizeof(*slots), HENGE_MEMORY_RING);
    for (uint32_t i = 0; slots != NULL && i < count; i++) {
        const uint32_t slot = names_hold(&node->rings->slots, hash64_text(record->members[i].name));
        if (slot == NAME_NONE) {
            slots_release(node, slots, i, count);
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
rings_create(struct gossip_node *node, const struct view_topology *topology, uint64_t rings_hash) {
    const struct topology_record *record = &topology->record;
    uint32_t count = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        count += is_owner(&record->members[i]);
    }
    struct installed_members *rings = memory_alloc(node->memory, sizeof(*rings), HENGE_MEMORY_RING);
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
            memory_alloc_array(node->memory, count, sizeof(*rings->members), HENGE_MEMORY_RING),
        .next_weights = memory_alloc_array(node->memory, count, sizeof(*rings->next_weights),
                                           HENGE_MEMORY_RING)};
    if (rings->members == NULL || rings->next_weights == NULL ||
        !topology_record_partitions(node->memory, record, HENGE_RING_CURRENT, topology->slots,
                                    &rings->partitions[HENGE_RING_CURRENT]) ||
        !topology_record_partitions(node->memory, record, HENGE_RING_NEXT, topology->slots,
                                    &rings->partitions[HENGE_RING_NEXT])) {
        installed_members_free(node, rings);
        return NULL;
    }
    for (uint32_t i = 0, owner = 0; i < record->members_count; i++) {
        if (is_owner(&record->members[i])) {
            struct ring_member *member = &rings->members[owner];
            *member = topology_ring_member(&record->members[i], HENGE_RING_CURRENT);
            member->hash = ring_member_hash(member);
            /* Cannot fail: the topology already holds this name. */
            member->slot = (uint16_t)names_hold(&node->rings->slots, hash64_text(member->name));
            rings->next_weights[owner++] =
                topology_member_weight(&record->members[i], HENGE_RING_NEXT);
        }
    }
    return rings;
}

/* Returns the rings of another epoch if they are equal, or else new ones. NULL if out of memory. */
static struct installed_members *rings_get(struct gossip_node *node,
                                           const struct view_topology *topology) {
    const uint64_t rings_hash = rings_hash_of(&topology->record);
    for (struct view_topology *other = node->rings->topologies; other != NULL;
         other = other->next) {
        if (other->rings != NULL && other->rings->rings_hash == rings_hash) {
            other->rings->references++;
            return other->rings;
        }
    }
    return rings_create(node, topology, rings_hash);
}

void view_topology_release(struct gossip_node *node, struct view_topology *topology) {
    if (topology == NULL || --topology->references > 0) {
        return;
    }
    struct view_topology **link = &node->rings->topologies;
    while (*link != topology) {
        link = &(*link)->next;
    }
    *link = topology->next;
    const uint32_t count = topology->record.members_count;
    installed_members_release(node, topology->rings);
    primary_table_deinit(&topology->primaries, node->memory);
    slots_release(node, topology->slots, count, count);
    topology_record_release(node->memory, &topology->record);
    topology_blob_release(topology->blob);
    memory_release(node->memory, topology, sizeof(*topology), HENGE_MEMORY_RING);
}

static enum henge_status topology_fill(struct gossip_node *node, struct view_topology *topology) {
    const struct topology_blob *blob = topology->blob;
    struct topology_record *record = &topology->record;
    const enum henge_status status =
        topology_record_decode(node->memory, blob->bytes, blob->size, record);
    if (status != HENGE_OK) {
        return status;
    }
    if (record->cluster_id != blob->id.cluster_id || record->epoch != blob->id.epoch) {
        return HENGE_CORRUPT;
    }
    topology->points_max = topology_record_points(record);
    topology->slots = slots_hold(node, record);
    if (topology->slots != NULL &&
        primary_table_init(&topology->primaries, node->memory, record, topology->slots)) {
        topology->rings = rings_get(node, topology);
    }
    return topology->rings != NULL ? HENGE_OK : HENGE_NO_MEMORY;
}

/* Returns one reference in *topology_out, which the caller releases even after a failure. */
static enum henge_status topology_get(struct gossip_node *node, struct topology_blob *blob,
                                      struct view_topology **topology_out) {
    struct view_topology *topology = node->rings->topologies;
    while (topology != NULL && topology->blob != blob) {
        topology = topology->next;
    }
    if (topology != NULL) {
        topology->references++;
        *topology_out = topology;
        return HENGE_OK;
    }
    topology = memory_alloc(node->memory, sizeof(*topology), HENGE_MEMORY_RING);
    *topology_out = topology;
    if (topology == NULL) {
        return HENGE_NO_MEMORY;
    }
    *topology = (struct view_topology){
        .blob = topology_blob_retain(blob), .next = node->rings->topologies, .references = 1};
    node->rings->topologies = topology;
    return topology_fill(node, topology);
}

enum henge_status gossip_node_on_topology(void *context, struct topology_blob *blob) {
    struct gossip_node *node = context;
    const uint32_t bytes_max = node->settings.membership.ring_bytes_max;
    if (bytes_max != 0 && blob->size > bytes_max) {
        return HENGE_FULL;
    }
    struct view_topology *topology;
    enum henge_status status = topology_get(node, blob, &topology);
    /* A view must never pair a record with the rings of another, so the old epoch stays. */
    if (status == HENGE_OK && topology->points_max > node->settings.ring_points_max) {
        counter_add(&node->counters.rings_refused, 1);
        status = HENGE_FULL;
    }
    if (status != HENGE_OK) {
        view_topology_release(node, topology);
        return status;
    }
    view_topology_release(node, node->topology);
    node->topology = topology;
    node->is_epoch_pending = true;
    if (node->installed != topology->rings) {
        installed_members_release(node, node->installed);
        node->installed = topology->rings;
        node->installed->references++;
        publication_ring_installed(&node->publication, node->now_ns);
    }
    return HENGE_OK;
}

enum henge_status gossip_node_adopt_topology(struct gossip_node *node, const void *bytes,
                                             size_t size, uint64_t now_ns) {
    uint64_t cluster_id, epoch;
    const enum henge_status status = topology_record_peek(bytes, size, &cluster_id, &epoch);
    node->now_ns = now_ns;
    return status != HENGE_OK ? status
                              : membership_install_topology(node->membership, cluster_id, epoch,
                                                            bytes, size, now_ns);
}
