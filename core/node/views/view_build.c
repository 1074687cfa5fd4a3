/* core/node/views/view_build.c - see view_build.h. */
#include "core/node/views/view_build.h"
#include "base/assert.h"
#include "base/prefetch.h"
#include "core/node/views/view_endpoints.h"
#include "core/node/views/view_parts.h"
#include "core/node/views/view_nearby.h"
#include "membership/rules/limits.h"
#include "membership/state/table.h"
#include <string.h>

void view_changes_add(struct view_changes *changes, const struct member_change *change) {
    if (change->is_new || change->is_forgotten) {
        changes->extent = VIEW_CHANGES_MEMBER_SET;
    } else if (changes->count < VIEW_CHANGES_LISTED) {
        changes->slots[changes->count++] = (uint16_t)change->slot;
    } else if (changes->extent == VIEW_CHANGES_FEW) {
        changes->extent = VIEW_CHANGES_MANY;
    }
}

static uint32_t parts_of(uint32_t members) {
    return (members + VIEW_PART_MEMBERS - 1) / VIEW_PART_MEMBERS;
}

static uint32_t part_members(const struct henge_view *view, uint32_t part) {
    const uint32_t left = view->count - part * VIEW_PART_MEMBERS;
    return left < VIEW_PART_MEMBERS ? left : VIEW_PART_MEMBERS;
}

static size_t view_bytes(uint32_t members) {
    return sizeof(struct henge_view) + parts_of(members) * sizeof(struct view_member *);
}

static size_t slots_bytes(uint32_t slots, uint32_t members) {
    return sizeof(struct view_slots) + ((size_t)slots + members) * sizeof(uint16_t);
}

/* Replaces a part of the view. Returns false, with no effect, if out of memory. */
static bool part_set(const struct view_pools *pools, struct henge_view *view, uint32_t part,
                     const struct view_member *members) {
    const struct view_member *shared =
        view_part_get(pools->ring_cache, members, part_members(view, part));
    if (shared != NULL) {
        view_part_release(pools->ring_cache, pools->record_pool, view->parts[part]);
        view->parts[part] = shared;
    }
    return shared != NULL;
}

/* Frees a view that holds no rings. It may be only partly built. */
static void view_free(const struct view_pools *pools, struct henge_view *view) {
    struct view_slots *slots = view->view_slots;
    for (uint32_t i = 0; i < parts_of(view->count); i++) {
        view_part_release(pools->ring_cache, pools->record_pool, view->parts[i]);
    }
    if (slots != NULL && --slots->references == 0) {
        memory_release(pools->memory, slots, slots_bytes(slots->slots, slots->count),
                       HENGE_MEMORY_MEMBER);
    }
    memory_release(pools->memory, view, view_bytes(view->count), HENGE_MEMORY_MEMBER);
}

static struct view_member shown(const struct view_source *source, uint32_t slot) {
    const struct member *member = membership_member(source->membership, slot);
    const bool is_evicted =
        member->status == HENGE_LEFT && membership_is_evicted(source->membership, slot);
    return (struct view_member){.record = member->record,
                                .version = member->version,
                                .shown_slot = (uint16_t)slot_map_shown(source->slots, slot),
                                .status = member->status,
                                .is_evicted = is_evicted};
}

/* Incremental builds, which apply when every changed slot still holds the same member. */

/* A member that has left may since have turned out to be evicted. */
static bool is_outdated(const struct member *member, const struct view_member *entry) {
    return member->record != entry->record || member->version != entry->version ||
           member->status != entry->status || member->status == HENGE_LEFT;
}

/* Brings `count` members up to date, which must be in one part. Returns false if out of memory. */
static bool members_renew(const struct view_source *source, struct henge_view *view, uint32_t first,
                          uint32_t count) {
    const uint32_t part = first / VIEW_PART_MEMBERS;
    struct view_member members[VIEW_PART_MEMBERS];
    bool has_changed = false;
    memcpy(members, view->parts[part], part_members(view, part) * sizeof(*members));
    for (uint32_t index = first; index < first + count; index++) {
        const uint32_t slot = view_local_slot(view, index);
        struct view_member *entry = &members[index % VIEW_PART_MEMBERS];
        if (is_outdated(membership_member(source->membership, slot), entry)) {
            view->endpoints_digest -= endpoint_digest_term(entry->record, entry->shown_slot);
            *entry = shown(source, slot);
            view->endpoints_digest += endpoint_digest_term(entry->record, entry->shown_slot);
            has_changed = true;
        }
    }
    return !has_changed || part_set(source->pools, view, part, members);
}

