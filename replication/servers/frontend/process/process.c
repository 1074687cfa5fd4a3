/* process.c - see process.h. */
#include "replication/servers/frontend/process/process.h"

#include "replication/servers/frontend/commands/statistics.h"
#include "replication/servers/frontend/process/admin.h"
#include "replication/servers/frontend/process/descriptors.h"
#include "replication/servers/frontend/process/dismissal.h"
#include "replication/servers/frontend/process/drain.h"
#include "replication/servers/frontend/process/health.h"
#include "replication/servers/frontend/process/loop.h"
#include "replication/servers/frontend/process/pinning.h"
#include "replication/servers/frontend/process/ports.h"
#include "replication/servers/frontend/process/service.h"
#include "replication/servers/frontend/process/settings_load.h"
#include "replication/servers/frontend/process/standalone.h"
#include "replication/servers/frontend/routing/departure.h"
#include "replication/servers/frontend/scripting/script.h"
#include "replication/servers/frontend/support/allocator.h"
#include "replication/servers/frontend/support/clock.h"
#include "replication/servers/frontend/support/log.h"
#include "replication/servers/frontend/support/remedy.h"

#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/signalfd.h>
#include <time.h>
#include <unistd.h>

enum { STOP_MS = 3000 }; /* the limit of a graceful stop */
enum { LEAVE_MS = 1000, WORKERS_WAIT_S = CLOSING_MS / 1000 + 1 };

/* The state only advances. A drain or a stop is complete when the backend's poll says so. */
enum state {
    PROCESS_RUNNING,
    PROCESS_DRAINING, /* after SIGTERM: the keys move to other members */
    PROCESS_STOPPING, /* the clients are dismissed, and the primaries move */
    PROCESS_HURRIED   /* after a second signal: wait for nothing */
};

struct worker_thread {
    struct process *process;
    uint32_t index;
    pthread_t thread;
    bool has_topology, is_serving;
    struct loop loop;
};

struct process {
    /* Constant once the workers have started: */
    const struct backend *backend;
    void *self;
    struct server_settings settings;
    struct ports ports;
    struct client_limits limits;
    struct pinning pinning;
    struct backend_member member;
    struct worker_thread *workers[HENGE_SHARDS_MAX];
    uint32_t workers_count;
    int signals;
    sem_t stopped_shards;
    /* Only for worker 0: */
    enum state state;
    bool is_replica_stopping;
    struct watch_flag signal_flag;
    struct drain drain;
    struct service service;
    struct server_admin admin;
};

static bool is_in_gossip_mode(const struct process *process) {
    const struct backend_gossip_mode *mode = process->backend->gossip_mode;
    return mode != NULL && mode->is_active(process->self);
}

/* --- Signals --- */
/* Returns a signalfd for SIGINT and SIGTERM. Call it before any thread is started. */
static int take_over_signals(void) {
    sigset_t signals;
    signal(SIGXFSZ, SIG_IGN); /* a file size limit is handled like a full disk */
    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    return signalfd(-1, &signals, SFD_CLOEXEC);
}

/* A topology never goes below its replica count, so such a drain would not finish. */
static bool may_drain(const struct process *process) {
    const struct worker_thread *worker = process->workers[0];
    const struct henge_view *view;
    if (is_in_gossip_mode(process)) {
        return process->backend->gossip_mode->may_drain(process->self);
    }
    henge_reader_begin(worker->loop.reader, &view);
    const size_t owners = henge_ring_members_count(henge_view_ring(view, HENGE_RING_CURRENT));
    henge_reader_end(worker->loop.reader);
    return worker->has_topology && owners > process->admin.replicas;
}

static void begin_stop(struct process *process) {
    process->state = PROCESS_STOPPING;
    service_stop(&process->service);
}

/* Without another member that uses the topology store, the primaries cannot be handed over. */
static bool may_redirect_clients(const struct process *process) {
    struct henge_topology *topology = henge_replica_topology(process->member.replica);
    char name[HENGE_NAME_BYTES];
    return departure_has_clients() && !dismissal_has_begun() &&
           henge_topology_store_member_at(topology, 1, name) == HENGE_OK;
}

