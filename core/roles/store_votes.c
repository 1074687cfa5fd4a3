/* core/roles/store_votes.c - see store_votes.h. */
#include "core/roles/store_votes.h"
#include "core/roles/store_link.h"
#include "core/runtime/runtime_internal.h"
#include "membership/votes.h"
#include <string.h>

/* A store knows all holders only once it has its own data, and has taken all of its input. */
static bool may_need(const struct store_link *link, const struct record *member) {
    for (uint32_t i = 0; i < link->absent_count; i++) {
        if (link->absent[i] == member->name_hash) {
            return true;
        }
    }
    return link->changes.count > 0 ||
           !atomic_load_explicit(&link->is_settled, memory_order_relaxed);
}

static bool holds_nothing(const struct henge_node *node, const struct record *member) {
    bool is_known = false;
    for (const struct store_link *link = node->store_links; link != NULL; link = link->next) {
        if (may_need(link, member)) {
            return false;
        }
        is_known |= link->role[0] == '\0' || strcmp(link->role, record_role(member)) == 0;
    }
    return is_known;
}

void store_votes_step(const struct henge_node *node) {
    struct membership *membership = node->gossip->membership;
    const struct record *member = membership_removed_voter(membership);
    if (member != NULL) {
        membership_permit_release(membership, holds_nothing(node, member));
    }
}
