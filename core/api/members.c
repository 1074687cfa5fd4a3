/* core/api/members.c - the public functions that read the members of a view. */
#include "core/api/members.h"
#include "base/runtime_clock.h"
#include "core/node/views/view.h"
#include "core/node/own_record.h"
#include "henge/members.h"
#include "membership/state/record_marks.h"
#include <string.h>

const char *henge_member_status_text(enum henge_member_status status) {
    static const char *const texts[] = {"ALIVE", "SUSPECT", "DEAD", "LEFT"};
    return (unsigned)status < 4 ? texts[status] : "unknown";
}

const char *henge_ring_state_text(enum henge_ring_state state) {
    static const char *const texts[] = {"joining", "active", "draining"};
    return (unsigned)state < 3 ? texts[state] : "unknown";
}

size_t henge_members_count(const struct henge_view *view) {
    return view->count;
}

static uint64_t now_of(const struct live_status *live_status) {
    return live_status->clock != NULL ? runtime_clock_now(live_status->clock)
                                      : clock_monotonic_ns();
}

static void member_fill(const struct henge_view *view, size_t index, struct henge_member *member) {
    const struct view_member *entry = view_member_at(view, index);
    const struct record *record = entry->record;
    const struct live_status_entry live =
        live_status_read(view->live_status, view_local_slot(view, index));
    uint64_t now = now_of(view->live_status);
    uint64_t seen = live.last_seen_ns;
    bool is_present = live_status_is_of(live.state, record->held_generation);
    *member = (struct henge_member){
        .name = record->name,
        .address = record->address,
        .generation = record->held_generation,
        .version = is_present ? live_status_version(live.state) : entry->version,
        .status =
            (enum henge_member_status)(is_present ? live_status_status(live.state) : entry->status),
        .ring_state = (enum henge_ring_state)record->ring_state,
        .weight = record->weight,
        .vnodes = record->vnodes,
        .choices_bytes = record->choices_bytes,
        .choices = record_choices(record),
        .slot = entry->shown_slot,
        .role = record_role(record),
        .region = record_region(record),
        .zone = record_zone(record),
        .metadata_count = record->metadata_count,
        .rtt_us = live.rtt_us,
        .last_seen_ms = UINT64_MAX,
        .is_self = entry->shown_slot == view->self_slot,
        .record = record,
    };
    if (member->is_self) {
        member->last_seen_ms = 0;
    } else if (seen != 0) {
        member->last_seen_ms = now > seen ? (now - seen) / NS_PER_MS : 0;
    }
}

enum henge_status henge_members_at(const struct henge_view *view, size_t index,
                                   struct henge_member *member_out) {
    if (index >= view->count) {
        return HENGE_NOT_FOUND;
    }
    member_fill(view, index, member_out);
    return HENGE_OK;
}

