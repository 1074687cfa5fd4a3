/* load_survey.c - see load_survey.h. */
#include "replication/admin/load/load_survey.h"
#include "admin/common/clock.h"
#include "admin/common/json_tools.h"
#include "admin/control/server.h"
#include "replication/admin/topology/json_topology.h"
#include "replication/admin/load/summary.h"

#include <henge/henge.h>
#include <stdlib.h>
#include <string.h>

enum { BATCH_MEMBERS = 128, ANSWER_MS = 1500, REPORT_BYTES_MAX = 1 << 20, NS_PER_MS = 1000000 };
enum { REFRESH_MIN_MS = 1000, REFRESH_MS_PER_MEMBER = 10 };
enum { RING_SAMPLE_BITS = 12 };

/* Every release with replication advertises this pair. */
static bool has_replica(const struct henge_member *member) {
    return henge_member_metadata_get(member, "henge.replica") != NULL;
}

/* ---- finishing ---- */

/* Measures how many of a key's owners have reported their number of keys. */
static void keys_count(struct load_survey *survey) {
    const struct henge_view *view;
    json_t *counted = json_object(), *member;
    size_t index;
    uint32_t copies = 0, owners = 0;
    json_array_foreach(survey->members, index, member) {
        json_put_bool(counted, json_text(member, "name", ""),
                      json_is_integer(json_object_get(member, "keys")));
    }
    henge_reader_begin(survey->reader, &view);
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    for (uint64_t i = 0; i < UINT64_C(1) << RING_SAMPLE_BITS; i++) {
        struct henge_route route;
        if (henge_ring_owners(ring, i << (64 - RING_SAMPLE_BITS), survey->replicas, &route) !=
            HENGE_OK) {
            break;
        }
        for (uint32_t j = 0; j < route.owners_count; j++, owners++) {
            const char *name = henge_ring_name(ring, route.owners[j].slot);
            copies += name != NULL && json_flag(counted, name);
        }
    }
    henge_reader_end(survey->reader);
    json_decref(counted);
    load_summary_count_keys(survey->result, (double)copies / (1 << RING_SAMPLE_BITS),
                            (double)owners / (1 << RING_SAMPLE_BITS));
}

static void finish(struct load_survey *survey) {
    const uint64_t paced_ms = REFRESH_MS_PER_MEMBER * json_array_size(survey->members);
    const uint64_t refresh_ms = paced_ms > REFRESH_MIN_MS ? paced_ms : REFRESH_MIN_MS;
    json_decref(survey->result);
    survey->result = load_summary(survey->members);
    keys_count(survey);
    json_put_bool(survey->result, "is_storage", true);
    json_put_u64(survey->result, "refresh_ms", refresh_ms);
    survey->expires_ms = clock_ms() + refresh_ms;
    json_decref(survey->members);
    survey->members = NULL;
}

/* ---- asking ---- */

static const char *failure_text(enum henge_status status) {
    return status == HENGE_REFUSED                             ? "it has no operator interface"
           : status == HENGE_GONE || status == HENGE_NOT_FOUND ? "it is not reachable"
           : status == HENGE_TIMEOUT                           ? "it did not answer in time"
                                                               : henge_status_text(status);
}

/* Takes over the report, which may be NULL or an error. */
static void report_take(struct load_survey *survey, json_t *member, json_t *report) {
    if (json_number(report, "window_ms", 0) <= 0) {
        json_put_text(member, "reason", json_text(report, "error", "its answer is malformed"));
        json_decref(report);
        return;
    }
    load_timeline_add(survey->timeline, json_object_get(report, "history"));
    (void)json_object_del(report, "history");
    json_put(member, "report", report);
}

