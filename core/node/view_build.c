/* core/node/view_build.c - the members of a view: built from the table, or taken from the last view
 * with what has changed since. */
#include "core/base/assert.h"
#include "core/node/gossip_node.h"
#include "membership/rules/limits.h"
#include <string.h>

static uint32_t parts_of(uint32_t members) {
    return (members + VIEW_PART_MEMBERS - 1) / VIEW_PART_MEMBERS;
}

static size_t part_bytes(uint32_t members) {
    return sizeof(struct view_part) + members * sizeof(struct view_member);
}

static size_t view_bytes(uint32_t members) {
    return sizeof(struct henge_view) + parts_of(members) * sizeof(struct view_part *);
}

static size_t slots_bytes(uint32_t slots, uint32_t members) {
    return sizeof(struct view_slots) + ((size_t)slots + members) * sizeof(uint16_t);
}

static void part_release(struct gossip_node *node, struct view_part *part) {
    if (part == NULL || --part->references > 0) {
        return;
    }
    for (uint32_t i = 0; i < part->count; i++) {
        record_release(node->store, part->members[i].record);
    }
    memory_release(node->memory, part, part_bytes(part->count), HENGE_MEMORY_MEMBER);
}

void gossip_node_view_free(struct gossip_node *node, struct henge_view *view) {
    struct view_slots *slots = view->view_slots;
    for (uint32_t i = 0; i < parts_of(view->count); i++) {
        part_release(node, view->parts[i]);
    }
    if (slots != NULL && --slots->references == 0) {
        memory_release(node->memory, slots, slots_bytes(slots->slots, slots->count),
                       HENGE_MEMORY_MEMBER);
    }
    memory_release(node->memory, view, view_bytes(view->count), HENGE_MEMORY_MEMBER);
}

void gossip_node_view_changed(struct gossip_node *node, const struct member_change *change) {
    if (change->is_new || change->is_forgotten ||
        node->view_changes_count >= GOSSIP_NODE_VIEW_CHANGES) {
        node->view_changes_count = GOSSIP_NODE_VIEW_CHANGES + 1;
    } else {
        node->view_changes[node->view_changes_count++] = (uint16_t)change->slot;
    }
}

/* With a reference to its record. */
static struct view_member shown(const struct gossip_node *node, uint32_t slot) {
    const struct member *member = membership_member(node->membership, slot);
    record_retain(member->record);
    return (struct view_member){.record = member->record,
                                .version = member->version,
                                .slot = (uint16_t)slot,
                                .status = member->status};
}

/* The last view with other contents: the slots that have changed since hold the same members. */

/* A part of the view's own, in place of one that it shares. */
static struct view_part *part_own(struct gossip_node *node, struct view_part **part) {
    struct view_part *shared = *part;
    if (shared->references == 1) {
        return shared;
    }
    struct view_part *own =
        memory_alloc(node->memory, part_bytes(shared->count), HENGE_MEMORY_MEMBER);
    if (own == NULL) {
        return NULL;
    }
    memcpy(own, shared, part_bytes(shared->count));
    own->references = 1;
    for (uint32_t i = 0; i < own->count; i++) {
        record_retain(own->members[i].record);
    }
    shared->references--;
    *part = own;
    return own;
}

static bool member_renew(struct gossip_node *node, struct henge_view *view, uint32_t slot) {
    const uint32_t index = view->index_by_slot[node->shown_slots[slot] - 1U] - 1U;
    struct view_part *part = part_own(node, &view->parts[index / VIEW_PART_MEMBERS]);
    if (part == NULL) {
        return false;
    }
    struct view_member *member = &part->members[index % VIEW_PART_MEMBERS];
    ASSERT(member->slot == slot);
    record_release(node->store, member->record);
    *member = shown(node, slot);
    return true;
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
    for (uint32_t i = 0; i < parts_of(view->count); i++) {
        view->parts[i] = before->parts[i];
        view->parts[i]->references++;
    }
    for (uint32_t i = 0; i < node->view_changes_count; i++) {
        if (!member_renew(node, view, node->view_changes[i])) {
            gossip_node_view_free(node, view);
            return NULL;
        }
    }
    return view;
}

/* A view from scratch. */

/* How many members there are, and one more than the highest slot that is shown. */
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

/* With all its parts, which have no members yet. */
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
        const uint32_t left = count - i * VIEW_PART_MEMBERS;
        const uint32_t members = left < VIEW_PART_MEMBERS ? left : VIEW_PART_MEMBERS;
        view->parts[i] =
            memory_alloc_zeroed(node->memory, part_bytes(members), HENGE_MEMORY_MEMBER);
        is_good = view->parts[i] != NULL;
        if (is_good) {
            *view->parts[i] = (struct view_part){.references = 1, .count = members};
        }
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
    view->parts[index / VIEW_PART_MEMBERS]->members[index % VIEW_PART_MEMBERS] = shown(node, slot);
    view->view_slots->shown_slots[index] = shown_slot;
    view->view_slots->index_by_slot[shown_slot] = (uint16_t)(index + 1);
}

/* The store sorts the records once for all nodes. Each node takes those that it holds. */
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
    const bool has_same = before != NULL && node->view_changes_count <= GOSSIP_NODE_VIEW_CHANGES;
    struct henge_view *view = has_same ? view_renewed(node, before) : view_from_scratch(node);
    if (view != NULL) {
        view->node = node;
        node->view_changes_count = 0;
    }
    return view;
}
