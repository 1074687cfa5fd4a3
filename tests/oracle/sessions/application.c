/* tests/oracle/sessions/application.c - an application that uses sessions, and checks what it sees.
 *
 * It polls only when the descriptor is readable or next_ns has come, so a lost wake-up fails the
 * liveness check. It may stall, with or without events left to take, and it keeps opening and
 * closing sessions while it is stalled. */
#include "tests/oracle/sessions/oracle.h"
#include <stdlib.h>

#define CHECK_INTERVAL_NS (250 * NS_PER_MS)
#define BURST_NS (100 * NS_PER_MS)
#define SLACK_NS (1200 * NS_PER_MS) /* for changes that are found by next_ns alone */

static const struct model_member no_member = {.identity.name = -1};

static const char *name_of(const struct application *application) {
    return application->options.ring == HENGE_RING_NEXT ? "next" : "current";
}

static uint64_t move_ns(const struct application *application) {
    return NS_PER_S / application->options.moves_per_second;
}

static const struct model_member *polled_member(const struct application *application,
                                                uint32_t slot) {
    return slot < SLOTS ? &application->model.members[slot] : &no_member;
}

static uint32_t ring_owner(const struct application *application, const struct henge_view *view,
                           uint64_t hash) {
    return henge_ring_owner_hash(henge_view_ring(view, application->options.ring), hash);
}

/* --- Opening and closing --- */

static void open_session(struct application *application, struct tracked_session *session) {
    const struct henge_view *view;
    const uint64_t old_id = session->id, hash = draw_hash();
    const bool is_full = application->open_count == application->options.sessions_max;
    uint64_t id;
    const enum henge_status status = henge_sessions_open(application->sessions, hash, session, &id);
    check(status == (is_full ? HENGE_FULL : HENGE_OK), "limit: open returned %s with %u open",
          henge_status_text(status), application->open_count);
    if (status != HENGE_OK) {
        return;
    }
    henge_reader_begin(application->cluster->reader, &view);
    const uint32_t slot = ring_owner(application, view, hash);
    *session =
        (struct tracked_session){.is_open = true,
                                 .id = id,
                                 .hash = hash,
                                 .slot = slot,
                                 .owner = model_read(&application->model, view, slot).identity};
    henge_reader_end(application->cluster->reader);
    application->open_count++;
    check(henge_sessions_owner(application->sessions, id) == slot, "open: not at the key's owner");
    check(henge_sessions_close(application->sessions, old_id) == HENGE_NOT_FOUND,
          "close: the id of a closed session is valid again");
}

static void close_session(struct application *application, struct tracked_session *session) {
    check(henge_sessions_close(application->sessions, session->id) == HENGE_OK, "close: failed");
    check(henge_sessions_owner(application->sessions, session->id) == HENGE_NO_SLOT,
          "close: the session still has an owner");
    session->is_open = false;
    application->open_count--;
}

/* --- Safety: every event is checked against the view of the last poll --- */

static bool is_orphan(const struct application *application,
                      const struct tracked_session *session) {
    const struct model_member *owner = polled_member(application, session->slot);
    return session->is_open && session->is_polled &&
           model_cause(session->owner, owner) != HENGE_SESSION_REBALANCED &&
           (session->ring_slot != session->slot || !model_is_served_by(session->owner, owner));
}

static void check_rebalancing(const struct application *application, uint32_t to) {
    const struct model_member *target = polled_member(application, to);
    check(target->entered_ns + target->calm_ns <= application->polled_ns,
          "calm: a live owner gave a session to slot %u too early", to);
    for (int i = 0; i < SESSIONS; i++) {
        if (is_orphan(application, &application->tracked[i])) {
            check(false, "order: a session was rebalanced while another one has no server");
        }
    }
}

/* Events that a stalled application has left may come on top of one burst. */
static void check_pace(struct application *application) {
    const uint64_t burst_ns = move_ns(application) > BURST_NS ? move_ns(application) : BURST_NS;
    const uint64_t allowed_ns = application->stall_percent > 0 ? 2 * burst_ns : burst_ns;
    if (application->paced_until_ns < now_ns) {
        application->paced_until_ns = now_ns;
    }
    application->paced_until_ns += move_ns(application);
    check(application->paced_until_ns <= now_ns + allowed_ns, "pace: more than %u moves per second",
          application->options.moves_per_second);
}

