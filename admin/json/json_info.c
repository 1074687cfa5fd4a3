/* json_info.c - the answer to `henge info`; see json_view.h. */
#include "admin/common/json_tools.h"
#include "admin/json/json_view.h"

#include <unistd.h>

static void put_counters(json_t *document, const struct henge_stats *stats) {
    const struct henge_metric *metric;
    for (size_t i = 0; (metric = henge_metric_at(i)) != NULL; i++) {
        if (metric->json_key == NULL) {
            continue;
        }
        const uint64_t value = henge_metric_value(metric, stats);
        if (metric->type == HENGE_METRIC_FLAG) {
            json_put_bool(document, metric->json_key, value != 0);
        } else {
            json_put_u64(document, metric->json_key, value);
        }
    }
    json_put_text(document, "oldest_section_reader", stats->oldest_section_reader);
    json_put_text(document, "transfers_waiting_for", stats->transfers_waiting_for);
    json_t *memory = json_array();
    for (size_t i = 0; i < sizeof(stats->memory_bytes) / sizeof(stats->memory_bytes[0]); i++) {
        (void)json_array_append_new(memory, json_integer((json_int_t)stats->memory_bytes[i]));
    }
    json_put(document, "memory_bytes", memory);
}

static void put_runtime(json_t *document, const struct henge_node *node,
                        const struct henge_config *config) {
    const struct henge_runtime *runtime = henge_node_runtime(node);
    json_put_text(document, "transport", henge_runtime_transport(runtime));
    json_put_text(document, "transport_reason", henge_runtime_transport_reason(runtime));
    json_put_u64(document, "memory_bound_bytes", henge_memory_bound(config));
    json_put_u64(document, "threads", config->threads);
    char profile[16] = "";
    if (henge_config_get(config, "profile", profile, sizeof(profile)) == HENGE_OK) {
        json_put_text(document, "profile", profile);
    }
    json_put_bool(document, "insecure", config->insecure != 0);
    json_put_text(document, "label", config->label);
    json_put_u64(document, "pid", (uint64_t)getpid());
    json_put_text(document, "henge_version", henge_version_text());
}

/* Without "last_seen_ms" and "rtt_us", which a node has only for others. */
static json_t *own_record(const struct henge_view *view, const struct henge_node *node) {
    struct henge_member member;
    if (henge_members_by_slot(view, henge_view_self(view), &member) != HENGE_OK) {
        json_t *object = json_object();
        json_put_text(object, "name", henge_node_name(node));
        return object;
    }
    json_t *object = json_member(&member);
    (void)json_object_del(object, "last_seen_ms");
    (void)json_object_del(object, "rtt_us");
    return object;
}

static uint32_t count_joining(const struct henge_view *view) {
    uint32_t count = 0;
    struct henge_member member;
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        count += member.status < HENGE_DEAD && member.weight > 0 &&
                 member.ring_state == HENGE_RING_JOINING;
    }
    return count;
}

json_t *json_info(const struct henge_node *node, const struct henge_view *view,
                  const struct henge_config *config, const struct henge_stats *stats) {
    json_t *document = own_record(view, node);
    /* The bound address is known before the first view has it. */
    char address[HENGE_ADDRESS_TEXT_BYTES];
    struct henge_address bound = henge_node_address(node);
    json_put_text(document, "address", henge_address_format(&bound, address));
    json_put_u64(document, "generation", stats->generation);
    json_put_u64(document, "version", stats->version);
    /* All from one view, so that number, ring and fingerprint belong together. */
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    json_put_u64(document, "view", henge_view_number(view));
    json_put_hex(document, "fingerprint", henge_view_fingerprint(view));
    json_put_hex(document, "view_fingerprint", henge_view_fingerprint(view));
    json_put_u64(document, "ring_version", henge_ring_version(ring));
    json_put_hex(document, "ring_fingerprint", henge_ring_fingerprint(ring));
    json_put(document, "agreement", json_real((double)stats->agreement_permille / 1000.0));
    json_put_u64(document, "members_joining", count_joining(view));
    json_put_bool(document, "has_majority", henge_node_has_majority(node));
    json_put_u64(document, "absences", henge_node_absences(node));
    put_runtime(document, node, config);
    put_counters(document, stats);
    return document;
}
