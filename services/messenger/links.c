/* services/messenger/links.c - reports to the node which members of a managed topology do not
 * answer (core/runtime/evidence.h).
 *
 * A reply may be slow by design, so silence alone is not a failure. The failures are a connection
 * that cannot be established, packets that the peer's kernel does not acknowledge, and a request
 * that times out. Any input from the member counts as an answer.
 *
 * A replica's peers poll promptly, so its messenger does not wait for that timeout. It pings a
 * connection on which replies are overdue, and a ping without a pong is a failure too.
 *
 * After a failure, the messenger probes the member until it answers, because the application's
 * requests stop once the primaries have moved. It also probes a few others, which shows whether the
 * fault is on this side.
 *
 * A connection that retransmits is tested with a new one, a trial, because under packet loss TCP
 * backs off for seconds on a path that still works. Opening the trial counts as an answer. It then
 * sends more than a packet's worth of ordinary pings, to which the server returns as many pongs. If
 * the peer's kernel does not acknowledge them, the path drops large packets: a path MTU black hole
 * (RFC 2923). Only the sender can distinguish that from a slow application, so each end reports its
 * own direction, and a server whose replies are stuck starts trials too.
 *
 * A stateful firewall, or a full connection tracking table, blocks only new connections. Answers to
 * the node's other messengers would hide that, so failed connects are also recorded separately, and
 * trials continue until one succeeds. Trials to a few other members show which end is blocked. */
#include "base/hash.h"
#include "services/messenger/extensions.h"
#include "services/messenger/messenger_internal.h"
#include <string.h>

#define LINKS_TICK_NS (500 * NS_PER_MS)
/* After a longer gap between polls, the state of the connections is out of date. */
#define LATE_NS (2 * NS_PER_S)
#define TRIAL_NS NS_PER_S /* how long each step of a trial may take */
/* More than a jumbo frame, but within TCP's initial congestion window. */
enum { TRIAL_BYTES = 10 * 1024 };
enum { CONTROL_PEERS = 2 };

/* --- Trials --- */

static bool is_probed(const struct henge_view *view, uint32_t slot) {
    return slot != HENGE_NO_SLOT && slot != henge_view_self(view) && henge_view_is_up(view, slot);
}

/* Does nothing if a trial is in progress. */
static void trial_begin(struct henge_messenger *messenger, const struct henge_view *view,
                        uint32_t slot) {
    struct connection *trial;
    if (is_probed(view, slot) &&
        connection_to(messenger, view, slot, 0, LINKS_TRIAL_SERVICE, &trial) == HENGE_OK &&
        trial->state == CONNECTION_CONNECTING) {
        trial->tried_service = messenger->probed_service;
    }
}

static bool trial_send(struct henge_messenger *messenger, struct connection *trial) {
    const struct messenger_header ping = {.kind = MESSAGE_PING};
    bool is_queued = (trial->features & FEATURE_PING) != 0;
    for (uint32_t bytes = 0; bytes < TRIAL_BYTES && is_queued; bytes += MESSENGER_HEADER_BYTES) {
        is_queued = outbox_add(messenger, trial, &ping, NULL, NULL) == HENGE_OK;
    }
    outbox_write(messenger, trial);
    trial->attempt_ns = runtime_now_ns(messenger->node->runtime);
    return is_queued;
}

void links_trial_received(struct henge_messenger *messenger, struct connection *trial) {
    if (trial->state != CONNECTION_OPEN) {
        return;
    }
    if (trial->received_bytes >= TRIAL_BYTES) {
        evidence_record(&messenger->node->evidence, LINK_BLACK_HOLE, trial->slot, false);
        evidence_record(&messenger->node->evidence, LINK_NO_REPLIES, trial->slot, false);
        connection_close(messenger, trial, HENGE_GONE);
    } else if (trial->blocks_made == 0 && !trial_send(messenger, trial)) {
        connection_close(messenger, trial, HENGE_GONE);
    }
}

/* A series begins only if messages are waiting, or the member answers nothing at all. Otherwise a
 * rule that affects every member would make all links look broken, although they carry requests. */
void links_connect_failed(struct henge_messenger *messenger, const struct connection *connection) {
    struct evidence *evidence = &messenger->node->evidence;
    link_failed(messenger, connection);
    const struct failing_link link = evidence_link_at(evidence, connection->slot % EVIDENCE_LINKS);
    const bool is_silent = link.slot == connection->slot && link.span_ns >= evidence->stall_ns / 4;
    if (links_are_watched(messenger) &&
        (connection->out_first != NULL || is_silent ||
         evidence_has_series(evidence, LINK_CONNECT_FAILS, connection->slot))) {
        evidence_record(evidence, LINK_CONNECT_FAILS, connection->slot, true);
        messenger->probing_ns = runtime_now_ns(messenger->node->runtime) + LINKS_PROBING_NS;
    }
}

