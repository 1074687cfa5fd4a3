/* services/messenger/hints.c - notifies the failure detector of members that may have failed.
 *
 * A crash resets or refuses connections. A silent machine leaves requests without any input on
 * their connection, whether they time out or keep waiting. Both also happen to healthy members, so
 * they only prompt a probe (detector_hint).
 *
 * Silence is counted in ticks, which run only while some request is unanswered. Under a managed
 * topology, the first hint comes after 0.75 probe periods, so a process that pauses for one period
 * is back before the probe fails. Gossip mode waits twice as long, because there repeated
 * suspicions move data (quarantine). The interval then doubles, since a reply may be slow by
 * design. */
#include "core/runtime/node_hints.h"
#include "services/messenger/messenger_internal.h"

enum { TICKS_PER_PERIOD = 8, SILENT_TICKS = 6 };

void hints_connection_failed(struct henge_messenger *messenger,
                             const struct connection *connection) {
    if (connection->state != CONNECTION_CLOSING && connection->slot != HENGE_NO_SLOT) {
        node_hint(messenger->node, connection->name);
    }
}

/* Returns whether the connection is waiting for input. */
static bool watch(struct henge_messenger *messenger, struct connection *connection) {
    if (connection->received_bytes != connection->received_at_tick) {
        connection->received_at_tick = connection->received_bytes;
        connection->silent_ticks = 0;
        connection->has_timed_out = false;
    }
    if (list_is_empty(&connection->requests) && !connection->has_timed_out) {
        connection->silent_ticks = 0;
        return false;
    }
    const uint32_t ticks = connection->silent_ticks++;
    const uint32_t first = messenger->is_managed ? SILENT_TICKS : 2 * SILENT_TICKS;
    const uint32_t rounds = ticks / first;
    if (rounds > 0 && ticks % first == 0 && (rounds & (rounds - 1)) == 0) {
        node_hint(messenger->node, connection->name);
        connection->has_timed_out = false;
    }
    return true;
}

void hints_tick(struct henge_messenger *messenger, uint64_t now_ns) {
    const uint64_t tick_ns = messenger->node->config.probe_period_ms * NS_PER_MS / TICKS_PER_PERIOD;
    if (messenger->hints_ns == 0 && requests_deadline(messenger) != TIME_NEVER) {
        messenger->hints_ns = now_ns + tick_ns;
    }
    if (messenger->hints_ns == 0 || now_ns < messenger->hints_ns) {
        return;
    }
    bool is_waiting = false;
    for (struct list_link *link = messenger->live.next; link != &messenger->live;
         link = link->next) {
        is_waiting |= watch(messenger, LIST_ITEM(link, struct connection, live));
    }
    messenger->hints_ns = is_waiting ? now_ns + tick_ns : 0;
}
