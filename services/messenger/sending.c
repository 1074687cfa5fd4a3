/* services/messenger/sending.c - the public send calls: resolves the target, and selects its
 * connection. */
#include "base/clock.h"
#include "services/messenger/extensions.h"
#include "services/messenger/links.h"
#include "services/messenger/messenger_internal.h"
#include "services/messenger/primary_route.h"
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

enum henge_status connection_to(struct henge_messenger *messenger, const struct henge_view *view,
                                uint32_t slot, uint64_t generation, uint16_t service,
                                struct connection **connection_out) {
    struct henge_member member;
    const uint32_t *stream = map_find(&messenger->by_member, target_key(slot, service));
    struct connection *connection = stream != NULL ? connection_find(messenger, *stream) : NULL;
    *target_entry(messenger, slot, service) = connection;
    if (connection == NULL) {
        if (henge_members_by_slot(view, slot, &member) != HENGE_OK ||
            (generation != 0 && generation != member.generation)) {
            return HENGE_NOT_FOUND;
        }
        if (member.status == HENGE_DEAD || member.status == HENGE_LEFT ||
            !networks_contain(messenger->io.networks, &member.address)) {
            return HENGE_GONE;
        }
        connection = connection_open(messenger, &member, service);
    } else if (generation != 0 && generation != connection->generation) {
        return HENGE_NOT_FOUND;
    }
    *connection_out = connection;
    return connection != NULL ? HENGE_OK : HENGE_FULL;
}

/* Returns HENGE_NO_SLOT if the hash has no such owner. */
static uint32_t owner_of(const struct henge_view *view, uint64_t hash, uint32_t owner) {
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    struct henge_route route;
    if (owner == 0) {
        return henge_ring_owner_hash(ring, hash);
    }
    return henge_ring_owners(ring, hash, (size_t)owner + 1, &route) == HENGE_OK &&
                   route.owners_count > owner
               ? route.owners[owner].slot
               : HENGE_NO_SLOT;
}

/* Returns HENGE_GONE if the key has owners, but none that the target accepts. */
static enum henge_status slot_of_key(const struct henge_view *view,
                                     const struct henge_message *message, uint32_t *slot_out) {
    if (message->target == HENGE_TO_LIVE_OWNER) {
        struct henge_endpoint owner = {.slot = HENGE_NO_SLOT};
        const enum henge_status status =
            henge_view_locate(view, message->hash, message->owners, &owner);
        *slot_out = owner.slot;
        return status == HENGE_EMPTY ? HENGE_NOT_FOUND : status;
    }
    *slot_out = message->target == HENGE_TO_PRIMARY ? primary_route(view, message->hash)
                                                    : owner_of(view, message->hash, message->owner);
    return *slot_out != HENGE_NO_SLOT ? HENGE_OK : HENGE_NOT_FOUND;
}

/* Returns the receiver's service, or INVALID_SERVICE. To other messengers, the daemon's service
 * number means a trial connection (probes.c). */
static uint32_t service_of(const struct henge_messenger *messenger,
                           const struct henge_message *message) {
    const uint16_t own = messenger->settings.service;
    if (message->size_bytes < sizeof(*message)) {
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

SLOW_PATH static enum henge_status connection_look_up(struct henge_messenger *messenger,
                                                      const struct henge_message *message,
                                                      struct connection **connection_out) {
    const struct henge_view *view;
    uint32_t slot = message->slot;
    const bool is_routed = message->target != HENGE_TO_MEMBER;
    henge_reader_begin(messenger->reader, &view);
    messenger_check_view(messenger, view);
    enum henge_status status = is_routed ? slot_of_key(view, message, &slot) : HENGE_OK;
    if (status == HENGE_OK) {
        status = connection_to(messenger, view, slot, is_routed ? 0 : message->generation,
                               (uint16_t)service_of(messenger, message), connection_out);
    }
    henge_reader_end(messenger->reader);
    return status;
}

static enum henge_status connection_for(struct henge_messenger *messenger,
                                        const struct henge_message *message,
                                        struct connection **connection_out) {
    if (messenger->forks != registry_forks()) {
        return HENGE_STOPPED;
    }
    *connection_out = cached_connection(messenger, message);
    return *connection_out != NULL ? HENGE_OK
                                   : connection_look_up(messenger, message, connection_out);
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
    return connection_is_full(messenger, connection, QUEUE_MAIN)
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
    if (connection != NULL && !connection_is_full(messenger, connection, QUEUE_MAIN)) {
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
    enum henge_status status = connection_for(messenger, message, &connection);
    if (status != HENGE_OK) {
        return status;
    }
    const uint32_t timeout_ms = message->timeout_ms > 0 ? message->timeout_ms : TIMEOUT_MS;
    struct messenger_header wire_header = header_of(message, parts.header_bytes);
    enum queue_kind kind = order == ORDER_PUBLIC ? QUEUE_MAIN : queue_by_size(&wire_header);
    struct request *request =
        connection_is_full(messenger, connection, kind)
            ? NULL
            : request_begin(messenger, deadline_after(messenger, timeout_ms), message->context);
    if (request == NULL) {
        return HENGE_FULL;
    }
    kind = order == ORDER_AFTER_ALL && kind == QUEUE_MAIN ? outbox_rear(connection) : kind;
    wire_header.number = (uint32_t)request->id;
    wire_header.timeout_ms = timeout_ms;
    status =
        put(messenger, connection, kind, &wire_header,
            (struct payload){parts.header, parts.header_bytes, message->payload, parts.shared});
    if (status != HENGE_OK) {
        request_release(messenger, request);
        return status;
    }
    request_attach(messenger, request, connection, kind, message_bytes(&wire_header));
    flush_early(messenger, connection);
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
    return request != NULL && request->id == id && request->connection != NULL ? request : NULL;
}

enum henge_status henge_cancel(struct henge_messenger *messenger, uint64_t id) {
    if (messenger->forks != registry_forks()) {
        return HENGE_STOPPED;
    }
    struct request *request = request_in_flight(messenger, id);
    if (request == NULL) {
        return HENGE_NOT_FOUND;
    }
    request_abandon(messenger, request);
    request_release(messenger, request);
    return HENGE_OK;
}

bool messenger_withdraw(struct henge_messenger *messenger, uint64_t id) {
    struct request *request = request_in_flight(messenger, id);
    if (request == NULL || request_may_be_delivered(request)) {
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
    if (connection_is_full(messenger, connection, kind)) {
        atomic_fetch_add_explicit(&messenger->env->counters->replies_refused, 1,
                                  memory_order_relaxed);
        return HENGE_FULL;
    }
    return put(messenger, connection, kind, wire_header, payload);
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
