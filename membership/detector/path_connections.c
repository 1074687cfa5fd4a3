/* membership/detector/path_connections.c - finds paths that pass only datagrams. See paths.h.
 *
 * A stateful firewall that rejects this node's connections still passes its pings, as replies to
 * the peer's own. So an ACK in a datagram does not settle a hint, or prove that a broken path has
 * been repaired. It is followed by a *connection check*, which only an ACK on a stream ends. If
 * that fails while the peer still answers datagrams, the path is *filtered*.
 *
 * Connections are costly, so such checks are rare and thorough until one has failed. From then on,
 * datagrams are known to prove nothing, and every check includes a short one. */
#include "membership/detector/detector_internal.h"

enum { CONNECTION_CHECK_PERIODS = 5, SHORT_CHECK_PINGS = 2 };

/* Peers take turns by slot, so that wrong hints about one cannot hide another. */
static uint16_t turn_of(const struct path_connections *connections, uint32_t slot) {
    return (uint16_t)(slot - connections->checked_slot - 1);
}

void path_connections_doubt(struct path_connections *connections, uint32_t slot) {
    if (connections->doubted_slot == 0 ||
        turn_of(connections, slot) < turn_of(connections, connections->doubted_slot)) {
        connections->doubted_slot = (uint16_t)slot;
    }
}

void path_connections_follow_up(struct detector *detector, uint32_t slot) {
    struct path_connections *connections = &detector->paths.connections;
    if (connections->filtered_count > 0) {
        if (path_checks_begin(detector, slot, CHECK_FOR_CONNECTION)) {
            path_checks_find(&detector->paths.checks, slot)->pings =
                CHECK_PINGS - SHORT_CHECK_PINGS;
        }
        return;
    }
    const uint16_t doubted = connections->doubted_slot;
    if (doubted == 0 || connections->due_ns > detector->now_ns ||
        detector->outbox->stream_request == NULL ||
        path_checks_find(&detector->paths.checks, doubted) != NULL) {
        return;
    }
    connections->checked_slot = doubted;
    connections->doubted_slot = 0;
    if (path_checks_begin(detector, doubted, CHECK_FOR_CONNECTION)) {
        connections->due_ns =
            path_pacing_after(detector, CONNECTION_CHECK_PERIODS * detector->settings.period_ns);
    }
}
