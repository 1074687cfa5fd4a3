/* replication/tests/unit/managed/test_calls.c - the functions of henge/topology.h: arguments,
 * threads, forks and failed allocations. */
#include "base/clock.h"
#include "base/random.h"
#include "tests/support/hooked_allocator.h"
#include "tests/support/nodes.h"
#include "replication/tests/unit/managed/fleet.h"
#include <criterion/criterion.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

TestSuite(managed_calls, .timeout = 240);

static void count_close(void *context) {
    ++*(int *)context;
}

Test(managed_calls, bad_arguments_are_explained) {
    char reason[HENGE_REASON_BYTES];
    struct fleet *fleet = fleet_settled(3);
    struct fleet_member *member = &fleet->members[0];
    struct henge_topology *second;
    int closes = 0;
    const struct henge_topology_store store = {
        .size_bytes = sizeof(store), .context = &closes, .close = count_close};
    const struct henge_topology_options bad[] = {
        {.size_bytes = sizeof(bad[0]), .store = &store},
        {.size_bytes = sizeof(bad[0]), .replicas = 9},
        {.size_bytes = sizeof(bad[0]), .fetches_max = 1025},
        {.size_bytes = sizeof(bad[0])}};
    const char *const words[] = {"take_result", "replicas", "fetches_max", "already"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        cr_expect_eq(henge_topology_create(member->node, &bad[i], &second, reason, sizeof(reason)),
                     HENGE_INVALID);
        cr_expect(strstr(reason, words[i]) != NULL, "%s", reason);
    }
    cr_expect_eq(closes, 1);
    cr_expect(fleet_admitted(fleet, 0) == FLEET_KEYS, "the first topology is unaffected");

    struct henge_change change = {.kind = HENGE_CHANGE_HOLD};
    uint64_t id;
    cr_expect_eq(henge_topology_change(member->topology, 0, &change, 1, 0, &id, NULL, 0),
                 HENGE_INVALID);
    change.size_bytes = sizeof(change);
    cr_expect_eq(henge_topology_change(member->topology, 99, &change, 1, 0, &id, NULL, 0),
                 HENGE_OK);
    cr_expect_eq(fleet_change(fleet, 0, HENGE_CHANGE_HOLD, NULL, NULL), HENGE_BUSY);
    FLEET_AWAIT(fleet, member->change_ended.id == id);
    cr_expect_eq(member->change_ended.status, HENGE_STALE);
    cr_expect_eq(henge_topology_arrived(member->topology, 12345), HENGE_NOT_FOUND);
    fleet_destroy(fleet);
}

Test(managed_calls, a_destroyed_topology_admits_nothing_and_is_marked_down) {
    struct fleet *fleet = fleet_settled(3);
    henge_topology_destroy(fleet->members[2].topology);
    fleet->members[2].topology = NULL;
    cr_expect(fleet_admitted(fleet, 2) == 0);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).down == 1);
    char reason[HENGE_REASON_BYTES];
    cr_assert_eq(fleet_start_topology(fleet, 2, reason), HENGE_OK);
    fleet_settle(fleet, 3);
    cr_expect(fleet_take_counts(fleet).full_fetches == 0);
    fleet_destroy(fleet);
}

Test(managed_calls, a_seed_reproduces_the_record) {
    static uint8_t first[FLEET_RECORD_BYTES];
    size_t first_bytes = 0;
    for (int round = 0; round < 2; round++) {
        struct fleet *fleet = fleet_settled(3);
        fleet_kill(fleet, 0);
        fleet_start(fleet, 0);
        fleet_start(fleet, 3);
        fleet_settle(fleet, 4);
        const struct simstore_swap stored = fleet_stored(fleet);
        cr_expect(round == 0 || (stored.record_bytes == first_bytes &&
                                 memcmp(first, stored.record, first_bytes) == 0));
        memcpy(first, stored.record, first_bytes = stored.record_bytes);
        fleet_destroy(fleet);
    }
}

/* --- Without memory --- */

static struct random failures;
static bool may_fail;

static bool should_fail(size_t bytes, enum henge_memory_tag tag) {
    (void)bytes;
    return may_fail && tag == HENGE_MEMORY_CORE && random_below(&failures, 16) == 0;
}

static const struct henge_allocator allocator = HOOKED_ALLOCATOR(.should_fail = should_fail);

Test(managed_calls, failed_allocations_only_delay) {
    char reason[HENGE_REASON_BYTES];
    struct fleet *fleet = fleet_create(4, &allocator);
    failures = random_of_seed(4);
    fleet->options.init_members = 3;
    for (uint32_t i = 0; i < 5; i++) {
        may_fail = false;
        fleet_start_node(fleet, i, true);
        may_fail = true;
        enum henge_status status = HENGE_NO_MEMORY;
        for (int attempt = 0; attempt < 100 && status == HENGE_NO_MEMORY; attempt++) {
            status = fleet_start_topology(fleet, i, reason);
        }
        cr_assert_eq(status, HENGE_OK, "%s", reason);
        if (i >= 2) {
            fleet_settle(fleet, i + 1);
            cr_expect(fleet_write(fleet, i - 1) > 0);
        }
    }
    may_fail = false;
    fleet_settle(fleet, 5);
    fleet_run(fleet, FLEET_KEEP_MS);
    fleet_expect_in_place(fleet);
    cr_expect(fleet->no_memory_results > 0);
    fleet_destroy(fleet);
}

