/* services/messenger/requests.c - the requests in flight.
 *
 * IDs increase over 64 bits and never repeat. Only the low half, the request's number, is sent. An
 * ID is skipped if its entry in by_number is taken, so no two open requests share a number.
 *
 * A request that has timed out or was cancelled may still be answered at any time. A connection
 * that is owed such a reply is closed before the numbers wrap around to it, so that the reply
 * cannot complete another request.
 *
 * A reply that has arrived takes precedence over the deadline. If the connection has unprocessed
 * input when a request expires, the request becomes overdue, and times out only after that input
 * has been processed. The amount is fixed at that moment, so later traffic cannot extend it. */
#include "base/clock.h"
#include "services/messenger/links.h"
#include "services/messenger/limit_log.h"
#include "services/messenger/messenger_internal.h"

static uint32_t index_of(const struct henge_messenger *messenger, const struct request *request) {
    return (uint32_t)(request - messenger->requests);
}

bool requests_init(struct henge_messenger *messenger) {
    const uint32_t count = messenger->settings.requests_max;
    uint32_t numbers = 2;
    while (numbers < 2 * count) { /* at most every second ID is skipped */
        numbers *= 2;
    }
    list_init(&messenger->free_requests);
    list_init(&messenger->ended);
    list_init(&messenger->due);
    list_init(&messenger->unexecuted);
    messenger->number_mask = numbers - 1;
    messenger->wrap_check_id = UINT64_MAX;
    messenger->by_number =
        memory_alloc_array(messenger->memory, numbers, sizeof(struct request *), HENGE_MEMORY_NET);
    messenger->requests =
        memory_alloc(messenger->memory, count * sizeof(struct request), HENGE_MEMORY_NET);
    return messenger->by_number != NULL && messenger->requests != NULL &&
           heap_init(&messenger->deadlines, messenger->memory, count);
}

static void retry_drop(struct henge_messenger *messenger, struct request *request) {
    if (request->retry != NULL) {
        retry_release(&messenger->retry_pool, request->retry);
        request->retry = NULL;
    }
}

void requests_deinit(struct henge_messenger *messenger) {
    for (uint32_t i = 0; i < messenger->requests_used; i++) {
        retry_drop(messenger, &messenger->requests[i]);
    }
    retry_pool_deinit(&messenger->retry_pool);
    heap_deinit(&messenger->deadlines, messenger->memory);
    memory_release(messenger->memory, messenger->by_number,
                   (messenger->number_mask + (size_t)1) * sizeof(struct request *),
                   HENGE_MEMORY_NET);
    memory_release(messenger->memory, messenger->requests,
                   messenger->settings.requests_max * sizeof(struct request), HENGE_MEMORY_NET);
}

/* Deadlines. Requests mostly have the same timeout, so the newest one has the latest deadline and
 * goes to the end of a list. Only the others need the heap. */

void request_schedule(struct henge_messenger *messenger, struct request *request,
                      uint64_t deadline_ns) {
    const struct request *last = LIST_ITEM(messenger->due.previous, struct request, due);
    request->deadline_ns = deadline_ns;
    list_init(&request->due);
    if (list_is_empty(&messenger->due) || last->deadline_ns <= deadline_ns) {
        list_insert_last(&messenger->due, &request->due);
    } else {
        heap_set(&messenger->deadlines, index_of(messenger, request), deadline_ns);
    }
}

static void deadline_clear(struct henge_messenger *messenger, struct request *request) {
    if (list_is_empty(&request->due)) {
        heap_remove(&messenger->deadlines, index_of(messenger, request));
    }
    list_remove(&request->due);
}

/* Returns NULL if no request is in flight. */
static struct request *first_due(const struct henge_messenger *messenger) {
    const uint64_t heap_ns = heap_deadline(&messenger->deadlines);
    struct request *first = LIST_ITEM(messenger->due.next, struct request, due);
    if (!list_is_empty(&messenger->due) && first->deadline_ns <= heap_ns) {
        return first;
    }
    return heap_ns != TIME_NEVER ? &messenger->requests[heap_top(&messenger->deadlines)] : NULL;
}

uint64_t requests_deadline(const struct henge_messenger *messenger) {
    const struct request *first = first_due(messenger);
    return first != NULL ? first->deadline_ns : TIME_NEVER;
}

struct request *request_begin(struct henge_messenger *messenger, uint64_t deadline_ns,
                              void *context) {
    struct request *request = LIST_ITEM(messenger->free_requests.next, struct request, link);
    if (!list_is_empty(&messenger->free_requests)) {
        list_remove(&request->link);
    } else if (messenger->requests_used < messenger->settings.requests_max) {
        request = &messenger->requests[messenger->requests_used++];
        request->retry = NULL;
        list_init(&request->link);
    } else {
        limit_log(messenger, LIMIT_REQUESTS);
        return NULL;
    }
    uint64_t id = messenger->last_id + 1;
    while (messenger->by_number[id & messenger->number_mask] != NULL || (uint32_t)id == 0) {
        id++;
    }
    messenger->last_id = id;
    messenger->requests_count++;
    messenger->by_number[id & messenger->number_mask] = request;
    request->id = id;
    request->context = context;
    request_schedule(messenger, request, deadline_ns);
    return request;
}

void request_attach(struct henge_messenger *messenger, struct request *request,
                    struct connection *connection, enum queue_kind kind, uint64_t bytes) {
    const struct block *last = connection->queues[kind].last;
    list_insert_last(&connection->requests, &request->link);
    sampler_activate(&messenger->sampler, &connection->monitor);
    request->connection = connection;
    request->slot = connection->slot;
    request->queue = kind;
    request->sequence = kind == QUEUE_MAIN ? ++connection->requests_queued : 0;
    if (last != NULL && last->part == RECORD_WHOLE) {
        request->block = last->number;
        request->offset = last->text_bytes - (uint32_t)bytes;
    } else { /* It spans several blocks, or has already been written. */
        request->block = connection->blocks_made - (blocks_of(bytes) - 1);
        request->offset = 0;
    }
}

