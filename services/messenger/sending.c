/* services/messenger/sending.c - the public send calls. */
#include "base/clock.h"
#include "services/messenger/extensions.h"
#include "services/messenger/links.h"
#include "services/messenger/messenger_internal.h"
#include <string.h>
#include <time.h>

enum {
    TIMEOUT_MS = 1000,         /* the default for a request */
    EARLY_FLUSH_REQUESTS = 32, /* see flush_early */
    LONG_TIMEOUT_MS = 500      /* the shortest long timeout: see deadline_after */
};

enum {
    MESSAGE_FIRST_BYTES = CALLER_STRUCT_FIRST_BYTES(struct henge_message, no_redirect),
    INVALID_SERVICE = UINT16_MAX + 1
};

static_assert(offsetof(struct henge_message, service) == MESSAGE_FIRST_BYTES,
              "the padding of a released struct may hold anything");
static_assert(MESSENGER_BULK_BYTES + MESSENGER_HEADER_BYTES == RECORD_TEXT_MAX,
              "a bulk message is one that spans records");

/* Where a request goes, and what it may overtake. See send_queue.h. */
enum order {
    ORDER_PUBLIC = 0, /* the main queue, whatever its size */
    ORDER_BY_SIZE,    /* a large one takes the bulk queue */
    ORDER_AFTER_ALL   /* so does a small one, unless that queue is empty */
};

/* Returns the receiver's service, or INVALID_SERVICE. To other messengers, the daemon's service
 * number means a trial connection (probes.c). */
static uint32_t service_of(const struct henge_messenger *messenger,
                           const struct henge_message *message) {
    const uint16_t own = messenger->settings.service;
    if (message->size_bytes < offsetof(struct henge_message, retries)) {
        return own;
    }
    if (!message->has_service) {
        return message->service == 0 ? own : INVALID_SERVICE;
    }
    return message->service < LINKS_TRIAL_SERVICE || message->service == own
               ? (uint32_t)message->service
               : INVALID_SERVICE;
}

/* Returns the connection for HENGE_TO_MEMBER without entering a view, or NULL. */
static struct connection *cached_connection(struct henge_messenger *messenger,
                                            const struct henge_message *message) {
    const uint32_t service = service_of(messenger, message);
    struct connection *cached = *target_entry(messenger, message->slot, service);
    const bool is_hit = cached != NULL && message->target == HENGE_TO_MEMBER &&
                        message->slot == cached->slot && service == cached->service &&
                        (message->generation == 0 || message->generation == cached->generation) &&
                        messenger_has_current_view(messenger);
    return is_hit ? cached : NULL;
}

static enum henge_status connection_for(struct henge_messenger *messenger,
                                        const struct henge_message *message,
                                        struct connection **connection_out) {
    if (messenger->forks != registry_forks()) {
        return HENGE_STOPPED;
    }
    *connection_out = cached_connection(messenger, message);
    return *connection_out != NULL
               ? HENGE_OK
               : target_connection(messenger, message, (uint16_t)service_of(messenger, message),
                                   connection_out);
}

/* An application that was built against this release needs only the first comparison. */
static bool is_of_supported_version(const struct henge_message *message) {
    return __builtin_expect(message->size_bytes == sizeof(*message), true) ||
           (caller_struct_has_size(message, MESSAGE_FIRST_BYTES) &&
            caller_struct_is_known(message, sizeof(*message)));
}

static bool has_valid_sizes(const struct henge_messenger *messenger,
                            const struct henge_message *message) {
    return is_of_supported_version(message) &&
           message->payload_bytes <= messenger->settings.message_bytes_max;
}

static uint32_t live_owners_of(const struct henge_message *message) {
    return message->owners & ~(uint32_t)HENGE_LOCATE_NEARBY;
}

