#include "examples/frontend/server.h"

#include <errno.h>
#include <inttypes.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <unistd.h>

enum { BACKLOG = 511, TIMEOUT_MS = 20000, STREAM_MB = 32 };

/* --- Settings --- */
bool server_parse_arguments(int argc, char **argv, uint16_t *port_out, size_t *members_out) {
    char *end = "";
    const unsigned long port = argc >= 2 ? strtoul(argv[1], &end, 10) : UINT16_MAX + 1ul;
    const unsigned long members = argc == 3 && *end == '\0' ? strtoul(argv[2], &end, 10) : 1;
    *port_out = (uint16_t)port;
    *members_out = members;
    return argc <= 3 && port <= UINT16_MAX && members > 0 && members <= UINT16_MAX && *end == '\0';
}

bool server_configure(struct henge_config *config, char *reason) {
    henge_config_init(config, HENGE_PRESET_LAN);
    return henge_config_set(config, "bind", "127.0.0.1:0", reason, HENGE_REASON_BYTES) ==
               HENGE_OK &&
           henge_config_load_environment(config, reason, HENGE_REASON_BYTES) == HENGE_OK;
}

uint64_t server_setting(const char *name, uint64_t fallback, uint64_t max) {
    const char *text = getenv(name);
    char *end = "";
    const uint64_t value = text == NULL || *text == '\0' ? fallback : strtoull(text, &end, 10);
    if (*end != '\0' || value == 0 || value > max) {
        fprintf(stderr, "kv: %s must be a number from 1 to %" PRIu64 "\n", name, max);
        _exit(2);
    }
    return value;
}

struct time_limits server_time_limits(void) {
    const char *delay = getenv("KV_DELAY_MS_MAX");
    const bool sheds = delay != NULL && *delay != '\0';
    return (struct time_limits){
        .timeout_ms = (uint32_t)server_setting("KV_TIMEOUT_MS", TIMEOUT_MS, SETTING_MAX),
        .delay_ms_max = sheds ? (uint32_t)server_setting("KV_DELAY_MS_MAX", 0, SETTING_MAX) : 0};
}

uint64_t server_stream_rate(void) {
    return server_setting("KV_STREAM_MB", STREAM_MB, STREAM_MB_MAX) << 20;
}

static bool has_default(const char *name, const char *fallback, const char *alternative) {
    const char *text = getenv(name);
    const bool is_default = text == NULL || *text == '\0' || strcmp(text, fallback) == 0;
    if (!is_default && strcmp(text, alternative) != 0) {
        fprintf(stderr, "kv: %s must be %s or %s\n", name, fallback, alternative);
        _exit(2);
    }
    return is_default;
}

bool server_sigterm_drains(void) {
    return has_default("KV_SIGTERM", "drain", "stop");
}

bool server_allows_gossip_mode(void) {
    return has_default("KV_MODE", "auto", "managed");
}

void server_cluster_port(struct ports *ports) {
    const char *text = getenv("KV_CLUSTER_PORT");
    char *end = "";
    ports->has_cluster = text != NULL && *text != '\0';
    const unsigned long port = ports->has_cluster ? strtoul(text, &end, 10) : 0;
    if (*end != '\0' || port > UINT16_MAX) {
        fprintf(stderr, "kv: KV_CLUSTER_PORT must be a number from 0 to 65535\n");
        _exit(2);
    }
    ports->cluster = (uint16_t)port;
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

static int listen_on(const struct henge_config *config, uint16_t *port, enum listener_kind kind) {
    struct henge_address address;
    struct sockaddr_storage name;
    if (henge_config_address(config, *port, &address) != HENGE_OK) {
        return -1;
    }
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

bool server_listen(struct henge_config *config, struct ports *ports, enum listener_kind kind,
                   struct listeners *listeners_out, char *reason) {
    *listeners_out = (struct listeners){listen_on(config, &ports->plain, kind), -1};
    if (listeners_out->plain < 0 ||
        (ports->has_cluster &&
         (listeners_out->cluster = listen_on(config, &ports->cluster, kind)) < 0)) {
        snprintf(reason, HENGE_REASON_BYTES, "cannot listen on %.100s, port %d: %s", config->bind,
                 listeners_out->plain < 0 ? ports->plain : ports->cluster, strerror(errno));
        return false;
    }
    return !ports->has_cluster || routing_configure(config, ports->plain, ports->cluster, reason);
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
    for (int i = 0, fd;
         i < BACKLOG && (fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC)) >= 0;
         i++) {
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