static void check_event(struct application *application, const struct henge_session_event *event) {
    struct tracked_session *session = event->context;
    const struct model_member *owner = polled_member(application, session->slot);
    const bool is_listed = owner->is_listed && owner->identity.name == session->owner.name;
    const enum henge_session_cause cause =
        !is_listed && model_has_left(&application->model, session->slot, session->owner)
            ? HENGE_SESSION_LEFT
            : model_cause(session->owner, owner);
    trace("%s: session %d moves from slot %u to %u: %s", name_of(application),
          (int)(session - application->tracked), event->from, event->to,
          henge_session_cause_text(event->cause));
    check(session->is_open && session->is_polled && session->id == event->id,
          "close: an event names a closed session");
    check(event->to == session->ring_slot, "target: moved to slot %u, but slot %u owns the key",
          event->to, session->ring_slot);
    check(event->from == (is_listed ? session->slot : (uint32_t)HENGE_NO_SLOT),
          "source: moved from slot %u, but it was at slot %u", event->from, session->slot);
    check(event->cause == cause, "cause: %s instead of %s", henge_session_cause_text(event->cause),
          henge_session_cause_text(cause));
    check(event->to != session->slot || !model_is_served_by(session->owner, owner),
          "once: an event although the owner is the same");
    check(henge_sessions_owner(application->sessions, event->id) == event->to,
          "owner: not the target of the last event");
    if (event->cause == HENGE_SESSION_REBALANCED) {
        check_rebalancing(application, event->to);
    }
    check_pace(application);
    session->slot = event->to;
    session->owner = polled_member(application, event->to)->identity;
    application->events_count++;
}

static void take_events(struct application *application, uint32_t most) {
    struct henge_session_event event;
    for (; most > 0 && henge_sessions_next(application->sessions, &event) == HENGE_OK; most--) {
        check_event(application, &event);
    }
}

static void poll_sessions(struct application *application) {
    const struct henge_view *view;
    check(henge_sessions_poll(application->sessions, now_ns, &application->next_ns) == HENGE_OK,
          "poll: failed");
    check(!is_readable(henge_sessions_fd(application->sessions)), "poll: still readable");
    model_read_leaves(&application->model);
    henge_reader_begin(application->cluster->reader, &view);
    const bool is_new =
        henge_view_number(view) != application->model.view_number || application->polled_ns == 0;
    if (is_new) {
        model_update(&application->model, view);
    }
    for (int i = 0; i < SESSIONS; i++) {
        struct tracked_session *session = &application->tracked[i];
        if (session->is_open && (is_new || !session->is_polled)) {
            session->ring_slot = ring_owner(application, view, session->hash);
            session->is_polled = true;
        }
    }
    henge_reader_end(application->cluster->reader);
    application->polled_ns = now_ns;
}

/* --- Liveness: checked against the newest view, whether or not the application has polled --- */

static uint64_t orphans_deadline(const struct application *application) {
    const uint64_t since_ns = application->changed_ns > application->stalled_until_ns
                                  ? application->changed_ns
                                  : application->stalled_until_ns;
    return since_ns + application->options.sessions_max * move_ns(application) + SLACK_NS;
}

uint64_t application_deadline(const struct application *application) {
    return orphans_deadline(application) + application->model.calm_max_ns;
}

static void check_liveness(struct application *application, const struct henge_view *view) {
    struct model_member members[SLOTS];
    for (uint32_t slot = 0; slot < SLOTS; slot++) {
        members[slot] = model_read(&application->model, view, slot);
    }
    for (int i = 0; i < SESSIONS; i++) {
        const struct tracked_session *session = &application->tracked[i];
        if (!session->is_open) {
            continue;
        }
        const struct model_member *owner =
            session->slot < SLOTS ? &members[session->slot] : &no_member;
        const enum henge_session_cause cause = model_cause(session->owner, owner);
        const bool may_wait =
            cause == HENGE_SESSION_REBALANCED && now_ns < application_deadline(application);
        check(henge_sessions_owner(application->sessions, session->id) == session->slot,
              "owner: changed without an event");
        check(may_wait || (ring_owner(application, view, session->hash) == session->slot &&
                           model_is_served_by(session->owner, owner)),
              "stuck: (%s) session %d of the %s ring is still at slot %u",
              henge_session_cause_text(cause), i, name_of(application), session->slot);
    }
}

