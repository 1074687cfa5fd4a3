/* core/node/gossip_placement.c - what a node's rings are built from: the membership, a ring that
 * the application has installed (henge/installed_ring.h), or the record of a managed topology.
 *
 * Liveness, views and slots work the same way for all three. Installing an empty list reverts to
 * the membership. That list also has a version, so that all nodes revert. */
#include "core/node/gossip_drivers.h"
#include "core/node/gossip_node.h"
#include "membership/state/record_marks.h"
#include "membership/state/table.h"
#include "ring/spec.h"
#include <string.h>

struct ring_source gossip_node_ring_source(const struct gossip_node *node, uint64_t now_ns) {
    const struct gossip_node_settings *settings = &node->settings;
    /* A record means the same owners on every node, whatever its settings. Without one, the node
     * follows the rules that it demands of joiners. */
    const bool has_even_zones =
        node->topology != NULL ? node->topology->record.has_even_zones
                               : settings->membership.ring_parameters ==
                                     ring_rules_hash(settings->ring_salt, ring_algorithm(true));
    struct ring_source source = {
        .table = membership_table(node->membership),
        .slots = &node->slots,
        .installed = node->installed,
        .is_managed = node->topology != NULL,
        .parameters = {.up_by_slot = node->live_status->up,
                       .is_compact = settings->has_compact_rings,
                       .has_even_zones = has_even_zones},
        .points_max = settings->ring_points_max,
        .removal_delay_ns = settings->ring_removal_delay_ns,
        .now_ns = now_ns,
    };
    memcpy(source.parameters.salt, settings->ring_salt, sizeof(source.parameters.salt));
    return source;
}

/* Takes over the reference. NULL reverts to the membership. */
static void install(struct gossip_node *node, struct installed_members *installed) {
    const bool is_new = node->installed != installed;
    installed_members_release(node->ring_cache, node->installed);
    node->installed = installed;
    if (is_new) {
        publication_ring_installed(&node->publication, node->now_ns);
        membership_owners_changed(node->membership, installed != NULL);
    }
}

bool gossip_placement_is_owner(void *context, const char *name) {
    const struct gossip_node *node = context;
    return installed_members_has_owner(node->installed, name);
}

static uint32_t features_needed(const uint8_t *bytes, size_t size) {
    return ring_spec_is_imported(bytes, size) ? HENGE_FEATURE_RING_SPEC : 0;
}

const char *gossip_node_find_outdated(const struct gossip_node *node, uint64_t version,
                                      const void *bytes, size_t size) {
    const struct installed_ring *held = membership_installed_ring(node->membership);
    const struct table *table = membership_table(node->membership);
    const uint32_t needed = features_needed(bytes, size);
    if (needed == 0 || (held != NULL && version <= held->id.version)) {
        return NULL;
    }
    /* A dead member may only be partitioned, so it counts, unless it could not read the present
     * ring either. It must not block the ring that replaces it. */
    const uint8_t last_status =
        held != NULL && held->features == needed ? HENGE_SUSPECT : HENGE_DEAD;
    for (uint32_t slot = 1; slot < table->count; slot++) {
        const struct member *member = table_member(table, slot);
        if (member->record != NULL && member->status <= last_status &&
            (record_features(member->record) & needed) != needed) {
            return member->record->name;
        }
    }
    return NULL;
}

enum henge_status gossip_placement_on_ring(void *context, struct installed_ring *ring) {
    struct gossip_node *node = context;
    struct installed_members *installed;
    const enum henge_status status = installed_members_create(node->ring_cache, ring, &installed);
    if (status != HENGE_OK) {
        return status;
    }
    ring->features = features_needed(ring->bytes, ring->size);
    install(node, installed);
    if (installed == NULL) { /* members may have died in the meantime */
        publication_removals_changed(&node->publication, node->now_ns);
    }
    return HENGE_OK;
}

enum henge_status gossip_node_install_ring(struct gossip_node *node, uint64_t version,
                                           const void *bytes, size_t size, uint64_t now_ns) {
    node->now_ns = now_ns;
    return membership_install_ring(node->membership, version, bytes, size, now_ns);
}

enum henge_status gossip_placement_on_topology(void *context, struct topology_blob *blob) {
    struct gossip_node *node = context;
    const uint32_t bytes_max = node->settings.membership.ring_bytes_max;
    if (bytes_max != 0 && blob->size > bytes_max) {
        return HENGE_FULL;
    }
    struct view_topology *topology;
    enum henge_status status = view_topology_get(node->ring_cache, blob, &topology);
    /* A view must never pair a record with the rings of another, so the old epoch stays. */
    if (status == HENGE_OK && topology->points_max > node->settings.ring_points_max) {
        counter_add(&node->counters.rings_refused, 1);
        status = HENGE_FULL;
    }
    if (status != HENGE_OK) {
        view_topology_release(node->ring_cache, topology);
        return status;
    }
    view_topology_release(node->ring_cache, node->topology);
    node->topology = topology;
    publication_epoch_adopted(&node->publication);
    install(node, installed_members_retain(topology->rings));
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

void gossip_placement_deinit(struct gossip_node *node) {
    installed_members_release(node->ring_cache, node->installed);
    view_topology_release(node->ring_cache, node->topology);
}