void links_connected(struct henge_messenger *messenger, const struct connection *connection) {
    if (strcmp(connection->name, messenger->node->config.name) != 0) {
        evidence_connected(&messenger->node->evidence, connection->slot);
    }
    if (link_is_trial(messenger, connection)) {
        evidence_answered(&messenger->node->evidence, connection->slot);
    }
}

/* A hello can be stuck too, behind a firewall that passes only the TCP handshake. A trial that is
 * merely slow is replaced by the next one. It starts no series, but prolongs one of lost replies,
 * whose connection may have been closed. */
static void trial_check(struct henge_messenger *messenger, struct connection *trial,
                        uint64_t now_ns) {
    struct evidence *evidence = &messenger->node->evidence;
    if (stream_is_retransmitting(messenger->transport, trial->stream)) {
        evidence_record(evidence, LINK_BLACK_HOLE, trial->slot, true);
        messenger->probing_ns = now_ns + LINKS_PROBING_NS;
        connection_close(messenger, trial, HENGE_GONE);
    } else if (now_ns > trial->attempt_ns + TRIAL_NS) {
        if (trial->state == CONNECTION_OPEN &&
            evidence_has_series(evidence, LINK_NO_REPLIES, trial->slot)) {
            evidence_record(evidence, LINK_NO_REPLIES, trial->slot, true);
            messenger->probing_ns = now_ns + LINKS_PROBING_NS;
        }
        connection_close(messenger, trial, HENGE_GONE);
    }
}

/* --- Probes --- */

/* A handshake is as good as a ping. */
static bool awaits_pong(const struct connection *connection) {
    return connection->ping_block != 0 || connection->state == CONNECTION_HANDSHAKING;
}

static bool awaits_input(const struct connection *connection) {
    return !list_is_empty(&connection->requests) || connection->abandoned_id != 0 ||
           awaits_pong(connection);
}

static bool is_stuck(struct henge_messenger *messenger, const struct connection *connection) {
    return (awaits_input(connection) || connection->is_server) &&
           stream_is_retransmitting(messenger->transport, connection->stream);
}

/* Returns false if the member is suspected or gone.
 *
 * Once a link has failed for long enough to be reported, an unanswered probe keeps it failing. An
 * adapter shows no retransmissions, so its link would otherwise recover whenever it is idle. */
static bool probe(struct henge_messenger *messenger, const struct henge_view *view, uint32_t slot,
                  bool is_failing) {
    struct connection *connection;
    if (!is_probed(view, slot)) {
        return false;
    }
    if (connection_to(messenger, view, slot, 0, messenger->probed_service, &connection) !=
        HENGE_OK) {
        return true;
    }
    if (is_failing && awaits_pong(connection)) {
        link_failed(messenger, connection);
    }
    if (stream_is_retransmitting(messenger->transport, connection->stream) &&
        connection->state != CONNECTION_CONNECTING) {
        trial_begin(messenger, view, slot);
    } else if (connection->state == CONNECTION_OPEN) {
        connection_ping(messenger, connection);
    }
    return true;
}

bool messenger_reaches(struct henge_messenger *messenger, uint32_t slot, uint16_t service) {
    const struct henge_view *view;
    struct connection *connection;
    henge_reader_begin(messenger->reader, &view);
    messenger_check_view(messenger, view);
    const enum henge_status status = connection_to(messenger, view, slot, 0, service, &connection);
    henge_reader_end(messenger->reader);
    return status == HENGE_OK && connection->state == CONNECTION_OPEN;
}

/* Returns true if no connect has succeeded for a while, so that the control peers need trials. */
static bool retry_connects(struct henge_messenger *messenger, const struct henge_view *view) {
    struct evidence *evidence = &messenger->node->evidence;
    bool may_be_blocked = false;
    for (uint32_t i = 0; i < EVIDENCE_LINKS; i++) {
        const struct failing_link link = evidence_series_at(evidence, LINK_CONNECT_FAILS, i);
        trial_begin(messenger, view, link.slot);
        may_be_blocked |= is_probed(view, link.slot) && link.span_ns >= evidence->stall_ns / 4 &&
                          !evidence_has_connected_since(evidence, link);
    }
    return may_be_blocked;
}