static bool has_valid_target(const struct henge_message *message) {
    switch (message->target) {
    case HENGE_TO_MEMBER:
    case HENGE_TO_PRIMARY:
        return true;
    case HENGE_TO_OWNER:
        return message->owner < HENGE_ROUTE_OWNERS_MAX &&
               message->owners <= HENGE_ROUTE_OWNERS_MAX &&
               (message->owners == 0 || message->owner < message->owners);
    case HENGE_TO_LIVE_OWNER:
        return message->owner == 0 && live_owners_of(message) > 0 &&
               live_owners_of(message) <= HENGE_ROUTE_OWNERS_MAX;
    }
    return false;
}

static bool is_valid(const struct henge_messenger *messenger, const struct henge_message *message) {
    return has_valid_sizes(messenger, message) &&
           (message->payload != NULL || message->payload_bytes == 0) && has_valid_target(message) &&
           service_of(messenger, message) != INVALID_SERVICE;
}

/* payload_bytes must be within the limit. */
static bool is_valid_header(const struct henge_messenger *messenger, const void *header,
                            size_t header_bytes, size_t payload_bytes) {
    return header_bytes == 0 ||
           (header != NULL &&
            header_bytes <= messenger->settings.message_bytes_max - payload_bytes);
}

static struct messenger_header header_of(const struct henge_message *message, size_t header_bytes) {
    struct messenger_header wire_header = {.kind = MESSAGE_PLAIN,
                                           .payload_bytes = header_bytes + message->payload_bytes};
    if (message->target == HENGE_TO_MEMBER) {
        return wire_header;
    }
    wire_header.flags = message->no_redirect ? MESSAGE_IS_LAST_TRY : 0;
    wire_header.hash = message->hash;
    if (message->target == HENGE_TO_OWNER) {
        wire_header.owner = (uint8_t)message->owner;
        wire_header.owners = (uint8_t)(message->owners > 0 ? message->owners : message->owner + 1);
    } else if (message->target == HENGE_TO_LIVE_OWNER) {
        wire_header.flags |= MESSAGE_IS_FOR_LIVE_OWNER;
        wire_header.owners = (uint8_t)live_owners_of(message);
    } else {
        wire_header.flags |= MESSAGE_IS_FOR_PRIMARY;
        wire_header.owners = HENGE_ROUTE_OWNERS_MAX;
    }
    return wire_header;
}

static enum queue_kind queue_by_size(const struct messenger_header *wire_header) {
    return message_bytes(wire_header) > RECORD_TEXT_MAX ? QUEUE_BULK : QUEUE_MAIN;
}

static enum henge_status put(struct henge_messenger *messenger, struct connection *connection,
                             enum queue_kind kind, const struct messenger_header *wire_header,
                             struct payload payload) {
    if (kind == QUEUE_MAIN && outbox_append(connection, wire_header, payload)) {
        return HENGE_OK;
    }
    const struct messenger_header copy =
        *wire_header; /* so that *wire_header can stay in registers */
    return outbox_add_split(messenger, connection, kind, &copy, payload);
}

HOT_PATH SLOW_PATH enum henge_status henge_send_with_header(struct henge_messenger *messenger,
                                                            const struct henge_message *message,
                                                            const void *header,
                                                            size_t header_bytes) {
    struct connection *connection = NULL;
    if (!is_valid(messenger, message) ||
        !is_valid_header(messenger, header, header_bytes, message->payload_bytes)) {
        return HENGE_INVALID;
    }
    const enum henge_status status = connection_for(messenger, message, &connection);
    if (status != HENGE_OK) {
        return status;
    }
    /* The member may return this message too, and the key's new owner has no capacity for it. See
     * redirects.c. */
    if (connection->throttled_by != NULL && message->target != HENGE_TO_MEMBER &&
        !message->no_redirect) {
        connection->owes_writable = true;
        return HENGE_FULL;
    }
    const struct messenger_header wire_header = header_of(message, header_bytes);
    return connection_is_full(connection, QUEUE_MAIN)
               ? HENGE_FULL
               : put(messenger, connection, QUEUE_MAIN, &wire_header,
                     (struct payload){header, header_bytes, message->payload, NULL});
}

/* The fast path appends to the previous message's record. It skips the rest of is_valid, because
 * a cached target is a valid one, and outbox_append declines a NULL payload. */
