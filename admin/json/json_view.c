/* json_view.c - see json_view.h; json_info is in json_info.c. */
#include "admin/json/json_view.h"
#include "admin/common/json_tools.h"

#include <stdio.h>
#include <stdlib.h>

static json_t *member_metadata(const struct henge_member *member) {
    json_t *metadata = json_object();
    for (uint32_t i = 0; i < member->metadata_count; i++) {
        const char *key = NULL;
        const char *value = NULL;
        if (henge_member_metadata(member, i, &key, &value) == HENGE_OK) {
            json_put_text(metadata, key, value);
        }
    }
    return metadata;
}

static void put_address(json_t *object, const struct henge_address *address) {
    char text[HENGE_ADDRESS_TEXT_BYTES];
    json_put_text(object, "address", henge_address_format(address, text));
}

static json_t *features_json(uint32_t features) {
    json_t *list = json_array();
    for (uint32_t bit = 1; bit != 0 && bit <= features; bit <<= 1) {
        const char *text = (features & bit) != 0 ? henge_feature_text(bit) : NULL;
        if (text != NULL) {
            json_append_text(list, text);
        }
    }
    return list;
}

/* A member that is too old to advertise its version gets "" and no features. */
static void put_version(json_t *object, const struct henge_member *member) {
    struct henge_version version = {0};
    char text[16] = "";
    if (henge_member_version(member, &version) == HENGE_OK) {
        snprintf(text, sizeof(text), "%u.%u.%u", version.major, version.minor, version.patch);
    }
    json_put_text(object, "henge_version", text);
    json_put(object, "features", features_json(version.features));
}

json_t *json_member(const struct henge_member *member) {
    json_t *object = json_object();
    json_put_text(object, "name", member->name);
    put_address(object, &member->address);
    json_put_text(object, "status", henge_member_status_text(member->status));
    json_put_text(object, "ring_state", henge_ring_state_text(member->ring_state));
    json_put_text(object, "zone", member->zone);
    json_put_text(object, "region", member->region);
    json_put_text(object, "role", member->role);
    json_put_u64(object, "weight", member->weight);
    json_put_u64(object, "vnodes", member->vnodes);
    /* "" for a member whose virtual nodes are all at their first token. */
    json_put_bytes(object, "choices", member->choices, member->choices_bytes);
    json_put_u64(object, "generation", member->generation);
    json_put_u64(object, "version", member->version);
    json_put_u64(object, "rtt_us", member->rtt_us);
    json_put(object, "last_seen_ms",
             member->last_seen_ms == UINT64_MAX ? json_null()
                                                : json_integer((json_int_t)member->last_seen_ms));
    json_put(object, "metadata", member_metadata(member));
    json_put_text(object, "health_state", henge_health_text(henge_member_health(member)));
    json_put_bool(object, "is_reduced", henge_member_is_reduced(member));
    json_put_bool(object, "is_found_slow", henge_member_is_found_slow(member));
    json_put_bool(object, "is_serving", henge_member_is_serving(member));
    put_version(object, member);
    return object;
}

json_t *json_members(const struct henge_view *view, const struct henge_selection *selection) {
    json_t *document = json_object();
    json_t *list = json_array();
    const char *self = "";
    struct henge_member member;
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        if (henge_selection_matches(selection, &member)) {
            json_t *object = json_member(&member);
            if (henge_view_is_unreachable(view, member.slot)) {
                json_put_bool(object, "is_unreachable", true);
            }
            (void)json_array_append_new(list, object);
        }
        self = member.is_self ? member.name : self;
    }
    json_put(document, "members", list);
    json_put_u64(document, "view", henge_view_number(view));
    json_put_text(document, "self", self);
    json_put(document, "features", features_json(henge_view_features(view)));
    json_put_bool(document, "ring_pending", henge_view_is_ring_pending(view));
    return document;
}

/* An installed ring (henge/installed_ring.h) may name members that this node has never seen. Of
 * these only the name is known. "": the slot is in no ring either. */
static struct henge_member member_of(const struct henge_view *view, uint32_t slot) {
    struct henge_member member;
    if (henge_members_by_slot(view, slot, &member) == HENGE_OK) {
        return member;
    }
    const char *name = henge_ring_name(henge_view_ring(view, HENGE_RING_CURRENT), slot);
    if (name == NULL) {
        name = henge_ring_name(henge_view_ring(view, HENGE_RING_NEXT), slot);
    }
    return (struct henge_member){.name = name != NULL ? name : "", .zone = "", .slot = slot};
}

/* Returns NULL if the slot is unused. */
static json_t *owner_json(const struct henge_view *view, uint16_t slot, uint16_t flags) {
    const struct henge_member member = member_of(view, slot);
    if (member.name[0] == '\0') {
        return NULL;
    }
    json_t *object = json_object();
    json_put_text(object, "name", member.name);
    if (member.address.family != 0) {
        put_address(object, &member.address);
    } else {
        json_put_text(object, "address", "");
    }
    json_put_text(object, "zone", member.zone);
    json_put_bool(object, "up", (flags & HENGE_OWNER_UP) != 0);
    if ((flags & HENGE_OWNER_NOT_SERVING) != 0) {
        json_put_bool(object, "not_serving", true);
    }
    if ((flags & HENGE_OWNER_UNREACHABLE) != 0) {
        json_put_bool(object, "unreachable", true);
    }
    return object;
}

