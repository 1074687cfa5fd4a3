/* stop_request.c - see stop_request.h. */
#include "admin/requests/stop_request.h"
#include "admin/common/json_tools.h"
#include "admin/control/protocol.h"

#include <henge/maintenance.h>
#include <stdlib.h>

enum { RANGES_DEFAULT = 10 };

struct findings {
    json_t *stopping, *impaired, *ranges;
    size_t ranges_max;
};

static void member_add(void *context, const struct henge_stop_member *member) {
    struct findings *findings = context;
    if (member->is_stopping) {
        json_append_text(findings->stopping, member->name);
    }
    if (member->problem != NULL) {
        json_t *object = json_object();
        json_put_text(object, "name", member->name);
        json_put_text(object, "zone", member->zone);
        json_put_text(object, "problem", member->problem);
        (void)json_array_append_new(findings->impaired, object);
    }
}

static void range_add(void *context, const struct henge_stop_range *range) {
    struct findings *findings = context;
    if (json_array_size(findings->ranges) >= findings->ranges_max) {
        return;
    }
    json_t *object = json_object();
    json_t *owners = json_array();
    for (uint32_t i = 0; i < range->owners_count; i++) {
        json_append_text(owners, range->owners[i]);
    }
    json_put_hex(object, "after", range->after);
    json_put_hex(object, "until", range->until);
    json_put_text(object, "ring", range->ring == HENGE_RING_CURRENT ? "current" : "next");
    json_put(object, "owners", owners);
    (void)json_array_append_new(findings->ranges, object);
}

/* Ignoring a malformed part of the request would answer a different question. */
static bool names_read(const json_t *list, const char **names) {
    for (size_t i = 0; i < json_array_size(list); i++) {
        names[i] = json_string_value(json_array_get(list, i));
        if (names[i] == NULL) {
            return false;
        }
    }
    return list == NULL || json_is_array(list);
}

static bool is_count(const json_t *request, const char *key, int64_t max) {
    const int64_t count = json_number(request, key, -1);
    return json_object_get(request, key) == NULL || (count >= 0 && count <= max);
}

static json_t *report_json(const struct henge_stop_report *report, const char *reason,
                           const struct findings *findings) {
    static const char *const results[] = {[HENGE_STOP_STALE_VIEW] = "stale_view",
                                          [HENGE_STOP_NO_QUORUM] = "no_quorum",
                                          [HENGE_STOP_STORE_UNUSABLE] = "store_unusable",
                                          [HENGE_STOP_NO_COORDINATOR] = "no_coordinator",
                                          [HENGE_STOP_NO_MAJORITY] = "no_majority",
                                          [HENGE_STOP_GRAY_FAILURE] = "gray_failure",
                                          [HENGE_STOP_SAFE] = "safe"};
    json_t *reply = json_object();
    json_put_bool(reply, "is_safe", report->result == HENGE_STOP_SAFE);
    json_put_text(reply, "result", results[report->result]);
    json_put_text(reply, "reason", reason);
    json_put_u64(reply, "epoch", report->epoch);
    json_put(reply, "stopping", json_incref(findings->stopping));
    json_put(reply, "impaired", json_incref(findings->impaired));
    json_put(reply, "without_quorum", json_real(report->without_quorum));
    json_put(reply, "already_without_quorum", json_real(report->already_without_quorum));
    json_put(reply, "failing_over", json_real(report->failing_over));
    json_put_u64(reply, "ranges_count", report->ranges);
    json_put(reply, "ranges", json_incref(findings->ranges));
    return reply;
}

static json_t *check(const struct stop_checker *checker, const json_t *request,
                     struct henge_stop_query query) {
    struct findings findings = {json_array(), json_array(), json_array(),
                                (size_t)json_number(request, "ranges_max", RANGES_DEFAULT)};
    struct henge_stop_report report = {.size_bytes = sizeof(report)};
    char reason[HENGE_REASON_BYTES] = "cannot ask the members; try again";
    uint64_t ticket = (uint64_t)json_number(request, "ticket", 0);
    query.is_local = json_flag(request, "is_local");
    query.on_member = member_add;
    query.on_range = range_add;
    query.context = &findings;
    const enum henge_status status =
        checker->check(checker->context, &query, &ticket, &report, reason);
    json_t *reply;
    if (status == HENGE_OK) {
        reply = report_json(&report, reason, &findings);
        if (!checker->is_managed) {
            json_put_bool(reply, "reaches_majority", report.reaches_majority);
        }
    } else if (status == HENGE_BUSY) {
        reply = json_pack("{sb sI}", "is_pending", true, "ticket", (json_int_t)ticket);
    } else {
        reply = control_error(henge_status_text(status), "%s",
                              status == HENGE_INVALID ? "name a member or a zone" : reason);
    }
    json_decref(findings.stopping);
    json_decref(findings.impaired);
    json_decref(findings.ranges);
    return reply;
}

json_t *stop_request(const struct stop_checker *checker, const json_t *request) {
    const json_t *members = json_object_get(request, "members");
    const json_t *zones = json_object_get(request, "zones");
    const size_t members_count = json_array_size(members);
    const char **names = calloc(members_count + json_array_size(zones) + 1, sizeof(*names));
    json_t *reply;
    if (names == NULL) {
        reply = control_error(henge_status_text(HENGE_NO_MEMORY), "out of memory");
    } else if (!names_read(members, names) || !names_read(zones, names + members_count)) {
        reply = control_error("invalid", "members and zones must be lists of names");
    } else if (!is_count(request, "batch_max", UINT16_MAX) ||
               !is_count(request, "ranges_max", CONTROL_RANGES_MAX)) {
        reply = control_error("invalid", "batch_max must be 0 to %d, and ranges_max 0 to %d",
                              UINT16_MAX, CONTROL_RANGES_MAX);
    } else {
        struct henge_stop_query query = {.size_bytes = sizeof(query),
                                         .members = names,
                                         .members_count = members_count,
                                         .zones = names + members_count,
                                         .zones_count = json_array_size(zones),
                                         .batch_max =
                                             (uint32_t)json_number(request, "batch_max", 0)};
        reply = check(checker, request, query);
    }
    free((void *)names);
    return reply;
}
