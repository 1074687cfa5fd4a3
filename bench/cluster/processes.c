/* bench/cluster/processes.c - a henged for each node, queried over its control socket; see
 * cluster.h.
 *
 * A daemon dies with the thread that forked it, so none outlives this process. A dedicated thread
 * waits for termination signals, so that it can remove the scratch directory. */
#include "bench/cluster/cluster.h"
#include "base/clock.h"
#include "admin/common/json_tools.h"
#include "admin/control/client.h"
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    ASK_TIMEOUT_MS = 5000,
    UP_TIMEOUT_MS = 60000,
    POLL_MS = 5,
    EXTRA_MS = 5000, /* more time for an answer that the daemon itself waits for */
    PATH_BYTES = 256
};

static char directory[128];
/* Held while a daemon is forked and its pid is recorded, and permanently on exit. */
static pthread_mutex_t fork_lock = PTHREAD_MUTEX_INITIALIZER;
static sigset_t endings; /* the termination signals */

static void kill_all(void) {
    for (uint32_t slot = 0; slot < cluster.slots; slot++) {
        const pid_t pid = cluster.nodes[slot].pid;
        if (pid > 0) {
            (void)kill(pid, SIGKILL);
        }
    }
}

static void *end_by_signal(void *unused) {
    int signal = 0;
    while (sigwait(&endings, &signal) != 0) {
    }
    /* The other threads would complain that their daemons are gone. */
    (void)dup2(open("/dev/null", O_WRONLY | O_CLOEXEC), STDERR_FILENO);
    pthread_mutex_lock(&fork_lock);
    kill_all();
    while (waitpid(-1, NULL, 0) > 0) {
    }
    daemons_end(directory);
    _exit(128 + signal);
    return unused;
}

static bool open_all(void) {
    pthread_t thread;
    sigemptyset(&endings);
    sigaddset(&endings, SIGINT);
    sigaddset(&endings, SIGTERM);
    sigaddset(&endings, SIGHUP);
    int error = pthread_sigmask(SIG_BLOCK, &endings, NULL);
    daemons_begin(directory);
    error = error != 0 ? error : pthread_create(&thread, NULL, end_by_signal, NULL);
    error = error != 0 ? error : pthread_detach(thread);
    return error == 0 || complain("thread for processes", cluster.slots, strerror(error));
}

static const char *socket_of(uint32_t slot, char path[PATH_BYTES]) {
    char name[HENGE_NAME_BYTES];
    node_name(slot, name);
    snprintf(path, PATH_BYTES, "%s/%s.sock", directory, name);
    return path;
}

static json_t *request_of(const char *verb) {
    json_t *request = json_object();
    json_put_text(request, "verb", verb);
    return request;
}

/* Takes ownership of the request. Returns NULL if the daemon is not up. */
static json_t *ask(uint32_t slot, json_t *request, uint32_t timeout_ms) {
    char path[PATH_BYTES];
    struct reason reason;
    json_t *reply = control_client_ask(socket_of(slot, path), request, timeout_ms, &reason);
    json_decref(request);
    return reply;
}

static bool has_ended(pid_t pid) {
    siginfo_t info = {.si_pid = 0};
    return waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid == pid;
}

/* The socket is there soon, and answers when the node is up. */
static bool learn_address(uint32_t slot, const struct daemon *daemon,
                          struct henge_address *address_out) {
    const uint64_t until_ns = clock_monotonic_ns() + UP_TIMEOUT_MS * NS_PER_MS;
    while (!has_ended(daemon->pid) && clock_monotonic_ns() < until_ns) {
        json_t *info = ask(slot, request_of("info"), ASK_TIMEOUT_MS);
        const bool is_known =
            henge_address_parse(json_text(info, "address", ""), address_out) == HENGE_OK;
        json_decref(info);
        if (is_known) {
            return true;
        }
        daemon_sleep_ms(POLL_MS);
    }
    daemon_log_show(daemon);
    return false;
}

