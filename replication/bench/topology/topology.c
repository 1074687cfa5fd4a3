/* replication/bench/topology/topology.c - how fast does a new epoch spread, at what cost, and how
 * much load does the topology store see?
 *
 * The nodes run in one runtime, on encrypted loopback sockets, and this thread polls all their
 * topologies. Three of them share a store in memory, which counts requests. Each epoch comes from a
 * HOLD or RELEASE, whose delta is about as large as that of a member being marked down.
 *
 * Exit codes: 0 printed, 1 a call failed or the cluster did not settle, 2 usage. */
#include "base/clock.h"
#include "bench/common/crowd.h"
#include "bench/common/report.h"
#include "henge/topology.h"
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <unistd.h>

enum { NODES_MAX = 2000, EPOCHS_MAX = 100, STORES = 3, EVENTS_CAPACITY = 16, READY_MAX = 64 };
#define EPOCH_NS NS_PER_S /* includes the repeated advertisements */
#define SETTLE_LIMIT_NS (900 * NS_PER_S)

static const char help[] =
    "Initializes a managed topology on N nodes in this process, and commits one epoch per second.\n"
    "\n"
    "  epoch to 99%     from the commit until 99% of the nodes have published it in a view\n"
    "  bytes per epoch  sent by all nodes in that second, less the idle traffic\n"
    "  store requests   of all nodes, while idle and while epochs are committed\n"
    "\n"
    "  --nodes N   cluster size (100)\n"
    "  --epochs N  epochs to measure, and seconds of idle time (10)\n"
    "  --json      print one JSON object\n";

static struct member {
    struct henge_topology *topology;
    struct henge_events *events;
    uint64_t due_ns;
    struct henge_store_result result; /* of its last request, if it has a store */
} members[NODES_MAX];

static struct {
    uint8_t record[HENGE_TOPOLOGY_RECORD_BYTES_MAX];
    uint8_t copies[STORES][HENGE_TOPOLOGY_RECORD_BYTES_MAX]; /* what each reader was given */
    size_t record_bytes;
    char revision[HENGE_REVISION_BYTES];
    uint64_t commits, requests, commit_wall_ms;
} store;

static struct crowd crowd;
static size_t nodes = 100, epochs = 10;
static int ready_fd;

static void require(bool holds, const char *what) {
    if (!holds) {
        fprintf(stderr, "henge bench topology: %s\n", what);
        exit(1); /* NOLINT(concurrency-mt-unsafe): no other thread exits */
    }
}

static void store_begin(void *context, const struct henge_store_request *request) {
    struct member *member = context;
    struct henge_store_result *result = &member->result;
    const bool is_current = strcmp(request->revision, store.revision) == 0;
    *result = (struct henge_store_result){.status = HENGE_OK};
    store.requests++;
    if (request->is_swap && is_current) {
        memcpy(store.record, request->record, request->record_bytes);
        store.record_bytes = request->record_bytes;
        store.commit_wall_ms = clock_wall_ms();
        snprintf(store.revision, sizeof(store.revision), "%llu",
                 (unsigned long long)++store.commits);
    } else if (request->is_swap || store.commits == 0) {
        result->status = request->is_swap ? HENGE_STALE : HENGE_NOT_FOUND;
    } else if (!is_current) {
        result->record = memcpy(store.copies[member - members], store.record, store.record_bytes);
        result->record_bytes = store.record_bytes;
    }
    memcpy(result->revision, store.revision, sizeof(result->revision));
}

static bool store_take_result(void *context, struct henge_store_result *result_out) {
    *result_out = ((const struct member *)context)->result;
    return true;
}

static void member_open(struct member *member) {
    const size_t index = (size_t)(member - members);
    char reason[HENGE_REASON_BYTES];
    const struct henge_topology_store callbacks = {.size_bytes = sizeof(callbacks),
                                                   .context = member,
                                                   .name = "memory",
                                                   .fd = -1,
                                                   .begin = store_begin,
                                                   .take_result = store_take_result};
    const struct henge_topology_options options = {.size_bytes = sizeof(options),
                                                   .store = index < STORES ? &callbacks : NULL,
                                                   .init_members = (uint32_t)nodes,
                                                   .has_no_data = true};
    require(henge_topology_create(crowd.nodes[index], &options, &member->topology, reason,
                                  sizeof(reason)) == HENGE_OK,
            reason);
    require(henge_events_subscribe(crowd.nodes[index], 1U << HENGE_EPOCH_CHANGED, EVENTS_CAPACITY,
                                   &member->events) == HENGE_OK,
            "cannot subscribe to events; raise the limit of open files");
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = member};
    require(epoll_ctl(ready_fd, EPOLL_CTL_ADD, henge_topology_fd(member->topology), &event) == 0,
            "epoll_ctl failed");
}

