/* bench/ring/follower.c - what following a view file costs, compared with being a member. */
#include "bench/ring/follower_delay.h"
#include "bench/ring/route_node.h"
#include "core/runtime/runtime_internal.h"
#include "core/view_file/writer.h"
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static const char help[] =
    "Usage: henge bench follower [--members N] [--rounds N] [--followers N] [--changes N]\n"
    "                            [--all] [--json]\n"
    "\n"
    "Measures the CPU time of lookups and updates with --members (1000), for --rounds (31).\n"
    "\n"
    "Then --followers (32) forked processes follow a publisher in a cluster of four servers on\n"
    "loopback. Each wakes every millisecond, refreshes with an interval of 5 ms, and verifies\n"
    "its routes. One server stops or starts serving, and each of --changes (100) is timed from\n"
    "the publisher's view to the last follower. In between, the publisher is killed during\n"
    "further changes. A wrong route makes the exit code 1.\n";

enum { LOOKUPS = 200000, ROUNDS_MAX = 1000, REPLICAS = 3 };

static struct route_node router;
static struct view_writer writer;
static struct henge_follower *follower;
static volatile uint32_t sink;

static inline void locate(const struct henge_view *view, uint64_t number) {
    const uint64_t key[2] = {number, number};
    struct henge_endpoint owner;
    ASSERT(henge_view_locate(view, henge_ring_hash(key, sizeof(key)), REPLICAS, &owner) ==
           HENGE_OK);
    sink = owner.slot;
}

static void refresh(unsigned interval_ms) {
    const enum henge_status status = henge_follower_refresh(follower, interval_ms, NULL, 0);
    ASSERT(status == HENGE_OK || status == HENGE_STALE);
}

static double ns_since(uint64_t start_ns) {
    return (double)(clock_thread_cpu_ns() - start_ns);
}

static double member_lookup(void) {
    const uint64_t start_ns = clock_thread_cpu_ns();
    for (uint64_t i = 0; i < LOOKUPS; i++) {
        const struct henge_view *view;
        henge_reader_begin(router.reader, &view);
        locate(view, i);
        henge_reader_end(router.reader);
    }
    return ns_since(start_ns) / LOOKUPS;
}

static double follower_lookups(bool with_refresh) {
    const uint64_t start_ns = clock_thread_cpu_ns();
    for (uint64_t i = 0; i < LOOKUPS; i++) {
        if (with_refresh) {
            refresh(FOLLOWER_INTERVAL_MS);
        }
        locate(henge_follower_view(follower), i);
    }
    return ns_since(start_ns) / LOOKUPS;
}

static double follower_lookup(void) {
    return follower_lookups(false);
}

static double refreshed_lookup(void) {
    return follower_lookups(true);
}

static double check_file(void) {
    const uint64_t start_ns = clock_thread_cpu_ns();
    refresh(0);
    return ns_since(start_ns) / NS_PER_US;
}

/* The node has no threads, so its current view stays. */
static double write_file(void) {
    const uint64_t start_ns = clock_thread_cpu_ns();
    const struct view_heartbeat heartbeat = {.wall_ms = clock_wall_ms()};
    const struct henge_view *view = view_set_current(&router.node->gossip->views);
    ASSERT(view_writer_encode(&writer, view, start_ns) == VIEW_WRITE_OK);
    ASSERT(view_writer_write(&writer, heartbeat) == VIEW_WRITE_OK);
    return ns_since(start_ns) / NS_PER_US;
}

static double write_liveness(void) {
    struct live_status *live = &router.node->live_status;
    live_status_up_set(live, 1, ring_slot_is_up(live->up, 1) ? SLOT_DOWN : SLOT_SERVING);
    return write_file();
}

static double write_record(void) {
    static bool is_serving = true;
    struct gossip_node *gossip = router.node->gossip;
    is_serving = !is_serving;
    ASSERT(membership_set_serving(gossip->membership, is_serving, gossip->now_ns) == HENGE_OK);
    ASSERT(gossip_node_publish(gossip, gossip->now_ns));
    return write_file();
}

static double load_file(void) {
    henge_follower_destroy(follower);
    ASSERT(henge_follower_create(writer.path, NULL, &follower) == HENGE_OK);
    return check_file();
}

static size_t held_bytes, peak_bytes;

static void *counted_alloc(void *context, size_t bytes, size_t alignment,
                           enum henge_memory_tag tag) {
    const struct henge_allocator *inner = context;
    held_bytes += bytes;
    peak_bytes = held_bytes > peak_bytes ? held_bytes : peak_bytes;
    return inner->alloc(inner->context, bytes, alignment, tag);
}

static void *counted_resize(void *context, void *block, size_t old_bytes, size_t new_bytes,
                            size_t alignment, enum henge_memory_tag tag) {
    const struct henge_allocator *inner = context;
    held_bytes += new_bytes - old_bytes;
    peak_bytes = held_bytes > peak_bytes ? held_bytes : peak_bytes;
    return inner->resize(inner->context, block, old_bytes, new_bytes, alignment, tag);
}

