/* core/node/view_build.c - builds the member list of a view, either from the table or from the last
 * view and the changes since. */
#include "base/assert.h"
#include "core/node/gossip_node.h"
#include "membership/rules/limits.h"
#include <string.h>

/* The values of view_changes_count that exceed the array. */
enum { CHANGES_UNLISTED = GOSSIP_NODE_VIEW_CHANGES + 1, CHANGES_OF_MEMBERSHIP };

static uint32_t parts_of(uint32_t members) {
    return (members + VIEW_PART_MEMBERS - 1) / VIEW_PART_MEMBERS;
}

static uint32_t part_members(const struct henge_view *view, uint32_t part) {
    const uint32_t left = view->count - part * VIEW_PART_MEMBERS;
    return left < VIEW_PART_MEMBERS ? left : VIEW_PART_MEMBERS;
}

static size_t part_bytes(const struct henge_view *view, uint32_t part) {
    return part_members(view, part) * sizeof(struct view_member);
}

static size_t view_bytes(uint32_t members) {
    return sizeof(struct henge_view) + parts_of(members) * sizeof(struct view_member *);
}

static size_t slots_bytes(uint32_t slots, uint32_t members) {
    return sizeof(struct view_slots) + ((size_t)slots + members) * sizeof(uint16_t);
}

static bool has_part(const struct henge_view *other, const struct henge_view *view, uint32_t part) {
    return other != NULL && other != view && other->count == view->count &&
           other->parts[part] == view->parts[part];
}

/* A node has few views, so they are simply compared. A reference count in each chunk would cost a
 * cache miss per chunk and change. */
static bool is_shared(const struct gossip_node *node, const struct henge_view *view,
                      uint32_t part) {
    bool is_found = has_part(atomic_load_explicit(&node->view, memory_order_relaxed), view, part);
    for (uint32_t i = 0; i < node->retired_count && !is_found; i++) {
        is_found = has_part(node->retired[i], view, part);
    }
    return is_found;
}

static void part_release(struct gossip_node *node, const struct henge_view *view, uint32_t part) {
    struct view_member *members = view->parts[part];
    if (members == NULL || is_shared(node, view, part)) {
        return;
    }
    for (uint32_t i = 0; i < part_members(view, part); i++) {
        record_release(node->store, members[i].record);
    }
    memory_release(node->memory, members, part_bytes(view, part), HENGE_MEMORY_MEMBER);
}

void gossip_node_view_free(struct gossip_node *node, struct henge_view *view) {
    struct view_slots *slots = view->view_slots;
    for (uint32_t i = 0; i < parts_of(view->count); i++) {
        part_release(node, view, i);
    }
    if (slots != NULL && --slots->references == 0) {
        memory_release(node->memory, slots, slots_bytes(slots->slots, slots->count),
                       HENGE_MEMORY_MEMBER);
    }
    memory_release(node->memory, view, view_bytes(view->count), HENGE_MEMORY_MEMBER);
}

void gossip_node_view_changed(struct gossip_node *node, const struct member_change *change) {
    if (change->is_new || change->is_forgotten) {
        node->view_changes_count = CHANGES_OF_MEMBERSHIP;
    } else if (node->view_changes_count == GOSSIP_NODE_VIEW_CHANGES) {
        node->view_changes_count = CHANGES_UNLISTED;
    } else if (node->view_changes_count < GOSSIP_NODE_VIEW_CHANGES) {
        node->view_changes[node->view_changes_count++] = (uint16_t)change->slot;
    }
}

/* Takes a reference to the member's record. */
static struct view_member shown(const struct gossip_node *node, uint32_t slot) {
    const struct member *member = membership_member(node->membership, slot);
    record_retain(member->record);
    return (struct view_member){.record = member->record,
                                .version = member->version,
                                .slot = (uint16_t)slot,
                                .status = member->status,
                                .is_evicted = membership_is_evicted(node->membership, slot)};
}

/* Incremental builds, which apply when every changed slot still holds the same member. */

/* Gives the view a private copy of a shared chunk. Returns false if out of memory. */
static bool part_copy(struct gossip_node *node, struct henge_view *view, uint32_t part) {
    struct view_member *own =
        memory_alloc(node->memory, part_bytes(view, part), HENGE_MEMORY_MEMBER);
    if (own == NULL) {
        return false;
    }
    view->parts[part] = memcpy(own, view->parts[part], part_bytes(view, part));
    for (uint32_t i = 0; i < part_members(view, part); i++) {
        record_retain(own[i].record);
    }
    return true;
}

static bool member_renew(struct gossip_node *node, struct henge_view *view,
                         const struct henge_view *before, uint32_t slot) {
    const uint32_t index = view->index_by_slot[node->shown_slots[slot] - 1U] - 1U;
    const uint32_t part = index / VIEW_PART_MEMBERS;
    if (has_part(before, view, part) && !part_copy(node, view, part)) {
        return false;
    }
    struct view_member *member = &view->parts[part][index % VIEW_PART_MEMBERS];
    ASSERT(member->slot == slot);
    record_release(node->store, member->record);
    *member = shown(node, slot);
    return true;
}

