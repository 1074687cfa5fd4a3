/* membership/detector/path_connections.c - finds paths that pass only datagrams. See paths.h.
 *
 * A stateful firewall that rejects this node's connections still passes its pings, as replies to
 * the peer's own. So an ACK in a datagram does not settle a hint, or prove that a broken path has
 * been repaired. It is followed by a *connection check*, which only an ACK on a stream ends. If
 * that fails while the peer still answers datagrams, the path is *filtered*.
 *
 * Connections are costly, so such checks are rare and thorough until one has failed. From then on,
 * datagrams are known to prove nothing, and every check includes one connection attempt. */
#include "membership/detector/detector_internal.h"

enum { CONNECTION_CHECK_PERIODS = 5 };

void path_connections_follow_up(struct detector *detector, uint32_t slot, bool is_suspicious) {
    struct path_connections *connections = &detector->paths.connections;
    const bool has_filtered = connections->filtered_count > 0;
    const bool is_wanted =
        has_filtered || (is_suspicious && connections->due_ns <= detector->now_ns);
    if (!is_wanted || detector->outbox->stream_request == NULL ||
        !path_checks_begin(detector, slot, CHECK_FOR_CONNECTION)) {
        return;
    }
    connections->due_ns =
        path_pacing_after(detector, CONNECTION_CHECK_PERIODS * detector->settings.period_ns);
    if (has_filtered) {
        path_checks_find(&detector->paths.checks, slot)->pings = CHECK_PINGS - 1;
    }
}