static void probe_all(struct henge_messenger *messenger, const struct henge_view *view) {
    struct evidence *evidence = &messenger->node->evidence;
    bool has_probed = false, needs_trials = retry_connects(messenger, view);
    for (uint32_t i = 0; i < EVIDENCE_LINKS; i++) {
        const uint32_t hole = evidence_series_at(evidence, LINK_BLACK_HOLE, i).slot;
        const struct failing_link link = evidence_link_at(evidence, i);
        const bool is_failing =
            hole != link.slot &&
            evidence_series_at(evidence, LINK_UNANSWERED, i).span_ns >= evidence_link_ns(evidence);
        has_probed |= probe(messenger, view, link.slot, is_failing);
        needs_trials |= is_probed(view, hole);
        trial_begin(messenger, view, hole);
        trial_begin(messenger, view, evidence_series_at(evidence, LINK_NO_REPLIES, i).slot);
    }
    if (!has_probed && !needs_trials) {
        return;
    }
    /* The walk may also return this member, and one that has just been probed. */
    uint16_t control_peers[CONTROL_PEERS + 2];
    const size_t count = henge_ring_walk(henge_view_ring(view, HENGE_RING_CURRENT),
                                         hash64_text(messenger->node->config.name),
                                         CONTROL_PEERS + 2, control_peers);
    for (size_t i = 0; i < count; i++) {
        (void)probe(messenger, view, control_peers[i], false);
        if (needs_trials) {
            trial_begin(messenger, view, control_peers[i]);
        }
    }
}

/* A stall that ends by itself suggests packet loss rather than a cut. From then on, every stall on
 * the link counts, because under heavy loss few of them end. */
static void note_stall(struct henge_messenger *messenger, struct connection *connection,
                       bool is_stalled) {
    struct evidence *evidence = &messenger->node->evidence;
    const uint32_t slot = connection->slot;
    if (is_stalled ? evidence_has_series(evidence, LINK_LOSSY, slot) : connection->was_stalled) {
        evidence_record(evidence, LINK_LOSSY, slot, true);
    }
    connection->was_stalled = is_stalled;
}

/* The server may only be backing off after packet loss, in which case a trial gets an answer. */
static void check_replies(struct henge_messenger *messenger, const struct henge_view *view,
                          struct connection *connection, uint64_t now_ns) {
    const bool is_waiting = connection->received_bytes == connection->received_at_check &&
                            (!list_is_empty(&connection->requests) || awaits_pong(connection));
    connection->received_at_check = connection->received_bytes;
    connection->waiting_ticks = is_waiting ? connection->waiting_ticks + 1 : 0;
    if (connection->waiting_ticks >= LINKS_WAITING_TICKS && awaits_pong(connection)) {
        evidence_record(&messenger->node->evidence, LINK_NO_REPLIES, connection->slot, true);
        messenger->probing_ns = now_ns + LINKS_PROBING_NS;
        messenger->probed_service = connection->service;
        trial_begin(messenger, view, connection->slot);
    } else if (is_waiting && connection->state == CONNECTION_OPEN) {
        connection_ping(messenger, connection);
    }
}

/* On a link with too little bandwidth, answers keep arriving, but ever later. A ping waits in the
 * same queue as the requests, so it measures that backlog. */
static void check_backlog(struct henge_messenger *messenger, struct connection *connection,
                          uint64_t now_ns) {
    struct evidence *evidence = &messenger->node->evidence;
    const uint64_t oldest = list_is_empty(&connection->requests)
                                ? 0
                                : LIST_ITEM(connection->requests.next, struct request, link)->id;
    if (oldest != 0 && oldest <= connection->id_at_check && connection->state == CONNECTION_OPEN) {
        connection_ping(messenger, connection);
    }
    connection->id_at_check = messenger->last_id;
    if (connection->ping_block == 0 || connection->ping_block != connection->ping_at_check) {
        connection->previous_backlog =
            connection->ping_block != 0 ? connection->backlog : (struct backlog){0};
        connection->ping_at_check = connection->ping_block;
        connection->ping_seen_ns = now_ns;
        connection->received_at_ping = connection->received_bytes;
    }
    connection->backlog =
        (struct backlog){.wait_ns = now_ns - connection->ping_seen_ns,
                         .input_bytes = connection->received_bytes - connection->received_at_ping};
    if (connection->backlog.wait_ns >= evidence->stall_ns &&
        !evidence_link_is_failing(evidence, connection->slot)) {
        evidence_record(evidence, LINK_LOSSY, connection->slot, true);
    }
}