static bool changes_apply(const struct view_source *source, struct henge_view *view,
                          const struct view_changes *changes) {
    bool has_memory = true;
    if (changes->extent == VIEW_CHANGES_MANY) {
        for (uint32_t part = 0; has_memory && part < parts_of(view->count); part++) {
            has_memory =
                members_renew(source, view, part * VIEW_PART_MEMBERS, part_members(view, part));
        }
        return has_memory;
    }
    for (uint32_t i = 0; has_memory && i < changes->count; i++) {
        const uint32_t shown_slot = slot_map_shown(source->slots, changes->slots[i]);
        const uint32_t index = view->index_by_slot[shown_slot] - 1U;
        ASSERT(view_local_slot(view, index) == changes->slots[i]);
        has_memory = members_renew(source, view, index, 1);
    }
    return has_memory;
}

static struct henge_view *view_renewed(const struct view_source *source,
                                       const struct henge_view *before,
                                       const struct view_changes *changes) {
    struct henge_view *view =
        memory_alloc_zeroed(source->pools->memory, view_bytes(before->count), HENGE_MEMORY_MEMBER);
    if (view == NULL) {
        return NULL;
    }
    view->count = before->count;
    view->endpoints_digest = before->endpoints_digest;
    view->view_slots = before->view_slots;
    view->view_slots->references++;
    view->slots = before->slots;
    view->index_by_slot = before->index_by_slot;
    for (uint32_t i = 0; i < parts_of(view->count); i++) {
        view->parts[i] = view_part_retain(before->parts[i]);
    }
    if (!changes_apply(source, view, changes)) {
        view_free(source->pools, view);
        return NULL;
    }
    return view;
}

/* Full builds. */

/* Counts the members, and finds the highest shown slot plus one. */
static void measure(const struct view_source *source, uint32_t *count_out, uint32_t *slots_out) {
    const struct table *table = membership_table(source->membership);
    *count_out = 0;
    *slots_out = 0;
    for (uint32_t slot = 0; slot < table->count; slot++) {
        if (table_member(table, slot)->record != NULL) {
            const uint32_t end = slot_map_shown(source->slots, slot) + 1;
            *slots_out = end > *slots_out ? end : *slots_out;
            (*count_out)++;
        }
    }
}

/* Allocates a view that has no parts yet. */
static struct henge_view *view_allocate(const struct view_source *source) {
    uint32_t count, slots;
    measure(source, &count, &slots);
    struct henge_view *view =
        memory_alloc_zeroed(source->pools->memory, view_bytes(count), HENGE_MEMORY_MEMBER);
    if (view == NULL) {
        return NULL;
    }
    view->count = count;
    view->slots = slots;
    view->view_slots =
        memory_alloc_zeroed(source->pools->memory, slots_bytes(slots, count), HENGE_MEMORY_MEMBER);
    if (view->view_slots == NULL) {
        view_free(source->pools, view);
        return NULL;
    }
    *view->view_slots = (struct view_slots){.references = 1, .slots = slots, .count = count};
    view->view_slots->local_slots = view->view_slots->index_by_slot + slots;
    view->index_by_slot = view->view_slots->index_by_slot;
    return view;
}

/* Collects the members of a part in `members`, and adds the part with the last one. Returns false
 * if out of memory. */
static bool member_put(const struct view_source *source, struct henge_view *view, uint32_t index,
                       uint32_t slot, struct view_member members[VIEW_PART_MEMBERS]) {
    const struct view_member member = shown(source, slot);
    const uint32_t part = index / VIEW_PART_MEMBERS, at = index % VIEW_PART_MEMBERS;
    members[at] = member;
    view->endpoints_digest += endpoint_digest_term(member.record, member.shown_slot);
    view->view_slots->local_slots[index] = (uint16_t)slot;
    view->view_slots->index_by_slot[member.shown_slot] = (uint16_t)(index + 1);
    return at + 1 < part_members(view, part) || part_set(source->pools, view, part, members);
}

