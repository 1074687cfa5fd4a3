/* replication/tests/integration/admin_application.c - for admin.py: an application that polls its
 * own topology, and whose behavior depends on files in its working directory:
 *
 *     NAME.fail  the callback NAME fails     NAME.hang  it, or the event loop ("loop"), hangs
 *     NAME.slow  it takes 300 ms             stdin.closed  standard input is closed
 *     children.ignored  SIGCHLD is ignored   children.reaped  a signal handler reaps them all
 *     database.fail  the condition app.database_down is active
 *     topology.omitted  it does not pass its topology to henge_admin_open
 *     N.copies  without a topology, it has an empty store with N replicas, 1 or 2 */
#include <henge/admin.h>
#include <henge/henge.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static atomic_bool is_leaving;

static bool exists(const char *name, const char *suffix) {
    char path[64];
    snprintf(path, sizeof(path), "%s.%s", name, suffix);
    return access(path, F_OK) == 0;
}

static enum henge_status behave(const char *name, char *reason_out, size_t reason_bytes) {
    while (exists(name, "hang")) {
        usleep(20000);
    }
    if (exists(name, "slow")) {
        usleep(300000);
    }
    snprintf(reason_out, reason_bytes, "%s is\nout of order", name);
    return exists(name, "fail") ? HENGE_SYSTEM : HENGE_OK;
}

static enum henge_status add_metrics(void *context, struct henge_admin_metrics *metrics,
                                     char *reason_out, size_t reason_bytes) {
    (void)context;
    henge_admin_gauge(metrics, "app_items", "Items.", NULL, 7);
    return behave("metrics", reason_out, reason_bytes);
}

static enum henge_status check_ready(void *context, char *reason_out, size_t reason_bytes) {
    (void)context;
    return behave("ready", reason_out, reason_bytes);
}

static enum henge_status drain(void *context, char *reason_out, size_t reason_bytes) {
    (void)context;
    return behave("drain", reason_out, reason_bytes);
}

static enum henge_status leave(void *context, char *reason_out, size_t reason_bytes) {
    (void)context;
    is_leaving = true;
    return behave("leave", reason_out, reason_bytes);
}

static enum henge_status check_database(struct henge_node *node) {
    return exists("database", "fail")
               ? henge_condition_raise(node, "app.database_down", "db1 is down", "start it")
               : henge_condition_clear(node, "app.database_down");
}

static uint64_t now_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

/* Prints each epoch. Returns false if it gets the result of a change, as it has requested none. */
static bool run(struct henge_topology *topology) {
    struct pollfd wait = {.fd = henge_topology_fd(topology), .events = POLLIN};
    struct henge_topology_status status = {.size_bytes = sizeof(status)};
    struct henge_topology_event event;
    for (uint64_t epoch = 0; !is_leaving; epoch = status.epoch) {
        uint64_t next_ns;
        (void)behave("loop", NULL, 0);
        if (henge_topology_poll(topology, now_ns(), &next_ns) != HENGE_OK) {
            return false;
        }
        while (henge_topology_next(topology, &event) == HENGE_OK) {
            if (event.type == HENGE_TOPOLOGY_CHANGE_ENDED) {
                return false;
            }
        }
        henge_topology_status(topology, &status);
        if (status.epoch != epoch) {
            fprintf(stderr, "epoch %llu, held %d\n", (unsigned long long)status.epoch,
                    status.is_held);
        }
        (void)poll(&wait, 1, 100);
    }
    return true;
}

static bool create_store(struct henge_node *node, struct henge_transfers **transfers_out) {
    const struct henge_transfers_options options = {.size_bytes = sizeof(options),
                                                    .replicas = exists("1", "copies")   ? 1
                                                                : exists("2", "copies") ? 2
                                                                                        : 0,
                                                    .is_empty = true};
    return options.replicas == 0 ||
           henge_transfers_create(node, &options, transfers_out) == HENGE_OK;
}

static void reap(int number) {
    const int error = errno;
    (void)number;
    while (waitpid(-1, NULL, WNOHANG) > 0) {
    }
    errno = error;
}

static void report_fork(void) {
    fputs("the application was forked\n", stderr);
}

static void watch_children(void) {
    (void)pthread_atfork(report_fork, NULL, NULL);
    (void)signal(SIGCHLD, exists("children", "ignored")  ? SIG_IGN
                          : exists("children", "reaped") ? reap
                                                         : SIG_DFL);
}

int main(void) {
    const struct henge_log log = {
        .size_bytes = sizeof(log), .level = HENGE_LOG_INFO, .write = henge_log_to_stderr};
    struct henge_topology_options settings = {.size_bytes = sizeof(settings), .has_no_data = true};
    struct henge_admin_options options = {.size_bytes = sizeof(options),
                                          .log = &log,
                                          .metrics = add_metrics,
                                          .ready = check_ready,
                                          .drain = drain,
                                          .leave = leave};
    struct henge_config config;
    struct henge_topology_store store;
    struct henge_node *node;
    struct henge_admin *admin;
    struct henge_topology *topology = NULL;
    struct henge_transfers *transfers = NULL;
    uint64_t next_ns;
    char reason[HENGE_REASON_BYTES];
    const size_t bytes = sizeof(reason);
    watch_children();
    henge_config_init(&config, HENGE_PRESET_LAN);
    if (henge_config_load_environment(&config, reason, bytes) != HENGE_OK ||
        henge_open(&config, NULL, 60000, &node, reason, bytes) != HENGE_OK) {
        fprintf(stderr, "%s\n", reason);
        return 1;
    }
    const bool has_topology = config.topology_store[0] != '\0';
    bool is_ok =
        (!has_topology ||
         (henge_topology_configure(&config, &settings, &store, reason, bytes) == HENGE_OK &&
          henge_topology_create(node, &settings, &topology, reason, bytes) == HENGE_OK)) &&
        create_store(node, &transfers) &&
        (!exists("stdin", "closed") || close(STDIN_FILENO) == 0) &&
        henge_condition_define(node, "app.database_down", HENGE_SEVERITY_CRITICAL, true) ==
            HENGE_OK;
    options.topology = exists("topology", "omitted") ? NULL : topology;
    is_ok = is_ok && henge_admin_open(node, &config, &options, &admin, reason, bytes) == HENGE_OK;
    if (is_ok) {
        fprintf(stderr, "open [%s]\n", henge_admin_url(admin));
        is_ok = !has_topology || run(topology);
        while (is_ok && !is_leaving) {
            is_ok = check_database(node) == HENGE_OK &&
                    (transfers == NULL ||
                     henge_transfers_poll(transfers, now_ns(), &next_ns) == HENGE_OK);
            usleep(100000);
        }
        henge_admin_close(admin);
    } else {
        fprintf(stderr, "%s\n", reason);
    }
    if (topology != NULL) {
        henge_topology_destroy(topology);
    }
    if (transfers != NULL) {
        henge_transfers_destroy(transfers);
    }
    henge_close(node, 1000);
    return is_ok ? 0 : 1;
}
