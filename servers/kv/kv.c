/* kv.c - a replicated key-value store that speaks the Redis protocol, built on henge.
 *
 * Usage: henge-kv --config FILE, or HENGE_INSECURE=yes HENGE_JOIN=HOST:PORT henge-kv PORT [MEMBERS]
 *
 * MEMBERS is the cluster size in gossip mode, and must be the same for all processes. With three or
 * more, each key has three replicas. `data_dir` makes the data durable, and `topology.store`
 * enables the managed topology. --help-all lists the settings.
 *
 * SIGTERM hands the keys off to other members and then leaves. SIGINT hands over only the
 * primaries, for a restart, as SIGTERM does with `sigterm = stop`. A second signal leaves
 * immediately. README.md lists the guarantees. */
#include "servers/kv/kv.h"

#include "servers/frontend/support/log.h"
#include "servers/frontend/support/allocator.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/signalfd.h>
#include <unistd.h>

enum { EVENTS_MAX = 256, WAIT_MS = 1000, LEAVE_MS = 1000 };

static bool watch(const struct server *server, int fd, uint32_t epoll_events) {
    return server_watch(server->epoll, fd, epoll_events);
}

static void take_signal(struct server *server) {
    struct signalfd_siginfo signal;
    struct cluster *cluster = &server->cluster;
    const bool is_known = read(server->signals, &signal, sizeof(signal)) == sizeof(signal);
    /* After a drain or a stop has begun, the process exits once henge reports that it is
     * complete. */
    cluster->is_hurried = !is_known || cluster->is_leaving;
    if (!cluster->is_hurried && signal.ssi_signo == SIGTERM &&
        server->settings.sigterm == SIGTERM_DRAINS && cluster_drain(cluster)) {
        drain_begin(&server->drain, now_ns());
    } else {
        service_stop(&server->service);
        cluster->is_over |= cluster->is_hurried || !cluster_stop(cluster);
    }
}

/* Starts accepting clients, which have waited in the backlog until there was a topology or, in
 * gossip mode, until all members had their keys. */
static void serve(struct server *server) {
    server->is_serving = true;
    server->cluster.is_over |= !server_watch_listeners(server->epoll, &server->listeners);
    server_announce_ports(&server->ports);
    admin_note_serving(&server->admin);
}

