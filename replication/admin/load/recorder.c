/* recorder.c - see recorder.h. */
#include "replication/admin/load/recorder.h"
#include "admin/common/json_tools.h"
#include "admin/control/protocol.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SNAPSHOTS = 3 }; /* so a report covers 10 to 15 seconds */

struct snapshot {
    uint64_t time_ms;
    struct henge_load load;
};

struct interval {
    uint64_t began_ms, ended_ms, stored_bytes;
    uint32_t counts[LOAD_GROUPS][HENGE_DURATION_BUCKETS], failures[LOAD_GROUPS];
};

/* Two ring buffers. Interval i lies between the snapshots i and i + 1. */
struct load_recorder {
    uint64_t count; /* of all snapshots so far */
    struct snapshot snapshots[SNAPSHOTS];
    struct interval intervals[LOAD_POINTS];
};

static bool snapshot_take(struct snapshot *snapshot, struct henge_node *node, uint64_t now_ms) {
    *snapshot = (struct snapshot){.time_ms = now_ms, .load.size_bytes = sizeof(snapshot->load)};
    return henge_load_get(node, &snapshot->load) == HENGE_OK;
}

static struct interval interval_between(const struct snapshot *from, const struct snapshot *to) {
    struct interval interval = {
        .began_ms = from->time_ms, .ended_ms = to->time_ms, .stored_bytes = to->load.stored_bytes};
    for (size_t kind = 0; kind < LOAD_KINDS; kind++) {
        interval.failures[load_kinds[kind].group] +=
            (uint32_t)(to->load.submitted_failures[kind] - from->load.submitted_failures[kind]);
        for (size_t i = 0; i < HENGE_DURATION_BUCKETS; i++) {
            interval.counts[load_kinds[kind].group][i] +=
                (uint32_t)(to->load.submitted[kind].counts[i] -
                           from->load.submitted[kind].counts[i]);
        }
    }
    return interval;
}

void load_recorder_turn(struct load_recorder **recorder, struct henge_node *node, uint64_t now_ms) {
    struct snapshot now;
    if (!snapshot_take(&now, node, now_ms)) {
        load_recorder_destroy(*recorder);
        *recorder = NULL;
        return;
    }
    struct load_recorder *own = *recorder != NULL ? *recorder : calloc(1, sizeof(*own));
    *recorder = own;
    if (own == NULL) {
        return;
    }
    if (own->count > 0) {
        own->intervals[(own->count - 1) % LOAD_POINTS] =
            interval_between(&own->snapshots[(own->count - 1) % SNAPSHOTS], &now);
    }
    own->snapshots[own->count++ % SNAPSHOTS] = now;
}

void load_recorder_destroy(struct load_recorder *recorder) {
    free(recorder);
}

/* ---- the report ---- */

static json_t *interval_json(const struct interval *interval) {
    json_t *entry = json_pack("[II]", (json_int_t)(interval->ended_ms - interval->began_ms),
                              (json_int_t)interval->stored_bytes);
    for (size_t group = 0; group < LOAD_GROUPS; group++) {
        struct henge_durations histogram = {0};
        for (size_t i = 0; i < HENGE_DURATION_BUCKETS; i++) {
            histogram.counts[i] = interval->counts[group][i];
        }
        (void)json_array_append_new(entry,
                                    load_histogram_json(&histogram, interval->failures[group]));
    }
    return entry;
}

/* Each moment gets the interval that contains it, starting with the one that is still open. */
static json_t *history_json(const struct load_recorder *own, const struct snapshot *now,
                            const json_t *request) {
    const int64_t points = json_number(request, "points", 0);
    const uint64_t oldest = own->count > LOAD_POINTS ? own->count - LOAD_POINTS : 0;
    uint64_t age_ms = (uint64_t)json_number(request, "age_ms", 0);
    uint64_t index = own->count - 1;
    struct interval interval = interval_between(&own->snapshots[index % SNAPSHOTS], now);
    json_t *history = json_array();
    for (int64_t i = 0; i < points && i < LOAD_POINTS; i++, age_ms += LOAD_PERIOD_MS) {
        while (age_ms > now->time_ms - interval.began_ms) {
            if (index == oldest) {
                return history;
            }
            interval = own->intervals[--index % LOAD_POINTS];
        }
        (void)json_array_append_new(history, interval_json(&interval));
    }
    return history;
}