HOT_PATH enum henge_status henge_send(struct henge_messenger *messenger,
                                      const struct henge_message *message) {
    struct connection *connection =
        messenger->forks == registry_forks() && has_valid_sizes(messenger, message)
            ? cached_connection(messenger, message)
            : NULL;
    if (connection != NULL && !connection_is_full(connection, QUEUE_MAIN)) {
        const struct messenger_header wire_header = {.kind = MESSAGE_PLAIN,
                                                     .payload_bytes = message->payload_bytes};
        if (outbox_append(connection, &wire_header, (struct payload){.rest = message->payload})) {
            return HENGE_OK;
        }
    }
    return henge_send_with_header(messenger, message, NULL, 0);
}

/* A long timeout is counted from the coarse clock, which lags by at most 10 ms. Reading the precise
 * clock takes 25 ns, eight times as long. */
static uint64_t deadline_after(const struct henge_messenger *messenger, uint64_t timeout_ms) {
    const struct runtime_clock *clock = messenger->env->clock;
    struct timespec tick;
    if (clock->is_simulated || timeout_ms < LONG_TIMEOUT_MS) {
        return runtime_clock_now(clock) + timeout_ms * NS_PER_MS;
    }
    clock_gettime(CLOCK_MONOTONIC_COARSE, &tick);
    return (uint64_t)tick.tv_sec * NS_PER_S + (uint64_t)tick.tv_nsec +
           atomic_load_explicit(&clock->base_ns, memory_order_relaxed) + timeout_ms * NS_PER_MS;
}

/* Sends the first requests early to a member that has none outstanding. It then processes them
 * while this thread prepares the next ones; otherwise the two would alternate. A thread with
 * messages for other connections too has other work to overlap with, so it saves the write. */
static void flush_early(struct henge_messenger *messenger, struct connection *connection) {
    const struct request *oldest = LIST_ITEM(connection->requests.next, struct request, link);
    struct block *last = connection->queues[QUEUE_MAIN].last;
    const bool is_alone = messenger->sending.next == messenger->sending.previous;
    if (last != NULL && is_alone && ++last->requests >= EARLY_FLUSH_REQUESTS &&
        last->text_bytes >= messenger->settings.early_flush_bytes &&
        !request_may_be_delivered(oldest)) {
        outbox_write(messenger, connection);
    }
}

static bool has_retries(const struct henge_message *message) {
    return message->size_bytes >= sizeof(*message) && message->retries;
}

/* Gives the request a copy of itself. `connection` is NULL if the first attempt has failed. */
static enum henge_status
keep_for_retries(struct henge_messenger *messenger, struct request *request,
                 const struct henge_message *message, const struct messenger_header wire_header,
                 const struct message_parts parts, const struct connection *connection) {
    const enum henge_status status =
        retry_create(&messenger->retry_pool, message, &wire_header, parts.header,
                     parts.header_bytes, &request->retry);
    if (status != HENGE_OK) {
        return status;
    }
    request->retry->service = (uint16_t)service_of(messenger, message);
    request->retry->deadline_ns = request->deadline_ns;
    if (connection != NULL) {
        retry_note_attempt(request->retry, connection->slot, connection->generation);
    }
    return HENGE_OK;
}

/* A request for one member stays bound to it, even if nothing could be queued. `connection` is NULL
 * unless its queue is full. */
static void retry_note_member(struct request *request, const struct connection *connection) {
    struct henge_message *message = &request->retry->message;
    request->slot = message->target == HENGE_TO_MEMBER ? message->slot : HENGE_NO_SLOT;
    if (connection != NULL) {
        message->generation = connection->generation;
    }
}