static enum henge_status member_ask(struct load_survey *survey, json_t *member,
                                    struct henge_message message) {
    static const struct henge_messenger_options options = {.size_bytes = sizeof(options),
                                                           .name = "henge load",
                                                           .connections_max = BATCH_MEMBERS,
                                                           .requests_max = BATCH_MEMBERS,
                                                           .message_bytes_max = REPORT_BYTES_MAX,
                                                           .is_client = true,
                                                           .service = HENGE_SERVICE_DAEMON};
    const struct henge_view *view;
    struct henge_member found;
    henge_reader_begin(survey->reader, &view);
    enum henge_status status = henge_members_find(view, json_text(member, "name", ""), &found);
    henge_reader_end(survey->reader);
    if (status == HENGE_OK && survey->caller == NULL) {
        status = henge_messenger_create(survey->node, &options, &survey->caller);
    }
    if (status != HENGE_OK) {
        return status;
    }
    message.slot = found.slot;
    message.generation = found.generation;
    message.context = member;
    return message.payload != NULL ? henge_request(survey->caller, &message, NULL)
                                   : HENGE_NO_MEMORY;
}

static void caller_close(struct load_survey *survey) {
    if (survey->caller != NULL) {
        henge_messenger_destroy(survey->caller);
        survey->caller = NULL;
    }
}

/* Asks the next batch of members, or finishes if there is none. */
static void batch_ask(struct load_survey *survey) {
    struct henge_message message = {
        .size_bytes = sizeof(message), .target = HENGE_TO_MEMBER, .timeout_ms = ANSWER_MS};
    json_t *request = json_pack("{ss}", "verb", "load report");
    load_timeline_ask(survey->timeline, time_now_ms(), request);
    char *line = json_line(request, &message.payload_bytes);
    message.payload = line;
    caller_close(survey);
    while (survey->waiting < BATCH_MEMBERS && survey->asked < json_array_size(survey->members)) {
        json_t *member = json_array_get(survey->members, survey->asked++);
        if (strcmp(json_text(member, "name", ""), henge_node_name(survey->node)) == 0) {
            report_take(survey, member,
                        load_recorder_report(survey->recorder, survey->node, request, clock_ms()));
            continue;
        }
        const enum henge_status status = member_ask(survey, member, message);
        survey->waiting += status == HENGE_OK;
        if (status != HENGE_OK) {
            json_put_text(member, "reason", failure_text(status));
        }
    }
    free(line);
    json_decref(request);
    survey->due_ms = 0;
    if (survey->waiting == 0) {
        caller_close(survey);
        finish(survey);
    }
}

int load_survey_fd(const struct load_survey *survey) {
    return survey->caller != NULL ? henge_messenger_fd(survey->caller) : -1;
}

void load_survey_turn(struct load_survey *survey, uint64_t now_ms) {
    struct henge_message_event event;
    uint64_t next_ns;
    if (survey->caller == NULL ||
        henge_messenger_poll(survey->caller, now_ms * NS_PER_MS, &next_ns) != HENGE_OK) {
        return;
    }
    survey->due_ms = next_ns / NS_PER_MS;
    while (henge_messenger_next(survey->caller, &event) == HENGE_OK) {
        if (event.type != HENGE_REQUEST_ENDED) {
            continue;
        }
        survey->waiting--;
        if (event.status == HENGE_OK) {
            report_take(survey, event.context,
                        json_loadb(event.payload, event.payload_bytes, 0, NULL));
        } else {
            json_put_text(event.context, "reason", failure_text(event.status));
        }
    }
    if (survey->waiting == 0) {
        batch_ask(survey);
    }
}

/* ---- beginning ---- */

static json_t *roster_read(struct own_topology *own, uint64_t client, const json_t *request) {
    (void)client;
    (void)request;
    return json_topology(own->topology);
}

/* In gossip mode, an application with a replica does not use it yet. */
static bool is_storage(struct henge_reader *reader) {
    const struct henge_view *view;
    struct henge_member member;
    bool has_any = false;
    henge_reader_begin(reader, &view);
    for (size_t i = 0;
         !has_any && henge_view_epoch(view) != 0 && henge_members_at(view, i, &member) == HENGE_OK;
         i++) {
        has_any = has_replica(&member);
    }
    henge_reader_end(reader);
    return has_any;
}

