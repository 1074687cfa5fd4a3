/* bench/cluster/serving.c - how long until every process skips a member that stops serving?
 *
 * This process is the member, and its children are the others, on encrypted loopback with the LAN
 * preset. Whenever a child receives an event, it looks up one of the member's keys, and records the
 * time if the result has changed. Routes change before the event, so the times are upper bounds.
 *
 * Exit codes: 0 printed, 1 a process failed or a ring changed, 2 usage. */
#include "bench/common/report.h"
#include "base/clock.h"
#include "base/min_max.h"
#include "henge/henge.h"
#include <poll.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PROCESSES_MAX = 1000, ROUNDS_MAX = 100, REPLICAS = 3, GOAL_MS = 200 };
enum { WAIT_MS = 120000, POLL_MS = 20, IDLE_MS = 2000 };

static const char help[] =
    "usage: bench_serving [--json] [--processes N] [--rounds N]\n"
    "\n"
    "Time from henge_node_set_serving until the routes of all other processes have changed.\n"
    "\n"
    "  --json         one JSON object instead of the table\n"
    "  --processes N  other members, 1..1000 (100)\n"
    "  --rounds N     times that the member stops and resumes, 1..100 (9)\n"
    "  --help         this text\n";

struct observer {
    _Atomic uint64_t ring_version; /* 0 unless its ring has all members */
    _Atomic uint64_t changed_ns;
    _Atomic bool uses_member;
};

static struct {
    sem_t may_join; /* one at a time, because a join burst can overload a small machine */
    uint16_t port;  /* of the member */
    struct observer observers[PROCESSES_MAX];
} * shared;

static size_t processes = 100, rounds = 9;
static struct henge_config config;

static void require(bool is_true, const char *problem) {
    if (!is_true) {
        fprintf(stderr, "bench_serving: %s\n", problem);
        exit(1);
    }
}

static struct henge_node *open_node(size_t number) {
    char reason[HENGE_REASON_BYTES];
    struct henge_node *node;
    snprintf(config.name, sizeof(config.name), "n%zu", number);
    require(henge_open(&config, NULL, WAIT_MS, &node, reason, sizeof(reason)) == HENGE_OK, reason);
    return node;
}

static void look_up(const struct henge_view *view, struct observer *observer) {
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    const uint32_t slot = henge_ring_slot_of(ring, "n0");
    struct henge_ring_range range;
    struct henge_endpoint owner;
    uint32_t index;
    const bool is_complete = henge_ring_members_count(ring) == processes + 1;
    const bool uses_member = is_complete && henge_ring_ranges_of(ring, slot, &index, 1) > 0 &&
                             henge_ring_range_at(ring, index, &range) == HENGE_OK &&
                             henge_view_locate(view, range.until, REPLICAS, &owner) == HENGE_OK &&
                             owner.slot == slot;
    observer->ring_version = is_complete ? henge_ring_version(ring) : 0;
    if (uses_member != observer->uses_member) {
        observer->changed_ns = clock_monotonic_ns();
        observer->uses_member = uses_member;
    }
}

/* Runs until the parent kills it or exits. */
static void observe(size_t index) {
    char seed[HENGE_ADDRESS_TEXT_BYTES];
    require(sem_wait(&shared->may_join) == 0, "interrupted");
    snprintf(seed, sizeof(seed), "127.0.0.1:%u", (unsigned)shared->port);
    require(henge_config_set(&config, "join", seed, NULL, 0) == HENGE_OK, "invalid seed");
    struct henge_node *node = open_node(index + 1);
    (void)sem_post(&shared->may_join);
    struct henge_reader *reader;
    struct henge_events *events;
    require(henge_reader_create(node, "bench", &reader) == HENGE_OK, "cannot create a reader");
    require(henge_events_subscribe(node, HENGE_EVENTS_ALL, 16, &events) == HENGE_OK,
            "cannot subscribe to events");
    struct pollfd wait = {.fd = henge_events_fd(events), .events = POLLIN};
    do {
        const struct henge_view *view;
        struct henge_event event;
        while (henge_events_next(events, &event) == HENGE_OK) {
        }
        henge_reader_begin(reader, &view);
        look_up(view, &shared->observers[index]);
        henge_reader_end(reader);
    } while (poll(&wait, 1, WAIT_MS) != 0);
}