static void member_poll(struct member *member) {
    struct henge_topology_event event;
    require(henge_topology_poll(member->topology, clock_monotonic_ns(), &member->due_ns) ==
                HENGE_OK,
            "henge_topology_poll failed");
    while (henge_topology_next(member->topology, &event) == HENGE_OK) {
        require(event.type != HENGE_TOPOLOGY_CHANGE_ENDED || event.status == HENGE_OK,
                event.reason);
    }
}

enum { GROUP_MEMBERS = 4 };
static_assert((int)STORES <= (int)GROUP_MEMBERS, "one thread at a time uses the store");

struct group {
    pthread_t thread;
    size_t first;
    void (*visit)(struct member *member);
};

static void *group_main(void *context) {
    const struct group *group = context;
    for (size_t i = group->first; i < nodes && i < group->first + GROUP_MEMBERS; i++) {
        group->visit(&members[i]);
    }
    return NULL;
}

/* Publishing a report blocks for one iteration of the gossip thread. Members on separate machines
 * would publish concurrently, which lets their updates share datagrams, so these do too. */
static void visit_concurrently(void (*visit)(struct member *member)) {
    static struct group groups[NODES_MAX / GROUP_MEMBERS];
    size_t count = 0;
    for (; count * GROUP_MEMBERS < nodes; count++) {
        groups[count] = (struct group){.first = count * GROUP_MEMBERS, .visit = visit};
        require(pthread_create(&groups[count].thread, NULL, group_main, &groups[count]) == 0,
                "cannot create a thread");
    }
    for (size_t i = 0; i < count; i++) {
        pthread_join(groups[i].thread, NULL);
    }
}

static void run(uint64_t duration_ns) {
    const uint64_t end_ns = clock_monotonic_ns() + duration_ns;
    for (uint64_t now_ns; (now_ns = clock_monotonic_ns()) < end_ns;) {
        uint64_t next_ns = end_ns;
        for (size_t i = 0; i < nodes; i++) {
            if (members[i].due_ns <= now_ns) {
                member_poll(&members[i]);
            }
            next_ns = time_earlier(next_ns, members[i].due_ns);
        }
        struct epoll_event ready[READY_MAX];
        const int wait_ms = next_ns > now_ns ? (int)((next_ns - now_ns) / NS_PER_MS) + 1 : 0;
        const int count = epoll_wait(ready_fd, ready, READY_MAX, wait_ms);
        require(count >= 0 || errno == EINTR, "epoll_wait failed");
        for (int i = 0; i < count; i++) {
            member_poll(ready[i].data.ptr);
        }
    }
}

static struct henge_topology_status status_of(size_t index) {
    struct henge_topology_status status = {.size_bytes = sizeof(status)};
    henge_topology_status(members[index].topology, &status);
    return status;
}

static struct henge_stats stats_of(size_t index) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    require(henge_stats_get(crowd.nodes[index], &stats) == HENGE_OK, "henge_stats_get failed");
    return stats;
}

static double bytes_sent(void) {
    double sum = 0;
    for (size_t i = 0; i < nodes; i++) {
        sum += (double)stats_of(i).bytes_sent;
    }
    return sum;
}

/* Waits until all nodes are ready, and the gossip about their reports has died down. */
static void settle(void) {
    enum { QUIET_SECONDS = 5, PROGRESS_SECONDS = 10, QUIET_BYTES_PER_NODE_S = 1000 };
    const uint64_t limit_ns = clock_monotonic_ns() + SETTLE_LIMIT_NS;
    for (uint32_t quiet = 0, seconds = 1; quiet < QUIET_SECONDS; seconds++) {
        require(clock_monotonic_ns() < limit_ns, "the topology did not settle in 15 minutes");
        const double before = bytes_sent();
        run(NS_PER_S);
        const double rate = (bytes_sent() - before) / (double)nodes;
        size_t settled = 0;
        for (size_t i = 0; rate < QUIET_BYTES_PER_NODE_S && i < nodes; i++) {
            const struct henge_topology_status status = status_of(i);
            settled += status.is_ready && status.is_settled && status.members == nodes;
        }
        quiet = settled == nodes ? quiet + 1 : 0;
        if (seconds % PROGRESS_SECONDS == 0) {
            const struct henge_topology_status status = status_of(0);
            fprintf(stderr, "epoch %llu, %u members down, %.0f bytes per node per second ...\n",
                    (unsigned long long)status.epoch, status.down, rate);
        }
    }
}

static int compare_doubles(const void *one, const void *other) {
    const double a = *(const double *)one, b = *(const double *)other;
    return (a > b) - (a < b);
}

/* The time at which the node published this epoch or a later one; 0: it has not. */
static uint64_t adopted_wall_ms(const struct member *member, uint64_t epoch) {
    struct henge_event event;
    for (enum henge_status status;
         (status = henge_events_next(member->events, &event)) != HENGE_EMPTY;) {
        require(status == HENGE_OK, "henge_events_next failed");
        if (event.type == HENGE_EPOCH_CHANGED && event.ring_version_new >= epoch) {
            return event.time_ms;
        }
    }
    return 0;
}

/* The members without a store are polled once they all have the first epoch, so that their reports
 * change at the same time. */
