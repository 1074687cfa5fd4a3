/* half_close.c - ends the sending side of a connection once its commands have been answered. */
#include "replication/servers/frontend/connections/client.h"

#include "replication/servers/frontend/access/tls.h"

#include <sys/socket.h>

static bool is_served(const struct session *session) {
    return !operations_have_job(session) && !command_is_unfinished(session) &&
           replies_are_complete(&session->replies);
}

bool clients_are_served(const struct clients *clients) {
    const struct client *client = LIST_FIRST(&clients->all);
    while (client != NULL && is_served(&client->session)) {
        client = LIST_NEXT(client, link);
    }
    return client == NULL;
}

void client_shut_down(struct client *client) {
    if (client->tls != NULL) {
        tls_close(client->tls);
        client->tls = NULL;
    }
    (void)shutdown(client->fd, SHUT_WR);
    client->is_shut_down = true;
}

void client_shut_down_if_answered(struct client *client) {
    const struct replies *replies = &client->session.replies;
    if (!client->is_shut_down && replies->count == 0 && buffer_size(&replies->out) == 0 &&
        is_served(&client->session)) {
        client_shut_down(client);
    }
}
