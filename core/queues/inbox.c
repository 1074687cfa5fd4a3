/* core/queues/inbox.c - see inbox.h. */
#include "core/queues/inbox.h"
#include "base/parent_only.h"
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

/* Offsets in a handshake's payload: services/messenger/message.h. */
enum { HELLO_SERVICE = 2, HELLO_INBOX = 5 };

struct inboxes *inboxes_create(struct memory *memory, bool *wake_flag) {
    struct inboxes *inboxes = memory_alloc_zeroed(memory, sizeof(*inboxes), HENGE_MEMORY_NET);
    if (inboxes != NULL) {
        inboxes->memory = memory;
        inboxes->wake_flag = wake_flag;
    }
    return inboxes;
}

void inbox_connection_discard(struct transport *transport,
                              const struct inbox_connection *connection) {
    if (connection->descriptor >= 0) {
        parent_only_close(connection->descriptor);
    } else {
        stream_close(transport, connection->stream);
    }
}

void inbox_connection_refuse(struct transport *transport,
                             const struct inbox_connection *connection) {
    static const uint8_t empty_frame[2];
    if (connection->descriptor >= 0) {
        (void)send(connection->descriptor, empty_frame, sizeof(empty_frame),
                   MSG_DONTWAIT | MSG_NOSIGNAL);
    } else {
        stream_write(transport, connection->stream, empty_frame, sizeof(empty_frame));
    }
    inbox_connection_discard(transport, connection);
}

static void discard_all(struct inbox *inbox, struct transport *transport) {
    struct inbox_connection *connection = inbox_take_all(inbox);
    for (; connection != NULL; connection = inbox_release(inbox, connection)) {
        inbox_connection_discard(transport, connection);
    }
}