/* A handover can fail, as it does when the whole cluster stops. So the clients are dismissed before
 * it, unless some need a redirection. Returns HENGE_STOPPED if there is nothing to hand over. */
static enum henge_status continue_stop(struct process *process) {
    if (is_in_gossip_mode(process)) {
        return dismissal_advance() ? HENGE_STOPPED : HENGE_OK;
    }
    if (!process->is_replica_stopping && (may_redirect_clients(process) || dismissal_advance())) {
        process->is_replica_stopping = true;
        henge_replica_stop(process->member.replica, STOP_MS);
    }
    return HENGE_OK;
}

static void take_signal(struct process *process) {
    struct signalfd_siginfo signal;
    if (read(process->signals, &signal, sizeof(signal)) != sizeof(signal) ||
        process->state != PROCESS_RUNNING) {
        process->state = PROCESS_HURRIED;
    } else if (signal.ssi_signo == SIGTERM && process->settings.sigterm == SIGTERM_DRAINS &&
               may_drain(process) &&
               henge_node_set_ring_state(process->member.node, HENGE_RING_DRAINING) == HENGE_OK) {
        process->state = PROCESS_DRAINING;
        drain_begin(&process->drain, now_ns());
    } else {
        begin_stop(process);
    }
}

/* --- The workers --- */
static void look_for_topology(struct worker_thread *worker) {
    const struct henge_view *view;
    henge_reader_begin(worker->loop.reader, &view);
    worker->has_topology = henge_view_epoch(view) > 0;
    henge_reader_end(worker->loop.reader);
}

/* Clients wait in the backlog until there is a topology, or gossip mode is ready for them. */
static void serve_if_ready(struct worker_thread *worker) {
    const struct process *process = worker->process;
    const bool gossips = is_in_gossip_mode(process);
    if (!gossips) {
        look_for_topology(worker);
    }
    if (!worker->is_serving && (gossips ? process->backend->gossip_mode->may_serve(process->self)
                                        : worker->has_topology)) {
        worker->is_serving = true;
        listeners_start(&worker->loop.listeners, worker->loop.epoll);
    }
}

/* Worker 0's duties for the whole process, after each poll. */
static void supervise(struct process *process, uint64_t now) {
    const struct worker_thread *worker = process->workers[0];
    if (worker->has_topology) {
        admin_note_topology(&process->admin);
    }
    if (worker->is_serving && !process->admin.is_serving) {
        ports_announce(&process->ports);
        admin_note_serving(&process->admin);
        if (process->settings.is_standalone) {
            standalone_announce(&process->settings, process->ports.plain);
        }
    }
    service_watch(&process->service, worker->is_serving, now);
    health_watch(process->member.node, worker->loop.limits.clients_max, now);
    if (process->state == PROCESS_DRAINING && worker->has_topology &&
        !drain_watch(&process->drain, process->member.node, worker->loop.reader,
                     process->member.replica, now)) {
        begin_stop(process);
    }
    if (process->state == PROCESS_DRAINING && is_in_gossip_mode(process) &&
        !drain_watch_gossip(worker->loop.reader)) {
        begin_stop(process);
    }
}

/* Runs one loop iteration. Returns HENGE_OK unless the backend has stopped or failed. */
static enum henge_status iterate(struct worker_thread *worker) {
    struct process *process = worker->process;
    uint64_t next_ns;
    loop_turn(&worker->loop);
    const uint64_t now = now_ns();
    const enum henge_status status =
        process->backend->poll(process->self, worker->index, now, &next_ns);
    if (status != HENGE_OK) {
        return status;
    }
    if (!worker->has_topology && !dismissal_has_begun()) {
        serve_if_ready(worker);
    }
    if (worker->index == 0) {
        supervise(process, now);
    }
    loop_wait(&worker->loop, now, next_ns);
    return HENGE_OK;
}

static void *run_further_worker(void *context) {
    struct worker_thread *worker = context;
    while (iterate(worker) == HENGE_OK) { /* worker 0 gets the same status */
    }
    loop_finish(&worker->loop);
    sem_post(&worker->process->stopped_shards);
    loop_close(&worker->loop, worker->process->signals);
    return NULL;
}