struct request *request_find(const struct henge_messenger *messenger, uint32_t number) {
    struct request *request = messenger->by_number[number & messenger->number_mask];
    return request != NULL && (uint32_t)request->id == number ? request : NULL;
}

/* Abandoned requests. */

void requests_wrap_check_schedule(struct henge_messenger *messenger, uint64_t abandoned_id) {
    if (abandoned_id + ABANDONED_AGE_MAX < messenger->wrap_check_id) {
        messenger->wrap_check_id = abandoned_id + ABANDONED_AGE_MAX;
    }
}

void request_abandon(struct henge_messenger *messenger, const struct request *request) {
    struct connection *connection = request->connection;
    connection->abandoned_count++;
    connection->abandoned_sum += (uint32_t)request->id;
    if (connection->abandoned_id == 0 || request->id < connection->abandoned_id) {
        connection->abandoned_id = request->id;
        requests_wrap_check_schedule(messenger, request->id);
    }
}

/* Tracking the sum keeps a duplicate reply from being mistaken for one that is still missing. */
void request_answered_late(struct connection *connection, uint32_t number) {
    if (connection->abandoned_id != 0) {
        connection->abandoned_count--;
        connection->abandoned_sum -= number;
    }
    if (connection->abandoned_count == 0 && connection->abandoned_sum == 0) {
        connection->abandoned_id = 0;
    }
}

/* Completion. */

void request_end(struct henge_messenger *messenger, struct request *request,
                 enum henge_status status, bool in_doubt) {
    request->status = status;
    request->in_doubt = in_doubt;
    request->connection = NULL;
    list_remove(&request->link);
    list_insert_last(&messenger->ended, &request->link);
    deadline_clear(messenger, request);
    retry_drop(messenger, request);
}

void request_fail(struct henge_messenger *messenger, struct request *request,
                  enum henge_status status) {
    if (request->retry == NULL) {
        request_end(messenger, request, status, false);
        return;
    }
    request->retry->cause = status;
    request->connection = NULL;
    list_remove(&request->link);
    list_insert_last(&messenger->unexecuted, &request->link);
    deadline_clear(messenger, request);
}

void request_release(struct henge_messenger *messenger, struct request *request) {
    retry_drop(messenger, request);
    messenger->by_number[request->id & messenger->number_mask] = NULL;
    messenger->requests_count--;
    deadline_clear(messenger, request);
    list_remove(&request->link);
    list_insert_after(&messenger->free_requests, &request->link);
}

void requests_end_all(struct henge_messenger *messenger, struct connection *connection,
                      enum henge_status status) {
    while (!list_is_empty(&connection->requests)) {
        struct request *request = LIST_ITEM(connection->requests.next, struct request, link);
        if (request_may_be_delivered(request)) {
            request_end(messenger, request, status, true);
        } else {
            request_fail(messenger, request, status);
        }
    }
}

static void time_out(struct henge_messenger *messenger, struct request *request) {
    const bool in_doubt = request_may_be_delivered(request);
    request->connection->monitor.has_timed_out = true;
    link_failed(messenger, request->connection);
    if (in_doubt) {
        request_abandon(messenger, request);
    } else {
        outbox_withdraw(messenger, request);
    }
    const bool has_cause = !in_doubt && request->retry != NULL && request->retry->cause != HENGE_OK;
    request_end(messenger, request, has_cause ? request->retry->cause : HENGE_TIMEOUT, in_doubt);
}

/* The request's connection is served next, so that input from other members does not delay the
 * outcome. */
static void make_overdue(struct henge_messenger *messenger, struct request *request,
                         uint32_t unread_bytes) {
    struct connection *connection = request->connection;
    deadline_clear(messenger, request);
    request->deadline_ns = REQUEST_OVERDUE;
    request->input_mark = connection->received_bytes + unread_bytes;
    list_insert_last(&connection->overdue, &request->due);
    if (!list_is_empty(&connection->receiving)) {
        list_remove(&connection->receiving);
        list_insert_after(&messenger->receiving, &connection->receiving);
    }
}

void requests_expire(struct henge_messenger *messenger, uint64_t now_ns) {
    const struct connection *measured = NULL; /* saves a system call per request */
    uint32_t unread_bytes = 0;
    while (requests_deadline(messenger) <= now_ns) {
        struct request *request = first_due(messenger);
        const struct connection *connection = request->connection;
        if (connection == NULL) { /* its backoff has ended */
            request_fail(messenger, request, request->retry->cause);
            continue;
        }
        const bool may_have_reply = request_may_be_delivered(request);
        if (may_have_reply && connection != measured) {
            measured = connection;
            unread_bytes = stream_unread_bytes(messenger->transport, connection->stream);
        }
        if (may_have_reply && (unread_bytes > 0 || !list_is_empty(&connection->receiving))) {
            make_overdue(messenger, request, unread_bytes);
        } else {
            time_out(messenger, request);
        }
    }
}

SLOW_PATH void requests_expire_overdue(struct henge_messenger *messenger,
                                       struct connection *connection) {
    while (!list_is_empty(&connection->overdue)) {
        struct request *request = LIST_ITEM(connection->overdue.next, struct request, due);
        if (request->input_mark > connection->received_bytes) {
            return;
        }
        time_out(messenger, request);
    }
}
