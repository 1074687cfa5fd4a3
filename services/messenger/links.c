/* services/messenger/links.c - tells the node which members of a managed topology do not answer
 * (core/runtime/evidence.h).
 *
 * A reply may be slow by design, so silence alone is no failure. These are: a connection that
 * cannot be made, packets that the other kernel does not acknowledge, and a request that times out.
 * Any input from the member is an answer.
 *
 * After a failure, the messenger probes the member until it answers, because the application's
 * requests stop once the primaries have moved. It also probes a few others, which shows whether the
 * fault is on this side. */
#include "base/hash.h"
#include "services/messenger/messenger_internal.h"

#define LINKS_TICK_NS (500 * NS_PER_MS)
/* After a longer gap between polls, the state of the connections is out of date. */
#define LATE_NS (2 * NS_PER_S)
enum { WITNESSES = 2 };

static bool is_stuck(struct henge_messenger *messenger, const struct connection *connection,
                     uint64_t now_ns) {
    if (connection->state == CONNECTION_CONNECTING) {
        return now_ns > connection->attempt_ns + LINKS_TICK_NS;
    }
    const bool awaits_input = !list_is_empty(&connection->requests) ||
                              connection->ping_block != 0 || connection->abandoned_id != 0 ||
                              connection->state == CONNECTION_GREETING;
    return awaits_input && stream_is_retransmitting(messenger->transport, connection->stream);
}

/* A handshake is as good as a ping. Returns false if the member is suspected or gone. */
static bool probe(struct henge_messenger *messenger, const struct henge_view *view, uint32_t slot) {
    struct connection *connection;
    if (slot == HENGE_NO_SLOT || slot == henge_view_self(view) || !henge_view_is_up(view, slot)) {
        return false;
    }
    if (connection_to(messenger, view, slot, 0, messenger->probed_service, &connection) !=
        HENGE_OK) {
        return true;
    }
    if (stream_is_retransmitting(messenger->transport, connection->stream) &&
        connection->state != CONNECTION_CONNECTING) {
        /* Under packet loss, TCP backs off for seconds on a path that still works. */
        (void)connection_to(messenger, view, slot, 0, LINKS_TRIAL_SERVICE, &connection);
    } else if (connection->state == CONNECTION_OPEN) {
        connection_ping(messenger, connection);
    }
    return true;
}

static void probe_all(struct henge_messenger *messenger, const struct henge_view *view) {
    uint32_t probed = 0;
    for (uint32_t i = 0; i < EVIDENCE_LINKS; i++) {
        probed += probe(messenger, view, evidence_link_at(&messenger->node->evidence, i).slot);
    }
    /* The walk may also return this member, and one that has just been probed. */
    uint16_t witnesses[WITNESSES + 2];
    const size_t count = probed == 0 ? 0
                                     : henge_ring_walk(henge_view_ring(view, HENGE_RING_CURRENT),
                                                       hash64_text(messenger->node->config.name),
                                                       WITNESSES + 2, witnesses);
    for (size_t i = 0; i < count; i++) {
        (void)probe(messenger, view, witnesses[i]);
    }
}

void links_tick(struct henge_messenger *messenger, uint64_t now_ns) {
    if (now_ns < messenger->links_ns) {
        return;
    }
    const bool is_late = now_ns > messenger->links_ns + LATE_NS;
    messenger->links_ns = now_ns + LINKS_TICK_NS;
    messenger->probing_ns = now_ns < messenger->probing_ns ? messenger->probing_ns : 0;
    if (is_late || !links_are_watched(messenger)) {
        return;
    }
    for (struct list_link *link = messenger->live.next; link != &messenger->live;
         link = link->next) {
        const struct connection *connection = LIST_ITEM(link, struct connection, live);
        if (!connection->is_server && is_stuck(messenger, connection, now_ns)) {
            link_failed(messenger, connection);
        }
    }
    if (messenger->probing_ns != 0) {
        const struct henge_view *view;
        henge_reader_begin(messenger->reader, &view);
        messenger_look(messenger, view);
        probe_all(messenger, view);
        henge_reader_end(messenger->reader);
    }
}