static bool begin(uint32_t slot) {
    struct node *self = &cluster.nodes[slot];
    char name[HENGE_NAME_BYTES], bind[HENGE_ADDRESS_TEXT_BYTES];
    const char *flags[FLAGS_MAX + 5] = {"--preset", "lan", "--bind", node_bind(slot, bind)};
    struct henge_address address;
    struct daemon daemon;
    for (uint32_t i = 0; i < cluster.options.flags_count; i++) {
        flags[4 + i] = cluster.options.flags[i];
    }
    node_name(slot, name);
    pthread_mutex_lock(&fork_lock);
    daemon_spawn(&daemon, directory, name, flags, NULL);
    self->pid = daemon.pid;
    pthread_mutex_unlock(&fork_lock);
    const bool is_up = daemon.pid > 0 && learn_address(slot, &daemon, &address);
    pthread_mutex_lock(&self->lock);
    self->daemon = daemon;
    self->is_up = is_up;
    if (is_up && self->address.family == 0) {
        self->address = address;
    }
    pthread_mutex_unlock(&self->lock);
    return is_up || complain("henged", slot, "did not start");
}

static enum henge_status join(uint32_t slot, const char *const *seeds, size_t count,
                              uint32_t timeout_ms) {
    json_t *request = request_of("join"), *addresses = json_array();
    for (size_t i = 0; i < count; i++) {
        json_append_text(addresses, seeds[i]);
    }
    json_put(request, "addresses", addresses);
    json_put_u64(request, "timeout_ms", timeout_ms);
    json_t *reply = ask(slot, request, timeout_ms + EXTRA_MS);
    const bool is_late =
        strcmp(json_text(reply, "status", ""), henge_status_text(HENGE_TIMEOUT)) == 0;
    const enum henge_status status = json_flag(reply, "ok") ? HENGE_OK
                                     : is_late              ? HENGE_TIMEOUT
                                                            : HENGE_SYSTEM;
    json_decref(reply);
    return status;
}

/* Stops it as a service manager would: it leaves the cluster and exits. */
static bool leave(uint32_t slot, uint32_t timeout_ms) {
    const pid_t pid = cluster.nodes[slot].pid;
    const uint64_t until_ns = clock_monotonic_ns() + timeout_ms * NS_PER_MS;
    (void)kill(pid, SIGTERM);
    while (!has_ended(pid) && clock_monotonic_ns() < until_ns) {
        daemon_sleep_ms(POLL_MS);
    }
    return has_ended(pid);
}

static void unsubscribe(uint32_t slot) {
    control_client_close(cluster.nodes[slot].feed);
    cluster.nodes[slot].feed = NULL;
}

static void end(uint32_t slot) {
    unsubscribe(slot);
    cluster.nodes[slot].pid = 0; /* another process may get the number now */
    daemon_stop(&cluster.nodes[slot].daemon, SIGKILL);
}

static void close_all(void) {
    kill_all(); /* before the first is waited for */
    for (uint32_t slot = 0; slot < cluster.slots; slot++) {
        end(slot);
    }
    daemons_end(directory);
}

/* Fills in only the fields that the phases use. */
static bool stats(uint32_t slot, struct henge_stats *stats_out) {
    json_t *info = ask(slot, request_of("info"), ASK_TIMEOUT_MS);
    *stats_out = (struct henge_stats){.size_bytes = sizeof(*stats_out)};
#define TAKE(field) stats_out->field = (uint64_t)json_number(info, #field, 0)
    TAKE(ring_version);
    TAKE(packets_sent);
    TAKE(bytes_sent);
    TAKE(packets_dropped_quota);
    TAKE(packets_dropped_send);
    TAKE(packets_dropped_kernel);
    TAKE(accusations);
    TAKE(verdicts);
    TAKE(wakes);
#undef TAKE
    stats_out->members_alive = (uint32_t)json_number(info, "members_alive", 0);
    stats_out->members_suspect = (uint32_t)json_number(info, "members_suspect", 0);
    stats_out->view_fingerprint = strtoull(json_text(info, "view_fingerprint", "0"), NULL, 16);
    stats_out->ring_fingerprint = strtoull(json_text(info, "ring_fingerprint", "0"), NULL, 16);
    const json_t *memory = json_object_get(info, "memory_bytes");
    for (size_t tag = 0; tag < HENGE_MEMORY_TAG_COUNT; tag++) {
        stats_out->memory_bytes[tag] = (uint64_t)json_integer_value(json_array_get(memory, tag));
    }
    const bool is_good = json_flag(info, "ok");
    json_decref(info);
    return is_good;
}

