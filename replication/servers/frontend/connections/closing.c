/* closing.c - sends the last replies when the process stops, and closes the connections.
 *
 * The kernel resets a closed connection on which input arrives, and discards what it has not sent
 * yet. So a connection stays open, and its input is discarded, until the peer has acknowledged all
 * replies. A client that has kept sending must also close its side first (RFC 9112, section 9.6).
 * The clients are not freed, because the process is about to exit. */
#include "replication/servers/frontend/connections/client.h"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

enum { POLL_MS = 2 /* no event reports an acknowledgment */, DISCARD_BYTES = 64 * 1024 };

/* Replaces the engine, which is no longer polled. */
static enum admission refuse(void *self, struct submission *submission, struct slice key,
                             struct slice value, struct time_limits limits) {
    (void)self;
    (void)key;
    (void)value;
    (void)limits;
    submission->done(submission, &(struct result){.outcome = STOPPING});
    return STARTED;
}

static bool is_connected(int fd) {
    struct tcp_info info;
    socklen_t size = sizeof(info);
    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 && info.tcpi_state != TCP_CLOSE;
}

static bool is_acknowledged(int fd) {
    int unacknowledged = 0;
    return ioctl(fd, SIOCOUTQ, &unacknowledged) == 0 && unacknowledged == 0;
}

/* Returns true once the peer has all the replies that can still be sent. */
static bool deliver(struct client *client, size_t *moved) {
    struct session *session = &client->session;
    /* Fail the reads that were to be repeated, because they hold up the later replies. */
    session->wait = (struct wait){0};
    (void)operations_resume(session);
    (void)client_send(client, moved);
    return buffer_size(&session->replies.out) == 0 && session->dropped == 0 &&
           !operations_have_job(session) && is_acknowledged(client->fd);
}

/* Returns true if the connection can be closed. */
static bool wind_down(struct client *client, size_t *moved) {
    char discarded[DISCARD_BYTES];
    const ssize_t got = recv(client->fd, discarded, sizeof(discarded), 0);
    client->has_kept_sending |= got > 0;
    *moved += got > 0 ? (size_t)got : 0;
    /* A client that has not authenticated must not delay the stop. */
    if (client->newcomer.group != NULL || client->session.is_gone || !is_connected(client->fd)) {
        return true;
    }
    if (!client->is_shut_down && deliver(client, moved)) {
        client_shut_down(client);
    }
    return client->is_shut_down && is_acknowledged(client->fd) &&
           (got == 0 || !client->has_kept_sending);
}

void clients_close(struct clients *clients, int interrupt_fd) {
    const uint64_t deadline_ms = monotonic_ms() + CLOSING_MS;
    struct pollfd interrupt = {.fd = interrupt_fd, .events = POLLIN};
    size_t remaining, moved;
    clients->engine.execute = refuse;
    do {
        remaining = moved = 0;
        for (struct client *client = LIST_FIRST(&clients->all); client != NULL;
             client = LIST_NEXT(client, link)) {
            if (client->fd >= 0 && wind_down(client, &moved)) {
                close(client->fd);
                client->fd = -1;
            }
            remaining += client->fd >= 0;
        }
    } while (remaining > 0 && monotonic_ms() < deadline_ms &&
             poll(&interrupt, 1, moved > 0 ? 0 : POLL_MS) <= 0);
}
