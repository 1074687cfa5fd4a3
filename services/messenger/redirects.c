/* services/messenger/redirects.c - resends the messages that a member has returned because it does
 * not own their key.
 *
 * If the queue for the new owner is full, a request fails with HENGE_FULL. A one-way message cannot
 * report a failure, so it is queued beyond the limit. The connection that returned it is then
 * throttled: it accepts no new one-way message that could be returned until that queue has drained.
 * The excess is thus limited to what was already in flight.
 *
 * Pausing the input of that connection instead would delay its replies, and would deadlock if two
 * members returned messages for each other. */
#include "services/messenger/messenger_internal.h"
#include <string.h>

static enum henge_status connection_to_name(struct henge_messenger *messenger, const char *name,
                                            uint16_t service, struct connection **connection_out) {
    const struct henge_view *view;
    struct henge_member member;
    henge_reader_begin(messenger->reader, &view);
    messenger_check_view(messenger, view);
    enum henge_status status = HENGE_STALE;
    if (henge_members_find(view, name, &member) == HENGE_OK) {
        status = connection_to(messenger, view, member.slot, 0, service, connection_out);
    }
    henge_reader_end(messenger->reader);
    return status;
}

/* A source that overfills several queues waits for the longest, which keeps all bounded. */
static void throttle(struct connection *source, struct connection *target) {
    if (source->state != CONNECTION_CLOSING &&
        (source->throttled_by == NULL || source->throttled_by->queues[QUEUE_MAIN].unsent_bytes <
                                             target->queues[QUEUE_MAIN].unsent_bytes)) {
        source->throttled_by = target;
        target->has_throttled = true;
    }
}

static void request_redirect(struct henge_messenger *messenger, struct request *request,
                             const struct messenger_header *header, const char *name,
                             const void *payload) {
    struct connection *target = NULL;
    const uint16_t service = request->connection->service;
    /* The lookup may close the connection that returned the request, which must not end it. */
    list_remove(&request->link);
    enum henge_status status = request->deadline_ns == REQUEST_OVERDUE
                                   ? HENGE_TIMEOUT
                                   : connection_to_name(messenger, name, service, &target);
    if (status == HENGE_OK) {
        status = connection_is_full(target, QUEUE_MAIN)
                     ? HENGE_FULL
                     : outbox_add(messenger, target, header, NULL, payload);
    }
    if (status == HENGE_OK) {
        request_attach(messenger, request, target, QUEUE_MAIN, message_bytes(header));
    } else {
        request_fail(messenger, request, status);
    }
}

SLOW_PATH void message_redirect(struct henge_messenger *messenger, struct connection *source,
                                struct request *request, struct messenger_header header,
                                const char owner[HENGE_NAME_BYTES], const void *payload) {
    struct connection *target = NULL;
    char name[HENGE_NAME_BYTES];
    memcpy(name, owner, sizeof(name));
    name[sizeof(name) - 1] = '\0';
    header.flags |= MESSAGE_IS_LAST_TRY;
    if (request != NULL) {
        request_redirect(messenger, request, &header, name, payload);
    } else if (connection_to_name(messenger, name, source->service, &target) == HENGE_OK &&
               outbox_add(messenger, target, &header, NULL, payload) == HENGE_OK &&
               connection_is_full(target, QUEUE_MAIN)) {
        throttle(source, target);
    }
}