/* Returns the members that own ranges, or that could. */
static json_t *members_of(struct henge_reader *reader, const json_t *roster) {
    static const char *const fields[] = {"name", "zone", "status", "weight"};
    const struct henge_view *view;
    struct henge_member found;
    json_t *members = json_array();
    henge_reader_begin(reader, &view);
    for (size_t i = 0; i < json_array_size(roster); i++) {
        const json_t *entry = json_array_get(roster, i);
        if (json_number(entry, "weight", 0) + json_number(entry, "next_weight", 0) == 0 &&
            (henge_members_find(view, json_text(entry, "name", ""), &found) != HENGE_OK ||
             found.status > HENGE_SUSPECT || !has_replica(&found))) {
            continue;
        }
        json_t *member = json_object();
        for (size_t j = 0; j < sizeof(fields) / sizeof(fields[0]); j++) {
            json_put(member, fields[j], json_incref(json_object_get(entry, fields[j])));
        }
        (void)json_array_append_new(members, member);
    }
    henge_reader_end(reader);
    return members;
}

/* Returns an error, or NULL. */
static json_t *begin(struct load_survey *survey, struct own_topology *topology) {
    own_topology_observe(topology);
    if (survey->timeline == NULL) {
        survey->timeline = calloc(1, sizeof(*survey->timeline));
    }
    if (topology->topology == NULL || survey->timeline == NULL) {
        return control_error(henge_status_text(HENGE_SYSTEM),
                             "cannot observe the topology; see the daemon's log");
    }
    json_t *roster = own_topology_run(topology, roster_read, CONTROL_NO_CLIENT, NULL);
    if (json_object_get(roster, "error") != NULL) {
        return roster;
    }
    survey->members = members_of(survey->reader, json_object_get(roster, "members"));
    survey->replicas = (uint32_t)json_number(roster, "replicas", 1);
    survey->asked = 0;
    json_decref(roster);
    load_timeline_advance(survey->timeline, time_now_ms(), json_array_size(survey->members));
    batch_ask(survey);
    return NULL;
}

/* A key's length would help to guess it. */
static json_t *without_names(const json_t *hot_keys) {
    json_t *copy = json_deep_copy(hot_keys);
    for (size_t i = 0; i < json_array_size(copy); i++) {
        (void)json_object_del(json_array_get(copy, i), "key");
        (void)json_object_del(json_array_get(copy, i), "key_bytes");
    }
    return copy;
}

void load_survey_answer(struct load_survey *survey, struct own_topology *topology,
                        const json_t *request, bool allows_keys, json_t *reply) {
    if (!is_storage(survey->reader)) {
        json_put_bool(reply, "is_storage", false);
        return;
    }
    json_t *error = survey->members == NULL && clock_ms() >= survey->expires_ms
                        ? begin(survey, topology)
                        : NULL;
    if (error != NULL) {
        (void)json_object_update_new(reply, error);
        return;
    }
    if (survey->members != NULL || survey->result == NULL) {
        json_put_bool(reply, "is_pending", true);
        return;
    }
    (void)json_object_update(reply, survey->result);
    if (!allows_keys && !json_flag(request, "with_keys")) {
        /* Deleted first, so that the names are gone even if the copy runs out of memory. */
        (void)json_object_del(reply, "hot_keys");
        json_put(reply, "hot_keys", without_names(json_object_get(survey->result, "hot_keys")));
    }
    if (json_flag(request, "with_history")) {
        json_put(reply, "history", load_timeline_json(survey->timeline));
    }
}

void load_survey_close(struct load_survey *survey) {
    caller_close(survey);
    json_decref(survey->members);
    json_decref(survey->result);
    free(survey->timeline);
    load_recorder_destroy(survey->recorder);
    *survey = (struct load_survey){0};
}
