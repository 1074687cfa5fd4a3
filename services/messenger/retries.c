/* services/messenger/retries.c - resends the requests with `retries` that were not executed.
 *
 * A request goes immediately to a receiver that it has not tried yet: the key's new owner, or for
 * HENGE_TO_LIVE_OWNER the next one that is up. If there is none, it backs off, and then tries them
 * all again. It keeps its number, because every earlier attempt has been answered, or its
 * connection has closed. */
#include "base/min_max.h"
#include "services/messenger/messenger_internal.h"

enum {
    BACKOFF_DOUBLINGS_MAX = 6, /* from 1 ms to 64 ms */
    /* No attempt starts in the last tenth of the timeout. If the deadline overtook its answer, it
     * would leave a request in doubt that has only ever been rejected. */
    LAST_PART = 10
};

static bool was_tried(const struct retry *retry, uint32_t slot) {
    for (uint32_t i = 0; i < retry->tried_count; i++) {
        if (retry->tried[i] == slot) {
            return true;
        }
    }
    return retry->tried_count == HENGE_ROUTE_OWNERS_MAX;
}

/* Returns HENGE_NO_SLOT if every owner that may serve the request has been tried. */
static uint32_t next_live_owner(const struct henge_view *view, const struct retry *retry) {
    struct henge_route route;
    if (retry->message.target != HENGE_TO_LIVE_OWNER ||
        henge_view_route(view, retry->header.hash, retry->header.owners, &route) != HENGE_OK) {
        return HENGE_NO_SLOT;
    }
    for (uint32_t i = 0; i < route.owners_count; i++) {
        const struct henge_route_owner *owner = &route.owners[i];
        if ((owner->flags & (HENGE_OWNER_UP | HENGE_OWNER_UNREACHABLE)) == HENGE_OWNER_UP &&
            !was_tried(retry, owner->slot)) {
            return owner->slot;
        }
    }
    return HENGE_NO_SLOT;
}

/* Returns HENGE_EMPTY if every receiver has been tried. */
static enum henge_status next_connection(struct henge_messenger *messenger,
                                         const struct retry *retry,
                                         struct connection **connection_out) {
    const struct henge_view *view;
    uint32_t slot = HENGE_NO_SLOT;
    henge_reader_begin(messenger->reader, &view);
    messenger_check_view(messenger, view);
    enum henge_status status = target_slot(view, &retry->message, &slot);
    if (status == HENGE_OK && was_tried(retry, slot)) {
        slot = next_live_owner(view, retry);
        status = slot != HENGE_NO_SLOT ? HENGE_OK : HENGE_EMPTY;
    }
    if (status == HENGE_OK) {
        status = connection_to(messenger, view, slot, target_generation(&retry->message),
                               retry->service, connection_out);
    }
    henge_reader_end(messenger->reader);
    return status;
}

static enum henge_status attempt(struct henge_messenger *messenger, struct request *request,
                                 uint64_t now_ns) {
    struct retry *retry = request->retry;
    struct connection *connection = NULL;
    enum henge_status status = next_connection(messenger, retry, &connection);
    if (status != HENGE_OK) {
        return status;
    }
    if (connection_is_full(connection, QUEUE_MAIN)) {
        return HENGE_FULL;
    }
    struct messenger_header header = retry->header;
    header.timeout_ms = (uint32_t)((retry->deadline_ns - now_ns - 1) / NS_PER_MS + 1);
    status = outbox_add(messenger, connection, &header, NULL, retry->payload);
    if (status == HENGE_OK) {
        retry_note_attempt(retry, connection->slot, connection->generation);
        request_attach(messenger, request, connection, QUEUE_MAIN, message_bytes(&header));
        request_schedule(messenger, request, retry->deadline_ns);
    }
    return status;
}

/* A backoff ends at a multiple of its length. The requests for one member are then resent together,
 * in one record and with one attempt to connect. */
static void back_off(struct henge_messenger *messenger, struct request *request, uint64_t now_ns) {
    struct retry *retry = request->retry;
    const uint64_t length_ns = NS_PER_MS << retry->backoffs;
    retry->backoffs = (uint8_t)min_of(retry->backoffs + 1, BACKOFF_DOUBLINGS_MAX);
    retry->tried_count = 0;
    request_schedule(messenger, request,
                     min_of((now_ns / length_ns + 1) * length_ns, retry->deadline_ns));
}

static void step(struct henge_messenger *messenger, struct request *request, uint64_t now_ns) {
    struct retry *retry = request->retry;
    if (now_ns >= retry->deadline_ns) {
        request_end(messenger, request, retry->cause, false);
        return;
    }
    if (retry->deadline_ns - now_ns < retry->header.timeout_ms * NS_PER_MS / LAST_PART) {
        request_schedule(messenger, request, retry->deadline_ns);
        return;
    }
    const enum henge_status status = attempt(messenger, request, now_ns);
    if (!retry_may_help(&retry->message, status)) {
        request_end(messenger, request, HENGE_GONE, false);
    } else if (status != HENGE_OK) {
        retry->cause = status != HENGE_EMPTY ? status : retry->cause;
        back_off(messenger, request, now_ns);
    }
}

void retries_step(struct henge_messenger *messenger, uint64_t now_ns) {
    while (!list_is_empty(&messenger->unexecuted)) {
        struct request *request = LIST_ITEM(messenger->unexecuted.next, struct request, link);
        list_remove(&request->link);
        step(messenger, request, now_ns);
    }
}
