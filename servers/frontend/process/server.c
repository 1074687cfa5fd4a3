#include "servers/frontend/process/server.h"

#include "servers/frontend/access/credentials.h"

#include <errno.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <unistd.h>

enum { BACKLOG = 511 };

/* --- Settings --- */
static struct credential_files credential_files_of(const struct server_settings *settings) {
    return (struct credential_files){
        settings->password_file,
        {settings->tls_cert_file, settings->tls_key_file, settings->tls_client_ca_file}};
}

static uint16_t port_or_zero(uint64_t setting) {
    return setting != SETTING_UNSET ? (uint16_t)setting : 0;
}

static struct endpoint_options endpoint_options_of(const struct server_settings *settings) {
    return (struct endpoint_options){settings->client_bind, settings->announce_host,
                                     port_or_zero(settings->announce_port),
                                     port_or_zero(settings->announce_cluster_port)};
}

bool server_check(const struct server_settings *settings, char *reason) {
    const struct henge_config *config = &settings->config;
    if (settings->cluster_port != SETTING_UNSET && config->topology_store[0] == '\0') {
        snprintf(
            reason, HENGE_REASON_BYTES,
            "cluster_port (KV_CLUSTER_PORT) needs a managed topology; set topology.store (HENGE_TOPOLOGY_STORE)");
        return false;
    }
    const struct credential_files files = credential_files_of(settings);
    const struct endpoint_options options = endpoint_options_of(settings);
    return endpoint_check(&options, reason) && credentials_check(&files, reason);
}

struct time_limits server_time_limits(const struct server_settings *settings) {
    const bool sheds = settings->delay_ms_max != SETTING_UNSET;
    return (struct time_limits){.timeout_ms = (uint32_t)settings->timeout_ms,
                                .delay_ms_max = sheds ? (uint32_t)settings->delay_ms_max : 0};
}

struct ports server_ports(const struct server_settings *settings) {
    const bool has_cluster = settings->cluster_port != SETTING_UNSET;
    return (struct ports){.plain = (uint16_t)settings->port,
                          .cluster = has_cluster ? (uint16_t)settings->cluster_port : 0,
                          .has_cluster = has_cluster};
}

/* --- The process --- */
int server_take_over_signals(void) {
    sigset_t signals;
    signal(SIGXFSZ, SIG_IGN); /* a file size limit is handled like a full disk */
    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    return signalfd(-1, &signals, SFD_CLOEXEC);
}

void server_announce_node(struct henge_node *node) {
    char text[HENGE_ADDRESS_TEXT_BYTES];
    const struct henge_address address = henge_node_address(node);
    printf("henge %s\n", henge_address_format(&address, text));
    fflush(stdout);
}

void server_announce_ports(const struct ports *ports) {
    printf("pid %d port %u", (int)getpid(), ports->plain);
    if (ports->has_cluster) {
        printf(" cluster-port %u", ports->cluster);
    }
    putchar('\n');
    fflush(stdout);
}

/* --- The client port --- */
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

static int listen_on(struct henge_address address, uint16_t *port, enum listener_kind kind) {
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

bool server_listen(struct server_settings *settings, struct ports *ports, enum listener_kind kind,
                   struct listeners *listeners_out, char *reason) {
    const struct credential_files files = credential_files_of(settings);
    const struct endpoint_options options = endpoint_options_of(settings);
    const bool is_first = kind != FURTHER_LISTENER;
    if (is_first && (!credentials_open(&files, reason) ||
                     !endpoint_resolve(&options, &settings->config, &ports->address, reason))) {
        return false;
    }
    *listeners_out = (struct listeners){listen_on(ports->address, &ports->plain, kind), -1};
    if (listeners_out->plain < 0 ||
        (ports->has_cluster &&
         (listeners_out->cluster = listen_on(ports->address, &ports->cluster, kind)) < 0)) {
        snprintf(reason, HENGE_REASON_BYTES, "cannot listen on %.100s, port %d: %s",
                 options.bind[0] != '\0' ? options.bind : settings->config.bind,
                 listeners_out->plain < 0 ? ports->plain : ports->cluster, strerror(errno));
        return false;
    }
    return !is_first || !ports->has_cluster ||
           endpoint_publish(&options, ports->address, ports->plain, ports->cluster,
                            &settings->config, reason);
}

bool server_watch(int epoll, int fd, uint32_t epoll_events) {
    struct epoll_event event = {.events = epoll_events, .data.fd = fd};
    return fd >= 0 && fd < DESCRIPTORS_MAX && epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event) == 0;
}

bool server_watch_listeners(int epoll, const struct listeners *listeners) {
    return server_watch(epoll, listeners->plain, EPOLLIN) &&
           (listeners->cluster < 0 || server_watch(epoll, listeners->cluster, EPOLLIN));
}

bool server_accept(int epoll, const struct listeners *listeners, int listener,
                   struct clients *clients, size_t clients_max) {
    static const char refusal[] = "-ERR max number of clients reached\r\n";
    if (listener != listeners->plain && listener != listeners->cluster) {
        return false;
    }
    /* A loop iteration can be long under load, so one connection for each would be too few. */
    for (int i = 0, fd; i < BACKLOG && newcomers_may_accept(clients, clients_max) &&
                        (fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC)) >= 0;
         i++) {
        fd = newcomers_make_way(clients, clients_max, fd);
        if (clients_total() < clients_max &&
            server_watch(epoll, fd, EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET)) {
            client_open(clients, fd, listener == listeners->cluster);
        } else {
            (void)send(fd, refusal, sizeof(refusal) - 1, MSG_NOSIGNAL);
            close(fd);
        }
    }
    return true;
}

void server_close(const struct listeners *listeners, struct clients *clients, int signals) {
    close(listeners->plain);
    if (listeners->cluster >= 0) {
        close(listeners->cluster);
    }
    clients_close(clients, signals);
}

/* --- Commands that describe the member --- */
void server_describe(const struct server_info *info, const struct henge_replica *replica,
                     struct buffer *text) {
    const struct henge_topology_status *status = &info->topology;
    char section[2048];
    int size =
        snprintf(section, sizeof(section),
                 "# Memory\r\nstore_bytes:%" PRIu64 "\r\nbuffer_bytes:%zu\r\n"
                 "# Cluster\r\nname:%s\r\nmembers:%zu\r\nsettled:%d\r\n"
                 "# Topology\r\nepoch:%" PRIu64 "\r\ndown:%u\r\ncatching_up:%u\r\nempty:%u\r\n"
                 "store_health:%s\r\n",
                 info->store_bytes, buffers_total(), info->name, info->members, info->is_settled,
                 status->epoch, status->down, status->catching_up, status->empty,
                 henge_store_health_text(status->store));
    buffer_append(text, section, (size_t)size);
    replicated_describe(replica, text);
    size = snprintf(section, sizeof(section), "# Keyspace\r\ndb0:keys=%" PRIu64 "\r\n", info->keys);
    buffer_append(text, section, (size_t)size);
}

void server_name_primary(struct henge_reader *reader, bool uses_slots, struct slice key,
                         struct buffer *name) {
    const struct henge_view *view;
    struct henge_member member;
    const uint64_t hash = (uses_slots ? slot_hash : henge_ring_hash)(key.bytes, key.size);
    henge_reader_begin(reader, &view);
    const uint32_t slot = henge_view_primary(view, hash, NULL);
    if (henge_members_by_slot(view, slot, &member) == HENGE_OK) {
        buffer_append(name, member.name, strlen(member.name));
    }
    henge_reader_end(reader);
}
