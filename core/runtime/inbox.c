/* core/runtime/inbox.c - see inbox.h. */
#include "core/runtime/inbox.h"
#include <sys/eventfd.h>
#include <unistd.h>

struct inboxes *inboxes_create(struct memory *memory) {
    return memory_alloc_zeroed(memory, sizeof(struct inboxes), HENGE_MEMORY_NET);
}

void inbox_connection_discard(struct transport *transport,
                              const struct inbox_connection *connection) {
    if (connection->descriptor >= 0) {
        close(connection->descriptor);
    } else {
        stream_close(transport, connection->stream);
    }
}

static void discard_all(struct inbox *inbox, struct transport *transport) {
    struct inbox_connection connection;
    while (inbox_take(inbox, &connection)) {
        inbox_connection_discard(transport, &connection);
    }
}

void inboxes_destroy(struct inboxes *inboxes, struct transport *transport, struct memory *memory) {
    for (uint32_t index = 0; inboxes != NULL && index < INBOXES_MAX; index++) {
        struct inbox *inbox = &inboxes->all[index];
        discard_all(inbox, transport);
        if (inbox->has_descriptor) {
            close(inbox->wake_descriptor);
        }
    }
    memory_release(memory, inboxes, sizeof(*inboxes), HENGE_MEMORY_NET);
}

bool inboxes_are_open(const struct inboxes *inboxes) {
    for (uint32_t index = 0; index < INBOXES_MAX; index++) {
        if (atomic_load_explicit(&inboxes->all[index].state, memory_order_relaxed) != INBOX_FREE) {
            return true;
        }
    }
    return false;
}

/* The descriptor stays open until the node ends: a thread of the runtime may be about to write it.
 */
struct inbox *inbox_open(struct inboxes *inboxes) {
    for (uint32_t index = 0; index < INBOXES_MAX; index++) {
        struct inbox *inbox = &inboxes->all[index];
        uint32_t free_state = INBOX_FREE;
        /* Acquire: pairs with inbox_close, of the last owner. */
        if (!atomic_compare_exchange_strong_explicit(&inbox->state, &free_state, INBOX_CHANGING,
                                                     memory_order_acquire, memory_order_relaxed)) {
            continue;
        }
        if (!inbox->has_descriptor) {
            inbox->wake_descriptor = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
            inbox->has_descriptor = inbox->wake_descriptor >= 0;
        }
        const bool is_open = inbox->has_descriptor;
        /* Release: pairs with inboxes_tell, which uses the descriptor. */
        atomic_store_explicit(&inbox->state, is_open ? INBOX_CLIENT : INBOX_FREE,
                              memory_order_release);
        return is_open ? inbox : NULL;
    }
    return NULL;
}

void inbox_serve(struct inbox *inbox, uint16_t service) {
    atomic_store_explicit(&inbox->service, service, memory_order_relaxed);
    atomic_store_explicit(&inbox->state, INBOX_SERVER, memory_order_release);
}

/* Either the io thread sees that the inbox is closed and takes its connection back, or its
 * connection is seen here: both stores are followed by a load of what the other side has stored, in
 * the single order of sequentially consistent operations. */
void inbox_close(struct inbox *inbox, struct transport *transport) {
    atomic_store_explicit(&inbox->state, INBOX_CHANGING, memory_order_seq_cst);
    discard_all(inbox, transport);
    atomic_store_explicit(&inbox->state, INBOX_FREE, memory_order_release);
}

/* Seq_cst: see inbox_close. The connection is read after the exchange, and its place is free after
 * that. */
static bool place_take(struct inbox_place *place, struct inbox_connection *connection_out) {
    uint32_t full = PLACE_FULL;
    if (atomic_load_explicit(&place->state, memory_order_seq_cst) != PLACE_FULL ||
        !atomic_compare_exchange_strong_explicit(&place->state, &full, PLACE_TAKEN,
                                                 memory_order_seq_cst, memory_order_seq_cst)) {
        return false;
    }
    *connection_out = place->connection;
    atomic_store_explicit(&place->state, PLACE_EMPTY, memory_order_release);
    return true;
}

