/* core/node/gossip_installed.c - rings installed by the application: see henge/installed_ring.h.
 *
 * While one is installed, gossip_ring.c builds all rings from its members instead of from the
 * membership. Liveness, views and slots are unaffected. Installing an empty list reverts to the
 * membership. That list also has a version, so that all nodes revert. */
#include "base/hash.h"
#include "core/node/gossip_node.h"
#include "ring/member_list.h"
#include <string.h>

static void members_free(struct gossip_node *node, struct ring_member *members, uint32_t count) {
    memory_release(node->memory, members, count * sizeof(*members), HENGE_MEMORY_RING);
}

static void slots_release(struct gossip_node *node, const struct ring_member *members,
                          uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        names_release(&node->rings->slots, members[i].slot);
    }
}

/* Returns false if out of slots or memory. */
static bool slots_hold(struct gossip_node *node, struct ring_member *members, uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t slot = names_hold(&node->rings->slots, hash64_text(members[i].name));
        if (slot == NAME_NONE) {
            slots_release(node, members, i);
            return false;
        }
        members[i].slot = (uint16_t)slot;
    }
    return true;
}

static enum henge_status installed_members_create(struct gossip_node *node,
                                                  struct installed_ring *ring,
                                                  struct installed_members **installed_out) {
    struct ring_member *members = NULL;
    uint32_t count = 0;
    const enum henge_status status =
        member_list_read(node->memory, ring->bytes, ring->size, &members, &count);
    if (status != HENGE_OK) {
        return status;
    }
    struct installed_members *installed =
        count > 0 ? memory_alloc(node->memory, sizeof(*installed), HENGE_MEMORY_RING) : NULL;
    const bool is_held = installed != NULL && slots_hold(node, members, count);
    if (!is_held) {
        members_free(node, members, count);
        memory_release(node->memory, installed, sizeof(*installed), HENGE_MEMORY_RING);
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

void installed_members_free(struct gossip_node *node, struct installed_members *installed) {
    members_free(node, installed->members, installed->count);
    memory_release(node->memory, installed->next_weights,
                   installed->count * sizeof(*installed->next_weights), HENGE_MEMORY_RING);
    topology_partitions_release(node->memory, &installed->partitions[HENGE_RING_CURRENT]);
    topology_partitions_release(node->memory, &installed->partitions[HENGE_RING_NEXT]);
    installed_ring_release(node->memory, installed->ring);
    topology_blob_release(installed->blob);
    memory_release(node->memory, installed, sizeof(*installed), HENGE_MEMORY_RING);
}

void installed_members_release(struct gossip_node *node, struct installed_members *installed) {
    if (installed == NULL || --installed->references > 0) {
        return;
    }
    slots_release(node, installed->members, installed->count);
    installed_members_free(node, installed);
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

enum henge_status gossip_node_on_ring(void *context, struct installed_ring *ring) {
    struct gossip_node *node = context;
    struct installed_members *installed;
    const enum henge_status status = installed_members_create(node, ring, &installed);
    if (status != HENGE_OK) {
        return status;
    }
    const bool is_changed = node->installed != NULL || installed != NULL;
    installed_members_release(node, node->installed);
    node->installed = installed;
    if (is_changed) {
        publication_ring_installed(&node->publication, node->now_ns);
    }
    if (installed == NULL) {
        /* Makes gossip_node_publish_due remove the members that have died in the meantime. */
        node->removal_ns = node->now_ns;
    }
    return HENGE_OK;
}

enum henge_status gossip_node_install_ring(struct gossip_node *node, uint64_t version,
                                           const void *bytes, size_t size, uint64_t now_ns) {
    node->now_ns = now_ns;
    return membership_install_ring(node->membership, version, bytes, size, now_ns);
}
