/* member_updates.c - see member_updates.h. */
#include "admin/events/member_updates.h"
#include "admin/common/json_tools.h"
#include "admin/common/member_words.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct member_digest {
    uint32_t name, address, metadata; /* hashes */
    uint16_t weight;
    uint8_t ring_state;
    bool has_internal_keys;
};

static uint32_t hash_add(uint32_t hash, const char *text) {
    const uint64_t pair[] = {hash, henge_ring_hash(text, strlen(text))};
    return (uint32_t)henge_ring_hash(pair, sizeof(pair)) | 1; /* 0 is an unused slot */
}

static struct member_digest digest_of(const struct henge_member *member) {
    const char *key, *value;
    char address[HENGE_ADDRESS_TEXT_BYTES];
    struct member_digest digest = {
        .name = hash_add(0, member->name),
        .address = hash_add(0, henge_address_format(&member->address, address)),
        .metadata = hash_add(hash_add(hash_add(0, member->zone), member->region), member->role),
        .weight = (uint16_t)member->weight,
        .ring_state = (uint8_t)member->ring_state};
    for (uint32_t i = 0; henge_member_metadata(member, i, &key, &value) == HENGE_OK; i++) {
        if (metadata_key_is_internal(key)) {
            digest.has_internal_keys = true;
        } else {
            digest.metadata = hash_add(hash_add(digest.metadata, key), value);
        }
    }
    return digest;
}

/* Returns the previous digest, which is all zero if there is none. */
static struct member_digest remember(struct member_updates *updates, uint32_t slot,
                                     struct member_digest digest) {
    if (slot >= updates->count) {
        const size_t count = (size_t)slot + slot / 2 + 1;
        struct member_digest *all = reallocarray(updates->by_slot, count, sizeof(*all));
        if (all == NULL) {
            return (struct member_digest){};
        }
        memset(all + updates->count, 0, (count - updates->count) * sizeof(*all));
        *updates = (struct member_updates){all, count};
    }
    const struct member_digest previous = updates->by_slot[slot];
    updates->by_slot[slot] = digest;
    return previous;
}

void member_updates_catch_up(struct member_updates *updates, struct henge_reader *reader) {
    const struct henge_view *view;
    struct henge_member member;
    henge_reader_begin(reader, &view);
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        (void)remember(updates, member.slot, digest_of(&member));
    }
    henge_reader_end(reader);
}

static struct member_update compare(struct member_digest before, struct member_digest after) {
    struct member_update update = {};
    if (before.ring_state != after.ring_state) {
        update.flags |= UPDATE_RING_STATE;
        update.ring_state = after.ring_state;
    }
    if (before.weight != after.weight) {
        update.flags |= UPDATE_WEIGHT;
        update.weight = after.weight;
    }
    if (before.address != after.address) {
        update.flags |= UPDATE_ADDRESS;
    }
    if (before.metadata != after.metadata) {
        update.flags |= UPDATE_METADATA;
    }
    return update;
}

struct member_update member_updates_follow(struct member_updates *updates,
                                           struct henge_reader *reader,
                                           const struct henge_event *event) {
    const struct henge_view *view;
    struct henge_member member;
    struct member_digest before = {}, after = {};
    if (event->type != HENGE_MEMBER_JOINED && event->type != HENGE_MEMBER_UPDATED) {
        return (struct member_update){};
    }
    henge_reader_begin(reader, &view);
    if (henge_members_find(view, event->name, &member) == HENGE_OK) {
        after = digest_of(&member);
        before = remember(updates, member.slot, after);
    }
    henge_reader_end(reader);
    if (event->type != HENGE_MEMBER_UPDATED || before.name != after.name) {
        return (struct member_update){};
    }
    struct member_update update = compare(before, after);
    if (update.flags == 0 && event->cause == HENGE_CAUSE_UNKNOWN &&
        (before.has_internal_keys || after.has_internal_keys)) {
        update.flags = UPDATE_INTERNAL;
    }
    return update;
}

void member_updates_clear(struct member_updates *updates) {
    free(updates->by_slot);
    *updates = (struct member_updates){};
}

void member_update_put(json_t *event, struct member_update update) {
    char weight[32], text[128] = "";
    snprintf(weight, sizeof(weight), "changed its weight to %u", update.weight);
    const char *const parts[] = {/* in the order of the flags */
                                 update.ring_state == HENGE_RING_JOINING    ? "began joining"
                                 : update.ring_state == HENGE_RING_DRAINING ? "began draining"
                                                                            : "became active",
                                 weight, "changed its address", "changed its metadata",
                                 "changed henge's own metadata"};
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        const size_t used = strlen(text);
        if ((update.flags >> i & 1) != 0) {
            snprintf(text + used, sizeof(text) - used, "%s%s", used > 0 ? ", " : "", parts[i]);
        }
    }
    if (text[0] != '\0') {
        json_put_text(event, "change", text);
    }
}