/* Returns why the backend has stopped, or HENGE_OK if the process does not wait for that. */
static enum henge_status run_worker_0(struct process *process) {
    struct worker_thread *worker = process->workers[0];
    enum henge_status status = HENGE_OK;
    while (status == HENGE_OK && process->state != PROCESS_HURRIED) {
        status = iterate(worker);
        if (watch_flag_take(&process->signal_flag)) {
            take_signal(process);
        }
        if (status == HENGE_OK &&
            (process->state == PROCESS_STOPPING || process->admin.is_leaving)) {
            status = continue_stop(process);
        }
    }
    /* Gossip mode does not fail new operations, which would never complete. */
    if (!is_in_gossip_mode(process)) {
        loop_finish(&worker->loop);
    }
    return status;
}

/* --- Starting --- */
static bool configure(struct process *process, char *reason) {
    struct server_settings *settings = &process->settings;
    if (!pinning_configure(&process->pinning, settings, reason) ||
        (settings->is_standalone &&
         !standalone_prepare(settings, process->backend->kind, reason)) ||
        !process->backend->check(settings, reason)) {
        return false;
    }
    remedy_configure(process->backend->kind == SERVER_KV ? "henge-kv" : "henge-rocks",
                     settings->config.data_dir, settings->config.topology_replicas > 1);
    const long limit = descriptors_raise_limit();
    process->limits = descriptors_divide(limit, process->backend->descriptors(settings, limit));
    process->workers_count = (uint32_t)settings->shards;
    process->ports = ports_of(settings);
    return ports_check(settings, reason);
}

/* Gives each worker its own listeners on the same ports. The kernel spreads the connections. */
static bool create_workers(struct process *process, char *reason) {
    const enum listener_kind first = process->workers_count == 1 ? ONLY_LISTENER : FIRST_LISTENER;
    for (uint32_t i = 0; i < process->workers_count; i++) {
        struct worker_thread *worker = process->workers[i] = allocate(sizeof(*worker));
        worker->process = process;
        worker->index = i;
        worker->loop.limits = process->limits;
        worker->loop.epoll = epoll_create1(EPOLL_CLOEXEC);
        if (!ports_listen(&process->settings, &process->ports, i == 0 ? first : FURTHER_LISTENER,
                          &worker->loop.listeners, reason)) {
            return false;
        }
    }
    return true;
}

static bool start_workers(struct process *process, char *reason) {
    bool is_ok = sem_init(&process->stopped_shards, 0, 0) == 0 &&
                 watch_add(process->workers[0]->loop.epoll, process->signals, EPOLLIN,
                           watch_flag_init(&process->signal_flag));
    for (uint32_t i = 0; is_ok && i < process->workers_count; i++) {
        struct loop *loop = &process->workers[i]->loop;
        struct backend_worker parts;
        is_ok = process->backend->attach(process->self, i, loop->epoll, &parts) &&
                loop_open(loop, &process->settings, &parts);
    }
    process->workers[0]->thread = pthread_self();
    for (uint32_t i = 1; is_ok && i < process->workers_count; i++) {
        struct worker_thread *worker = process->workers[i];
        is_ok = pthread_create(&worker->thread, NULL, run_further_worker, worker) == 0;
    }
    if (!is_ok) {
        snprintf(reason, HENGE_REASON_BYTES,
                 "out of threads or descriptors; raise the limits of the process%s",
                 process->workers_count > 1 ? ", or lower shards (KV_SHARDS)" : "");
    }
    return is_ok;
}

/* Prints the line that scripts wait for. */
static void announce_node(struct henge_node *node) {
    char text[HENGE_ADDRESS_TEXT_BYTES];
    const struct henge_address address = henge_node_address(node);
    printf("henge %s\n", henge_address_format(&address, text));
    fflush(stdout);
}