enum henge_status henge_members_find(const struct henge_view *view, const char *name,
                                     struct henge_member *member_out) {
    size_t low = 0;
    size_t high = view->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = strcmp(view_member_at(view, middle)->record->name, name);
        if (order == 0) {
            member_fill(view, middle, member_out);
            return HENGE_OK;
        }
        if (order < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return HENGE_NOT_FOUND;
}

bool member_is_evicted(const struct henge_view *view, uint32_t slot) {
    return slot < view->slots && view->index_by_slot[slot] != 0 &&
           view_member_at(view, view->index_by_slot[slot] - 1U)->is_evicted;
}

enum henge_status henge_members_by_slot(const struct henge_view *view, uint32_t slot,
                                        struct henge_member *member_out) {
    if (slot >= view->slots || view->index_by_slot[slot] == 0) {
        return HENGE_NOT_FOUND;
    }
    member_fill(view, view->index_by_slot[slot] - 1U, member_out);
    return HENGE_OK;
}

enum henge_status henge_member_metadata(const struct henge_member *member, uint32_t index,
                                        const char **key_out, const char **value_out) {
    const struct record *record = member->record;
    if (record == NULL || index >= record->metadata_count) {
        return HENGE_NOT_FOUND;
    }
    const char *const *pair = &record_metadata(record)[(size_t)2 * index];
    *key_out = pair[0];
    *value_out = pair[1];
    return HENGE_OK;
}

const char *member_value(const struct record *record, const char *key) {
    if (strcmp(key, "role") == 0) {
        return record_role(record);
    }
    if (strcmp(key, "zone") == 0) {
        return record_zone(record);
    }
    if (strcmp(key, "region") == 0) {
        return record_region(record);
    }
    for (size_t i = 0; i < record->metadata_count; i++) {
        if (strcmp(record_metadata(record)[2 * i], key) == 0) {
            return record_metadata(record)[2 * i + 1];
        }
    }
    return NULL;
}

const char *henge_member_metadata_get(const struct henge_member *member, const char *key) {
    return member->record != NULL ? member_value(member->record, key) : NULL;
}

const struct henge_ring *henge_view_ring(const struct henge_view *view,
                                         enum henge_ring_which which) {
    return which == HENGE_RING_NEXT ? view->ring_next->ring : view->ring->ring;
}

bool henge_view_is_ring_pending(const struct henge_view *view) {
    return view->is_ring_pending;
}

static enum henge_status route(const struct henge_ring *current, const struct henge_ring *next,
                               uint64_t hash, size_t count, struct henge_route *route_out) {
    const enum henge_status status = henge_ring_owners(current, hash, count, route_out);
    if (status == HENGE_OK && next != current) {
        ring_route_pending(next, count, route_out);
    }
    return status;
}

enum henge_status henge_view_route(const struct henge_view *view, uint64_t hash, size_t count,
                                   struct henge_route *route_out) {
    return route(view->ring->ring, view->ring_next->ring, hash, count, route_out);
}

/* Returns NULL if the view has no rings of this role. */
static const struct role_rings *rings_of_role(const struct henge_view *view, const char *role) {
    for (size_t i = 0; i < HENGE_RING_ROLES_MAX && view->role_rings[i].current != NULL; i++) {
        if (strcmp(view->role_rings[i].role, role) == 0) {
            return &view->role_rings[i];
        }
    }
    return NULL;
}

const struct henge_ring *henge_view_ring_of_role(const struct henge_view *view, const char *role,
                                                 enum henge_ring_which which) {
    const struct role_rings *rings = rings_of_role(view, role);
    if (rings == NULL) {
        return NULL;
    }
    return which == HENGE_RING_NEXT ? rings->next->ring : rings->current->ring;
}

enum henge_status henge_view_route_of_role(const struct henge_view *view, const char *role,
                                           uint64_t hash, size_t count,
                                           struct henge_route *route_out) {
    const struct role_rings *rings = rings_of_role(view, role);
    return rings != NULL ? route(rings->current->ring, rings->next->ring, hash, count, route_out)
                         : HENGE_NOT_FOUND;
}

/* Views are handed out as const because their visible contents never change. The pin count is not
 * visible, so the cast is safe. */
static _Atomic uint32_t *pins_of(const struct henge_view *view) {
    return &((struct henge_view *)(uintptr_t)view)->pins;
}

/* Relaxed: the caller is in a read-side critical section or holds a pin, so the view cannot be
 * freed. */
void henge_view_pin(const struct henge_view *view) {
    atomic_fetch_add_explicit(pins_of(view), 1, memory_order_relaxed);
}

/* Release: pairs with is_pinned (core/node/views/view_set.c), so that this thread's reads complete
 * before the view is freed. */
void henge_view_unpin(const struct henge_view *view) {
    atomic_fetch_sub_explicit(pins_of(view), 1, memory_order_release);
}

uint64_t henge_view_number(const struct henge_view *view) {
    return view->number;
}

uint64_t henge_view_fingerprint(const struct henge_view *view) {
    return view->fingerprint;
}

bool henge_view_is_up(const struct henge_view *view, uint32_t slot) {
    return slot < view->slots && view->index_by_slot[slot] != 0 &&
           ring_slot_is_up(view->live_status->up, slot);
}

bool henge_view_is_serving(const struct henge_view *view, uint32_t slot) {
    return slot < view->slots && view->index_by_slot[slot] != 0 &&
           ring_slot_is_serving(view->live_status->up, slot);
}

uint32_t henge_view_self(const struct henge_view *view) {
    return view->self_slot;
}

uint32_t henge_view_features(const struct henge_view *view) {
    uint32_t features = own_version.features;
    struct henge_member member;
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        if (member.status <= HENGE_SUSPECT) {
            features &= record_features(member.record);
        }
    }
    return features;
}