bool inbox_take(struct inbox *inbox, struct inbox_connection *connection_out) {
    for (uint32_t index = 0; index < INBOX_PLACES; index++) {
        if (place_take(&inbox->places[index], connection_out)) {
            return true;
        }
    }
    return false;
}

static void wake(const struct inbox *inbox) {
    const uint64_t one = 1;
    (void)!write(inbox->wake_descriptor, &one, sizeof(one)); /* a full counter is readable too */
}

static bool is_server(const struct inbox *inbox) {
    return atomic_load_explicit(&inbox->state, memory_order_seq_cst) == INBOX_SERVER;
}

/* True: the connection is not the caller's any more. */
static bool give(struct inbox *inbox, const struct inbox_connection *connection) {
    for (uint32_t index = 0; index < INBOX_PLACES; index++) {
        struct inbox_place *place = &inbox->places[index];
        uint32_t empty = PLACE_EMPTY;
        /* Acquire: pairs with place_take, which has read the last connection. */
        if (!atomic_compare_exchange_strong_explicit(&place->state, &empty, PLACE_TAKEN,
                                                     memory_order_acquire, memory_order_relaxed)) {
            continue;
        }
        place->connection = *connection;
        atomic_store_explicit(&place->state, PLACE_FULL, memory_order_seq_cst);
        struct inbox_connection back;
        if (!is_server(inbox) && place_take(place, &back)) {
            return false;
        }
        wake(inbox);
        return true;
    }
    return false;
}

/* Of the inboxes of a service, the one that has waited longest for a connection. NULL: it has
 * none. */
static struct inbox *next_of(struct inboxes *inboxes, uint32_t service) {
    struct inbox *next = NULL;
    for (uint32_t index = 0; index < INBOXES_MAX; index++) {
        struct inbox *inbox = &inboxes->all[index];
        if (is_server(inbox) &&
            atomic_load_explicit(&inbox->service, memory_order_relaxed) == service &&
            (next == NULL || inbox->last_given < next->last_given)) {
            next = inbox;
        }
    }
    return next;
}

bool inboxes_give(struct inboxes *inboxes, const struct inbox_connection *connection) {
    const uint32_t service = connection->greeting[2] | (uint32_t)connection->greeting[3] << 8;
    const uint64_t given_before = inboxes->given;
    struct inbox *inbox;
    while ((inbox = next_of(inboxes, service)) != NULL && inbox->last_given <= given_before) {
        inbox->last_given = ++inboxes->given;
        if (give(inbox, connection)) {
            return true;
        }
    }
    return false;
}

/* Acquire: pairs with inboxes_tell. The view that the news are about is seen after this. */
void inbox_read_news(struct inbox *inbox) {
    if (atomic_load_explicit(&inbox->has_news, memory_order_relaxed) != 0) {
        (void)atomic_exchange_explicit(&inbox->has_news, 0, memory_order_acquire);
    }
}

bool inbox_has_news(const struct inbox *inbox) {
    return atomic_load_explicit(&inbox->has_news, memory_order_relaxed) != 0;
}

/* Release: pairs with the owner's exchange, which is followed by a look at the view. */
void inbox_tell(struct inbox *inbox) {
    if (atomic_exchange_explicit(&inbox->has_news, 1, memory_order_acq_rel) == 0) {
        wake(inbox);
    }
}

void inboxes_tell(struct inboxes *inboxes) {
    for (uint32_t index = 0; index < INBOXES_MAX; index++) {
        struct inbox *inbox = &inboxes->all[index];
        const uint32_t state = atomic_load_explicit(&inbox->state, memory_order_acquire);
        if (state == INBOX_CLIENT || state == INBOX_SERVER) {
            inbox_tell(inbox);
        }
    }
}