/* The ports come first, so that a member that cannot serve clients does not join. */
static enum henge_status start(struct process *process, char *reason) {
    const struct backend_member *member = &process->member;
    allocator_tune();
    process->signals = take_over_signals();
    if (!create_workers(process, reason)) {
        return HENGE_SYSTEM;
    }
    const enum henge_status status =
        process->backend->open(process->self, &process->settings, &process->member, reason);
    if (status != HENGE_OK) {
        return status;
    }
    statistics_open(process->ports.plain);
    script_configure(process->settings.scripts != SCRIPTS_OFF);
    if (!start_workers(process, reason)) {
        return HENGE_SYSTEM;
    }
    admin_open(&process->admin, member->node, &process->settings, member->replica);
    process->service = (struct service){
        .settings = &process->settings, .node = member->node, .replica = member->replica};
    for (uint32_t i = 0; i < process->workers_count; i++) {
        pinning_apply(&process->pinning, i, process->workers[i]->thread);
    }
    announce_node(member->node);
    return HENGE_OK;
}

/* --- Exiting --- */
/* Lets the other workers complete their operations, but does not wait for one that hangs. */
static void await_shards(struct process *process, const struct timespec *deadline) {
    for (uint32_t i = 1; i < process->workers_count; i++) {
        (void)sem_timedwait(&process->stopped_shards, deadline);
    }
}

/* Likewise lets all workers send their last replies. A signal ends that. */
static void close_workers(const struct process *process, const struct timespec *deadline) {
    loop_close(&process->workers[0]->loop, process->signals);
    for (uint32_t i = 1; i < process->workers_count; i++) {
        (void)pthread_timedjoin_np(process->workers[i]->thread, NULL, deadline);
    }
}

/* A member leaves gracefully, so that the others need not detect a crash. In gossip mode that also
 * gives up its keys, so one that should keep them leaves only if the operator has asked for it. */
static enum henge_status leave_cluster(const struct process *process) {
    const bool stays = is_in_gossip_mode(process) && !process->admin.is_leaving &&
                       process->backend->gossip_mode->stays_in_ring(process->self);
    return stays ? henge_node_prepare_restart(process->member.node, LEAVE_MS)
                 : henge_node_leave(process->member.node, LEAVE_MS);
}

/* Takes the result of run_worker_0, and returns the exit code. */
static int shut_down(struct process *process, enum henge_status status) {
    const struct backend_member *member = &process->member;
    const struct timespec deadline = {.tv_sec = time(NULL) + WORKERS_WAIT_S};
    const bool has_failed = status != HENGE_OK && status != HENGE_STOPPED;
    const bool waits = process->state != PROCESS_HURRIED;
    service_stop(&process->service);
    if (has_failed && member->replica != NULL) {
        const char *cause = henge_replica_reason(member->replica);
        server_log(HENGE_LOG_ERROR, "%s%s", cause, routing_advice(cause));
        remedy_follow_up(cause);
    }
    if (waits) {
        await_shards(process, &deadline);
    }
    const enum henge_status left = leave_cluster(process);
    if (waits) {
        close_workers(process, &deadline);
    }
    if (waits && !has_failed) { /* both may wait for the disk */
        henge_admin_close(process->admin.handle);
        if (process->backend->close != NULL) {
            process->backend->close(process->self);
        }
    }
    return (left == HENGE_OK || left == HENGE_TIMEOUT) && !has_failed
               ? 0
               : service_failure_code(&process->settings, member->node, status);
}

int process_run(const struct backend *backend, void *self, int argc, char **argv) {
    static struct process process;
    struct server_settings *settings = &process.settings;
    char reason[HENGE_REASON_BYTES] = "see the log for details";
    if (argc > 1 && strcmp(argv[1], "salvage") == 0) {
        return export_run(backend->salvage, argc, argv);
    }
    process.backend = backend;
    process.self = self;
    settings_load(backend->kind, argc, argv, settings);
    const bool is_valid = configure(&process, reason);
    if (is_valid && settings->validates) {
        exit(settings_validate(settings));
    }
    const enum henge_status status = is_valid ? start(&process, reason) : HENGE_INVALID;
    if (status == HENGE_OK) {
        return shut_down(&process, run_worker_0(&process));
    }
    if (reason[0] != '\0') {
        server_log(HENGE_LOG_ERROR, "cannot start: %s%s", reason, routing_advice(reason));
        remedy_follow_up(reason);
    }
    return settings->validates ? 2 : service_failure_code(settings, process.member.node, status);
}