/* Returns the time at which the last route changed, after letting the cluster become idle. */
static uint64_t await_routes(bool use_member) {
    uint64_t last_ns = 0;
    int waited_ms = 0;
    for (size_t i = 0; i < processes; i++) {
        for (; shared->observers[i].uses_member != use_member; waited_ms += POLL_MS) {
            require(waited_ms < WAIT_MS, "some routes have not changed");
            (void)poll(NULL, 0, POLL_MS);
        }
        last_ns = max_of(last_ns, shared->observers[i].changed_ns);
    }
    (void)poll(NULL, 0, IDLE_MS);
    return last_ns;
}

static double time_change_ms(struct henge_node *node, bool is_serving) {
    const uint64_t start_ns = clock_monotonic_ns();
    require(henge_node_set_serving(node, is_serving) == HENGE_OK, "henge_node_set_serving failed");
    return (double)(await_routes(is_serving) - start_ns) / (double)NS_PER_MS;
}

static uint64_t sum_ring_versions(void) {
    uint64_t sum = 0;
    for (size_t i = 0; i < processes; i++) {
        sum += shared->observers[i].ring_version;
    }
    return sum;
}

static void measure(struct henge_node *node, bool json) {
    double skip_ms[ROUNDS_MAX] = {0}, resume_ms[ROUNDS_MAX] = {0};
    (void)await_routes(true);
    const uint64_t versions = sum_ring_versions();
    for (size_t round = 0; round < rounds; round++) {
        skip_ms[round] = time_change_ms(node, false);
        resume_ms[round] = time_change_ms(node, true);
    }
    require(sum_ring_versions() == versions, "a ring has changed");
    struct report_row rows[] = {
        {.name = "until all skip it", .n = processes, .unit = "ms", .goal = GOAL_MS},
        {.name = "  in the slowest round", .n = processes, .unit = "ms", .goal = GOAL_MS},
        {.name = "until all use it again", .n = processes, .unit = "ms"}};
    report_set_samples(&rows[0], skip_ms, rounds);
    report_set_samples(&rows[1], &skip_ms[rounds - 1], 1);
    report_set_samples(&rows[2], resume_ms, rounds);
    report_print("serving", "processes", rows, sizeof(rows) / sizeof(rows[0]), json);
}

int main(int argc, char **argv) {
    static pid_t children[PROCESSES_MAX];
    const struct report_number numbers[] = {
        {"processes", &processes, PROCESSES_MAX}, {"rounds", &rounds, ROUNDS_MAX}, {0}};
    bool json;
    const int code = report_options(argc, argv, "serving", help, numbers, &json);
    if (code >= 0) {
        return code;
    }
    shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    require(shared != MAP_FAILED && sem_init(&shared->may_join, 1, 0) == 0, "out of memory");
    henge_config_init(&config, HENGE_PRESET_LAN);
    snprintf(config.bind, sizeof(config.bind), "127.0.0.1:0");
    require(getrandom(config.key, sizeof(config.key), 0) == sizeof(config.key),
            "cannot make a key");
    config.has_key = true;
    for (size_t i = 0; i < processes; i++) {
        const pid_t parent = getpid();
        children[i] = fork();
        require(children[i] >= 0, "cannot fork");
        if (children[i] == 0) {
            require(prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent,
                    "the parent has exited");
            observe(i);
            _exit(1);
        }
    }
    struct henge_node *node = open_node(0);
    shared->port = henge_node_address(node).port;
    (void)sem_post(&shared->may_join);
    measure(node, json);
    henge_close(node, 0);
    for (size_t i = 0; i < processes; i++) {
        (void)kill(children[i], SIGKILL);
    }
    while (wait(NULL) > 0) {
    }
    return 0;
}
