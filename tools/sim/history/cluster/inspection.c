/* tools/sim/history/cluster/inspection.c - see inspection.h. */
#include "tools/sim/history/cluster/inspection.h"
#include "base/hash.h"
#include "core/runtime/runtime_internal.h"
#include "membership/membership.h"
#include "membership/state/owner_list.h"
#include "services/transfers/state_file.h"
#include "services/transfers/store_files.h"
#include "services/transfers/transfers_internal.h"

static const struct membership *membership_of(const struct henge_node *node) {
    return node->gossip->membership;
}

static enum listing listing_of(bool counts, bool is_confirmed, bool is_replaced) {
    if (!counts) {
        return LISTING_NONE;
    }
    if (is_replaced) {
        return LISTING_REPLACED;
    }
    return is_confirmed ? LISTING_VOTER : LISTING_NEWCOMER;
}

enum listing inspect_listing(const struct henge_node *node, const char *name) {
    const struct membership *membership = membership_of(node);
    const uint64_t name_hash = hash64_text(name);
    const uint32_t slot = membership_find(membership, name_hash);
    if (slot != NO_SLOT && membership_member(membership, slot)->status < HENGE_DEAD) {
        const struct slot *flags = &membership_table(membership)->slots[slot];
        return listing_of(flags->owns_keys, flags->is_confirmed, false);
    }
    const struct missing_member *entry =
        missing_find(&membership_owner_list(membership)->missing, name_hash);
    return entry == NULL || entry->kind == MISSING_LEFT
               ? LISTING_NONE
               : listing_of(entry->owns_keys, entry->is_confirmed, entry->is_replaced);
}

bool inspect_is_alive(const struct henge_node *node, const char *name) {
    const uint32_t slot = membership_find(membership_of(node), hash64_text(name));
    return slot != NO_SLOT && membership_member(membership_of(node), slot)->status == HENGE_ALIVE;
}

bool inspect_is_live(const struct henge_node *node, const char *name) {
    const uint32_t slot = membership_find(membership_of(node), hash64_text(name));
    return slot != NO_SLOT && membership_member(membership_of(node), slot)->status < HENGE_DEAD;
}

struct node_sizes inspect_sizes(const struct henge_node *node) {
    const struct membership *membership = membership_of(node);
    struct node_sizes sizes = {.missing =
                                   missing_count(&membership_owner_list(membership)->missing)};
    for (uint32_t slot = 0; slot < membership_slots(membership); slot++) {
        const struct member *member = membership_member(membership, slot);
        sizes.records += member->record != NULL;
        sizes.live += member->record != NULL && member->status < HENGE_DEAD;
    }
    return sizes;
}

bool inspect_is_removal_too_costly(const struct henge_node *node) {
    const enum removal_limit limit = membership_removal_limit(membership_of(node));
    return limit == REMOVAL_OVERLOAD || limit == REMOVAL_TOO_FEW_OWNERS;
}

uint32_t inspect_missing_holders(const struct henge_transfers *transfers) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        count += peer_is_missing(peer) && !peer_is_in_a_ring(peer);
    }
    return count;
}

bool inspect_has_left(const struct henge_node *node) {
    return membership_leave_state(membership_of(node)) == LEAVE_DONE;
}

uint64_t inspect_saved_digest(const struct henge_node *node) {
    return membership_owners_digest(membership_of(node));
}

void inspect_verify(const struct henge_node *node, bool is_thorough) {
    gossip_node_verify(node->gossip);
    if (is_thorough) {
        gossip_node_verify_members(node->gossip);
    }
}

int64_t inspect_log_overhead(const struct henge_transfers *transfers) {
    char suffix[STORE_SUFFIX_BYTES];
    const struct data_file file = store_file_of(transfers, "", suffix);
    struct memory memory;
    struct file_content content;
    memory_init(&memory, NULL);
    const bool has_image = store_file_read(&memory, &file, &content) == HENGE_OK &&
                           state_file_image(&memory, &content) == HENGE_OK;
    store_file_release(&memory, &content);
    return has_image ? (int64_t)data_file_size(&file) - (int64_t)content.size : 0;
}

int64_t inspect_replaced_bytes(const struct henge_transfers *transfers) {
    char suffix[STORE_SUFFIX_BYTES];
    const struct data_file file = store_file_of(transfers, ".replaced", suffix);
    return (int64_t)data_file_size(&file);
}
