/* core/roles/store_record.c - see store_record.h. */
#include "core/roles/store_record.h"
#include "core/diagnostics/condition_text.h"
#include "core/node/own_record.h"
#include "core/roles/own_metadata.h"
#include "core/runtime/runtime_internal.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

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

static void write_arrived(const struct henge_node *node, char text_out[STORE_ARRIVED_BYTES]) {
    static_assert(sizeof(STORE_STALLED_VALUE) == STORE_ARRIVED_BYTES, "the pair has a fixed size");
    (void)snprintf(text_out, STORE_ARRIVED_BYTES, "%016" PRIx64, common_arrived(node));
    for (const struct store_link *link = node->store_links; link != NULL; link = link->next) {
        if (link->watch.is_stalled) {
            memcpy(text_out, STORE_STALLED_VALUE, STORE_ARRIVED_BYTES);
        }
    }
}

enum henge_status store_record_reserve(struct henge_node *node, uint32_t index,
                                       struct henge_condition_state *refusal_out) {
    char text[METADATA_EXCESS_TEXT_BYTES];
    const struct metadata_excess excess =
        membership_reserve_marker(node->gossip->membership, index);
    if (metadata_fits(excess)) {
        return HENGE_OK;
    }
    own_metadata_describe(excess, text);
    CONDITION_CAUSE(refusal_out, "%s", text);
    CONDITION_REMEDY(refusal_out, "shorten or remove pairs of this node's metadata%s%s",
                     index > 0 ? ", or create fewer transfers on it" : "",
                     excess.is_of_datagram ? ", or raise datagram_bytes" : "");
    return HENGE_FULL;
}

bool store_record_may_change(const struct henge_node *node) {
    return membership_member(node->gossip->membership, 0)->status != HENGE_LEFT &&
           counter_get(&node->gossip->counters.has_name_conflict) == 0;
}

enum henge_status store_record_publish(struct henge_node *node, uint64_t now_ns) {
    struct record_fields fields;
    char arrived[STORE_ARRIVED_BYTES];
    char keys[STORE_LINKS_MAX][STORE_MARKER_KEY_BYTES];
    write_arrived(node, arrived);
    membership_own_fields(node->gossip->membership, &fields);
    enum henge_status status = own_record_set_pair(&fields, STORE_ARRIVED_KEY, arrived);
    for (const struct store_link *link = node->store_links; link != NULL && status == HENGE_OK;
         link = link->next) {
        marker_write_key(link->index, keys[link->index]);
        status = own_record_set_pair(&fields, keys[link->index],
                                     link->marker[0] != '\0' ? link->marker : NULL);
        status = status == HENGE_NOT_FOUND ? HENGE_OK : status;
    }
    return status == HENGE_OK ? membership_set_payload(node->gossip->membership, &fields, now_ns)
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