static enum henge_status request_send(struct henge_messenger *messenger, enum order order,
                                      const struct henge_message *message,
                                      const struct message_parts parts, uint64_t *id_out) {
    struct connection *connection = NULL;
    if (!is_valid(messenger, message) ||
        !is_valid_header(messenger, parts.header, parts.header_bytes, message->payload_bytes)) {
        return HENGE_INVALID;
    }
    if (messenger->last_id >= messenger->wrap_check_id && messenger->forks == registry_forks()) {
        requests_check_wrap(messenger);
    }
    const uint32_t timeout_ms = message->timeout_ms > 0 ? message->timeout_ms : TIMEOUT_MS;
    enum henge_status failure = connection_for(messenger, message, &connection);
    struct messenger_header wire_header = header_of(message, parts.header_bytes);
    enum queue_kind kind = order == ORDER_PUBLIC ? QUEUE_MAIN : queue_by_size(&wire_header);
    if (failure == HENGE_OK && connection_is_full(connection, kind)) {
        failure = HENGE_FULL;
    }
    if (failure != HENGE_OK && !(has_retries(message) && retry_may_help(message, failure))) {
        return failure;
    }
    struct request *request =
        request_begin(messenger, deadline_after(messenger, timeout_ms), message->context);
    if (request == NULL) {
        return HENGE_FULL;
    }
    wire_header.number = (uint32_t)request->id;
    wire_header.timeout_ms = timeout_ms;
    enum henge_status status =
        has_retries(message) ? keep_for_retries(messenger, request, message, wire_header, parts,
                                                failure == HENGE_OK ? connection : NULL)
                             : HENGE_OK;
    if (status == HENGE_OK && failure == HENGE_OK) {
        kind = order == ORDER_AFTER_ALL && kind == QUEUE_MAIN ? outbox_rear(connection) : kind;
        status =
            put(messenger, connection, kind, &wire_header,
                (struct payload){parts.header, parts.header_bytes, message->payload, parts.shared});
    }
    if (status != HENGE_OK) {
        request_release(messenger, request);
        return status;
    }
    if (failure == HENGE_OK) {
        request_attach(messenger, request, connection, kind, message_bytes(&wire_header));
        flush_early(messenger, connection);
    } else {
        retry_note_member(request, connection);
        request_fail(messenger, request, failure);
    }
    if (id_out != NULL) {
        *id_out = request->id;
    }
    return HENGE_OK;
}

HOT_PATH enum henge_status henge_request(struct henge_messenger *messenger,
                                         const struct henge_message *message, uint64_t *id_out) {
    return request_send(messenger, ORDER_PUBLIC, message, (struct message_parts){0}, id_out);
}

HOT_PATH enum henge_status henge_request_with_header(struct henge_messenger *messenger,
                                                     const struct henge_message *message,
                                                     const void *header, size_t header_bytes,
                                                     uint64_t *id_out) {
    return request_send(messenger, ORDER_PUBLIC, message,
                        (struct message_parts){header, header_bytes, NULL}, id_out);
}

HOT_PATH enum henge_status messenger_request_parts(struct henge_messenger *messenger,
                                                   bool is_ordered,
                                                   const struct henge_message *message,
                                                   const struct message_parts *parts,
                                                   uint64_t *id_out) {
    return request_send(messenger, is_ordered ? ORDER_AFTER_ALL : ORDER_BY_SIZE, message, *parts,
                        id_out);
}

void messenger_wake(struct henge_messenger *messenger) {
    inbox_notify(messenger->inbox);
}

/* Returns NULL if the request has ended. */
static struct request *request_in_flight(const struct henge_messenger *messenger, uint64_t id) {
    struct request *request = request_find(messenger, (uint32_t)id);
    if (request == NULL || request->id != id) {
        return NULL;
    }
    return request->connection != NULL || request->retry != NULL ? request : NULL;
}

enum henge_status henge_cancel(struct henge_messenger *messenger, uint64_t id) {
    if (messenger->forks != registry_forks()) {
        return HENGE_STOPPED;
    }
    struct request *request = request_in_flight(messenger, id);
    if (request == NULL) {
        return HENGE_NOT_FOUND;
    }
    if (request->connection != NULL) {
        request_abandon(messenger, request);
    }
    request_release(messenger, request);
    return HENGE_OK;
}