static json_t *owners_json(const struct henge_view *view, const struct henge_route *route) {
    json_t *list = json_array();
    for (uint32_t i = 0; i < route->owners_count; i++) {
        const struct henge_route_owner *entry = &route->owners[i];
        json_t *owner = owner_json(view, entry->slot, entry->flags);
        if (owner != NULL) {
            json_put_bool(owner, "leaving", (entry->flags & HENGE_OWNER_LEAVING) != 0);
            (void)json_array_append_new(list, owner);
        }
    }
    return list;
}

static json_t *pending_json(const struct henge_view *view, const struct henge_route *route) {
    json_t *list = json_array();
    for (uint32_t i = 0; i < route->pending_count; i++) {
        const struct henge_route_pending *entry = &route->pending[i];
        json_t *owner = owner_json(view, entry->slot, entry->flags);
        if (owner != NULL) {
            json_put_text(owner, "replaces", member_of(view, entry->replaces).name);
            (void)json_array_append_new(list, owner);
        }
    }
    return list;
}

json_t *json_lookup(const struct henge_view *view, const char *key, uint64_t hash,
                    const struct henge_route *route) {
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    json_t *document = json_object();
    json_put_text(document, "key", key);
    json_put_hex(document, "hash", hash);
    json_put_u64(document, "ring_version", henge_ring_version(ring));
    json_put_hex(document, "ring_fingerprint", henge_ring_fingerprint(ring));
    json_put_bool(document, "ring_pending", henge_view_is_ring_pending(view));
    json_put(document, "owners", owners_json(view, route));
    json_put(document, "pending", pending_json(view, route));
    return document;
}

/* ---- why a key has these owners ---- */

/* The range that holds the hash: the first that ends at it or later. After the last one the ring
 * starts again. */
static size_t range_of(const struct henge_ring *ring, uint64_t hash) {
    size_t low = 0;
    size_t high = henge_ring_points_count(ring);
    struct henge_ring_range range;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (henge_ring_range_at(ring, middle, &range) == HENGE_OK && range.until < hash) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < henge_ring_points_count(ring) ? low : 0;
}

/* The index of the slot among the owners; owners_count if it is not an owner. */
static uint32_t owner_index(const struct henge_route *route, uint32_t slot) {
    uint32_t index = 0;
    while (index < route->owners_count && route->owners[index].slot != slot) {
        index++;
    }
    return index;
}

static json_t *step_json(const struct henge_view *view, size_t number,
                         const struct henge_ring_range *range) {
    const struct henge_member member = member_of(view, range->slot);
    json_t *step = json_object();
    json_put_u64(step, "range", number);
    json_put_hex(step, "until", range->until);
    json_put_text(step, "name", member.name);
    json_put_text(step, "zone", member.zone);
    return step;
}

json_t *json_explain(const struct henge_view *view, const struct henge_route *route) {
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    const size_t count = henge_ring_points_count(ring);
    const size_t first = range_of(ring, route->hash);
    json_t *document = json_object();
    json_t *walk = json_array();
    uint32_t met = 0; /* one bit for each owner that the walk has reached */
    const uint32_t all = (1u << route->owners_count) - 1;
    struct henge_ring_range range;
    for (size_t i = 0; i < count && met != all && i < EXPLAIN_STEPS_MAX; i++) {
        const size_t number = (first + i) % count;
        if (henge_ring_range_at(ring, number, &range) != HENGE_OK) {
            break;
        }
        const uint32_t index = owner_index(route, range.slot);
        char outcome[32] = "zone taken";
        if (index < route->owners_count && (met >> index & 1) != 0) {
            snprintf(outcome, sizeof(outcome), "again");
        } else if (index < route->owners_count) {
            snprintf(outcome, sizeof(outcome), "owner %u", index + 1);
            met |= 1u << index;
        }
        json_t *step = step_json(view, number, &range);
        json_put_text(step, "verdict", outcome);
        (void)json_array_append_new(walk, step);
    }
    if (henge_ring_range_at(ring, first, &range) == HENGE_OK) {
        json_put_u64(document, "range", first);
        json_put_hex(document, "after", range.after);
        json_put_hex(document, "until", range.until);
    }
    json_put_u64(document, "ranges_count", count);
    json_put(document, "walk", walk);
    json_put_bool(document, "is_cut", met != all);
    return document;
}

/* ---- ring ---- */

/* The points and the share of one slot. */
struct slot_share {
    uint32_t points;
    double share;
};

enum { SLOTS_MAX = HENGE_NO_SLOT };