static void watch_view(struct application *application) {
    const struct henge_view *view;
    henge_reader_begin(application->cluster->reader, &view);
    if (henge_view_number(view) != application->view_number) {
        application->view_number = henge_view_number(view);
        application->changed_ns = now_ns;
    }
    if (now_ns >= orphans_deadline(application) &&
        now_ns >= application->checked_ns + CHECK_INTERVAL_NS) {
        application->checked_ns = now_ns;
        check_liveness(application, view);
    }
    henge_reader_end(application->cluster->reader);
}

/* --- The application's behavior --- */

uint64_t application_run(struct application *application) {
    const bool is_stalled = now_ns < application->stalled_until_ns;
    if (!is_stalled &&
        (now_ns >= application->next_ns || is_readable(henge_sessions_fd(application->sessions)))) {
        poll_sessions(application);
        take_events(application, UINT32_MAX);
    }
    watch_view(application);
    return is_stalled ? application->stalled_until_ns : application->next_ns;
}

void application_act(struct application *application) {
    if (draw(100) < application->stall_percent) {
        const uint64_t until_ns = now_ns + draw(draw(2) == 0 ? 1000 : 10000) * NS_PER_MS;
        if (draw(2) == 0) {
            poll_sessions(application);
            take_events(application, draw(3));
            application->next_ns = now_ns; /* it knows that events may be left */
        }
        if (until_ns > application->stalled_until_ns) {
            application->stalled_until_ns = until_ns;
            trace("%s: stalls until %.3f", name_of(application), (double)until_ns / NS_PER_S);
        }
    }
    for (uint32_t count = draw(40); count > 0; count--) {
        struct tracked_session *session = &application->tracked[draw(SESSIONS)];
        if (!session->is_open) {
            open_session(application, session);
        } else if (draw(2) == 0) {
            close_session(application, session);
        }
    }
}

void application_create(struct application *application, struct cluster *cluster,
                        enum henge_ring_which which) {
    static const uint32_t limits[] = {1, 8, 100, SESSIONS}, calm_ms[] = {1, 300, 1500, 5000};
    static const uint32_t rates[] = {5, 30, 1000, 1000000};
    const struct henge_view *view;
    struct henge_sessions_options options = {.size_bytes = sizeof(options), .ring = which};
    options.sessions_max = limits[draw(4)];
    options.moves_per_second = rates[draw(4)];
    options.calm_ms = calm_ms[draw(4)];
    *application = (struct application){.cluster = cluster,
                                        .options = options,
                                        .model = {.cluster = cluster,
                                                  .which = which,
                                                  .calm_ns = options.calm_ms * NS_PER_MS,
                                                  .calm_max_ns = options.calm_ms * NS_PER_MS},
                                        .stall_percent = 20 * draw(3)};
    if (henge_sessions_create(cluster->machines[0].node, &options, &application->sessions) !=
            HENGE_OK ||
        henge_events_subscribe(cluster->machines[0].node, 1u << HENGE_MEMBER_LEFT, 256,
                               &application->model.leaves) != HENGE_OK) {
        abort();
    }
    henge_reader_begin(cluster->reader, &view);
    model_update(&application->model, view);
    henge_reader_end(cluster->reader);
    trace("%s: sessions_max %u, moves_per_second %u, calm_ms %u", name_of(application),
          options.sessions_max, options.moves_per_second, options.calm_ms);
    if (draw(8) > 0) {
        poll_sessions(application);
    }
}

void application_destroy(struct application *application) {
    henge_events_unsubscribe(application->model.leaves);
    henge_sessions_destroy(application->sessions);
}