static void initialize(void) {
    enum { POLL_US = 10000 };
    const uint64_t limit_ns = clock_monotonic_ns() + SETTLE_LIMIT_NS;
    for (size_t done = 0; done < nodes;) {
        require(clock_monotonic_ns() < limit_ns, "the topology was not initialized in 15 minutes");
        usleep(POLL_US);
        for (size_t i = 0; i < STORES && i < nodes; i++) {
            member_poll(&members[i]);
        }
        while (done < nodes && adopted_wall_ms(&members[done], 1) != 0) {
            done++;
        }
    }
    fprintf(stderr, "waiting for the cluster to become idle ...\n");
    visit_concurrently(member_poll);
}

/* Commits an epoch, and returns the milliseconds until 99% of the nodes had it. */
static double measure_epoch(enum henge_change_kind kind) {
    static double delays[NODES_MAX];
    const struct henge_change change = {.size_bytes = sizeof(change), .kind = kind};
    const uint64_t epoch = status_of(0).epoch, commits = store.commits;
    char reason[HENGE_REASON_BYTES];
    uint64_t id;
    require(henge_topology_change(members[0].topology, epoch, &change, 1, 0, &id, reason,
                                  sizeof(reason)) == HENGE_OK,
            reason);
    member_poll(&members[0]);
    run(EPOCH_NS);
    for (size_t i = 0; i < nodes; i++) {
        uint64_t wall_ms;
        for (int waits = 0; (wall_ms = adopted_wall_ms(&members[i], epoch + 1)) == 0; waits++) {
            require(waits < 600, "an epoch did not reach every node within a minute");
            run(100 * NS_PER_MS);
        }
        delays[i] = (double)wall_ms - (double)store.commit_wall_ms;
    }
    require(store.commits == commits + 1, "a member failed during the run; use an idle machine");
    qsort(delays, nodes, sizeof(*delays), compare_doubles);
    return delays[(99 * nodes + 99) / 100 - 1];
}

static struct report_row row_of(const char *name, const char *unit, double *samples, size_t count) {
    struct report_row row = {.name = name, .n = nodes, .unit = unit};
    report_set_samples(&row, samples, count);
    return row;
}

static double seconds_since(uint64_t start_ns) {
    return (double)(clock_monotonic_ns() - start_ns) / (double)NS_PER_S;
}

static void measure(bool json) {
    double delays[EPOCHS_MAX], bytes[EPOCHS_MAX];
    uint64_t start_ns = clock_monotonic_ns(), requests = store.requests;
    const double idle_start = bytes_sent();
    run(epochs * NS_PER_S);
    const double idle_bytes_per_s = (bytes_sent() - idle_start) / seconds_since(start_ns);
    double idle_requests = (double)(store.requests - requests) / seconds_since(start_ns);

    start_ns = clock_monotonic_ns();
    requests = store.requests;
    for (size_t i = 0; i < epochs; i++) {
        const uint64_t epoch_start_ns = clock_monotonic_ns();
        const double before = bytes_sent();
        delays[i] = measure_epoch(i % 2 == 0 ? HENGE_CHANGE_HOLD : HENGE_CHANGE_RELEASE);
        bytes[i] = (bytes_sent() - before - idle_bytes_per_s * seconds_since(epoch_start_ns)) / 1e3;
    }
    double busy_requests = (double)(store.requests - requests) / seconds_since(start_ns);
    double record_size = (double)store.record_bytes / 1e3;
    const struct report_row median = row_of("epoch to 99%", "ms", delays, epochs);
    const struct report_row rows[] = {median,
                                      row_of("epoch to 99%, slowest", "ms", &delays[epochs - 1], 1),
                                      row_of("bytes per epoch", "kB", bytes, epochs),
                                      row_of("record size", "kB", &record_size, 1),
                                      row_of("store requests, idle", "/s", &idle_requests, 1),
                                      row_of("store requests, changing", "/s", &busy_requests, 1)};
    report_print("topology", "nodes", rows, sizeof(rows) / sizeof(rows[0]), json);
}

int main(int argc, char **argv) {
    const struct report_number numbers[] = {
        {"nodes", &nodes, NODES_MAX}, {"epochs", &epochs, EPOCHS_MAX}, {NULL, NULL, 0}};
    bool json = false;
    const int code = report_options(argc, argv, "topology", help, numbers, &json);
    if (code >= 0) {
        return code;
    }
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        limit.rlim_cur = limit.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &limit);
    }
    crowd.readers = (uint32_t)nodes;
    ready_fd = epoll_create1(EPOLL_CLOEXEC);
    require(ready_fd >= 0 && crowd_open(&crowd, nodes), "cannot start the nodes");
    visit_concurrently(member_open);
    fprintf(stderr, "initializing the topology ...\n");
    initialize();
    settle();
    measure(json);
    for (size_t i = 0; i < nodes; i++) {
        henge_events_unsubscribe(members[i].events);
        henge_topology_destroy(members[i].topology);
    }
    crowd_close(&crowd);
    return 0;
}
