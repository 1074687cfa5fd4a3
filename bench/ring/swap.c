/* bench/ring/swap.c - what do readers notice while the ring under them is swapped a thousand times
 * a second?
 *
 * Two worker threads look up eight hashes per read-side critical section, in a loop; a writer
 * thread publishes a ring with one member's weight changed every millisecond, as the gossip thread
 * does: it brings the next free table up to date, stores it, retires the last one to the epoch
 * domain, and takes back those that no reader holds. Periods with and without swaps alternate.
 *
 * Reading the results. "mean" is a worker's time for a section, from periods that do not read the
 * clock between sections. The ratio is the slowdown, whose goal applies to 100 members. p50, p99
 * and p99.9 come from periods that read the clock, and include that cost. Workers are pinned to
 * CPUs 0 and 1 if there are two. The writer and all other processes share these CPUs, so the tail
 * shows the scheduler. "swaps" is how many the writer made.
 *
 * Exit codes: 0 printed, 1 no memory or no threads, 2 usage. */
#include "bench/common/report.h"
#include "base/clock.h"
#include "base/epoch.h"
#include "base/histogram.h"
#include "base/random.h"
#include "ring/ring.h"
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum {
    WORKERS = 2,
    SECTION_LOOKUPS = 8,
    HASHES = 4096,
    TABLES = 8, /* as live_views_max */
    VNODES = 100,
    ZONES = 3,
    MEMBERS_MAX = 1000,
    ROUNDS_MAX = 100,
    SWAPS_PER_S = 1000,
    ROWS_PER_SIZE = 9,
    GOAL_MEMBERS = 100
};

#define PERIOD_NS (200 * NS_PER_MS)

enum period { QUIET = 0, SWAPPED, PERIODS };
enum what { SECTIONS_COUNTED, SECTIONS_TIMED, IDLE, OVER };

struct table {
    struct epoch_entry entry;
    struct henge_ring *ring;
    bool is_free;
};

struct world {
    struct memory memory;
    struct epoch_domain *domain;
    struct table *_Atomic published;
    _Atomic uint32_t what; /* enum what: the workers' orders */
    _Atomic uint32_t is_swapping;
    _Atomic uint32_t is_over;
    _Atomic uint64_t swaps;
    struct table tables[TABLES];
    size_t members_count;
    struct ring_member members[MEMBERS_MAX];
    char texts[MEMBERS_MAX][2][32];
    uint64_t hashes[HASHES];
};

struct worker {
    struct world *world;
    struct epoch_reader *reader;
    pthread_t thread;
    int cpu;
    _Atomic uint64_t sections; /* in this period */
    _Atomic uint32_t seen;     /* the order that it follows */
    uint64_t sum;
    struct histogram *times; /* of timed sections */
};

static struct world world;

static void fail(const char *what) {
    fprintf(stderr, "henge bench swap: %s\n", what);
    exit(1); /* NOLINT(concurrency-mt-unsafe): no other thread exits */
}

static void sleep_ns(uint64_t ns) {
    const struct timespec time = {.tv_sec = (time_t)(ns / NS_PER_S),
                                  .tv_nsec = (long)(ns % NS_PER_S)};
    (void)nanosleep(&time, NULL);
}

static void section(struct worker *worker, size_t first) {
    epoch_begin(worker->reader);
    const struct table *table =
        atomic_load_explicit(&worker->world->published, memory_order_acquire);
    for (size_t i = 0; i < SECTION_LOOKUPS; i++) {
        worker->sum += henge_ring_owner_hash(table->ring, worker->world->hashes[first + i]);
    }
    epoch_end(worker->reader);
}

static void pin(int cpu) {
    cpu_set_t set;
    CPU_ZERO(&set);
    CPU_SET((unsigned)cpu, &set);
    (void)sched_setaffinity(0, sizeof(set), &set); /* unpinned, it measures all the same */
}

