/* event_log.c - see event_log.h. */
#include "admin/events/event_log.h"
#include "admin/support/log.h"
#include "admin/common/json_tools.h"
#include "admin/json/json_view.h"

#include <stdio.h>
#include <string.h>

enum { MESSAGE_BYTES = 1024, KIND_RESTART = HENGE_EVENT_TYPE_COUNT, KIND_UNHEALTHY, KIND_HEALTHY };

/* The level of each kind, and the text after the number in a summary. */
static const struct event_kind {
    enum henge_log_level level;
    const char *more;
} kinds[EVENT_LOG_KINDS] = {
    [HENGE_MEMBER_JOINED] = {HENGE_LOG_INFO, "more members joined"},
    [HENGE_MEMBER_UPDATED] = {HENGE_LOG_DEBUG, "more members changed"},
    [HENGE_MEMBER_SUSPECTED] = {HENGE_LOG_WARN, "more members are suspected"},
    [HENGE_MEMBER_RECOVERED] = {HENGE_LOG_INFO, "more members recovered"},
    [HENGE_MEMBER_LEFT] = {HENGE_LOG_INFO, "more members left"},
    [HENGE_MEMBER_FAILED] = {HENGE_LOG_WARN, "more members are dead"},
    [HENGE_RING_CHANGED] = {HENGE_LOG_DEBUG, "more ring changes"},
    [HENGE_EPOCH_CHANGED] = {HENGE_LOG_DEBUG, "more topology epochs"},
    [HENGE_MEMBER_EVICTED] = {HENGE_LOG_WARN, "more members were evicted"},
    [HENGE_MEMBER_REMOVED] = {HENGE_LOG_INFO, "more dead members were removed"},
    [HENGE_PARTITIONED] = {HENGE_LOG_WARN, "more changes in connectivity to the cluster"},
    [HENGE_NAME_CONFLICT] = {HENGE_LOG_ERROR, "more name conflicts"},
    [HENGE_RESYNC] = {HENGE_LOG_WARN, "more gaps in the event stream"},
    [KIND_RESTART] = {HENGE_LOG_INFO, "more members restarted"},
    [KIND_UNHEALTHY] = {HENGE_LOG_WARN, "more reports of unhealthy or slow members"},
    [KIND_HEALTHY] = {HENGE_LOG_INFO, "more reports of members that are healthy again"},
};

/* Some causes of MEMBER_UPDATED matter more than others, and are kinds of their own. */
static size_t kind_of(const struct henge_event *event) {
    switch (event->type == HENGE_MEMBER_UPDATED ? event->cause : HENGE_CAUSE_UNKNOWN) {
    case HENGE_CAUSE_RESTARTED: /* so fast that it was never declared dead */
        return KIND_RESTART;
    case HENGE_CAUSE_SLOW:
    case HENGE_CAUSE_FAILING:
    case HENGE_CAUSE_REDUCED:
    case HENGE_CAUSE_FOUND_SLOW:
    case HENGE_CAUSE_NOT_SERVING:
        return KIND_UNHEALTHY;
    case HENGE_CAUSE_HEALTHY:
    case HENGE_CAUSE_RESTORED:
    case HENGE_CAUSE_FOUND_FAST:
    case HENGE_CAUSE_SERVING:
        return KIND_HEALTHY;
    default:
        return event->type;
    }
}

void event_log_init(struct event_log *log) {
    *log = (struct event_log){.window_end_ms = UINT64_MAX};
}

/* "3.4 s", "17 min", "5 h" */
static void duration_text(uint64_t ms, char *text_out, size_t bytes) {
    if (ms < 60000) {
        snprintf(text_out, bytes, "%u.%u s", (unsigned)(ms / 1000), (unsigned)(ms % 1000 / 100));
    } else if (ms < 2 * 3600000ull) {
        snprintf(text_out, bytes, "%u min", (unsigned)(ms / 60000));
    } else {
        snprintf(text_out, bytes, "%llu h", (unsigned long long)(ms / 3600000));
    }
}