static void run(struct server *server) {
    struct cluster *cluster = &server->cluster;
    struct epoll_event events[EVENTS_MAX];
    while (!cluster->is_over) {
        clients_turn(&server->clients);
        const uint64_t now = now_ns();
        const uint64_t cluster_ns = cluster_turn(cluster, now);
        const uint64_t clients_ns = clients_due_ns(&server->clients);
        const uint64_t next = cluster_ns < clients_ns ? cluster_ns : clients_ns;
        if (cluster->is_managed) {
            admin_note_topology(&server->admin);
            drain_watch(&server->drain, cluster->node, cluster->reader, cluster->replica, now);
        }
        if (!server->is_serving && cluster_may_serve(cluster, now)) {
            serve(server);
        }
        if (!cluster->is_over) {
            service_watch(&server->service, server->is_serving, now);
        }
        const uint64_t left_ms = next > now ? (next - now) / 1000000 + 1 : 0;
        const int wait_ms = left_ms < WAIT_MS ? (int)left_ms : WAIT_MS;
        const int count =
            epoll_wait(server->epoll, events, EVENTS_MAX, cluster->is_over ? 0 : wait_ms);
        for (int i = 0; i < count; i++) {
            const int fd = events[i].data.fd;
            if (server_accept(server->epoll, &server->listeners, fd, &server->clients,
                              server->clients_max)) {
                continue;
            }
            if (fd == server->signals) {
                take_signal(server);
            } else if (fd == henge_events_fd(cluster->events)) {
                cluster_changed(cluster);
            } else if (cluster->transfers != NULL && fd == henge_transfers_fd(cluster->transfers)) {
                cluster->transfers_ns = 0;
            } else if (server->clients.by_fd[fd] != NULL) {
                client_ready(server->clients.by_fd[fd],
                             (events[i].events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0);
            } /* otherwise it is the shard, the messenger or the store, which cluster_turn polls */
        }
    }
    if (cluster->is_managed) {
        clients_finish(&server->clients); /* sends the last replies */
    }
}

static bool check(const struct server_settings *settings, char *reason) {
    if (settings->mode == MODE_MANAGED && settings->config.topology_store[0] == '\0') {
        snprintf(reason, HENGE_REASON_BYTES,
                 "mode = managed (KV_MODE) needs topology.store (HENGE_TOPOLOGY_STORE)");
        return false;
    }
    return server_check(settings, reason);
}

static bool start(struct server *server) {
    struct cluster *cluster = &server->cluster;
    const struct server_settings *settings = &server->settings;
    struct henge_config *config = &server->settings.config;
    char reason[HENGE_REASON_BYTES];
    server->ports = server_ports(settings);
    if (!server_listen(&server->settings, &server->ports, ONLY_LISTENER, &server->listeners,
                       reason)) {
        server_log(HENGE_LOG_ERROR, "%s", reason);
        return false;
    }
    cluster->stream_bytes_per_s = settings->stream_mb << 20;
    cluster->allows_gossip_mode = settings->mode == MODE_AUTO;
    cluster->store.slot_hash = server->ports.has_cluster ? slot_hash : NULL;
    /* Keep descriptors in reserve: a listener that cannot accept stays readable forever. */
    const long room = sysconf(_SC_OPEN_MAX) - (DESCRIPTORS_MAX - CLIENTS_MAX);
    server->clients_max = room < 1 ? 1 : room < CLIENTS_MAX ? (size_t)room : CLIENTS_MAX;
    clients_open(&server->clients, engine_of(cluster), server_time_limits(settings));
    server->epoll = epoll_create1(EPOLL_CLOEXEC);
    server->signals = server_take_over_signals();
    if (!watch(server, server->signals, EPOLLIN)) {
        server_log(HENGE_LOG_ERROR, "cannot start: %s", strerror(errno));
        return false;
    }
    cluster->store.sizes.bytes_max = settings->sizes_mb << 20;
    if ((config->data_dir[0] != '\0' &&
         !watch(server, disk_open(&cluster->store, config->data_dir, settings->map_mb << 20),
                EPOLLIN | EPOLLET)) ||
        !cluster_open(cluster, config, settings->members) ||
        !watch(server, henge_events_fd(cluster->events), EPOLLIN) ||
        (cluster->transfers != NULL &&
         !watch(server, henge_transfers_fd(cluster->transfers), EPOLLIN)) ||
        !watch(server,
               cluster->replica != NULL ? henge_shard_fd(cluster->shard)
                                        : henge_messenger_fd(cluster->messenger),
               EPOLLIN)) {
        return false;
    }
    server->routing.reader = cluster->reader;
    server->clients.routing = server->ports.has_cluster ? &server->routing : NULL;
    admin_open(&server->admin, cluster->node, settings, cluster->replica);
    server->service =
        (struct service){.settings = settings, .node = cluster->node, .replica = cluster->replica};
    server_announce_node(cluster->node);
    return true;
}

int main(int argc, char **argv) {
    static struct server server;
    char reason[HENGE_REASON_BYTES];
    settings_load(SERVER_KV, argc, argv, &server.settings);
    if (!check(&server.settings, reason)) {
        server_log(HENGE_LOG_ERROR, "cannot start: %s", reason);
        return server.settings.validates ? 2 : 1;
    }
    if (server.settings.validates) {
        return settings_validate(&server.settings);
    }
    allocator_tune();
    allocator_prefer_huge_pages(server.cluster.store.tables, sizeof(server.cluster.store.tables));
    if (!start(&server)) {
        return service_failure_code(&server.settings, server.cluster.node, server.cluster.failure);
    }
    run(&server);
    service_stop(&server.service);
    /* Leave gracefully, so that the others need not detect a crash. Exiting frees the memory. */
    const enum henge_status status = henge_node_leave(server.cluster.node, LEAVE_MS);
    if (!server.cluster.is_hurried) {
        server_close(&server.listeners, &server.clients, server.signals);
    }
    if (!server.cluster.has_failed && !server.cluster.is_hurried) { /* it may wait for the disk */
        henge_admin_close(server.admin.handle);
    }
    if (server.cluster.store.disk != NULL && !server.cluster.has_failed &&
        !server.cluster.is_hurried) {
        disk_close(&server.cluster.store);
    }
    return (status == HENGE_OK || status == HENGE_TIMEOUT) && !server.cluster.has_failed
               ? 0
               : service_failure_code(&server.settings, server.cluster.node,
                                      server.cluster.failure);
}