static void shares_count(const struct henge_ring *ring, struct slot_share *shares) {
    struct henge_ring_range range;
    for (size_t i = 0; henge_ring_range_at(ring, i, &range) == HENGE_OK; i++) {
        if (range.slot >= SLOTS_MAX) {
            continue;
        }
        /* Unsigned arithmetic wraps around. after == until means the whole ring in the first range,
         * else an empty one. */
        uint64_t width = range.until - range.after;
        shares[range.slot].points++;
        shares[range.slot].share +=
            width == 0 && i == 0 ? 1.0 : (double)width / 18446744073709551616.0;
    }
}

static void share_append(json_t *list, const struct henge_member *member,
                         const struct slot_share *share) {
    json_t *object = json_object();
    json_put_text(object, "name", member->name);
    json_put_text(object, "zone", member->zone);
    json_put_u64(object, "weight", member->weight);
    json_put_u64(object, "points", share->points);
    json_put(object, "share", json_real(share->share));
    (void)json_array_append_new(list, object);
}

/* The members by name, and then those that this node has never seen. */
static json_t *shares_json(const struct henge_view *view, const struct slot_share *shares,
                           double *share_max_out) {
    json_t *list = json_array();
    struct henge_member member;
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        if (member.slot < SLOTS_MAX && shares[member.slot].points > 0) {
            share_append(list, &member, &shares[member.slot]);
        }
    }
    for (uint32_t slot = 0; slot < SLOTS_MAX; slot++) {
        const struct slot_share *share = &shares[slot];
        *share_max_out = share->share > *share_max_out ? share->share : *share_max_out;
        if (share->points > 0 && henge_members_by_slot(view, slot, &member) != HENGE_OK) {
            member = member_of(view, slot);
            share_append(list, &member, share);
        }
    }
    return list;
}

static json_t *ranges_json(const struct henge_view *view, const struct henge_ring *ring) {
    json_t *list = json_array();
    struct henge_ring_range range;
    for (size_t i = 0; henge_ring_range_at(ring, i, &range) == HENGE_OK; i++) {
        json_t *object = json_object();
        json_put_hex(object, "after", range.after);
        json_put_hex(object, "until", range.until);
        json_put_text(object, "owner", member_of(view, range.slot).name);
        (void)json_array_append_new(list, object);
    }
    return list;
}

json_t *json_ring(const struct henge_view *view, bool with_ranges, enum henge_status *status_out) {
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    if (with_ranges && henge_ring_points_count(ring) > JSON_RANGES_MAX) {
        *status_out = HENGE_FULL;
        return NULL;
    }
    struct slot_share *shares = calloc(SLOTS_MAX, sizeof(*shares));
    if (shares == NULL) {
        *status_out = HENGE_NO_MEMORY;
        return NULL;
    }
    shares_count(ring, shares);
    double share_max = 0;
    json_t *members = shares_json(view, shares, &share_max);
    free(shares);
    json_t *document = json_object();
    json_put_u64(document, "view", henge_view_number(view));
    json_put_u64(document, "ring_version", henge_ring_version(ring));
    json_put_hex(document, "ring_fingerprint", henge_ring_fingerprint(ring));
    json_put_hex(document, "next_fingerprint",
                 henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_NEXT)));
    json_put_bool(document, "ring_pending", henge_view_is_ring_pending(view));
    json_put_u64(document, "members_count", henge_ring_members_count(ring));
    json_put_u64(document, "points", henge_ring_points_count(ring));
    /* max / mean, where the mean share of n members is 1 / n */
    json_put(document, "balance", json_real(share_max * (double)json_array_size(members)));
    json_put(document, "members", members);
    if (with_ranges) {
        json_put(document, "ranges", ranges_json(view, ring));
    }
    *status_out = HENGE_OK;
    return document;
}

/* The reason, if the library knows one. */
static void put_cause(json_t *object, const struct henge_event *event) {
    const char *reason = henge_event_cause_text((enum henge_event_cause)event->cause);
    if (reason[0] != '\0') {
        json_put_text(object, "reason", reason);
    }
    if (event->accusers > 0) {
        json_put_u64(object, "accusers", event->accusers);
    }
}

json_t *json_event(const struct henge_event *event) {
    json_t *object = json_object();
    json_put_text(object, "event", henge_event_type_text(event->type));
    json_put_u64(object, "number", event->number);
    json_put_u64(object, "time_ms", event->time_ms);
    json_put_time(object, "time", event->time_ms);
    if (event->type == HENGE_RING_CHANGED) {
        json_put_u64(object, "ring_version_old", event->ring_version_old);
        json_put_u64(object, "ring_version_new", event->ring_version_new);
        json_put_hex(object, "ring_fingerprint", event->ring_fingerprint);
        put_cause(object, event);
    } else if (event->type == HENGE_EPOCH_CHANGED) {
        json_put_u64(object, "epoch", event->ring_version_new);
    } else if (event->type == HENGE_RESYNC) {
        json_put_u64(object, "lost", event->lost);
    } else if (event->type == HENGE_PARTITIONED) {
        json_put_bool(object, "is_partitioned", event->is_partitioned);
    } else {
        json_put_text(object, "name", event->name);
        put_address(object, &event->address);
        json_put_u64(object, "generation", event->generation);
        json_put_u64(object, "version", event->version);
        put_cause(object, event);
    }
    return object;
}
