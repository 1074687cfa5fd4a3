/* event_feed.c - passes each event of the library on: to the log, the history, the list of former
 * members, and the clients that follow events. */
#include "admin/event_feed.h"
#include "admin/common/clock.h"
#include "admin/common/json_tools.h"
#include "admin/json/json_view.h"

#include <stdlib.h>
#include <string.h>

enum { EVENTS_PER_TURN_MAX = 512 }; /* so that control clients are served in between */

/* ---- this node itself ---- */

/* Also asked after lost events, since the conflict may have been one of them. */
static void name_conflict_check(struct henge_admin *admin, const struct henge_event *event) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    if ((event->type == HENGE_NAME_CONFLICT || event->type == HENGE_RESYNC) &&
        henge_stats_get(admin->node, &stats) == HENGE_OK && stats.has_name_conflict != 0) {
        admin->has_name_conflict = true;
    }
}

/* ---- why a member is gone ---- */

/* Continues "did not answer probes": " of n4 and 2 others; last contact 2.4 s before" */
static void evidence_text(const struct henge_view *view, const struct henge_event *event,
                          const struct henge_member *member, char *text_out, size_t bytes) {
    struct henge_member reporter;
    char others[32] = "";
    char contact[64] = "";
    const char *name =
        henge_members_by_slot(view, event->by, &reporter) == HENGE_OK ? reporter.name : "a member";
    if (event->accusers > 1) {
        snprintf(others, sizeof(others), " and %u other%s", event->accusers - 1u,
                 event->accusers > 2 ? "s" : "");
    }
    if (member->last_seen_ms != UINT64_MAX) {
        snprintf(contact, sizeof(contact), "; last contact %llu.%llu s before",
                 (unsigned long long)(member->last_seen_ms / 1000),
                 (unsigned long long)(member->last_seen_ms % 1000 / 100));
    }
    snprintf(text_out, bytes, " of %s%s%s", name, others, contact);
}

static void reason_text(const struct henge_view *view, const struct henge_event *event,
                        const struct henge_member *member, char *text_out, size_t bytes) {
    char more[HENGE_NAME_BYTES + 128] = "";
    struct henge_member by;
    if (event->cause == HENGE_CAUSE_SILENT && event->accusers > 0) {
        evidence_text(view, event, member, more, sizeof(more));
    } else if (event->cause == HENGE_CAUSE_EVICTED &&
               henge_members_by_slot(view, event->by, &by) == HENGE_OK) {
        snprintf(more, sizeof(more), " on %s", by.name);
    }
    const char *cause = event->cause == HENGE_CAUSE_LEFT
                            ? "asked to leave, or stopped normally"
                            : henge_event_cause_text((enum henge_event_cause)event->cause);
    snprintf(text_out, bytes, "%s%s", cause, more);
}

/* What is known about the member of an event. */
static void member_describe(const struct henge_admin *admin, const struct henge_event *event,
                            struct former_member *member_out) {
    const struct henge_view *view;
    struct henge_member member;
    *member_out = (struct former_member){.address = event->address,
                                         .since_ms = event->time_ms,
                                         .generation = event->generation,
                                         .cause = event->cause};
    henge_reader_begin(admin->reader, &view);
    if (event->name[0] == '\0' || henge_members_find(view, event->name, &member) != HENGE_OK) {
        member = (struct henge_member){.zone = "", .last_seen_ms = UINT64_MAX};
    }
    snprintf(member_out->name, sizeof(member_out->name), "%s", event->name);
    snprintf(member_out->zone, sizeof(member_out->zone), "%s", member.zone);
    member_out->owns_nothing = member.record != NULL && member_owns_nothing(&member);
    reason_text(view, event, &member, member_out->reason, sizeof(member_out->reason));
    henge_reader_end(admin->reader);
}

/* Recognizes henge_node_prepare_restart. Without a removal delay, the member's keys move anyway. */
static bool is_planned_stop(const struct henge_admin *admin, const struct henge_event *event) {
    const struct henge_view *view;
    struct henge_member member;
    if (event->type != HENGE_MEMBER_FAILED || admin->options->config.ring_removal_delay_ms == 0) {
        return false;
    }
    henge_reader_begin(admin->reader, &view);
    const bool is_planned =
        henge_members_find(view, event->name, &member) == HENGE_OK &&
        member.generation == event->generation && !henge_member_is_serving(&member) &&
        henge_ring_name(henge_view_ring(view, HENGE_RING_CURRENT), member.slot) != NULL;
    henge_reader_end(admin->reader);
    return is_planned;
}

/* ---- former members ---- */

/* Adds a member that is gone, and removes one that is back. Returns what was known about the
 * latter, in `before`, or NULL. */
static const struct former_member *former_update(struct henge_admin *admin,
                                                 const struct henge_event *event,
                                                 struct former_member *member,
                                                 struct former_member *before) {
    switch (event->type) {
    case HENGE_MEMBER_FAILED:
        member->status = "DEAD";
        break;
    case HENGE_MEMBER_LEFT:
        member->status = "LEFT";
        break;
    case HENGE_MEMBER_EVICTED:
        member->status = "EVICTED";
        break;
    case HENGE_MEMBER_REMOVED:
        former_members_depart(&admin->former, event->name, event->cause == HENGE_CAUSE_EVICTED,
                              event->time_ms);
        return NULL;
    case HENGE_MEMBER_JOINED:
        return former_members_remove(&admin->former, event->name, before) && !before->is_loaded
                   ? before
                   : NULL;
    default:
        return NULL;
    }
    former_members_add(&admin->former, member);
    return NULL;
}

