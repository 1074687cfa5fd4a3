/* fake_library.c - see fake_library.h. */
#include "tests/unit/tools/fake_library.h"

#include <henge/transfers.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

struct fake_library fake;

static void hold(void) {
    unsigned ms = atomic_load(&fake.hold_ms);
    struct timespec pause = {.tv_sec = ms / 1000, .tv_nsec = (long)(ms % 1000) * 1000000};
    nanosleep(&pause, NULL);
}

const char *henge_status_text(enum henge_status status) {
    static const char *const texts[] = {"ok",   "invalid", "no memory", "busy",
                                        "full", "empty",   "timeout"};
    return (size_t)status < sizeof(texts) / sizeof(texts[0]) ? texts[status] : "other";
}

enum henge_status henge_config_get(const struct henge_config *config, const char *key,
                                   char *value_out, size_t value_bytes) {
    (void)config;
    snprintf(value_out, value_bytes, "%s of the fake", key);
    return HENGE_OK;
}

const char *henge_version_text(void) {
    return "0.0.0";
}

const char *henge_address_format(const struct henge_address *address,
                                 char text_out[HENGE_ADDRESS_TEXT_BYTES]) {
    snprintf(text_out, HENGE_ADDRESS_TEXT_BYTES, "127.0.0.1:%u", address->port);
    return text_out;
}

enum henge_status henge_address_parse(const char *text, struct henge_address *address_out) {
    unsigned bytes[4];
    unsigned port;
    *address_out = (struct henge_address){.family = 4};
    if (sscanf(text, "%u.%u.%u.%u:%u", &bytes[0], &bytes[1], &bytes[2], &bytes[3], &port) != 5) {
        return HENGE_INVALID;
    }
    for (size_t i = 0; i < 4; i++) {
        address_out->bytes[i] = (uint8_t)bytes[i];
    }
    address_out->port = (uint16_t)port;
    return HENGE_OK;
}

const char *henge_member_status_text(enum henge_member_status status) {
    static const char *const texts[] = {"ALIVE", "SUSPECT", "DEAD", "LEFT"};
    return texts[status];
}

const char *henge_ring_state_text(enum henge_ring_state state) {
    return state == HENGE_RING_ACTIVE ? "active" : "other";
}

const char *henge_event_type_text(enum henge_event_type type) {
    return type == HENGE_RING_CHANGED    ? "topology-changed"
           : type == HENGE_RESYNC        ? "resync"
           : type == HENGE_PARTITIONED   ? "partitioned"
           : type == HENGE_NAME_CONFLICT ? "name-conflict"
           : type == HENGE_MEMBER_FAILED ? "member-failed"
                                         : "member-joined";
}

const char *henge_event_cause_text(enum henge_event_cause cause) {
    return cause == HENGE_CAUSE_SILENT    ? "did not answer probes"
           : cause == HENGE_CAUSE_EVICTED ? "evicted by an operator"
                                          : "";
}

bool henge_view_is_ring_pending(const struct henge_view *view) {
    (void)view;
    return false;
}

enum henge_status henge_members_at(const struct henge_view *view, size_t index,
                                   struct henge_member *member_out) {
    (void)view;
    if (index >= fake.members_count) {
        return HENGE_NOT_FOUND;
    }
    *member_out = fake.members[index];
    return HENGE_OK;
}

enum henge_status henge_members_by_slot(const struct henge_view *view, uint32_t slot,
                                        struct henge_member *member_out) {
    (void)view;
    for (size_t i = 0; i < fake.members_count; i++) {
        if (fake.members[i].slot == slot) {
            *member_out = fake.members[i];
            return HENGE_OK;
        }
    }
    return HENGE_NOT_FOUND;
}

enum henge_status henge_members_find(const struct henge_view *view, const char *name,
                                     struct henge_member *member_out) {
    (void)view;
    for (size_t i = 0; i < fake.members_count; i++) {
        if (strcmp(fake.members[i].name, name) == 0) {
            *member_out = fake.members[i];
            return HENGE_OK;
        }
    }
    return HENGE_NOT_FOUND;
}

/* Every selection selects all members. */
enum henge_status henge_selection_parse(const char *text, struct henge_selection *selection_out,
                                        char *reason_out, size_t reason_bytes) {
    (void)text, (void)selection_out, (void)reason_out, (void)reason_bytes;
    return HENGE_OK;
}

bool henge_selection_matches(const struct henge_selection *selection,
                             const struct henge_member *member) {
    (void)selection, (void)member;
    return true;
}

void henge_reader_begin(struct henge_reader *reader, const struct henge_view **view_out) {
    (void)reader;
    *view_out = NULL;
}

