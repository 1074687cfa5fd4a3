/* core/node/gossip_detector.c - composes and sends the messages from the gossip half to the
 * detector. detector_updates.h tracks which ones are outstanding. */
#include "core/node/gossip_drivers.h"
#include "core/node/gossip_node.h"
#include "core/managed/record/zone_links.h"

static bool send_peer(const struct gossip_node *node, uint32_t slot, bool is_new_process) {
    const struct member *member = membership_member(node->membership, slot);
    struct role_message message = {.kind = ROLE_PEER_REMOVE, .node = node->settings.id};
    message.as.peer.slot = slot;
    if (member->record != NULL) {
        message.kind = ROLE_PEER_SET;
        message.flag = is_new_process;
        message.as.peer.slots_expected = membership_slots_expected(node->membership);
        message.as.peer.peer = (struct detector_peer){
            .address = member->record->address,
            .zone = zone_id(record_zone(member->record)),
            .name_hash = member->record->name_hash,
            .generation = member_generation(member),
            .version = member->version,
            .status = member->status,
            .is_path_tracked = gossip_paths_is_tracked(node, slot),
        };
    }
    return node->hooks.to_detector(node->hooks.context, &message);
}

static bool send_generation(const struct gossip_node *node) {
    struct role_message message = {.kind = ROLE_GENERATION, .node = node->settings.id};
    message.as.incarnation.generation = member_generation(membership_member(node->membership, 0));
    message.flag = node->is_silent;
    return node->hooks.to_detector(node->hooks.context, &message);
}

static bool send_checksums(const struct gossip_node *node) {
    struct role_message message = {.kind = ROLE_FINGERPRINT, .node = node->settings.id};
    message.as.fingerprint.fingerprint = membership_fingerprint(node->membership);
    message.as.fingerprint.since_ns = membership_fingerprint_since(node->membership);
    message.as.fingerprint.ring = node->rings.fingerprint;
    message.as.fingerprint.shared_settings = membership_shared_settings(node->membership);
    return node->hooks.to_detector(node->hooks.context, &message);
}

static bool send_update(void *context, enum detector_update update, uint32_t slot) {
    const struct gossip_node *node = context;
    if (update == DETECTOR_UPDATE_GENERATION) {
        return send_generation(node);
    }
    if (update == DETECTOR_UPDATE_CHECKSUMS) {
        return send_checksums(node);
    }
    return send_peer(node, slot, update == DETECTOR_UPDATE_NEW_PEER);
}

bool gossip_detector_flush(struct gossip_node *node) {
    if (gossip_paths_update(node)) {
        gossip_detector_resend_peers(node);
    }
    return detector_updates_flush(&node->detector_updates, membership_fingerprint(node->membership),
                                  send_update, node);
}

void gossip_detector_resend_peers(struct gossip_node *node) {
    for (uint32_t slot = 1; slot < membership_slots(node->membership); slot++) {
        if (membership_member(node->membership, slot)->record != NULL) {
            detector_updates_peer_wanted(&node->detector_updates, slot);
        }
    }
}

bool gossip_detector_on_suspected(void *context, uint64_t generation, uint32_t version) {
    struct gossip_node *node = context;
    struct role_message message = {.kind = ROLE_SUSPECTED, .node = node->settings.id};
    message.as.incarnation.generation = generation;
    message.as.incarnation.version = version;
    return node->hooks.to_detector(node->hooks.context, &message);
}

void gossip_detector_on_contacted(void *context) {
    struct gossip_node *node = context;
    struct role_message message = {.kind = ROLE_CONTACTED, .node = node->settings.id};
    (void)node->hooks.to_detector(node->hooks.context, &message);
}

/* The detector must first learn that the member is suspected, because its probe notifies the member
 * of the suspicion. */
bool gossip_detector_on_verify(void *context, uint32_t slot, bool reports_failure) {
    struct gossip_node *node = context;
    if (!gossip_detector_flush(node)) {
        return false;
    }
    const struct member *member = membership_member(node->membership, slot);
    const bool is_urgent = membership_majority_is_in_doubt(node->membership);
    struct role_message message = {.kind = is_urgent ? ROLE_VERIFY_URGENTLY : ROLE_VERIFY,
                                   .flag = reports_failure,
                                   .node = node->settings.id};
    message.as.incarnation.slot = slot;
    message.as.incarnation.generation = member_generation(member);
    message.as.incarnation.version = member->version;
    return node->hooks.to_detector(node->hooks.context, &message);
}