void event_feed_catch_up(struct henge_admin *admin) {
    const struct henge_view *view;
    struct henge_member member;
    uint64_t time_ms = time_now_ms();
    henge_reader_begin(admin->reader, &view);
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        if (member.status == HENGE_ALIVE || member.status == HENGE_SUSPECT) {
            (void)former_members_remove(&admin->former, member.name, NULL);
        } else if (!former_members_has(&admin->former, member.name)) {
            struct former_member former = {.address = member.address,
                                           .status = henge_member_status_text(member.status),
                                           .since_ms = time_ms,
                                           .generation = member.generation,
                                           .reason = "unknown: its event was lost"};
            snprintf(former.name, sizeof(former.name), "%s", member.name);
            snprintf(former.zone, sizeof(former.zone), "%s", member.zone);
            former_members_add(&admin->former, &former);
        }
    }
    henge_reader_end(admin->reader);
    admin->known.is_changed = true;
}

/* ---- each event ---- */

static void event_log_write(struct henge_admin *admin, const struct henge_event *event,
                            const struct event_details *details, uint64_t now_ms) {
    /* The library logs the first two when they are about this node. An application's own leave is
     * its business. */
    const bool is_logged = event->type == HENGE_NAME_CONFLICT ||
                           event->type == HENGE_MEMBER_EVICTED ||
                           (event->type == HENGE_MEMBER_LEFT && admin->options->is_embedded);
    if (!details->is_self || !is_logged) {
        event_log_add(&admin->event_log, event, details, now_ms);
    }
}

static void event_publish(struct henge_admin *admin, const struct history_entry *entry,
                          uint64_t now_ms) {
    if (admin->server == NULL) {
        return;
    }
    json_t *object = history_entry_json(entry);
    size_t bytes = 0;
    char *line = json_line(object, &bytes);
    json_decref(object);
    if (line != NULL) {
        control_server_publish(admin->server, line, bytes, now_ms);
        free(line);
    }
}

/* Queues the event for its handler, together with the member's record if the view still has it. */
static void event_dispatch(struct henge_admin *admin, const struct history_entry *entry) {
    const struct henge_event *event = &entry->event;
    const struct handler_options *options = &admin->options->handlers;
    const enum handler_kind kind = handler_for_event(options, event);
    if (event->type == HENGE_RESYNC) {
        handlers_note_lost(&admin->handlers, options, event->lost);
    }
    if (kind == HANDLER_KINDS) {
        return;
    }
    const struct henge_view *view;
    struct henge_member member;
    json_t *object = history_entry_json(entry);
    henge_reader_begin(admin->reader, &view);
    if (henge_members_find(view, event->name, &member) == HENGE_OK) {
        json_put(object, "member", json_member(&member));
    }
    henge_reader_end(admin->reader);
    handlers_submit(&admin->handlers, admin->options, kind, object);
    json_decref(object);
}

static void event_handle(struct henge_admin *admin, const struct henge_event *event,
                         uint64_t now_ms) {
    struct former_member member;
    struct former_member before;
    const bool is_self = strcmp(event->name, henge_node_name(admin->node)) == 0;
    struct history_entry entry;
    memset(&entry, 0, sizeof(entry)); /* the history reads the padding too */
    memcpy(&entry.event, event, sizeof(*event));
    entry.update = member_updates_follow(&admin->updates, admin->reader, event);
    event_history_add(&admin->history, &entry);
    admin->known.is_changed |= event->name[0] != '\0' || event->type == HENGE_RESYNC ||
                               event->type == HENGE_CONDITIONS_CHANGED;
    name_conflict_check(admin, event);
    member_describe(admin, event, &member);
    const struct event_details details = {.is_self = is_self,
                                          .is_planned_stop = is_planned_stop(admin, event),
                                          .zone = member.zone,
                                          .reason = member.reason,
                                          .since = former_update(admin, event, &member, &before)};
    event_log_write(admin, event, &details, now_ms);
    event_publish(admin, &entry, now_ms);
    event_dispatch(admin, &entry);
}

void event_feed_turn(struct henge_admin *admin, uint64_t now_ms) {
    struct henge_event event;
    bool has_lost = false;
    for (int i = 0; i < EVENTS_PER_TURN_MAX; i++) {
        const enum henge_status status = henge_events_next(admin->events, &event);
        if (status != HENGE_OK) {
            admin->has_node_stopped = status == HENGE_STOPPED;
            break;
        }
        if (event.type == HENGE_KEYS_CHANGED) { /* the library has logged it */
            worker_maintain(admin->worker);
        } else {
            event_handle(admin, &event, now_ms);
        }
        has_lost |= event.type == HENGE_RESYNC;
    }
    if (has_lost) {
        event_feed_catch_up(admin);
        member_updates_catch_up(&admin->updates, admin->reader);
    }
}
