/* core/roles/own_metadata.c - see own_metadata.h. */
#include "core/roles/own_metadata.h"
#include "base/log.h"
#include "core/managed/record/copy_report.h"
#include "core/managed/record/space_report.h"
#include "core/node/own_record.h"
#include "core/roles/store_link_types.h"
#include "core/runtime/runtime_internal.h"
#include <stdio.h>
#include <string.h>

#define OWN_PREFIX "henge."

/* The record with one pair changed, or the reason why that is impossible. */
struct edit {
    const char *key, *value;
    struct record_fields fields;
    char problem[2 * METADATA_EXCESS_TEXT_BYTES];
};

static bool starts_with(const char *text, const char *prefix) {
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static const char *plural(uint32_t count) {
    return count == 1 ? "" : "s";
}

void own_metadata_describe(struct metadata_excess excess,
                           char text_out[METADATA_EXCESS_TEXT_BYTES]) {
    const struct metadata_size size = excess.size;
    char bytes[24] = "", pairs[24] = "", reserved[64] = "";
    if (size.bytes > 0) {
        (void)snprintf(bytes, sizeof(bytes), "%u byte%s", size.bytes, plural(size.bytes));
    }
    if (size.pairs > 0) {
        (void)snprintf(pairs, sizeof(pairs), "%s%u pair%s", size.bytes > 0 ? " and " : "",
                       size.pairs, plural(size.pairs));
    }
    if (excess.reserved_bytes > 0) {
        (void)snprintf(reserved, sizeof(reserved), ", counting the %u bytes that transfers reserve",
                       excess.reserved_bytes);
    }
    (void)snprintf(text_out, METADATA_EXCESS_TEXT_BYTES, "the metadata would exceed %s by %s%s%s",
                   excess.is_of_datagram ? "one datagram" : "its limit", bytes, pairs, reserved);
}

static enum henge_status reject(struct edit *edit, const char *problem) {
    (void)snprintf(edit->problem, sizeof(edit->problem), "%s", problem);
    return HENGE_INVALID;
}

static enum henge_status put_pair(const struct membership *membership, struct edit *edit) {
    struct metadata_size added = {};
    const enum henge_status status = own_record_set_pair(&edit->fields, edit->key, edit->value);
    if (status == HENGE_INVALID) {
        return reject(edit, "a key has 1 to 255 bytes and no '=', role, region and zone are "
                            "limited to 63 bytes, and control characters are not allowed");
    }
    if (status == HENGE_FULL) { /* the fields cannot hold the pair, so it is counted separately */
        (void)own_record_set_pair(&edit->fields, edit->key, nullptr);
        added.pairs = 1;
        added.bytes = (uint32_t)(strlen(edit->key) + strlen(edit->value) + PAIR_OVERHEAD_BYTES);
    } else if (status != HENGE_OK) {
        return status;
    }
    const struct metadata_excess excess =
        membership_metadata_excess(membership, &edit->fields, added);
    if (!metadata_fits(excess)) {
        char text[METADATA_EXCESS_TEXT_BYTES];
        own_metadata_describe(excess, text);
        (void)snprintf(edit->problem, sizeof(edit->problem), "%s; shorten or remove a pair", text);
        return HENGE_FULL;
    }
    const char *problem = record_fields_check(&edit->fields);
    return problem != nullptr ? reject(edit, problem) : status;
}

static enum henge_status prepare(const struct henge_node *node, struct edit *edit) {
    const struct membership *membership = node->gossip->membership;
    if (node->store_links != nullptr && (strcmp(edit->key, STORE_ARRIVED_KEY) == 0 ||
                                         starts_with(edit->key, STORE_MARKER_PREFIX))) {
        return reject(edit, "the node's transfers maintain this key; use another");
    }
    membership_own_fields(membership, &edit->fields);
    const enum henge_status status = put_pair(membership, edit);
    if (status != HENGE_FULL || strcmp(edit->key, SPACE_REPORT_KEY) == 0) {
        return status;
    }
    /* Other metadata takes precedence over these reports. */
    edit->problem[0] = '\0';
    membership_own_fields(membership, &edit->fields);
    (void)own_record_set_pair(&edit->fields, SPACE_REPORT_KEY, nullptr);
    (void)own_record_set_pair(&edit->fields, COPY_REPORT_KEY, nullptr);
    return put_pair(membership, edit);
}

enum henge_status own_metadata_check(const struct henge_node *node, const char *key,
                                     const char *value, char *reason, size_t reason_bytes) {
    struct edit edit = {.key = key, .value = value};
    const enum henge_status status = prepare(node, &edit);
    (void)snprintf(reason, reason_bytes, "%s", edit.problem);
    return status;
}

enum henge_status own_metadata_set(struct henge_node *node, const char *key, const char *value,
                                   uint64_t now_ns) {
    struct edit edit = {.key = key, .value = value};
    enum henge_status status = prepare(node, &edit);
    /* henge's own reports find out by trial how much fits. */
    if (edit.problem[0] != '\0' && !(status == HENGE_FULL && starts_with(key, OWN_PREFIX))) {
        log_write(&node->runtime->log, HENGE_LOG_WARN, "%s cannot change its metadata: %s",
                  node->config.name, edit.problem);
    }
    if (status == HENGE_OK) {
        status = membership_set_payload(node->gossip->membership, &edit.fields, now_ns);
    }
    if (status == HENGE_OK) {
        membership_claim_labels(node->gossip->membership, own_record_label(key));
    }
    return status;
}