static void counted_release(void *context, void *block, size_t bytes, enum henge_memory_tag tag) {
    const struct henge_allocator *inner = context;
    held_bytes -= bytes;
    inner->release(inner->context, block, bytes, tag);
}

static double held_memory(void) {
    const struct henge_allocator allocator = {.size_bytes = sizeof(allocator),
                                              .context = &router.runtime->memory.allocator,
                                              .alloc = counted_alloc,
                                              .resize = counted_resize,
                                              .release = counted_release};
    struct henge_follower *counted;
    ASSERT(henge_follower_create(writer.path, &allocator, &counted) == HENGE_OK);
    const enum henge_status status = henge_follower_refresh(counted, 0, NULL, 0);
    ASSERT(status == HENGE_OK || status == HENGE_STALE);
    const size_t bytes = held_bytes;
    henge_follower_destroy(counted);
    return (double)bytes / 1e6;
}

static double peak_memory(void) {
    return (double)peak_bytes / 1e6;
}

/* Each round runs these in order, so each load follows its write. */
static const struct {
    const char *name, *unit;
    double (*measure)(void);
} steps[] = {{"member's lookup", "ns", member_lookup},
             {"follower's lookup", "ns", follower_lookup},
             {"with a refresh before each", "ns", refreshed_lookup},
             {"checking an unchanged file", "us", check_file},
             {"writing a change of liveness", "us", write_liveness},
             {"loading a change of liveness", "us", check_file},
             {"writing a change of serving", "us", write_record},
             {"loading a change of serving", "us", check_file},
             {"loading the whole file", "us", load_file},
             {"memory for a view", "MB", held_memory},
             {"memory while loading it", "MB", peak_memory}};

enum { STEPS = sizeof(steps) / sizeof(*steps) };

static void measure_costs(const char *path, size_t members, size_t rounds,
                          struct report_row rows[STEPS]) {
    static double samples[STEPS][ROUNDS_MAX];
    ASSERT(route_node_open(&router, members, 0));
    view_writer_init(&writer, &router.runtime->memory, path, 0);
    (void)write_file();
    (void)load_file();
    for (size_t round = 0; round < rounds; round++) {
        for (size_t i = 0; i < STEPS; i++) {
            samples[i][round] = steps[i].measure();
        }
    }
    for (size_t i = 0; i < STEPS; i++) {
        rows[i] = (struct report_row){.name = steps[i].name, .n = members, .unit = steps[i].unit};
        report_set_samples(&rows[i], samples[i], rounds);
    }
    for (size_t i = 1; i <= 2; i++) {
        rows[i].reference = "member";
        rows[i].reference_value = rows[0].value;
        rows[i].ratio = REPORT_TIMES_AS_LONG;
    }
    henge_follower_destroy(follower);
    view_writer_deinit(&writer);
    route_node_close(&router);
}

static const struct report_headline headlines[] = {
    {"follower's lookup", "Lookup in a follower", "a member's"},
    {"with a refresh before each", "  with a refresh before each", "a member's"},
    {"writing a change of liveness", "Writing a change of liveness", NULL},
    {"loading a change of liveness", "Loading that change", NULL},
    {"loading the whole file", "Loading the whole file", NULL},
    {"memory for a view", "Memory for a view", NULL},
    {"delay to n followers", "Delay until all n followers have a change", NULL},
    {"wrong routes of n", "Wrong routes, of n checked", NULL},
    {0}};

static const struct label labels[] = {
    {"with a refresh before each", "follower's lookup, each after a refresh"},
    {"memory while loading it", "peak memory while loading a view"},
    {"delay to n followers", "delay until all n followers have a change"},
    {"longest of n delays", "longest such delay, of n changes"},
    {"kills of the publisher", "times that the publisher was killed"},
    {"wrong routes of n", "wrong routes, of n checked"},
    {"member", "a member's lookup"},
    {0},
};

int main(int argc, char **argv) {
    size_t members = 1000, rounds = 31, followers = 32, changes = 100;
    const struct report_number numbers[] = {{"members", &members, 10000},
                                            {"rounds", &rounds, ROUNDS_MAX},
                                            {"followers", &followers, FOLLOWERS_MAX},
                                            {"changes", &changes, FOLLOWER_CHANGES_MAX},
                                            {NULL, NULL, 0}};
    bool json;
    const int code = report_options(argc, argv, "follower", help, numbers, &json);
    if (code >= 0) {
        return code;
    }
    report_set_headlines(headlines);
    report_set_labels(labels);
    char directory[] = "/dev/shm/henge-bench-XXXXXX", path[64];
    if (mkdtemp(directory) == NULL) {
        perror(directory);
        return 1;
    }
    snprintf(path, sizeof(path), "%s/view", directory);
    struct report_row rows[STEPS + FOLLOWER_DELAY_ROWS];
    const bool is_correct = follower_delay_measure(path, followers, changes, &rows[STEPS]);
    measure_costs(path, members < REPLICAS ? REPLICAS : members, rounds, rows);
    unlink(path);
    rmdir(directory);
    report_print("follower", "n", rows, STEPS + FOLLOWER_DELAY_ROWS, json);
    return is_correct ? 0 : 1;
}