static void *work(void *argument) {
    struct worker *worker = argument;
    pin(worker->cpu);
    for (size_t first = 0;; first = (first + SECTION_LOOKUPS) % HASHES) {
        const uint32_t what = atomic_load_explicit(&worker->world->what, memory_order_acquire);
        if (what != atomic_load_explicit(&worker->seen, memory_order_relaxed)) {
            atomic_store_explicit(&worker->sections, 0, memory_order_relaxed);
            atomic_store_explicit(&worker->seen, what, memory_order_release);
        }
        if (what == OVER) {
            return NULL;
        }
        if (what == IDLE) {
            sleep_ns(100 * NS_PER_US);
            continue;
        }
        const uint64_t begun = what == SECTIONS_TIMED ? clock_monotonic_ns() : 0;
        section(worker, first);
        if (what == SECTIONS_TIMED) {
            histogram_add(worker->times, clock_monotonic_ns() - begun);
        }
        const uint64_t sections = atomic_load_explicit(&worker->sections, memory_order_relaxed);
        atomic_store_explicit(&worker->sections, sections + 1, memory_order_relaxed);
    }
}

static void take_back(struct epoch_entry *entry) {
    ((struct table *)(void *)entry)->is_free = true;
}

static_assert(offsetof(struct table, entry) == 0, "an entry is its table");

/* Brings a table up to date, which may be new. */
static bool renew(struct table *table) {
    const struct ring_parameters parameters = {.version = 1};
    if (table->ring != NULL && ring_apply(&world.memory, table->ring, &parameters, world.members,
                                          world.members_count) == HENGE_OK) {
        return true;
    }
    ring_destroy(&world.memory, table->ring);
    table->ring = NULL;
    return ring_build(&world.memory, &parameters, world.members, world.members_count,
                      &table->ring) == HENGE_OK;
}

static void publish(struct table *table) {
    table->is_free = false;
    struct table *last = atomic_load_explicit(&world.published, memory_order_relaxed);
    atomic_store_explicit(&world.published, table, memory_order_release);
    if (last != NULL) {
        epoch_retire(world.domain, &last->entry, take_back);
    }
}

/* The one that has been free for longest is as good as any; NULL: readers hold them all. */
static struct table *free_table(void) {
    for (size_t i = 0; i < TABLES; i++) {
        if (world.tables[i].is_free) {
            return &world.tables[i];
        }
    }
    return NULL;
}

static void swap(struct random *random) {
    struct ring_member *member = &world.members[random_below(random, world.members_count)];
    (void)epoch_poll(world.domain);
    struct table *table = free_table();
    if (table == NULL) {
        return; /* put off, as a node does */
    }
    member->weight = (uint16_t)(3 - member->weight);
    member->hash = 0;
    member->hash = ring_member_hash(member);
    if (!renew(table)) {
        fail("out of memory while building a ring");
    }
    publish(table);
    atomic_fetch_add_explicit(&world.swaps, 1, memory_order_relaxed);
}

static void *write_rings(void *argument) {
    struct random random = random_of_seed(3);
    uint64_t next_ns = clock_monotonic_ns();
    (void)argument;
    while (atomic_load_explicit(&world.is_over, memory_order_relaxed) == 0) {
        next_ns += NS_PER_S / SWAPS_PER_S;
        if (atomic_load_explicit(&world.is_swapping, memory_order_relaxed) != 0) {
            swap(&random);
        }
        const uint64_t now_ns = clock_monotonic_ns();
        if (now_ns < next_ns) {
            sleep_ns(next_ns - now_ns);
        } else {
            next_ns = now_ns; /* late: what was missed is not made up for */
        }
    }
    return NULL;
}

/* Release and acquire both ways: the times are the worker's while it works, else the caller's. */
static void order(struct worker *workers, enum what what) {
    atomic_store_explicit(&world.what, (uint32_t)what, memory_order_release);
    for (size_t i = 0; i < WORKERS; i++) {
        while (atomic_load_explicit(&workers[i].seen, memory_order_acquire) != (uint32_t)what) {
            sleep_ns(100 * NS_PER_US);
        }
    }
}

/* Runs one period, and returns a worker's nanoseconds per section. */
static double run_period(struct worker *workers, enum what what) {
    order(workers, what);
    uint64_t before = 0;
    uint64_t after = 0;
    const uint64_t begun = clock_monotonic_ns();
    for (size_t i = 0; i < WORKERS; i++) {
        before += atomic_load_explicit(&workers[i].sections, memory_order_relaxed);
    }
    sleep_ns(PERIOD_NS);
    for (size_t i = 0; i < WORKERS; i++) {
        after += atomic_load_explicit(&workers[i].sections, memory_order_relaxed);
    }
    const double took = (double)(clock_monotonic_ns() - begun);
    order(workers, IDLE);
    return after > before ? took * WORKERS / (double)(after - before) : 0;
}