void henge_reader_end(struct henge_reader *reader) {
    (void)reader;
}

enum henge_status henge_events_next(struct henge_events *events, struct henge_event *event_out) {
    (void)events;
    if (fake.events_taken == fake.events_count) {
        return HENGE_EMPTY;
    }
    *event_out = fake.events[fake.events_taken++];
    return HENGE_OK;
}

enum henge_status henge_member_metadata(const struct henge_member *member, uint32_t index,
                                        const char **key_out, const char **value_out) {
    if (index >= member->metadata_count) {
        return HENGE_NOT_FOUND;
    }
    *key_out = fake.metadata_key;
    *value_out = fake.metadata_value;
    return HENGE_OK;
}

const struct henge_ring *henge_view_ring(const struct henge_view *view,
                                         enum henge_ring_which which) {
    (void)which;
    return (const struct henge_ring *)(const void *)view;
}

uint64_t henge_view_number(const struct henge_view *view) {
    (void)view;
    return 12;
}

uint64_t henge_view_fingerprint(const struct henge_view *view) {
    (void)view;
    return 0xfedcba9876543210u;
}

uint32_t henge_view_self(const struct henge_view *view) {
    (void)view;
    return fake.members[0].slot;
}

uint64_t henge_ring_hash(const void *key, size_t key_bytes) {
    uint64_t hash = 0;
    for (size_t i = 0; i < key_bytes; i++) {
        hash = (hash + ((const uint8_t *)key)[i]) * 1000003 % UINT32_MAX;
    }
    return hash;
}

uint64_t henge_ring_version(const struct henge_ring *ring) {
    (void)ring;
    return 7;
}

uint64_t henge_ring_fingerprint(const struct henge_ring *ring) {
    (void)ring;
    return 0x00000000000000abu;
}

size_t henge_ring_members_count(const struct henge_ring *ring) {
    (void)ring;
    return fake.members_count;
}

size_t henge_ring_points_count(const struct henge_ring *ring) {
    (void)ring;
    return fake.points_count != 0 ? fake.points_count : fake.ranges_count;
}

const char *henge_ring_name(const struct henge_ring *ring, uint32_t slot) {
    (void)ring;
    return slot == fake.unseen_slot ? fake.unseen_name : NULL;
}

enum henge_status henge_ring_range_at(const struct henge_ring *ring, size_t index,
                                      struct henge_ring_range *range_out) {
    (void)ring;
    if (index >= fake.ranges_count) {
        return HENGE_NOT_FOUND;
    }
    *range_out = fake.ranges[index];
    return HENGE_OK;
}

const char *henge_node_name(const struct henge_node *node) {
    (void)node;
    return "n1";
}

struct henge_address henge_node_address(const struct henge_node *node) {
    (void)node;
    return (struct henge_address){.port = 7946, .family = 4};
}

struct henge_runtime *henge_node_runtime(const struct henge_node *node) {
    (void)node;
    return NULL;
}

const char *henge_runtime_transport(const struct henge_runtime *runtime) {
    (void)runtime;
    return "epoll";
}

const char *henge_runtime_transport_reason(const struct henge_runtime *runtime) {
    (void)runtime;
    return "asked for";
}

enum henge_status henge_stats_get(const struct henge_node *node, struct henge_stats *stats_out) {
    (void)node;
    stats_out->generation = 5;
    stats_out->version = 3;
    stats_out->members_alive = 2;
    stats_out->is_joined = atomic_load(&fake.is_joined);
    return HENGE_OK;
}

enum henge_status henge_node_join(struct henge_node *node, const char *const *seeds, size_t count,
                                  unsigned timeout_ms) {
    (void)node, (void)seeds, (void)timeout_ms;
    hold();
    atomic_fetch_add(count > 0 ? &fake.seeded_joins : &fake.joins, 1);
    return (enum henge_status)atomic_load(&fake.join_status);
}

enum henge_status henge_node_leave(struct henge_node *node, unsigned timeout_ms) {
    (void)node, (void)timeout_ms;
    hold();
    atomic_fetch_add(&fake.leaves, 1);
    return (enum henge_status)atomic_load(&fake.leave_status);
}

enum henge_status henge_node_set_metadata(struct henge_node *node, const char *key,
                                          const char *value) {
    (void)node, (void)key;
    atomic_fetch_add(&fake.sets, 1);
    atomic_fetch_add(&fake.removed, value == NULL);
    return (enum henge_status)atomic_load(&fake.set_status);
}

enum henge_status henge_node_check_metadata(struct henge_node *, const char *, const char *,
                                            char *reason, size_t reason_bytes) {
    (void)snprintf(reason, reason_bytes, "the reason of the library");
    return (enum henge_status)atomic_load(&fake.set_status);
}