/* About this node. The library has logged why it left before. */
static void self_message(const struct henge_event *event, char *text_out, size_t bytes) {
    switch (event->type) {
    case HENGE_MEMBER_JOINED:
        snprintf(text_out, bytes, "this node (%s) is a member again", event->name);
        break;
    case HENGE_MEMBER_LEFT:
        snprintf(text_out, bytes,
                 "this node (%s) has left the cluster; henged keeps running, but its view is stale "
                 "until you rejoin with 'henge join HOST:PORT'",
                 event->name);
        break;
    default:
        snprintf(text_out, bytes, "this node (%s): %s", event->name,
                 henge_event_type_text(event->type));
    }
}

static void joined_message(const struct henge_event *event, const struct event_details *details,
                           const char *where, char *text_out, size_t bytes) {
    char away[32];
    if (details->since == NULL) {
        snprintf(text_out, bytes, "member %s joined%s", event->name, where);
        return;
    }
    uint64_t since_ms = details->since->since_ms;
    duration_text(event->time_ms > since_ms ? event->time_ms - since_ms : 0, away, sizeof(away));
    snprintf(text_out, bytes, "member %s is back after %s%s; it was %s%s", event->name, away, where,
             details->since->status,
             event->cause == HENGE_CAUSE_RETURNED ? ", but kept running (paused or partitioned)"
                                                  : "");
}

static void member_message(const struct henge_event *event, const struct event_details *details,
                           char *text_out, size_t bytes) {
    static const struct verb {
        const char *text;
        const char *before_reason; /* NULL: without a reason */
    } verbs[HENGE_EVENT_TYPE_COUNT] = {
        [HENGE_MEMBER_UPDATED] = {"has new metadata, weight or address", NULL},
        [HENGE_MEMBER_SUSPECTED] = {"is suspected", ": "},
        [HENGE_MEMBER_RECOVERED] = {"is responding again", NULL},
        [HENGE_MEMBER_LEFT] = {"left", NULL},
        [HENGE_MEMBER_FAILED] = {"is dead", ": "},
        [HENGE_MEMBER_REMOVED] = {"is no longer expected to return", ": "},
        [HENGE_MEMBER_EVICTED] = {"was", " "}};
    char address[HENGE_ADDRESS_TEXT_BYTES];
    char where[HENGE_ADDRESS_TEXT_BYTES + HENGE_LABEL_BYTES + 16];
    snprintf(where, sizeof(where), " (%s%s%s)", henge_address_format(&event->address, address),
             details->zone[0] != '\0' ? ", zone " : "", details->zone);
    /* NOLINTNEXTLINE(*ArrayBound): message_of passes only these types */
    const struct verb *verb = &verbs[event->type];
    if (event->type == HENGE_MEMBER_JOINED) {
        joined_message(event, details, where, text_out, bytes);
    } else if (details->is_planned_stop) {
        snprintf(
            text_out, bytes,
            "member %s has stopped, and keeps its keys; it had stopped serving first, as for a restart%s",
            event->name, where);
    } else if (kind_of(event) == KIND_RESTART) {
        snprintf(text_out, bytes, "member %s restarted%s", event->name, where);
    } else if (kind_of(event) > KIND_RESTART) {
        snprintf(text_out, bytes, "member %s %s%s%s", event->name, details->reason, where,
                 event->cause == HENGE_CAUSE_FOUND_SLOW ? "; check the CPU and network of its host"
                                                        : "");
    } else if (verb->before_reason != NULL && details->reason[0] != '\0') {
        snprintf(text_out, bytes, "member %s %s%s%s%s", event->name, verb->text,
                 verb->before_reason, details->reason, where);
    } else {
        snprintf(text_out, bytes, "member %s %s%s", event->name,
                 verb->text != NULL ? verb->text : henge_event_type_text(event->type), where);
    }
}

static void conflict_message(const struct henge_event *event, char *text_out, size_t bytes) {
    char address[HENGE_ADDRESS_TEXT_BYTES];
    snprintf(text_out, bytes,
             "name conflict: two live processes are named %s, one of them at %s (generation "
             "%llu); stop one, or restart it with a different --name",
             event->name, henge_address_format(&event->address, address),
             (unsigned long long)event->generation);
}