static void prepare(size_t members) {
    world.members_count = members;
    for (size_t i = 0; i < members; i++) {
        snprintf(world.texts[i][0], sizeof(world.texts[i][0]), "node-%zu", i);
        snprintf(world.texts[i][1], sizeof(world.texts[i][1]), "zone-%zu", i % ZONES);
        world.members[i] = (struct ring_member){.name = world.texts[i][0],
                                                .zone = world.texts[i][1],
                                                .region = "",
                                                .role = "",
                                                .slot = (uint16_t)i,
                                                .vnodes = VNODES,
                                                .weight = 1,
                                                .ring_state = HENGE_RING_ACTIVE};
        world.members[i].hash = ring_member_hash(&world.members[i]);
    }
    for (size_t i = 0; i < TABLES; i++) {
        world.tables[i] = (struct table){.is_free = true};
        if (!renew(&world.tables[i])) {
            fail("out of memory while building a ring");
        }
    }
    world.published = NULL;
    publish(&world.tables[0]);
}

struct samples {
    double means[PERIODS][ROUNDS_MAX];
    double swaps[ROUNDS_MAX];
    struct histogram times[PERIODS];
};

static void measure(struct worker *workers, size_t rounds, struct samples *samples) {
    for (size_t kind = 0; kind < PERIODS; kind++) {
        histogram_init(&samples->times[kind]);
    }
    for (size_t round = 0; round < rounds; round++) {
        for (uint32_t kind = 0; kind < PERIODS; kind++) {
            atomic_store_explicit(&world.is_swapping, kind == SWAPPED, memory_order_relaxed);
            const uint64_t swaps = atomic_load_explicit(&world.swaps, memory_order_relaxed);
            const uint64_t begun = clock_monotonic_ns();
            samples->means[kind][round] = run_period(workers, SECTIONS_COUNTED);
            samples->swaps[round] =
                (double)(atomic_load_explicit(&world.swaps, memory_order_relaxed) - swaps) *
                (double)NS_PER_S / (double)(clock_monotonic_ns() - begun);
            (void)run_period(workers, SECTIONS_TIMED);
            for (size_t i = 0; i < WORKERS; i++) {
                for (size_t bucket = 0; bucket < HISTOGRAM_BUCKETS; bucket++) {
                    samples->times[kind].counts[bucket] += workers[i].times->counts[bucket];
                }
                samples->times[kind].total += workers[i].times->total;
                if (workers[i].times->max > samples->times[kind].max) {
                    samples->times[kind].max = workers[i].times->max;
                }
                histogram_init(workers[i].times);
            }
        }
    }
    atomic_store_explicit(&world.is_swapping, 0, memory_order_relaxed);
}

static void fill_rows(struct report_row *rows, size_t members, size_t rounds,
                      struct samples *samples) {
    static const char *const names[PERIODS][4] = {
        {"quiet: mean", "quiet: p50", "quiet: p99", "quiet: p99.9"},
        {"swapped: mean", "swapped: p50", "swapped: p99", "swapped: p99.9"}};
    static const double shares[] = {0, 0.5, 0.99, 0.999};
    for (size_t kind = 0; kind < PERIODS; kind++) {
        struct report_row *row = rows + kind * 4;
        for (size_t i = 0; i < 4; i++) {
            row[i] = (struct report_row){.name = names[kind][i], .n = members, .unit = "ns"};
            double value = (double)histogram_quantile(&samples->times[kind], shares[i]);
            report_set_samples(&row[i], i == 0 ? samples->means[kind] : &value,
                               i == 0 ? rounds : 1);
            if (kind == SWAPPED) {
                row[i].reference = names[QUIET][i];
                row[i].reference_value = rows[i].value;
                row[i].ratio = REPORT_TIMES_AS_LONG;
                row[i].goal = i == 0 && members == GOAL_MEMBERS ? 1.10 : 0;
            }
        }
    }
    rows[8] = (struct report_row){.name = "swaps", .n = members, .unit = "/s"};
    report_set_samples(&rows[8], samples->swaps, rounds);
}