enum henge_status henge_node_maintain(struct henge_node *node) {
    (void)node;
    atomic_fetch_add(&fake.upkeeps, 1);
    return (enum henge_status)atomic_load(&fake.set_status);
}

enum henge_status henge_node_keep_ring_settings(struct henge_node *node) {
    (void)node;
    return HENGE_OK;
}

enum henge_status henge_node_join_report(struct henge_node *node, char *text_out,
                                         size_t text_bytes) {
    (void)node;
    snprintf(text_out, text_bytes, "a:1 does not answer: is it up?");
    return HENGE_OK;
}

enum henge_status henge_node_evict(struct henge_node *node, const char *name) {
    (void)node;
    atomic_fetch_add(&fake.evictions, strcmp(name, "n2") == 0);
    return (enum henge_status)atomic_load(&fake.set_status);
}

enum henge_status henge_node_set_ring_state(struct henge_node *node, enum henge_ring_state state) {
    (void)node;
    atomic_store(&fake.ring_state, (unsigned)state);
    return (enum henge_status)atomic_load(&fake.set_status);
}

enum henge_status henge_node_force_drain(struct henge_node *node) {
    return henge_node_set_ring_state(node, HENGE_RING_DRAINING);
}

enum henge_status henge_node_set_weight(struct henge_node *node, unsigned weight) {
    (void)node;
    atomic_store(&fake.weight, weight);
    return (enum henge_status)atomic_load(&fake.set_status);
}

enum henge_status henge_node_set_health(struct henge_node *node, enum henge_health health) {
    (void)node;
    (void)health;
    return (enum henge_status)fake.set_status;
}

enum henge_status henge_node_set_serving(struct henge_node *node, bool is_serving) {
    (void)node;
    (void)is_serving;
    return (enum henge_status)fake.set_status;
}

enum henge_status henge_node_report_check(struct henge_node *node, bool has_passed,
                                          unsigned ttl_ms) {
    (void)ttl_ms;
    return henge_node_set_serving(node, has_passed);
}

/* Every member is healthy, and too old to tell its version. */

const char *henge_health_text(enum henge_health health) {
    return health == HENGE_HEALTHY ? "healthy" : "ill";
}

enum henge_health henge_member_health(const struct henge_member *member) {
    (void)member;
    return HENGE_HEALTHY;
}

bool henge_member_is_serving(const struct henge_member *member) {
    (void)member;
    return true;
}

bool henge_member_is_reduced(const struct henge_member *member) {
    (void)member;
    return false;
}

bool henge_member_is_found_slow(const struct henge_member *member) {
    (void)member;
    return false;
}

enum henge_status henge_member_version(const struct henge_member *member,
                                       struct henge_version *version_out) {
    (void)member;
    (void)version_out;
    return HENGE_NOT_FOUND;
}

bool henge_view_is_unreachable(const struct henge_view *view, uint32_t slot) {
    (void)view;
    (void)slot;
    return false;
}

uint32_t henge_view_features(const struct henge_view *view) {
    (void)view;
    return 0;
}

const char *henge_feature_text(uint32_t feature) {
    (void)feature;
    return NULL;
}

uint64_t henge_memory_bound(const struct henge_config *config) {
    return config->members_max;
}

bool henge_node_has_majority(const struct henge_node *node) {
    (void)node;
    return true;
}

uint64_t henge_node_absences(const struct henge_node *node) {
    (void)node;
    return 0;
}

enum henge_status henge_down_members_get(struct henge_node *node,
                                         struct henge_down_member *members_out, size_t capacity,
                                         size_t *count_out) {
    (void)node;
    *count_out = fake.down_count;
    for (size_t i = 0; i < fake.down_count && i < capacity; i++) {
        members_out[i] = fake.down[i];
    }
    return HENGE_OK;
}

enum henge_status henge_down_members_restore(struct henge_node *node,
                                             const struct henge_down_member *members,
                                             size_t count) {
    (void)node, (void)members, (void)count;
    return HENGE_OK;
}

/* The application's conditions are accepted, and never shown. */
enum henge_status henge_condition_define(struct henge_node *node, const char *name,
                                         enum henge_severity severity, bool blocks_readiness) {
    (void)node;
    (void)name;
    (void)severity;
    (void)blocks_readiness;
    return HENGE_OK;
}

enum henge_status henge_condition_clear(struct henge_node *node, const char *name) {
    (void)node;
    (void)name;
    return HENGE_OK;
}

enum henge_status henge_condition_raise(struct henge_node *node, const char *name,
                                        const char *cause, const char *remedy) {
    (void)node;
    (void)name;
    (void)cause;
    (void)remedy;
    return HENGE_OK;
}
