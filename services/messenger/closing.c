/* services/messenger/closing.c - see closing.h.
 *
 * When a member leaves, its connections stay open for LEAVE_GRACE_NS. A client sends it nothing
 * new, and closes once it has its answers.
 *
 * A messenger that finishes rejects new requests. Once it has answered those of a connection, it
 * says goodbye, like HTTP/2's GOAWAY (RFC 9113, section 6.8):
 *
 *     client                       server
 *     requests 1, 2  ------------> delivers 1, begins to finish, and rejects 2
 *     request 3      ---->   <---- reply to 1, rejection of 2, goodbye: "I have read 2"
 *     fails 3, not in doubt
 *     closes         ------------> closes
 *
 * The server lets the client close first, because closing a socket with unread input resets the
 * connection, and discards what the kernel has yet to send. */
#include "services/messenger/closing.h"

/* The wait for a client that does not close: one that is not polled, or lacks FEATURE_GOODBYE. */
#define LINGER_NS (500 * NS_PER_MS)

/* The caller must deliver no more of the connection's requests. */
static void say_goodbye(struct henge_messenger *messenger, struct connection *connection) {
    uint8_t count[sizeof(uint64_t)];
    const struct messenger_header header = {.kind = MESSAGE_GOODBYE,
                                            .payload_bytes = sizeof(count)};
    if (connection->has_said_goodbye) {
        return;
    }
    connection->has_said_goodbye = true;
    store_u64(count, connection->requests_read);
    /* It must not overtake a large reply. */
    if ((connection->features & FEATURE_GOODBYE) != 0 &&
        outbox_add_split(messenger, connection, outbox_rear(connection), &header,
                         (struct payload){.rest = count}) == HENGE_OK) {
        outbox_write(messenger, connection);
    }
}

/* At least `sequence - requests_withdrawn` requests have been sent up to and including this one. So
 * if that is more than the server has read, it has not read this one. */
void goodbye_received(struct henge_messenger *messenger, struct connection *connection,
                      uint64_t requests_read) {
    for (struct list_link *link = connection->requests.next; link != &connection->requests;) {
        struct request *request = LIST_ITEM(link, struct request, link);
        link = link->next;
        if (request->sequence > connection->requests_withdrawn + requests_read) {
            request_fail(messenger, request, HENGE_GONE);
        }
    }
}

void connection_end(struct henge_messenger *messenger, struct connection *connection) {
    if (connection->is_server) {
        say_goodbye(messenger, connection);
    }
    connection_close(messenger, connection, HENGE_GONE);
}

static void close_those_due(struct henge_messenger *messenger, uint64_t now_ns) {
    for (struct list_link *link = messenger->closing.next; link != &messenger->closing;) {
        struct connection *connection = LIST_ITEM(link, struct connection, closing);
        link = link->next;
        const bool is_done = !connection->is_server && list_is_empty(&connection->requests) &&
                             !connection_has_unsent(connection);
        if (is_done || now_ns >= connection->close_ns) {
            connection_end(messenger, connection);
        }
    }
}

static void finish_step(struct henge_messenger *messenger, uint64_t now_ns) {
    bool is_done = messenger->requests_count == 0 && messenger->incoming_count == 0;
    for (struct list_link *link = messenger->live.next; link != &messenger->live;
         link = link->next) {
        struct connection *connection = LIST_ITEM(link, struct connection, live);
        if (connection->is_server && connection->requests_unanswered <= 0) {
            say_goodbye(messenger, connection);
        }
        if (connection_has_unsent(connection)) {
            is_done = false;
        } else if (connection->has_said_goodbye) {
            connection_close_by(messenger, connection,
                                time_earlier(now_ns + LINGER_NS, messenger->finish.deadline_ns));
        }
    }
    if (is_done || now_ns >= messenger->finish.deadline_ns) {
        messenger->finish.state = FINISH_EVENT_DUE;
        messenger->finish.status = is_done ? HENGE_OK : HENGE_TIMEOUT;
    }
}

void closing_step(struct henge_messenger *messenger, uint64_t now_ns) {
    close_those_due(messenger, now_ns);
    if (messenger->finish.state == FINISH_WAITING) {
        finish_step(messenger, now_ns);
    }
}

uint64_t closing_deadline(const struct henge_messenger *messenger) {
    uint64_t deadline_ns =
        messenger->finish.state == FINISH_WAITING ? messenger->finish.deadline_ns : TIME_NEVER;
    for (struct list_link *link = messenger->closing.next; link != &messenger->closing;
         link = link->next) {
        deadline_ns =
            time_earlier(deadline_ns, LIST_ITEM(link, struct connection, closing)->close_ns);
    }
    return deadline_ns;
}

void henge_messenger_finish(struct henge_messenger *messenger, unsigned timeout_ms) {
    if (messenger->forks != registry_forks() || messenger->finish.state != FINISH_NOT_BEGUN) {
        return;
    }
    messenger->finish =
        (struct finish){.state = FINISH_WAITING,
                        .deadline_ns = env_now_ns(messenger->env) + timeout_ms * NS_PER_MS};
    if (!messenger->settings.is_client) { /* with no capacity, it is given no connections */
        inbox_serve(messenger->inbox, messenger->settings.service, 0, messenger->reader);
    }
    inbox_notify(messenger->inbox); /* in case the thread sleeps without a flush */
}