static bool annotate(uint32_t slot, const char *value) {
    json_t *request = request_of("set-meta"), *pairs = json_object();
    json_put_text(pairs, ANNOTATION_KEY, value);
    json_put(request, "pairs", pairs);
    json_t *reply = ask(slot, request, ASK_TIMEOUT_MS);
    const bool is_good = json_flag(reply, "ok");
    json_decref(reply);
    return is_good;
}

static size_t ring_members(uint32_t slot) {
    json_t *ring = ask(slot, request_of("ring"), ASK_TIMEOUT_MS);
    const size_t members = (size_t)json_number(ring, "members_count", 0);
    json_decref(ring);
    return members;
}

/* The first line confirms the subscription. Later lines are read without blocking. */
static bool subscribe(uint32_t slot, uint32_t mask) {
    char path[PATH_BYTES];
    struct reason reason;
    json_t *request = request_of("events");
    json_put_bool(request, "follow", true);
    struct control_client *feed =
        control_client_open(socket_of(slot, path), request, ASK_TIMEOUT_MS, &reason);
    json_t *line = feed != NULL ? control_client_next(feed, &reason) : NULL;
    const bool is_good =
        json_flag(line, "ok") && fcntl(control_client_fd(feed), F_SETFL, O_NONBLOCK) == 0;
    json_decref(line);
    json_decref(request);
    cluster.nodes[slot].feed = feed;
    cluster.nodes[slot].feed_mask = mask | 1U << HENGE_RESYNC;
    return is_good;
}

static enum henge_event_type type_of(const char *text) {
    int type = 0;
    while (type < HENGE_EVENT_TYPE_COUNT &&
           strcmp(henge_event_type_text((enum henge_event_type)type), text) != 0) {
        type++;
    }
    return (enum henge_event_type)type;
}

/* A daemon reports all events, so this skips those that were not subscribed to. */
static bool event_next(uint32_t slot, struct henge_event *event_out) {
    const struct node *self = &cluster.nodes[slot];
    struct reason reason;
    bool is_wanted = false;
    while (!is_wanted && self->feed != NULL) {
        json_t *line = control_client_next(self->feed, &reason);
        if (line == NULL) {
            return false;
        }
        *event_out = (struct henge_event){.type = type_of(json_text(line, "event", "")),
                                          .time_ms = (uint64_t)json_number(line, "time_ms", 0),
                                          .lost = (uint64_t)json_number(line, "lost", 0)};
        snprintf(event_out->name, sizeof(event_out->name), "%s", json_text(line, "name", ""));
        is_wanted = (self->feed_mask >> event_out->type & 1) != 0;
        json_decref(line);
    }
    return is_wanted;
}

const struct kind processes = {.open = open_all,
                               .close = close_all,
                               .begin = begin,
                               .join = join,
                               .leave = leave,
                               .end = end,
                               .stats = stats,
                               .annotate = annotate,
                               .ring_members = ring_members,
                               .subscribe = subscribe,
                               .unsubscribe = unsubscribe,
                               .event_next = event_next,
                               .turn_ms =
                                   20, /* an answer costs the daemon a tenth of a millisecond */
                               .sample_ms = 2000};
