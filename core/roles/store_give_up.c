/* core/roles/store_give_up.c - see store_give_up.h. */
#include "core/roles/store_give_up.h"
#include "core/roles/store_notes.h"
#include "core/runtime/runtime_internal.h"

static bool is_unfilled(const struct member *member, const struct store_link *link) {
    struct markers markers;
    record_markers(member->record, &markers);
    for (uint32_t i = 0; member->status < HENGE_DEAD && i < markers.count; i++) {
        const struct marker *marker = &markers.all[i];
        if (marker->role_id == link->role_id && marker->name_id == link->name_id) {
            return marker_is_refilling(marker) || marker_is_unfilled(marker);
        }
    }
    return false;
}

static bool runs_on_empty_disk(const struct henge_node *node, const char *name) {
    const struct membership *membership = node->gossip->membership;
    const uint32_t slot = membership_find(membership, hash64_text(name));
    for (const struct store_link *link = node->store_links; link != nullptr; link = link->next) {
        if (slot != UINT32_MAX && is_unfilled(membership_member(membership, slot), link)) {
            return true;
        }
    }
    return false;
}

enum henge_status store_give_up_disks(struct henge_node *node, const struct store_call *call) {
    if (node->store_links == nullptr) {
        return HENGE_UNSUPPORTED;
    }
    for (size_t i = 0; i < call->given_up_count; i++) {
        if (!runs_on_empty_disk(node, call->given_up[i])) {
            return HENGE_NOT_FOUND;
        }
    }
    for (struct store_link *link = node->store_links; link != nullptr; link = link->next) {
        for (size_t i = 0; i < call->given_up_count; i++) {
            store_link_record_change(node, link, STORE_DISK_GIVEN_UP,
                                     hash64_text(call->given_up[i]), 0);
        }
    }
    return HENGE_OK;
}
