/* core/roles/store_record.c - see store_record.h. */
#include "core/roles/store_record.h"
#include "core/node/own_record.h"
#include "core/runtime/runtime_internal.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { KEY_BYTES = 32, ARRIVED_BYTES = 17 };

/* A node has only one such pair, so it covers all stores that have the first one's role. */
static uint64_t common_arrived(const struct henge_node *node) {
    const struct store_link *first = node->store_links;
    ASSERT(first != NULL);
    for (const struct store_link *link = first; link != NULL; link = link->next) {
        if (link->role_id == first->role_id && link->arrived != first->arrived) {
            return 0;
        }
    }
    return first->arrived;
}

static void write_arrived(const struct henge_node *node, char text_out[ARRIVED_BYTES]) {
    static_assert(sizeof(STORE_STALLED_VALUE) == ARRIVED_BYTES, "the pair has a fixed size");
    (void)snprintf(text_out, ARRIVED_BYTES, "%016" PRIx64, common_arrived(node));
    for (const struct store_link *link = node->store_links; link != NULL; link = link->next) {
        if (link->watch.is_stalled) {
            memcpy(text_out, STORE_STALLED_VALUE, ARRIVED_BYTES);
        }
    }
}

static void write_key(const struct store_link *link, char key_out[KEY_BYTES]) {
    (void)snprintf(key_out, KEY_BYTES, STORE_MARKER_PREFIX "%02" PRIu32, link->index);
}

/* Fails if the record has no space for the markers. */
static enum henge_status publish_with_markers(struct henge_node *node, const char *arrived,
                                              uint64_t now_ns) {
    struct record_fields fields;
    char keys[STORE_LINKS_MAX][KEY_BYTES];
    membership_own_fields(node->gossip->membership, &fields);
    enum henge_status status = own_record_set_pair(&fields, STORE_ARRIVED_KEY, arrived);
    for (const struct store_link *link = node->store_links; link != NULL && status == HENGE_OK;
         link = link->next) {
        write_key(link, keys[link->index]);
        status = own_record_set_pair(&fields, keys[link->index],
                                     link->marker[0] != '\0' ? link->marker : NULL);
        status = status == HENGE_NOT_FOUND ? HENGE_OK : status;
    }
    return status == HENGE_OK ? membership_set_payload(node->gossip->membership, &fields, now_ns)
                              : status;
}

void store_record_unlist(struct henge_node *node, struct record_fields *fields) {
    uint16_t kept = 0;
    for (uint16_t i = 0; i < fields->metadata_count; i++) {
        if (strncmp(fields->metadata[i].key, STORE_MARKER_PREFIX, strlen(STORE_MARKER_PREFIX)) !=
            0) {
            fields->metadata[kept++] = fields->metadata[i];
        }
    }
    fields->metadata_count = kept;
    for (struct store_link *link = node->store_links; link != NULL; link = link->next) {
        store_link_wake(link); /* it now gets the markers from STORE_TAKE */
    }
}

/* The new payload version makes the other stores ask for the markers. */
static enum henge_status publish_without_markers(struct henge_node *node, const char *arrived,
                                                 uint64_t now_ns) {
    struct record_fields fields;
    membership_own_fields(node->gossip->membership, &fields);
    store_record_unlist(node, &fields);
    const enum henge_status status = own_record_set_pair(&fields, STORE_ARRIVED_KEY, arrived);
    return status == HENGE_OK ? membership_set_payload(node->gossip->membership, &fields, now_ns)
                              : status;
}

bool store_record_may_change(const struct henge_node *node) {
    return membership_member(node->gossip->membership, 0)->status != HENGE_LEFT &&
           counter_get(&node->gossip->counters.has_name_conflict) == 0;
}

enum henge_status store_record_publish(struct henge_node *node, uint64_t now_ns) {
    char arrived[ARRIVED_BYTES];
    write_arrived(node, arrived);
    const enum henge_status status = publish_with_markers(node, arrived, now_ns);
    return status == HENGE_FULL || status == HENGE_INVALID
               ? publish_without_markers(node, arrived, now_ns)
               : status;
}

enum henge_status store_record_announce(struct henge_node *node, struct store_link *link,
                                        const char *marker, uint64_t now_ns) {
    char before[STORE_MARKER_BYTES];
    memcpy(before, link->marker, sizeof(before));
    (void)snprintf(link->marker, sizeof(link->marker), "%s", marker);
    const enum henge_status status = store_record_publish(node, now_ns);
    if (status != HENGE_OK) {
        memcpy(link->marker, before, sizeof(before));
    }
    return status;
}

void store_record_unlisted(const struct henge_node *node, struct store_unlisted *unlisted_out) {
    const struct record *record = membership_member(node->gossip->membership, 0)->record;
    char key[KEY_BYTES];
    unlisted_out->payload_version = record->payload_version;
    unlisted_out->count = 0;
    for (const struct store_link *link = node->store_links; link != NULL; link = link->next) {
        write_key(link, key);
        if (link->marker[0] != '\0' && record_metadata_get(record, key) == NULL) {
            memcpy(unlisted_out->markers[unlisted_out->count++], link->marker, STORE_MARKER_BYTES);
        }
    }
}
