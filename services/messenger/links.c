/* services/messenger/links.c - records the symptoms of connections in the node's link table
 * (core/evidence/link_table.h), under a managed topology.
 *
 * A reply may be slow by design, so silence alone is not a failure. The failures are a connection
 * that cannot be established, packets that the peer's kernel does not acknowledge, and a request
 * that times out. Any input from the member counts as an answer.
 *
 * A replica's peers poll promptly, so its messenger does not wait for that timeout. It pings a
 * connection on which replies are overdue, and a ping without a pong is a failure too. */
#include "services/messenger/links.h"
#include "services/messenger/messenger_internal.h"
#include <string.h>

/* A stateful firewall, or a full connection tracking table, blocks only new connections. Answers to
 * the node's other messengers would hide that, so it is a separate symptom.
 *
 * Its series begins only if messages are waiting, or the member answers nothing at all. Otherwise a
 * rule that affects every member would make all links look broken, although they carry requests. */
void links_connect_failed(struct henge_messenger *messenger, const struct connection *connection) {
    link_failed(messenger, connection);
    const struct link_status link = link_read(links_of(messenger), connection->slot);
    const bool is_silent = link.failures.span_ns >= messenger->env->evidence.stall_ns / 4;
    if (links_are_watched(messenger) && (connection_has_unsent(connection) || is_silent ||
                                         link.symptoms[SYMPTOM_NO_CONNECT].is_open)) {
        link_note_failure(messenger, connection, SYMPTOM_NO_CONNECT);
    }
}

void links_connected(struct henge_messenger *messenger, const struct connection *connection) {
    if (strcmp(connection->name, messenger->env->config->name) != 0) {
        link_got_connection(links_of(messenger), connection->slot);
    }
    if (link_is_trial(messenger, connection)) {
        link_got_answer(links_of(messenger), connection->slot);
    }
}

static bool awaits_input(const struct connection *connection) {
    return !list_is_empty(&connection->requests) || connection->abandoned_id != 0 ||
           connection_awaits_pong(connection);
}

/* TCP's backoff grows to two minutes, so a connection can stay stuck long after its link has been
 * repaired, while the member is a primary again. Returns true if it should be replaced. */
static bool is_stuck_after_repair(struct henge_messenger *messenger,
                                  struct connection *connection) {
    struct connection_monitor *monitor = &connection->monitor;
    const bool is_failing = link_state_of(links_of(messenger), connection->slot) == LINK_FAILING;
    const bool has_recovered = !is_failing && !monitor->was_link_failing;
    const bool is_waiting = !monitor->has_input && awaits_input(connection);
    monitor->was_link_failing = is_failing;
    monitor->failing_checks = is_waiting ? monitor->failing_checks + is_failing : 0;
    return has_recovered &&
           monitor->failing_checks * LINK_CHECK_NS >= messenger->env->evidence.stall_ns;
}

/* A large request can take longer to send than any timeout, and trials starve next to it. That is
 * overload, which a relay or a failover would spread. So it counts as an answer. */
static bool is_making_progress(struct henge_messenger *messenger, struct connection *connection) {
    if (!awaits_input(connection) ||
        !stream_is_congested(messenger->transport, connection->stream)) {
        return false;
    }
    link_answered(messenger, connection);
    link_symptom_gone(links_of(messenger), connection->slot, SYMPTOM_BLACK_HOLE);
    connection->monitor.failing_checks = 0;
    return true;
}

static enum flow next_flow(struct henge_messenger *messenger, struct connection *connection) {
    const struct connection_monitor *monitor = &connection->monitor;
    if ((awaits_input(connection) || connection->is_server) &&
        stream_is_retransmitting(messenger->transport, connection->stream)) {
        return FLOW_STALLED;
    }
    if (connection->is_server) {
        return FLOW_NORMAL;
    }
    const bool has_progress = is_making_progress(messenger, connection);
    const bool awaits_pong = connection_awaits_pong(connection);
    if (!messenger->sampler.watches_silence || monitor->has_input ||
        (list_is_empty(&connection->requests) && !awaits_pong)) {
        return FLOW_NORMAL;
    }
    const bool was_quiet = monitor->flow == FLOW_QUIET || monitor->flow == FLOW_UNANSWERED;
    return was_quiet && awaits_pong && !has_progress ? FLOW_UNANSWERED : FLOW_QUIET;
}

