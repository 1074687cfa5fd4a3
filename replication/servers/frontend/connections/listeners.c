/* listeners.c - see listeners.h. */
#include "replication/servers/frontend/connections/listeners.h"

#include "replication/servers/frontend/commands/statistics.h"
#include "replication/servers/frontend/connections/client.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdatomic.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

enum { BACKLOG = 511 };
enum { GRACE_MS = 100, GRACE_MS_MAX = 1000 }; /* see may_replace */

/* --- The sockets --- */
static bool enable(int fd, int option) {
    const int yes = 1;
    return setsockopt(fd, SOL_SOCKET, option, &yes, sizeof(yes)) == 0;
}

/* Closes the connection of a client whose machine has gone, after ten minutes as in Valkey.
 * Accepted sockets inherit these options. */
static bool enable_keepalive(int fd) {
    const int idle_s = 300, interval_s = 100, probes = 3;
    return enable(fd, SO_KEEPALIVE) &&
           setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof(idle_s)) == 0 &&
           setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof(interval_s)) == 0 &&
           setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof(probes)) == 0;
}

int listener_open(struct henge_address address, uint16_t *port, enum listener_kind kind) {
    struct sockaddr_storage name;
    address.port = *port;
    socklen_t size = henge_address_to_sockaddr(&address, &name);
    const int fd = socket(name.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    /* The first listener binds without SO_REUSEPORT, or it could join another process's port. */
    if (!enable(fd, SO_REUSEADDR) || !enable_keepalive(fd) ||
        (kind == FURTHER_LISTENER && !enable(fd, SO_REUSEPORT)) ||
        bind(fd, (struct sockaddr *)&name, size) != 0 ||
        (kind == FIRST_LISTENER && !enable(fd, SO_REUSEPORT)) || listen(fd, BACKLOG) != 0 ||
        getsockname(fd, (struct sockaddr *)&name, &size) != 0 ||
        henge_address_from_sockaddr((struct sockaddr *)&name, &address) != HENGE_OK) {
        return -1; /* the process exits, so fd need not be closed */
    }
    *port = address.port;
    return fd;
}

bool listeners_watch(struct listeners *listeners, int epoll) {
    return watch_add(epoll, listeners->plain, 0, watch_flag_init(&listeners->plain_flag)) &&
           (listeners->cluster < 0 ||
            watch_add(epoll, listeners->cluster, 0, watch_flag_init(&listeners->cluster_flag)));
}

void listeners_start(struct listeners *listeners, int epoll) {
    watch_change(epoll, listeners->plain, EPOLLIN, &listeners->plain_flag.watcher);
    if (listeners->cluster >= 0) {
        watch_change(epoll, listeners->cluster, EPOLLIN, &listeners->cluster_flag.watcher);
    }
}

void listeners_close(struct listeners *listeners) {
    if (listeners->plain >= 0) {
        close(listeners->plain);
    }
    if (listeners->cluster >= 0) {
        close(listeners->cluster);
    }
    listeners->plain = listeners->cluster = -1;
}

/* --- Rejections --- */
static _Atomic uint64_t rejections_count;
static atomic_int last_rejection_error;

static void note_rejection(int error) {
    last_rejection_error = error;
    rejections_count++;
}

struct rejections listeners_rejections(void) {
    const uint64_t count = rejections_count; /* first, so that the error is at least as recent */
    return (struct rejections){count, last_rejection_error};
}

/* --- Accepting --- */
static bool is_crowded(const struct clients *clients, struct client_limits limits) {
    return newcomers_are_crowded(clients->newcomers, clients_total(), limits.clients_max);
}

static struct client *victim_of(const struct clients *clients) {
    return (void *)((char *)newcomers_victim(clients->newcomers) -
                    offsetof(struct client, newcomer));
}

/* In a burst of genuine clients, the oldest is usually about to finish, or waits for its turn. */
static bool may_replace(const struct client *client) {
    return client->first_turn_ms != 0 &&
           monotonic_ms() - client->first_turn_ms >= (client->is_ready ? GRACE_MS_MAX : GRACE_MS);
}

/* Disconnects newcomers to make way for the accepted socket `fd`. Returns its new descriptor. */
static int make_way(struct clients *clients, struct client_limits limits, int fd) {
    while (is_crowded(clients, limits) && may_replace(victim_of(clients))) {
        client_evict_newcomer(victim_of(clients));
    }
    if (fd < limits.descriptor_end || clients->newcomers->count == 0) {
        return fd;
    }
    client_evict_newcomer(victim_of(clients));
    const int lower = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    return lower >= 0 && close(fd) == 0 ? lower : fd;
}

static void accept_from(int listener, bool is_cluster_port, struct clients *clients,
                        struct client_limits limits) {
    static const char refusal[] = "-ERR max number of clients reached\r\n";
    /* A loop iteration can be long under load, so one connection for each would be too few. */
    for (int i = 0; i < BACKLOG; i++) {
        /* Connections stay in the backlog until the newcomer to be replaced has had its chance. */
        if (is_crowded(clients, limits) && !may_replace(victim_of(clients))) {
            return;
        }
        const int accepted = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (accepted < 0) {
            /* Other errors concern one connection, which has already failed. */
            if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
                note_rejection(errno);
            }
            return;
        }
        const int fd = make_way(clients, limits, accepted);
        const bool is_full = clients_total() >= limits.clients_max;
        if (is_full || fd >= limits.descriptor_end || !client_open(clients, fd, is_cluster_port)) {
            note_rejection(is_full ? 0 : fd >= limits.descriptor_end ? EMFILE : ENOMEM);
            (void)send(fd, refusal, sizeof(refusal) - 1, MSG_NOSIGNAL);
            close(fd);
        }
    }
}

void listeners_accept(struct listeners *listeners, struct clients *clients,
                      struct client_limits limits) {
    if (watch_flag_take(&listeners->plain_flag)) {
        accept_from(listeners->plain, false, clients, limits);
    }
    if (watch_flag_take(&listeners->cluster_flag)) {
        accept_from(listeners->cluster, true, clients, limits);
    }
}