void inboxes_destroy(struct inboxes *inboxes, struct transport *transport, struct memory *memory) {
    for (uint32_t index = 0; inboxes != NULL && index < INBOXES_MAX; index++) {
        struct inbox *inbox = &inboxes->all[index];
        discard_all(inbox, transport);
        if (inbox->all != NULL && inbox->wake_descriptor >= 0) {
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

/* The descriptor stays open until the node is freed, because a runtime thread may be about to write
 * it. */
enum henge_status inbox_open(struct inboxes *inboxes, struct inbox **inbox_out) {
    for (uint32_t index = 0; index < INBOXES_MAX; index++) {
        struct inbox *inbox = &inboxes->all[index];
        uint32_t free_state = INBOX_FREE;
        /* Acquire: pairs with the previous owner's inbox_close. */
        if (!atomic_compare_exchange_strong_explicit(&inbox->state, &free_state, INBOX_CHANGING,
                                                     memory_order_acquire, memory_order_relaxed)) {
            continue;
        }
        if (inbox->all != NULL) {
            inbox->owner_id += INBOX_OWNER_STRIDE;
        } else {
            const bool has_flag = inboxes->wake_flag != NULL;
            inbox->wake_descriptor = has_flag ? -1 : eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
            inbox->all = has_flag || inbox->wake_descriptor >= 0 ? inboxes : NULL;
            inbox->owner_id = (uint16_t)index;
        }
        const bool is_open = inbox->all != NULL;
        /* Release: pairs with inboxes_notify, which uses the descriptor. */
        atomic_store_explicit(&inbox->state, is_open ? INBOX_CLIENT : INBOX_FREE,
                              memory_order_release);
        *inbox_out = is_open ? inbox : NULL;
        return is_open ? HENGE_OK : HENGE_SYSTEM;
    }
    return HENGE_FULL;
}

void inbox_serve(struct inbox *inbox, uint16_t service, uint32_t pending_max,
                 const struct henge_reader *reader) {
    atomic_store_explicit(&inbox->reader, reader, memory_order_relaxed);
    atomic_store_explicit(&inbox->unpolled_checks, 0, memory_order_relaxed);
    atomic_store_explicit(&inbox->pending_max, pending_max, memory_order_relaxed);
    atomic_store_explicit(&inbox->service, service, memory_order_relaxed);
    atomic_store_explicit(&inbox->state, INBOX_SERVER, memory_order_release);
}

void inbox_set_open_count(struct inbox *inbox, uint32_t count, uint32_t incoming_count) {
    atomic_store_explicit(&inbox->incoming_count, incoming_count, memory_order_relaxed);
    atomic_store_explicit(&inbox->open_count, count, memory_order_relaxed);
}

/* Either the I/O thread sees that the inbox is closed and discards its connection, or the
 * connection is seen here. Each side stores and then loads what the other stores, and all four
 * operations are sequentially consistent. */
void inbox_close(struct inbox *inbox, struct transport *transport) {
    atomic_store_explicit(&inbox->state, INBOX_CHANGING, memory_order_seq_cst);
    discard_all(inbox, transport);
    atomic_store_explicit(&inbox->state, INBOX_FREE, memory_order_release);
}

/* Seq_cst: pairs with the push in inboxes_give; see also inbox_close. */
struct inbox_connection *inbox_take_all(struct inbox *inbox) {
    if (atomic_load_explicit(&inbox->pending, memory_order_seq_cst) == NULL) {
        return NULL;
    }
    struct inbox_connection *oldest = NULL;
    struct inbox_connection *newest =
        atomic_exchange_explicit(&inbox->pending, NULL, memory_order_seq_cst);
    while (newest != NULL) {
        struct inbox_connection *connection = newest;
        newest = connection->next;
        connection->next = oldest;
        oldest = connection;
    }
    return oldest;
}

struct inbox_connection *inbox_release(struct inbox *inbox, struct inbox_connection *connection) {
    struct inbox_connection *rest = connection->next;
    memory_release(inbox->all->memory, connection, sizeof(*connection), HENGE_MEMORY_NET);
    atomic_fetch_sub_explicit(&inbox->pending_count, 1, memory_order_relaxed);
    return rest;
}

static void wake(const struct inbox *inbox) {
    const uint64_t one = 1;
    if (inbox->all->wake_flag != NULL) {
        *inbox->all->wake_flag = true;
    } else {
        (void)!write(inbox->wake_descriptor, &one,
                     sizeof(one)); /* a full counter is readable too */
    }
}

static bool serves(const struct inbox *inbox, uint32_t service) {
    return atomic_load_explicit(&inbox->state, memory_order_seq_cst) == INBOX_SERVER &&
           atomic_load_explicit(&inbox->service, memory_order_relaxed) == service;
}

static bool has_capacity(const struct inbox *inbox) {
    return atomic_load_explicit(&inbox->pending_count, memory_order_relaxed) <
           atomic_load_explicit(&inbox->pending_max, memory_order_relaxed);
}

/* The inbox with the lowest rank is chosen: round-robin, with full messengers last. A full one is
 * still eligible, because it may have closed a connection by the time it polls. */
static uint64_t rank_of(const struct inbox *inbox) {
    const bool is_full = atomic_load_explicit(&inbox->pending_count, memory_order_relaxed) +
                             atomic_load_explicit(&inbox->open_count, memory_order_relaxed) >=
                         atomic_load_explicit(&inbox->pending_max, memory_order_relaxed);
    return (uint64_t)is_full << 63 | inbox->last_given;
}

/* Returns the inbox that the client asks for, or else the one with the lowest rank, or NULL if none
 * can take the connection. */
static struct inbox *choose(struct inboxes *inboxes, uint32_t service, uint32_t wanted) {
    struct inbox *chosen = NULL;
    for (uint32_t index = 0; index < INBOXES_MAX; index++) {
        struct inbox *inbox = &inboxes->all[index];
        if (!serves(inbox, service) || !has_capacity(inbox)) {
            continue;
        }
        if (index + 1 == wanted) {
            return inbox;
        }
        chosen = chosen == NULL || rank_of(inbox) < rank_of(chosen) ? inbox : chosen;
    }
    return chosen;
}

bool inboxes_give(struct inboxes *inboxes, struct transport *transport,
                  const struct inbox_connection *connection) {
    const uint8_t *hello = connection->hello;
    const uint32_t service = hello[HELLO_SERVICE] | (uint32_t)hello[HELLO_SERVICE + 1] << 8;
    struct inbox *inbox = choose(inboxes, service, hello[HELLO_INBOX]);
    struct inbox_connection *copy =
        inbox != NULL ? memory_alloc(inboxes->memory, sizeof(*copy), HENGE_MEMORY_NET) : NULL;
    if (copy == NULL) {
        return false;
    }
    *copy = *connection;
    inbox->last_given = ++inboxes->given;
    atomic_fetch_add_explicit(&inbox->pending_count, 1, memory_order_relaxed);
    copy->next = atomic_load_explicit(&inbox->pending, memory_order_relaxed);
    /* Seq_cst: pairs with inbox_take_all; see also inbox_close. */
    while (!atomic_compare_exchange_weak_explicit(&inbox->pending, &copy->next, copy,
                                                  memory_order_seq_cst, memory_order_relaxed)) {
    }
    if (serves(inbox, service)) {
        wake(inbox);
    } else {
        discard_all(inbox, transport);
    }
    return true;
}

/* Counting calls instead of time keeps a pause of the whole process from being blamed on the owner.
 * Acquire: pairs with inbox_serve. */
bool inbox_is_neglected(struct inbox *inbox, uint32_t checks) {
    return atomic_load_explicit(&inbox->state, memory_order_acquire) == INBOX_SERVER &&
           (atomic_load_explicit(&inbox->pending_count, memory_order_relaxed) > 0 ||
            atomic_load_explicit(&inbox->incoming_count, memory_order_relaxed) > 0) &&
           atomic_fetch_add_explicit(&inbox->unpolled_checks, 1, memory_order_relaxed) + 1 ==
               checks;
}

/* Neighboring inboxes share cache lines, so an ordinary poll must not write to its own. */
void inbox_acknowledge(struct inbox *inbox) {
    if (atomic_load_explicit(&inbox->unpolled_checks, memory_order_relaxed) != 0) {
        atomic_store_explicit(&inbox->unpolled_checks, 0, memory_order_relaxed);
    }
    /* Acquire: pairs with inbox_notify, so that the view that caused it is visible. */
    if (atomic_load_explicit(&inbox->is_notified, memory_order_relaxed) != 0) {
        (void)atomic_exchange_explicit(&inbox->is_notified, 0, memory_order_acquire);
    }
}

bool inbox_has_work(const struct inbox *inbox) {
    return atomic_load_explicit(&inbox->pending, memory_order_relaxed) != NULL ||
           atomic_load_explicit(&inbox->is_notified, memory_order_relaxed) != 0;
}

/* Release: pairs with the owner's exchange, after which it reads the view. */
void inbox_notify(struct inbox *inbox) {
    if (atomic_exchange_explicit(&inbox->is_notified, 1, memory_order_acq_rel) == 0) {
        wake(inbox);
    }
}

void inboxes_notify(struct inboxes *inboxes) {
    for (uint32_t index = 0; index < INBOXES_MAX; index++) {
        struct inbox *inbox = &inboxes->all[index];
        const uint32_t state = atomic_load_explicit(&inbox->state, memory_order_acquire);
        if (state == INBOX_CLIENT || state == INBOX_SERVER) {
            inbox_notify(inbox);
        }
    }
}