/* The sorted records form a linked list, so each one would be a cache miss that delays the next.
 * The previous view has nearly the same order, and predicts them. */
static void prefetch_following(const struct view_source *source, const struct henge_view *before,
                               uint32_t slot) {
    enum { AHEAD = 8 };
    const uint32_t shown_slot = slot_map_shown(source->slots, slot);
    if (before == NULL || shown_slot >= before->slots || before->index_by_slot[shown_slot] == 0) {
        return;
    }
    const uint32_t index = before->index_by_slot[shown_slot] + (uint32_t)AHEAD;
    if (index < before->count) {
        const struct record *record = view_member_at(before, index)->record;
        prefetch_bytes(record, sizeof(*record));
    }
}

/* The record pool sorts the records once for all nodes. Each node picks out those that it
 * holds. */
static struct henge_view *view_from_scratch(const struct view_source *source,
                                            const struct henge_view *before) {
    struct henge_view *view = view_allocate(source);
    if (view == NULL) {
        return NULL;
    }
    const struct list_link *head = record_pool_in_order(source->pools->record_pool);
    struct view_member members[VIEW_PART_MEMBERS];
    uint32_t index = 0;
    for (const struct list_link *link = head->next; index < view->count; link = link->next) {
        ASSERT(link != head);
        const uint32_t slot =
            membership_find_record(source->membership, LIST_ITEM(link, struct record, order));
        if (slot == NO_SLOT) {
            continue;
        }
        prefetch_following(source, before, slot);
        if (!member_put(source, view, index++, slot, members)) {
            view_free(source->pools, view);
            return NULL;
        }
    }
    return view;
}

/* The whole view. */

static void rings_retain(struct henge_view *view, const struct view_source *source) {
    const struct ring_set *rings = source->rings;
    ASSERT(!ring_set_is_torn(rings));
    view->ring = shared_ring_retain(rings->current);
    view->ring_next = shared_ring_retain(rings->next);
    view->topology = view_topology_retain(source->topology);
    view->primaries = primary_lookup_of(view->topology != NULL ? &view->topology->primaries : NULL,
                                        view->ring->ring, &source->live_status->ready_epoch);
    for (size_t i = 0; i < ring_set_roles_count(rings); i++) {
        view->role_rings[i] = rings->roles->rings[i];
        shared_ring_retain(view->role_rings[i].current);
        shared_ring_retain(view->role_rings[i].next);
    }
}

struct henge_view *view_build(const struct view_source *source, const struct henge_view *before,
                              struct view_changes *changes) {
    struct henge_view *view = view_is_incremental(before, changes)
                                  ? view_renewed(source, before, changes)
                                  : view_from_scratch(source, before);
    if (view == NULL) {
        return NULL;
    }
    view->number = source->number;
    view->fingerprint = membership_fingerprint(source->membership);
    view->absences = membership_absences(source->membership);
    view->live_status = source->live_status;
    view->self_slot = slot_map_shown(source->slots, 0);
    view->is_ring_pending = source->is_ring_pending;
    rings_retain(view, source);
    if (!view_endpoints_attach(source->pools->ring_cache->memory,
                               &source->pools->ring_cache->endpoints, view, before,
                               membership_member(source->membership, 0)->record)) {
        view_destroy(source->pools, view);
        return NULL;
    }
    view_nearby_inherit(view, before);
    *changes = (struct view_changes){0};
    return view;
}

void view_destroy(const struct view_pools *pools, struct henge_view *view) {
    view_nearby_detach(pools->ring_cache->memory, &view->ring->table->nearby_tables, view);
    view_endpoints_detach(pools->ring_cache->memory, &pools->ring_cache->endpoints, view);
    shared_ring_release(view->ring);
    shared_ring_release(view->ring_next);
    view_topology_release(pools->ring_cache, view->topology);
    for (size_t i = 0; i < HENGE_RING_ROLES_MAX && view->role_rings[i].current != NULL; i++) {
        shared_ring_release(view->role_rings[i].current);
        shared_ring_release(view->role_rings[i].next);
    }
    view_free(pools, view);
}