static json_t *histograms_json(const struct henge_durations *from, const struct henge_durations *to,
                               const uint64_t *failures_from, const uint64_t *failures_to) {
    json_t *object = json_object();
    for (size_t kind = 0; kind < LOAD_KINDS; kind++) {
        struct henge_durations recent = {.sum_ns = to[kind].sum_ns - from[kind].sum_ns};
        for (size_t i = 0; i < HENGE_DURATION_BUCKETS; i++) {
            recent.counts[i] = to[kind].counts[i] - from[kind].counts[i];
        }
        json_put(object, load_kinds[kind].name,
                 load_histogram_json(&recent, failures_to[kind] - failures_from[kind]));
    }
    return object;
}

/* Escapes all but printable ASCII as \xNN, and ends a truncated key with "\...". */
static json_t *hot_key_json(const struct henge_hot_key *key) {
    char text[4 * sizeof(key->key) + sizeof("\\...")];
    size_t used = 0;
    for (size_t i = 0; i < key->key_bytes && i < sizeof(key->key); i++) {
        const uint8_t byte = key->key[i];
        const bool is_plain = byte >= ' ' && byte <= '~' && byte != '\\' && byte != '"';
        used += (size_t)snprintf(text + used, sizeof(text) - used, is_plain ? "%c" : "\\x%02x",
                                 (unsigned)byte);
    }
    snprintf(text + used, sizeof(text) - used, "%s",
             key->key_bytes > sizeof(key->key) ? "\\..." : "");
    json_t *object = json_object();
    json_put_text(object, "key", text);
    json_put_u64(object, "key_bytes", key->key_bytes);
    json_put_u64(object, "operations_per_s", key->operations_per_s);
    json_put_u64(object, "writes_per_s", key->writes_per_s);
    return object;
}

static void gauges_put(json_t *report, const struct henge_load *load) {
    static const char *const counts[] = {[HENGE_KEYS_UNKNOWN] = "unknown",
                                         [HENGE_KEYS_ESTIMATED] = "estimated",
                                         [HENGE_KEYS_COUNTED] = "counted"};
    const bool is_known = load->key_count != HENGE_KEYS_UNKNOWN;
    json_put(report, "keys", is_known ? json_integer((json_int_t)load->keys) : json_null());
    json_put_text(report, "key_count", counts[load->key_count]);
    json_put_u64(report, "capacity_bytes", load->capacity_bytes);
    json_put_u64(report, "free_bytes", load->free_bytes);
    json_put_u64(report, "stored_bytes", load->stored_bytes);
    json_put_bool(report, "is_nearly_full", load->is_nearly_full);
    json_put_bool(report, "is_full", load->is_full);
    json_t *hot_keys = json_array();
    for (size_t i = 0; i < load->hot_keys_count; i++) {
        (void)json_array_append_new(hot_keys, hot_key_json(&load->hot_keys[i]));
    }
    json_put(report, "hot_keys", hot_keys);
}

json_t *load_recorder_report(const struct load_recorder *recorder, struct henge_node *node,
                             const json_t *request, uint64_t now_ms) {
    struct snapshot now;
    if (recorder == NULL || !snapshot_take(&now, node, now_ms)) {
        return control_error(henge_status_text(HENGE_NOT_FOUND), "%s has no replica",
                             henge_node_name(node));
    }
    const struct snapshot *from =
        &recorder->snapshots[recorder->count < SNAPSHOTS ? 0 : recorder->count % SNAPSHOTS];
    json_t *report = json_object();
    json_put_u64(report, "window_ms", now_ms > from->time_ms ? now_ms - from->time_ms : 1);
    json_put(report, "submitted",
             histograms_json(from->load.submitted, now.load.submitted,
                             from->load.submitted_failures, now.load.submitted_failures));
    json_put(report, "executed",
             histograms_json(from->load.executed, now.load.executed, from->load.executed_failures,
                             now.load.executed_failures));
    json_put_u64(report, "read_bytes", now.load.read_bytes - from->load.read_bytes);
    json_put_u64(report, "written_bytes", now.load.written_bytes - from->load.written_bytes);
    json_put_u64(report, "syncs", now.load.syncs - from->load.syncs);
    json_put_u64(report, "sync_ns", now.load.sync_ns - from->load.sync_ns);
    gauges_put(report, &now.load);
    json_put(report, "history", history_json(recorder, &now, request));
    return report;
}
