/* services/messenger/backpressure.c - ends backpressure: schedules HENGE_MESSAGE_WRITABLE for a
 * connection whose queue has drained, and for the connections that it throttled (see
 * redirects.c). */
#include "services/messenger/messenger_internal.h"

/* Events are coalesced: a connection has at most one pending. */
static void connection_report_writable(struct henge_messenger *messenger,
                                       struct connection *connection) {
    if (list_is_empty(&connection->writable)) {
        list_insert_last(&messenger->writable, &connection->writable);
    }
}

static void throttles_release(struct henge_messenger *messenger, struct connection *target) {
    target->has_throttled = false;
    for (struct list_link *link = messenger->live.next; link != &messenger->live;
         link = link->next) {
        struct connection *source = LIST_ITEM(link, struct connection, live);
        if (source->throttled_by == target) {
            source->throttled_by = NULL;
            if (source->owes_writable && !source->queues[QUEUE_MAIN].wants_writable) {
                connection_report_writable(messenger, source);
            }
            source->owes_writable = false;
        }
    }
}

void connection_drained(struct henge_messenger *messenger, struct connection *connection,
                        enum queue_kind kind) {
    connection->queues[kind].wants_writable = false;
    if (kind == QUEUE_MAIN && connection->has_throttled) {
        throttles_release(messenger, connection);
    }
    connection_report_writable(messenger, connection);
}
