/* services/messenger/upkeep.c - closes connections that are idle or broken, or whose member is
 * gone.
 *
 * Time passes only in the sampler's checks, so a late poll cannot expire a healthy connection.
 *
 * Only the client closes an idle connection, and only after the server has answered a ping. The
 * pong proves that the server's application has taken every earlier message and that every
 * redirect has come back. So nothing is lost, and the next connection cannot overtake this one. */
#include "base/log.h"
#include "services/messenger/messenger_internal.h"
#include <string.h>

#define CONNECT_NS (5 * NS_PER_S) /* TCP retransmits its SYN after 1 and 3 s */
#define IDLE_NS (30 * NS_PER_S)
#define UNAUTHENTICATED_NS (60 * NS_PER_S)

/* Closing a throttled connection would lift its throttle. */
static bool is_idle(const struct connection *connection) {
    return !connection_has_unsent(connection) && list_is_empty(&connection->requests) &&
           connection->throttled_by == NULL;
}

void connection_ponged(struct henge_messenger *messenger, struct connection *connection) {
    const bool is_acknowledged =
        connection->ping_block != 0 && connection->ping_block == connection->blocks_made;
    /* A link probe (probes.c) leaves the connection open, as reconnecting is slow under loss. */
    const bool has_expired = connection->has_expired;
    connection->ping_block = 0;
    connection->has_expired = false;
    if (has_expired && is_acknowledged && is_idle(connection)) {
        connection_close(messenger, connection, HENGE_GONE);
        (void)map_remove(&messenger->inbox_of_member, connection_key(connection));
    }
}

void connection_ping(struct henge_messenger *messenger, struct connection *connection) {
    if (connection->state == CONNECTION_OPEN && connection->ping_block == 0 &&
        outbox_add_control(messenger, connection, MESSAGE_PING)) {
        connection->ping_block = connection->blocks_made;
        outbox_write(messenger, connection); /* later messages go into another block */
    }
}

static void close_idle(struct henge_messenger *messenger, struct connection *connection) {
    if (!connection_has_sent(connection)) {
        connection_close(messenger, connection, HENGE_GONE);
    } else {
        connection->has_expired = true;
        connection_ping(messenger, connection);
    }
}

static void client_check(struct henge_messenger *messenger, struct connection *connection,
                         uint64_t elapsed_ns) {
    connection->quiet_ns += elapsed_ns;
    if (connection->state == CONNECTION_CONNECTING) {
        /* A transport that is behind may not have reported the result yet. */
        if (connection->quiet_ns >= CONNECT_NS && !transport_is_behind(messenger->transport)) {
            connection_close(messenger, connection, HENGE_GONE);
        }
    } else if (!is_idle(connection) || connection->blocks_seen != connection->blocks_made) {
        connection->blocks_seen = connection->blocks_made;
        connection->quiet_ns = 0;
    } else if (connection->quiet_ns >= IDLE_NS) {
        close_idle(messenger, connection);
    }
}

/* A member's connection stays open while the member is alive, however late it polls. A client that
 * is not in the view must send a record to prove that it has the cluster key. */
static void server_check(struct henge_messenger *messenger, struct connection *connection,
                         uint64_t elapsed_ns) {
    if (connection->is_authenticated || connection->slot != HENGE_NO_SLOT ||
        !connection->is_reading) {
        return;
    }
    connection->quiet_ns += elapsed_ns;
    if (connection->quiet_ns >= UNAUTHENTICATED_NS) {
        connection_close(messenger, connection, HENGE_GONE);
    }
}

static bool is_broken(struct henge_messenger *messenger, struct connection *connection) {
    const bool was_unresponsive = connection->was_unresponsive;
    connection->was_unresponsive =
        (connection->state == CONNECTION_HANDSHAKING || connection->state == CONNECTION_OPEN) &&
        stream_is_unresponsive(messenger->transport, connection->stream);
    return was_unresponsive && connection->was_unresponsive;
}

void upkeep_check(struct henge_messenger *messenger, struct connection *connection,
                  uint64_t elapsed_ns) {
    if (is_broken(messenger, connection)) {
        log_write(messenger->env->log, HENGE_LOG_WARN,
                  "%s: closing a messenger connection with %s: its packets are no longer "
                  "acknowledged; a firewall or NAT may have dropped it",
                  messenger->env->config->name, connection->name);
        stream_reset_on_close(messenger->transport, connection->stream);
        connection_close(messenger, connection, HENGE_GONE);
    } else if (connection->is_server) {
        outbox_expire(messenger, connection);
        server_check(messenger, connection, elapsed_ns);
    } else {
        client_check(messenger, connection, elapsed_ns);
    }
}

/* Members. */

static void connections_check(struct henge_messenger *messenger, const struct henge_view *view) {
    for (struct list_link *link = messenger->live.next; link != &messenger->live;) {
        struct connection *connection = LIST_ITEM(link, struct connection, live);
        link = link->next;
        connection_check(messenger, connection, view);
    }
}

/* Every new view is checked once, so a slot found in by_member still belongs to the same member. */
void messenger_check_view(struct henge_messenger *messenger, const struct henge_view *view) {
    struct henge_member self;
    if (henge_view_number(view) == messenger->view_number) {
        return;
    }
    messenger->view_number = henge_view_number(view);
    messenger->is_managed = henge_view_epoch(view) != 0;
    if (henge_members_by_slot(view, henge_view_self(view), &self) == HENGE_OK) {
        messenger->generation = self.generation;
        messenger->left_ns = self.status == HENGE_LEFT
                                 ? time_earlier(messenger->left_ns, env_now_ns(messenger->env))
                                 : TIME_NEVER;
    }
    connections_check(messenger, view);
}

/* Handles request numbers that are about to wrap around. See requests.c. */

SLOW_PATH void requests_check_wrap(struct henge_messenger *messenger) {
    messenger->wrap_check_id = UINT64_MAX;
    for (struct list_link *link = messenger->live.next; link != &messenger->live;) {
        struct connection *connection = LIST_ITEM(link, struct connection, live);
        link = link->next;
        if (connection->abandoned_id == 0) {
            continue;
        }
        if (messenger->last_id - connection->abandoned_id >= ABANDONED_AGE_MAX) {
            connection_close(messenger, connection, HENGE_GONE);
        } else {
            requests_wrap_check_schedule(messenger, connection->abandoned_id);
        }
    }
}