static void record_flow(struct henge_messenger *messenger, const struct henge_view *view,
                        struct connection *connection, enum flow flow) {
    const bool was_stalled = connection->monitor.flow == FLOW_STALLED;
    connection->monitor.flow = flow;
    if (flow == FLOW_QUIET) {
        connection_ping(messenger, connection);
    } else if (flow == FLOW_UNANSWERED) {
        /* The server may only be backing off after packet loss. A trial then gets an answer. */
        link_note_failure(messenger, connection, SYMPTOM_NO_REPLIES);
        trial_begin(messenger, view, connection->slot);
    } else if (flow == FLOW_STALLED && connection->is_server) {
        /* Replies are waiting, so the link is failing unless a trial gets through. */
        if (was_stalled) {
            link_symptom_seen(links_of(messenger), connection->slot, SYMPTOM_NO_CONNECT);
        }
        link_keep_probing(messenger, connection);
        trial_begin(messenger, view, connection->slot);
    } else if (flow == FLOW_STALLED) {
        link_failed(messenger, connection);
    }
    /* A stall that ends by itself suggests packet loss rather than a cut. From then on, every stall
     * on the link counts, because under heavy loss few of them end. */
    if (flow == FLOW_STALLED
            ? link_read(links_of(messenger), connection->slot).symptoms[SYMPTOM_LOSSY].is_open
            : was_stalled) {
        link_symptom_seen(links_of(messenger), connection->slot, SYMPTOM_LOSSY);
    }
}

/* On a link with too little bandwidth, answers keep arriving, but ever later. A ping waits in the
 * same queue as the requests, so it measures that backlog. */
static void check_backlog(struct henge_messenger *messenger, struct connection *connection,
                          uint64_t now_ns) {
    struct connection_monitor *monitor = &connection->monitor;
    const uint64_t oldest = list_is_empty(&connection->requests)
                                ? 0
                                : LIST_ITEM(connection->requests.next, struct request, link)->id;
    if (oldest != 0 && oldest <= monitor->id_at_check) {
        connection_ping(messenger, connection);
    }
    monitor->id_at_check = messenger->last_id;
    if (connection->ping_block == 0 || connection->ping_block != monitor->timed_ping) {
        monitor->timed_ping = connection->ping_block;
        monitor->timed_ping_ns = now_ns;
    }
    if (now_ns - monitor->timed_ping_ns >= messenger->env->evidence.stall_ns &&
        link_state_of(links_of(messenger), connection->slot) != LINK_FAILING) {
        link_symptom_seen(links_of(messenger), connection->slot, SYMPTOM_LOSSY);
    }
}

void links_check(struct henge_messenger *messenger, const struct henge_view *view,
                 struct connection *connection, uint64_t now_ns) {
    const bool is_replica_client = messenger->sampler.watches_silence && !connection->is_server;
    if (connection->state == CONNECTION_CONNECTING) {
        if (now_ns > connection->attempt_ns + LINK_CHECK_NS) {
            links_connect_failed(messenger, connection);
        }
    } else if (link_is_trial(messenger, connection)) {
        trial_check(messenger, connection, now_ns);
    } else if (is_replica_client && is_stuck_after_repair(messenger, connection)) {
        stream_reset_on_close(messenger->transport, connection->stream);
        connection_close(messenger, connection, HENGE_GONE);
    } else {
        record_flow(messenger, view, connection, next_flow(messenger, connection));
        if (is_replica_client && connection->monitor.flow != FLOW_STALLED) {
            check_backlog(messenger, connection, now_ns);
        }
    }
}
