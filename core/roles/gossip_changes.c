/* core/roles/gossip_changes.c - executes the control calls that change this node's record, its
 * settings or the ring, or evict a member. They complete immediately. Gossip thread only. */
#include "base/assert.h"
#include "base/hash.h"
#include "core/health/serving.h"
#include "core/health/condition_inputs.h"
#include "core/health/conditions.h"
#include "core/node/node_halves.h"
#include "core/roles/gossip_role.h"
#include "core/roles/own_metadata.h"
#include "core/roles/store_link.h"
#include <string.h>

static enum henge_status evict_member(const struct control *control, uint64_t now_ns) {
    const struct henge_node *node = control->node;
    struct membership *membership = node->gossip->membership;
    if (strcmp(control->member_name, node->config.name) == 0) {
        return HENGE_INVALID;
    }
    for (uint32_t slot = 1; slot < membership_slots(membership); slot++) {
        const struct member *member = membership_member(membership, slot);
        if (member->record != NULL && strcmp(member->record->name, control->member_name) == 0) {
            return membership_evict(membership, slot, now_ns);
        }
    }
    return membership_evict_forgotten(membership, hash64_text(control->member_name), now_ns);
}

/* A store may be waiting for a member that the table no longer lists, or for a later run of it than
 * the node had saved when it crashed. The command covers those too. */
static enum henge_status evict(const struct control *control, uint64_t now_ns) {
    const enum henge_status status = evict_member(control, now_ns);
    const bool is_valid = status == HENGE_OK || status == HENGE_NOT_FOUND;
    return is_valid && store_links_evict(control->node, control->member_name) ? HENGE_OK : status;
}

static enum henge_status install_ring(struct control *control, uint64_t now_ns) {
    const struct henge_node *node = control->node;
    const uint64_t version = control->install_ring.version;
    const uint8_t *bytes = control->install_ring.bytes;
    const size_t size = control->install_ring.size;
    const char *outdated = gossip_node_find_outdated(node->gossip, version, bytes, size);
    if (outdated != NULL) {
        memcpy(control->install_ring.outdated_out, outdated, strlen(outdated) + 1);
    }
    const enum henge_status status =
        outdated != NULL ? HENGE_UNSUPPORTED
                         : gossip_node_install_ring(node->gossip, version, bytes, size, now_ns);
    const struct installed_ring *ring = membership_installed_ring(node->gossip->membership);
    control->install_ring.version = ring != NULL ? ring->id.version : 0;
    control->install_ring.is_managed = node->gossip->topology != NULL;
    return status;
}

static void reconfigure(const struct control *control, uint64_t now_ns) {
    struct gossip_node *gossip = control->node->gossip;
    node_settings_change(gossip, control->config, now_ns);
    condition_inputs_configure(control->node, control->config);
    if (control->config->seeds_count == 0) { /* else seed_names_refresh sets them */
        membership_seeds_forget(gossip->membership);
    }
}

static enum henge_status adopt_topology(struct henge_node *node, const struct control *control,
                                        uint64_t now_ns) {
    const enum henge_status status = gossip_node_adopt_topology(
        node->gossip, control->adopt_topology.bytes, control->adopt_topology.size, now_ns);
    if (status == HENGE_OK && control->adopt_topology.is_restored) {
        membership_topology_restored(node->gossip->membership);
    }
    return status;
}

/* The application and its replica report independently, so neither withdraws the other's report. */
static enum henge_status set_health(const struct control *control, uint64_t now_ns) {
    struct henge_node *node = control->node;
    const bool is_storage = control->set_health.is_storage;
    const uint32_t health = (uint32_t)control->set_health.health;
    const uint32_t other = is_storage ? node->reported_health : node->storage_health;
    const uint32_t worse = health > other ? health : other;
    const enum henge_status status =
        membership_set_health(node->gossip->membership, (enum henge_health)worse, now_ns);
    if (status == HENGE_OK) {
        *(is_storage ? &node->storage_health : &node->reported_health) = health;
    }
    return status;
}

enum henge_status gossip_role_change(struct gossip_role *role, struct control *control,
                                     uint64_t now_ns) {
    struct henge_node *node = control->node;
    struct membership *membership = node->gossip->membership;
    enum henge_status status;
    if (membership_unsupported_member(membership) != NULL) {
        return HENGE_REFUSED; /* this node has withdrawn, so no member would learn of it */
    }
    switch (control->kind) {
    case CONTROL_SET_PAIR:
        if (control->set_pair.is_check) {
            return own_metadata_check(node, control->set_pair.key, control->set_pair.value,
                                      control->set_pair.reason, control->set_pair.reason_bytes);
        }
        status = own_metadata_set(node, control->set_pair.key, control->set_pair.value, now_ns);
        break;
    case CONTROL_SET_WEIGHT:
        status = gossip_node_set_weight(node->gossip, control->weight, now_ns);
        break;
    case CONTROL_SET_RING_STATE:
        status = gossip_node_set_ring_state(node->gossip, control->ring_state, now_ns);
        break;
    case CONTROL_SET_HEALTH:
        status = set_health(control, now_ns);
        break;
    case CONTROL_SET_SERVING:
        status = serving_set(node, control->is_serving, now_ns);
        break;
    case CONTROL_REPORT_CHECK:
        status = serving_report_check(node, control->report_check.has_passed,
                                      control->report_check.ttl_ms, now_ns);
        break;
    case CONTROL_RECONFIGURE:
        reconfigure(control, now_ns);
        status = HENGE_OK;
        break;
    case CONTROL_ADOPT_TOPOLOGY:
        status = adopt_topology(node, control, now_ns);
        break;
    case CONTROL_INSTALL_RING:
        status = install_ring(control, now_ns);
        break;
    default:
        ASSERT(control->kind == CONTROL_EVICT);
        status = evict(control, now_ns);
    }
    role_loop_touch(&role->loop, node->id);
    gossip_node_publish_ordered(node->gossip, now_ns);
    if (control->kind == CONTROL_EVICT || control->kind == CONTROL_SET_HEALTH ||
        control->kind == CONTROL_SET_SERVING || control->kind == CONTROL_REPORT_CHECK) {
        conditions_refresh(node, now_ns); /* the caller reads its own write */
    }
    return status;
}