static void run_size(size_t members, size_t rounds, struct report_row *rows) {
    static struct samples samples;
    static struct histogram times[WORKERS];
    struct worker workers[WORKERS];
    pthread_t writer;
    const long cpus = sysconf(_SC_NPROCESSORS_ONLN);
    memory_init(&world.memory, NULL);
    world.domain = epoch_domain_create(&world.memory, WORKERS);
    if (world.domain == NULL) {
        fail("out of memory while creating the epochs");
    }
    prepare(members);
    world.what = IDLE;
    world.is_over = 0;
    for (size_t i = 0; i < WORKERS; i++) {
        workers[i] = (struct worker){.world = &world,
                                     .reader = epoch_reader_create(world.domain),
                                     .cpu = (int)(i % (size_t)(cpus > 0 ? cpus : 1)),
                                     .times = &times[i],
                                     .seen = IDLE};
        histogram_init(&times[i]);
        if (workers[i].reader == NULL ||
            pthread_create(&workers[i].thread, NULL, work, &workers[i]) != 0) {
            fail("cannot create a thread");
        }
    }
    if (pthread_create(&writer, NULL, write_rings, NULL) != 0) {
        fail("cannot create a thread");
    }
    measure(workers, rounds, &samples);
    fill_rows(rows, members, rounds, &samples);
    atomic_store_explicit(&world.is_over, 1, memory_order_relaxed);
    pthread_join(writer, NULL);
    atomic_store_explicit(&world.what, (uint32_t)OVER, memory_order_relaxed);
    for (size_t i = 0; i < WORKERS; i++) {
        pthread_join(workers[i].thread, NULL);
        epoch_reader_destroy(workers[i].reader);
    }
    epoch_domain_destroy(world.domain);
    for (size_t i = 0; i < TABLES; i++) {
        ring_destroy(&world.memory, world.tables[i].ring);
    }
}

static const char help[] =
    "usage: henge bench swap [--all] [--json] [--rounds N]\n\n"
    "Measures nanoseconds per read-side critical section of eight lookups in two threads, on\n"
    "rings of 100 and 1000 members, both undisturbed and while the ring is replaced 1000 times\n"
    "per second. The results are explained at the top of bench/ring/swap.c.\n\n"
    "  --all        show every result, not only the main ones\n"
    "  --json       print one JSON object instead of the table\n"
    "  --rounds N   number of alternating quiet and swapping rounds, 1..100 (10)\n"
    "  --help       show this help\n";

static const struct report_headline headlines[] = {
    {"swapped: mean", "Lookup during swaps, mean", "without swaps"},
    {"swapped: p99", "  99th percentile", "without swaps"},
    {"swapped: p99.9", "  99.9th percentile", "without swaps"},
    {"swaps", "Rings swapped", NULL},
    {0}};

static const struct label labels[] = {
    {"quiet: *", "without swaps: *"},
    {"swapped: *", "during swaps: *"},
    {"swaps", "rings swapped"},
    {0},
};

int main(int argc, char **argv) {
    static const size_t sizes[] = {100, 1000};
    enum { SIZES_COUNT = sizeof(sizes) / sizeof(sizes[0]), ROWS = SIZES_COUNT * ROWS_PER_SIZE };
    static struct report_row rows[ROWS];
    size_t rounds = 10;
    bool json = false;
    const struct report_number numbers[] = {{"rounds", &rounds, ROUNDS_MAX}, {0}};
    const int code = report_options(argc, argv, "swap", help, numbers, &json);
    if (code >= 0) {
        return code;
    }
    report_set_headlines(headlines);
    report_set_labels(labels);
    struct random random = random_of_seed(1);
    for (size_t i = 0; i < HASHES; i++) {
        world.hashes[i] = random_u64(&random);
    }
    for (size_t i = 0; i < SIZES_COUNT; i++) {
        run_size(sizes[i], rounds, rows + i * ROWS_PER_SIZE);
    }
    report_print("swap", "members", rows, ROWS, json);
    return 0;
}