bool messenger_withdraw(struct henge_messenger *messenger, uint64_t id) {
    struct request *request = request_in_flight(messenger, id);
    if (request == NULL || request->connection == NULL || request_may_be_delivered(request)) {
        return false;
    }
    outbox_withdraw(messenger, request);
    request_release(messenger, request);
    return true;
}

/* Returns NULL if the connection has closed. */
SLOW_PATH static struct connection *source_look_up(struct henge_messenger *messenger,
                                                   uint32_t serial) {
    const uint32_t *stream = map_find(&messenger->by_serial, serial);
    messenger->last_source = stream != NULL ? connection_find(messenger, *stream) : NULL;
    return messenger->last_source;
}

/* On success, messenger.last_source is the request's connection. */
static enum henge_status answer(struct henge_messenger *messenger, uint64_t id,
                                enum queue_kind kind, const struct messenger_header *wire_header,
                                struct payload payload) {
    if (messenger->forks != registry_forks()) {
        return HENGE_STOPPED;
    }
    struct connection *connection = messenger->last_source;
    if (connection == NULL || connection->serial != id >> 32) {
        connection = source_look_up(messenger, (uint32_t)(id >> 32));
        if (connection == NULL) {
            return HENGE_NOT_FOUND;
        }
    }
    if (connection_is_full(connection, kind)) {
        atomic_fetch_add_explicit(&messenger->env->counters->replies_refused, 1,
                                  memory_order_relaxed);
        return HENGE_FULL;
    }
    const enum henge_status status = put(messenger, connection, kind, wire_header, payload);
    connection->requests_unanswered -= status == HENGE_OK;
    return status;
}

static enum henge_status reply(struct henge_messenger *messenger, uint64_t id, enum queue_kind kind,
                               struct payload payload, size_t payload_bytes) {
    const struct messenger_header wire_header = {.kind = MESSAGE_REPLY,
                                                 .number = (uint32_t)id,
                                                 .payload_bytes =
                                                     payload.prefix_bytes + payload_bytes};
    if (payload_bytes > messenger->settings.message_bytes_max || wire_header.number == 0 ||
        (payload.rest == NULL && payload_bytes > 0) ||
        !is_valid_header(messenger, payload.prefix, payload.prefix_bytes, payload_bytes)) {
        return HENGE_INVALID;
    }
    return answer(messenger, id, kind, &wire_header, payload);
}

HOT_PATH enum henge_status henge_reply(struct henge_messenger *messenger, uint64_t id,
                                       const void *payload, size_t payload_bytes) {
    return reply(messenger, id, QUEUE_MAIN, (struct payload){.rest = payload}, payload_bytes);
}

HOT_PATH enum henge_status henge_reply_with_header(struct henge_messenger *messenger, uint64_t id,
                                                   const void *header, size_t header_bytes,
                                                   const void *payload, size_t payload_bytes) {
    return reply(messenger, id, QUEUE_MAIN, (struct payload){header, header_bytes, payload, NULL},
                 payload_bytes);
}

HOT_PATH enum henge_status messenger_reply_until(struct henge_messenger *messenger, uint64_t id,
                                                 const struct message_parts *parts,
                                                 const void *payload, size_t payload_bytes,
                                                 uint64_t deadline_ns) {
    const struct messenger_header sized = {.payload_bytes = parts->header_bytes + payload_bytes};
    const enum queue_kind kind = queue_by_size(&sized);
    const enum henge_status status =
        reply(messenger, id, kind,
              (struct payload){parts->header, parts->header_bytes, payload, parts->shared},
              payload_bytes);
    if (status == HENGE_OK && kind == QUEUE_BULK) {
        outbox_expire_at(messenger->last_source, message_bytes(&sized), deadline_ns);
    }
    return status;
}

enum henge_status henge_reject(struct henge_messenger *messenger, uint64_t id) {
    const struct messenger_header wire_header = {.kind = MESSAGE_REJECT, .number = (uint32_t)id};
    return wire_header.number != 0
               ? answer(messenger, id, QUEUE_MAIN, &wire_header, (struct payload){0})
               : HENGE_INVALID;
}