struct backlog messenger_backlog(const struct henge_messenger *messenger, uint32_t slot,
                                 uint16_t service) {
    const uint32_t *stream = map_find(&messenger->by_member, target_key(slot, service));
    const struct connection *connection =
        stream != NULL ? connection_find(messenger, *stream) : NULL;
    if (connection == NULL || connection->ping_at_check == 0 || connection->was_stalled) {
        return (struct backlog){.is_empty = connection == NULL || !connection->was_stalled};
    }
    return connection->backlog.wait_ns >= connection->previous_backlog.wait_ns
               ? connection->backlog
               : connection->previous_backlog;
}

/* TCP's backoff grows to two minutes, so a connection can stay stuck long after its link has been
 * repaired, while the member is a primary again. Returns true if it should be replaced. */
static bool is_stuck_after_repair(struct henge_messenger *messenger,
                                  struct connection *connection) {
    struct evidence *evidence = &messenger->node->evidence;
    const bool is_failing = evidence_link_is_failing(evidence, connection->slot);
    const bool has_recovered = !is_failing && !connection->was_failing;
    const bool is_waiting =
        connection->received_bytes == connection->received_at_failing && awaits_input(connection);
    connection->was_failing = is_failing;
    connection->received_at_failing = connection->received_bytes;
    connection->failing_ticks = is_waiting ? connection->failing_ticks + is_failing : 0;
    return has_recovered && connection->failing_ticks * LINKS_TICK_NS >= evidence->stall_ns;
}

/* A large request can take longer to send than any timeout, and trials starve next to it. That is
 * overload, which a relay or a failover would spread. */
static void check_progress(struct henge_messenger *messenger, struct connection *connection) {
    if (awaits_input(connection) && stream_is_congested(messenger->transport, connection->stream)) {
        link_answered(messenger, connection);
        evidence_record(&messenger->node->evidence, LINK_BLACK_HOLE, connection->slot, false);
        connection->waiting_ticks = connection->failing_ticks = 0;
    }
}

static void check_established(struct henge_messenger *messenger, const struct henge_view *view,
                              struct connection *connection, uint64_t now_ns) {
    const bool is_stalled = is_stuck(messenger, connection);
    if (is_stalled && connection->is_server) {
        /* Replies are waiting, so the link is failing unless a trial gets through. */
        if (connection->was_stalled) {
            evidence_record(&messenger->node->evidence, LINK_CONNECT_FAILS, connection->slot, true);
        }
        messenger->probing_ns = now_ns + LINKS_PROBING_NS;
        messenger->probed_service = connection->service;
        trial_begin(messenger, view, connection->slot);
    } else if (is_stalled) {
        link_failed(messenger, connection);
    }
    note_stall(messenger, connection, is_stalled);
    if (is_stalled || connection->is_server) {
        return;
    }
    check_progress(messenger, connection);
    if (messenger->watches_silence) {
        check_replies(messenger, view, connection, now_ns);
        check_backlog(messenger, connection, now_ns);
    }
}

static void check_all(struct henge_messenger *messenger, const struct henge_view *view,
                      uint64_t now_ns) {
    for (struct list_link *link = messenger->live.next; link != &messenger->live;) {
        struct connection *connection = LIST_ITEM(link, struct connection, live);
        link = link->next;
        if (connection->state == CONNECTION_CONNECTING) {
            if (now_ns > connection->attempt_ns + LINKS_TICK_NS) {
                links_connect_failed(messenger, connection);
            }
        } else if (link_is_trial(messenger, connection)) {
            trial_check(messenger, connection, now_ns);
        } else if (messenger->watches_silence && !connection->is_server &&
                   is_stuck_after_repair(messenger, connection)) {
            stream_reset_on_close(messenger->transport, connection->stream);
            connection_close(messenger, connection, HENGE_GONE);
        } else {
            check_established(messenger, view, connection, now_ns);
        }
    }
}

void links_tick(struct henge_messenger *messenger, uint64_t now_ns) {
    const struct henge_view *view;
    if (now_ns < messenger->links_ns) {
        return;
    }
    const bool is_late = now_ns > messenger->links_ns + LATE_NS;
    messenger->links_ns = now_ns + LINKS_TICK_NS;
    messenger->probing_ns = now_ns < messenger->probing_ns ? messenger->probing_ns : 0;
    if (is_late || !links_are_watched(messenger)) {
        return;
    }
    henge_reader_begin(messenger->reader, &view);
    messenger_check_view(messenger, view);
    check_all(messenger, view, now_ns);
    if (messenger->probing_ns != 0) {
        probe_all(messenger, view);
    }
    henge_reader_end(messenger->reader);
}