static void message_of(const struct henge_event *event, const struct event_details *details,
                       char *text_out, size_t bytes) {
    switch (event->type) {
    case HENGE_RING_CHANGED:
        snprintf(text_out, bytes, "ring version %llu -> %llu",
                 (unsigned long long)event->ring_version_old,
                 (unsigned long long)event->ring_version_new);
        break;
    case HENGE_EPOCH_CHANGED:
        snprintf(text_out, bytes, "topology epoch %llu",
                 (unsigned long long)event->ring_version_new);
        break;
    case HENGE_PARTITIONED:
        snprintf(text_out, bytes, "%s",
                 event->is_partitioned
                     ? "this node is partitioned from most of the cluster; see 'henge status'"
                     : "this node has reconnected to the cluster");
        break;
    case HENGE_RESYNC:
        snprintf(text_out, bytes,
                 "%llu events arrived too fast to be logged; run 'henge members' for the current "
                 "state",
                 (unsigned long long)event->lost);
        break;
    case HENGE_NAME_CONFLICT:
        conflict_message(event, text_out, bytes);
        break;
    default:
        if (details->is_self && kind_of(event) <= KIND_RESTART) {
            self_message(event, text_out, bytes);
        } else {
            member_message(event, details, text_out, bytes);
        }
    }
}

static void window_begin(struct event_log *log, uint64_t now_ms) {
    if (log->window_end_ms == UINT64_MAX) {
        log->window_end_ms = now_ms + EVENT_LOG_WINDOW_MS;
    }
}

void event_log_add(struct event_log *log, const struct henge_event *event,
                   const struct event_details *details, uint64_t now_ms) {
    event_log_turn(log, now_ms);
    window_begin(log, now_ms);
    const size_t index = kind_of(event);
    struct event_log_kind *kind = &log->kinds[index];
    if (kind->lines == EVENT_LOG_LINES) {
        if (kind->more < EVENT_LOG_NAMES) {
            snprintf(kind->names[kind->more], sizeof(kind->names[0]), "%s", event->name);
        }
        kind->more++;
        return;
    }
    kind->lines++;
    char message[MESSAGE_BYTES];
    message_of(event, details, message, sizeof(message));
    json_t *fields = json_event(event);
    if (details->reason[0] != '\0') {
        json_put_text(fields, "reason", details->reason);
    }
    admin_log_fields(details->is_planned_stop ? HENGE_LOG_INFO : kinds[index].level, message,
                     fields);
    json_decref(fields);
}

static void summary_write(size_t index, const struct event_log_kind *kind) {
    char text[MESSAGE_BYTES];
    size_t names = kind->more < EVENT_LOG_NAMES ? kind->more : EVENT_LOG_NAMES;
    int used = snprintf(text, sizeof(text), "%u %s", kind->more, kinds[index].more);
    for (size_t i = 0; i < names && kind->names[i][0] != '\0'; i++) {
        used += snprintf(text + used, sizeof(text) - (size_t)used, "%s%s", i == 0 ? ": " : ", ",
                         kind->names[i]);
    }
    if (kind->more > names && kind->names[0][0] != '\0') {
        snprintf(text + used, sizeof(text) - (size_t)used, " and %zu others", kind->more - names);
    }
    json_t *fields = json_object();
    json_put_text(fields, "event",
                  henge_event_type_text(index >= KIND_RESTART ? HENGE_MEMBER_UPDATED
                                                              : (enum henge_event_type)index));
    json_put_u64(fields, "count", kind->more);
    admin_log_fields(kinds[index].level, text, fields);
    json_decref(fields);
}

void event_log_flush(struct event_log *log) {
    for (size_t index = 0; index < EVENT_LOG_KINDS; index++) {
        if (log->kinds[index].more > 0) {
            summary_write(index, &log->kinds[index]);
        }
    }
    event_log_init(log);
}

void event_log_turn(struct event_log *log, uint64_t now_ms) {
    if (now_ms >= log->window_end_ms) {
        event_log_flush(log);
    }
}