/* A member that has left may since have turned out to be evicted. */
static bool is_outdated(const struct gossip_node *node, const struct view_member *entry) {
    const struct member *member = membership_member(node->membership, entry->slot);
    return member->record != entry->record || member->version != entry->version ||
           member->status != entry->status || member->status == HENGE_LEFT;
}

static bool members_renew(struct gossip_node *node, struct henge_view *view,
                          const struct henge_view *before) {
    bool has_memory = true;
    if (node->view_changes_count == CHANGES_UNLISTED) {
        for (uint32_t index = 0; has_memory && index < before->count; index++) {
            const struct view_member *entry = view_member_at(before, index);
            has_memory = !is_outdated(node, entry) || member_renew(node, view, before, entry->slot);
        }
        return has_memory;
    }
    for (uint32_t i = 0; has_memory && i < node->view_changes_count; i++) {
        has_memory = member_renew(node, view, before, node->view_changes[i]);
    }
    return has_memory;
}

static struct henge_view *view_renewed(struct gossip_node *node, const struct henge_view *before) {
    struct henge_view *view =
        memory_alloc_zeroed(node->memory, view_bytes(before->count), HENGE_MEMORY_MEMBER);
    if (view == NULL) {
        return NULL;
    }
    view->count = before->count;
    view->view_slots = before->view_slots;
    view->view_slots->references++;
    view->slots = before->slots;
    view->index_by_slot = before->index_by_slot;
    memcpy(view->parts, before->parts, parts_of(view->count) * sizeof(*view->parts));
    if (!members_renew(node, view, before)) {
        gossip_node_view_free(node, view);
        return NULL;
    }
    return view;
}

/* Full builds. */

/* Counts the members, and finds the highest shown slot plus one. */
static void measure(const struct gossip_node *node, uint32_t *count_out, uint32_t *slots_out) {
    *count_out = 0;
    *slots_out = 0;
    for (uint32_t slot = 0; slot < membership_slots(node->membership); slot++) {
        if (membership_member(node->membership, slot)->record != NULL) {
            const uint32_t end = node->shown_slots[slot];
            *slots_out = end > *slots_out ? end : *slots_out;
            (*count_out)++;
        }
    }
}

/* Allocates a view and all its chunks, which are left empty. */
static struct henge_view *view_allocate(struct gossip_node *node) {
    uint32_t count, slots;
    measure(node, &count, &slots);
    struct henge_view *view =
        memory_alloc_zeroed(node->memory, view_bytes(count), HENGE_MEMORY_MEMBER);
    if (view == NULL) {
        return NULL;
    }
    view->count = count;
    view->slots = slots;
    view->view_slots =
        memory_alloc_zeroed(node->memory, slots_bytes(slots, count), HENGE_MEMORY_MEMBER);
    bool is_good = view->view_slots != NULL;
    for (uint32_t i = 0; is_good && i < parts_of(count); i++) {
        view->parts[i] =
            memory_alloc_zeroed(node->memory, part_bytes(view, i), HENGE_MEMORY_MEMBER);
        is_good = view->parts[i] != NULL;
    }
    if (view->view_slots != NULL) {
        *view->view_slots = (struct view_slots){.references = 1, .slots = slots, .count = count};
        view->view_slots->shown_slots = view->view_slots->index_by_slot + slots;
        view->index_by_slot = view->view_slots->index_by_slot;
    }
    if (!is_good) {
        gossip_node_view_free(node, view);
        return NULL;
    }
    return view;
}

static void member_put(const struct gossip_node *node, struct henge_view *view, uint32_t index,
                       uint32_t slot) {
    const uint16_t shown_slot = (uint16_t)(node->shown_slots[slot] - 1U);
    view->parts[index / VIEW_PART_MEMBERS][index % VIEW_PART_MEMBERS] = shown(node, slot);
    view->view_slots->shown_slots[index] = shown_slot;
    view->view_slots->index_by_slot[shown_slot] = (uint16_t)(index + 1);
}

/* The record store sorts the records once for all nodes. Each node picks out those that it
 * holds. */
static struct henge_view *view_from_scratch(struct gossip_node *node) {
    struct henge_view *view = view_allocate(node);
    if (view == NULL) {
        return NULL;
    }
    const struct list_link *head = record_store_in_order(node->store);
    uint32_t index = 0;
    for (const struct list_link *link = head->next; index < view->count; link = link->next) {
        ASSERT(link != head);
        const uint32_t slot =
            membership_find_record(node->membership, LIST_ITEM(link, struct record, order));
        if (slot != NO_SLOT) {
            member_put(node, view, index++, slot);
        }
    }
    return view;
}

struct henge_view *gossip_node_view_build(struct gossip_node *node,
                                          const struct henge_view *before) {
    const bool has_same = before != NULL && node->view_changes_count != CHANGES_OF_MEMBERSHIP;
    struct henge_view *view = has_same ? view_renewed(node, before) : view_from_scratch(node);
    if (view != NULL) {
        view->node = node;
        node->view_changes_count = 0;
    }
    return view;
}