/* --- Real threads and time, and the file store --- */

struct single {
    char directory[32], path[64];
    struct henge_runtime *runtime;
    struct henge_node *node;
    struct henge_topology *topology;
};

static struct henge_topology_status single_step(const struct single *single) {
    struct henge_topology_status status = {.size_bytes = sizeof(status)};
    struct pollfd wait = {.fd = henge_topology_fd(single->topology), .events = POLLIN};
    struct henge_topology_event event;
    uint64_t next_ns;
    (void)poll(&wait, 1, 10);
    cr_assert_eq(henge_topology_poll(single->topology, clock_monotonic_ns(), &next_ns), HENGE_OK);
    while (henge_topology_next(single->topology, &event) == HENGE_OK) {
        cr_assert(event.type == HENGE_TOPOLOGY_CHANGE_ENDED && event.status == HENGE_OK);
    }
    henge_topology_status(single->topology, &status);
    return status;
}

static uint64_t single_await(const struct single *single, uint64_t above, bool is_ready) {
    const uint64_t deadline_ns = clock_monotonic_ns() + NODES_WAIT_MS * NS_PER_MS;
    struct henge_topology_status status;
    do {
        cr_assert(clock_monotonic_ns() < deadline_ns);
        status = single_step(single);
    } while (status.epoch <= above || status.is_ready != is_ready);
    return status.epoch;
}

static struct single single_start(void) {
    const struct henge_config config = nodes_config("a", 1);
    struct single single = {.directory = "/tmp/henge-managed-XXXXXX"};
    struct henge_topology_store store = {.size_bytes = sizeof(store)};
    const struct henge_topology_options options = {
        .size_bytes = sizeof(options), .store = &store, .init_members = 1, .replicas = 1};
    char path[sizeof(single.path)];
    cr_assert_not_null(mkdtemp(single.directory));
    snprintf(path, sizeof(path), "%s/store", single.directory);
    memcpy(single.path, path, sizeof(path));
    single.runtime = nodes_runtime(&config);
    single.node = nodes_start(single.runtime, &config, "a", NULL);
    cr_assert_eq(henge_file_store_open(path, &store, NULL, 0), HENGE_OK);
    cr_assert_eq(henge_topology_create(single.node, &options, &single.topology, NULL, 0), HENGE_OK);
    return single;
}

static void single_end(const struct single *single) {
    char lock[sizeof(single->path) + 8];
    henge_topology_destroy(single->topology);
    henge_runtime_destroy(single->runtime);
    snprintf(lock, sizeof(lock), "%s.lock", single->path);
    cr_expect(unlink(single->path) == 0 && unlink(lock) == 0 && rmdir(single->directory) == 0);
}

struct worker {
    struct henge_reader *reader;
    pthread_barrier_t barrier;
};

/* Pins a view before the first barrier, and unpins it after the second. */
static void *hold_view(void *context) {
    struct worker *worker = context;
    const struct henge_view *view;
    henge_reader_begin(worker->reader, &view);
    henge_view_pin(view);
    henge_reader_end(worker->reader);
    pthread_barrier_wait(&worker->barrier);
    pthread_barrier_wait(&worker->barrier);
    henge_view_unpin(view);
    return NULL;
}

Test(managed_calls, a_view_pinned_by_a_worker_delays_readiness) {
    const struct single single = single_start();
    const struct henge_change hold = {.size_bytes = sizeof(hold), .kind = HENGE_CHANGE_HOLD};
    const uint64_t epoch = single_await(&single, 0, true);
    struct worker worker;
    pthread_t thread;
    uint64_t id;
    cr_assert_eq(henge_reader_create(single.node, "worker", &worker.reader), HENGE_OK);
    cr_assert_eq(pthread_barrier_init(&worker.barrier, NULL, 2), 0);
    cr_assert_eq(pthread_create(&thread, NULL, hold_view, &worker), 0);
    pthread_barrier_wait(&worker.barrier);
    cr_assert_eq(henge_topology_change(single.topology, 0, &hold, 1, NODES_WAIT_MS, &id, NULL, 0),
                 HENGE_OK);
    (void)single_await(&single, epoch, false);
    for (int i = 0; i < 20; i++) {
        cr_expect_not(single_step(&single).is_ready);
    }
    pthread_barrier_wait(&worker.barrier);
    cr_assert_eq(pthread_join(thread, NULL), 0);
    (void)single_await(&single, epoch, true);
    pthread_barrier_destroy(&worker.barrier);
    henge_reader_destroy(worker.reader);
    single_end(&single);
}

Test(managed_calls, polls_stop_in_a_forked_child_and_after_the_node) {
    const struct single single = single_start();
    struct henge_topology_event event;
    uint64_t next_ns;
    int code = 1;
    (void)single_await(&single, 0, true);
    const pid_t child = fork();
    if (child == 0) {
        _exit(henge_topology_poll(single.topology, clock_monotonic_ns(), &next_ns) !=
              HENGE_STOPPED);
    }
    cr_assert_eq(waitpid(child, &code, 0), child);
    cr_expect_eq(code, 0);
    cr_expect(single_step(&single).is_ready);
    henge_node_destroy(single.node);
    cr_expect_eq(henge_topology_poll(single.topology, clock_monotonic_ns(), &next_ns),
                 HENGE_STOPPED);
    cr_expect_eq(henge_topology_next(single.topology, &event), HENGE_EMPTY);
    single_end(&single);
}
