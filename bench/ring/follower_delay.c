/* bench/ring/follower_delay.c - see follower_delay.h.
 *
 *     this process: servers --gossip--> publisher --file--> followers
 *                                       (restarted by a supervisor)
 *
 * Server s0 is serving after every even-numbered change. A route is correct if it matches the
 * servers' own for the latest change, or for the one before until the follower has seen the latest.
 * The processes coordinate through sequentially consistent atomics in shared memory. */
#include "bench/ring/follower_delay.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/hash.h"
#include "henge/henge.h"
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SERVERS = 4, KEYS = 64, REPLICAS = 3, WAIT_MS = 60000, KILL_WITHIN_US = 400 };

#define AWAIT(condition)                                                                           \
    for (unsigned waited_ms = 0; !(condition); waited_ms++, usleep(1000))                          \
    ASSERT(waited_ms < WAIT_MS && "waiting for " #condition)

struct observer {
    _Atomic uint64_t change, seen_ns; /* the last that it has seen, and when */
};

static struct {
    _Atomic uint64_t change; /* 0: the servers are starting */
    _Atomic bool is_over;
    _Atomic uint64_t kills, routes, wrong_routes;
    struct observer publisher, followers[FOLLOWERS_MAX];
    uint64_t endpoint_ids[2][KEYS]; /* by the parity of the change */
    char seed[HENGE_ADDRESS_TEXT_BYTES], publisher_address[HENGE_ADDRESS_TEXT_BYTES];
} * shared;

/* Timed changes and kills take turns, such that both get changes in each direction. */
static bool has_kill(uint64_t change) {
    return change > 2 && change % 4 < 2;
}

static uint64_t route(const struct henge_view *view, size_t key) {
    struct henge_endpoint owner;
    return henge_view_locate(view, hash64_pair(key, 0), REPLICAS, &owner) == HENGE_OK ? owner.id
                                                                                      : 0;
}

static bool shows(const struct henge_view *view, uint64_t change) {
    struct henge_member member;
    return henge_members_find(view, "s0", &member) == HENGE_OK &&
           henge_view_is_up(view, member.slot) &&
           henge_view_is_serving(view, member.slot) == (change % 2 == 0);
}

/* Returns true if the view is the first to show the latest change. */
static bool observe(struct observer *observer, const struct henge_view *view) {
    const uint64_t change = shared->change;
    if (observer->change == change || !shows(view, change)) {
        return false;
    }
    observer->seen_ns = clock_monotonic_ns();
    observer->change = change;
    return true;
}

static void set(struct henge_config *config, const char *key, const char *value) {
    ASSERT(henge_config_set(config, key, value, NULL, 0) == HENGE_OK);
}

/* Probes are rare and patient, because a false suspicion would count as a wrong route. */
static struct henge_config config_of(const char *name) {
    struct henge_config config;
    henge_config_init(&config, HENGE_PRESET_LOCAL);
    set(&config, "name", name);
    set(&config, "bind", "127.0.0.1:0");
    set(&config, "insecure", "yes");
    set(&config, "affinity", "none");
    set(&config, "transport", "epoll");
    set(&config, "probe.period_ms", "10000");
    set(&config, "probe.timeout_min_ms", "4000");
    set(&config, "probe.timeout_max_ms", "4000");
    if (shared->seed[0] != '\0') {
        set(&config, "join", shared->seed);
    }
    return config;
}

static struct henge_node *open_node(const struct henge_config *config, char *address_out) {
    char reason[HENGE_REASON_BYTES];
    struct henge_node *node;
    if (henge_open(config, NULL, WAIT_MS, &node, reason, sizeof(reason)) != HENGE_OK) {
        fprintf(stderr, "henge bench follower: %s\n", reason);
        _exit(1);
    }
    const struct henge_address address = henge_node_address(node);
    henge_address_format(&address, address_out);
    return node;
}

static void spawn(void (*run)(const char *path, struct observer *self), const char *path,
                  struct observer *self) {
    const pid_t child = fork();
    ASSERT(child >= 0);
    if (child == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        AWAIT(shared->change != 0);
        run(path, self);
        _exit(0);
    }
}

static void run_publisher(const char *path, struct observer *self) {
    struct henge_config config = config_of("publisher");
    struct henge_reader *reader;
    set(&config, "weight", "0");
    set(&config, "view_file", path);
    if (shared->publisher_address[0] != '\0') {
        set(&config, "bind", shared->publisher_address);
    }
    struct henge_node *node = open_node(&config, shared->publisher_address);
    ASSERT(henge_reader_create(node, "bench", &reader) == HENGE_OK);
    for (; !shared->is_over; usleep(100)) {
        const struct henge_view *view;
        henge_reader_begin(reader, &view);
        if (observe(self, view) && has_kill(self->change)) { /* about when it writes the file */
            usleep((useconds_t)(self->seen_ns % KILL_WITHIN_US));
            raise(SIGKILL);
        }
        henge_reader_end(reader);
    }
    henge_reader_destroy(reader);
    henge_close(node, 0);
}

static void run_supervisor(const char *path, struct observer *publisher) {
    for (;; shared->kills++) {
        int status;
        spawn(run_publisher, path, publisher);
        if (wait(&status) < 0 || !WIFSIGNALED(status) || WTERMSIG(status) != SIGKILL) {
            return;
        }
    }
}

static void run_follower(const char *path, struct observer *self) {
    struct henge_follower *follower;
    ASSERT(henge_follower_create(path, NULL, &follower) == HENGE_OK);
    AWAIT(henge_follower_refresh(follower, 0, NULL, 0) != HENGE_NOT_FOUND);
    for (; !shared->is_over; usleep(1000)) {
        const enum henge_status status =
            henge_follower_refresh(follower, FOLLOWER_INTERVAL_MS, NULL, 0);
        ASSERT(status == HENGE_OK || status == HENGE_STALE || status == HENGE_STOPPED);
        const struct henge_view *view = henge_follower_view(follower);
        (void)observe(self, view);
        for (size_t key = 0; key < KEYS; key++) {
            if (route(view, key) != shared->endpoint_ids[self->change % 2][key]) {
                shared->wrong_routes++;
            }
        }
        shared->routes += KEYS;
    }
    henge_follower_destroy(follower);
}

/* Returns false if the server's view does not have all servers and this change yet. */
static bool record_routes(struct henge_node *server, uint64_t change) {
    struct henge_reader *reader;
    const struct henge_view *view;
    ASSERT(henge_reader_create(server, "bench", &reader) == HENGE_OK);
    henge_reader_begin(reader, &view);
    const bool is_complete =
        shows(view, change) &&
        henge_ring_members_count(henge_view_ring(view, HENGE_RING_CURRENT)) == SERVERS;
    for (size_t key = 0; key < KEYS; key++) {
        shared->endpoint_ids[change % 2][key] = route(view, key);
    }
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return is_complete;
}

/* s0 is the only seed, so a restarted publisher never learns an older state from another server. */
static void start_servers(struct henge_node *servers[SERVERS]) {
    for (size_t i = 0; i < SERVERS; i++) {
        char name[] = {'s', (char)('0' + i), '\0'}, address[HENGE_ADDRESS_TEXT_BYTES];
        const struct henge_config config = config_of(name);
        servers[i] = open_node(&config, i == 0 ? shared->seed : address);
    }
    for (uint64_t change = 1; change <= 2; change++) {
        ASSERT(henge_node_set_serving(servers[0], change % 2 == 0) == HENGE_OK);
        AWAIT(record_routes(servers[0], change));
    }
    shared->change = 2;
}

/* Returns the milliseconds from the publisher's view to the last follower's. */
static double await_followers(size_t followers) {
    AWAIT(shared->publisher.change == shared->change);
    uint64_t last_ns = shared->publisher.seen_ns;
    for (size_t i = 0; i < followers; i++) {
        AWAIT(shared->followers[i].change == shared->change);
        last_ns = time_later(last_ns, shared->followers[i].seen_ns);
    }
    return (double)(last_ns - shared->publisher.seen_ns) / NS_PER_MS;
}

/* Returns the generation of the publisher that wrote the file. */
static uint64_t generation_in(struct henge_follower *follower) {
    struct henge_member member;
    AWAIT(henge_follower_refresh(follower, 0, NULL, 0) == HENGE_OK);
    ASSERT(henge_members_find(henge_follower_view(follower), "publisher", &member) == HENGE_OK);
    return member.generation;
}

static void run_changes(struct henge_node *server, const char *path, size_t followers,
                        double *delays_out, size_t changes) {
    struct henge_follower *follower;
    ASSERT(henge_follower_create(path, NULL, &follower) == HENGE_OK);
    (void)await_followers(followers);
    for (size_t timed = 0; timed < changes;) {
        const uint64_t generation = generation_in(follower), change = ++shared->change;
        ASSERT(henge_node_set_serving(server, change % 2 == 0) == HENGE_OK);
        const double delay_ms = await_followers(followers);
        if (has_kill(change)) {
            AWAIT(generation_in(follower) != generation);
        } else {
            delays_out[timed++] = delay_ms;
        }
    }
    henge_follower_destroy(follower);
}

bool follower_delay_measure(const char *path, size_t followers, size_t changes,
                            struct report_row rows_out[FOLLOWER_DELAY_ROWS]) {
    static double delays[FOLLOWER_CHANGES_MAX];
    struct henge_node *servers[SERVERS];
    shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ASSERT(shared != MAP_FAILED);
    spawn(run_supervisor, path, &shared->publisher);
    for (size_t i = 0; i < followers; i++) {
        spawn(run_follower, path, &shared->followers[i]);
    }
    start_servers(servers);
    run_changes(servers[0], path, followers, delays, changes);
    shared->is_over = true;
    for (int status; wait(&status) > 0;) {
        ASSERT(status == 0);
    }
    for (size_t i = 0; i < SERVERS; i++) {
        henge_close(servers[i], 0);
    }
    rows_out[0] = (struct report_row){.name = "delay to n followers", .n = followers, .unit = "ms"};
    rows_out[1] = (struct report_row){.name = "longest of n delays", .n = changes, .unit = "ms"};
    rows_out[2] = (struct report_row){.name = "kills of the publisher", .n = 1, .unit = ""};
    rows_out[3] = (struct report_row){.name = "wrong routes of n", .n = shared->routes, .unit = ""};
    double kills = (double)shared->kills, wrong_routes = (double)shared->wrong_routes;
    report_set_samples(&rows_out[0], delays, changes);
    report_set_samples(&rows_out[1], &delays[changes - 1], 1);
    report_set_samples(&rows_out[2], &kills, 1);
    report_set_samples(&rows_out[3], &wrong_routes, 1);
    return shared->wrong_routes == 0;
}
