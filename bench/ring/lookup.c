/* bench/ring/lookup.c - what does it cost to ask the ring for the owner of a key?
 *
 * Rings of `members` members with 100 virtual nodes each, in three zones. The result is nanoseconds
 * per lookup, the median over the rounds, with its quartiles. A guide below the table says how to
 * read the rows. Each round measures all algorithms at one size in turn, so that other load on the
 * machine disturbs them equally. Before that, ring and binary search must agree on every hash used.
 *
 * Exit codes: 0 printed, 1 they disagree or there is no memory, 2 usage. */
#include "bench/ring/lookup_ways.h"
#include "base/clock.h"
#include "base/random.h"
#include "ring/ring.h"
#include <stdio.h>
#include <stdlib.h>

enum {
    VNODES = 100,
    ZONES = 3,
    ROUNDS_MAX = 1000,
    WAYS_MAX = 40,
    COLD_TURNS = 24,
    COLD_LOOKUPS = 2048
};

static const size_t sizes[WAYS_SIZES_COUNT] = {10, 100, 1000, 10000};

static const char *const guide =
    "\n"
    "Absolute times depend on the machine, so each row is compared with a reference that was\n"
    "measured in alternating rounds.\n\n"
    "  latency       each lookup depends on the result of the previous one\n"
    "  throughput    lookups are independent, so the processor overlaps them\n"
    "  one load      the lower bound: one load from a table the size of the ring's cells, or\n"
    "                with (points), the size of its sorted points, whatever the cell layout\n"
    "  owner_hash    lookup of a precomputed hash; owner also hashes a 16-byte key\n"
    "  owners(3)     a preference list of three owners, one per zone\n"
    "  view_route(3) the same from a node's view, as applications call it: with each owner's liveness\n"
    "  primary+admit henge_view_primary and then henge_view_admit, under a managed topology\n"
    "  degraded      one member in 20 is down (at least one), and there are up to 16384 fences\n"
    "  owner_many    64 hashes in one call\n"
    "  binary search over the same points (u64 hash, u32 owner), as in most hash rings\n"
    "  ketama        libmemcached's implementation, including MD5; cannot hold 1000 servers\n"
    "  cold          16 cache lines of a 32 MiB working set are read before each lookup;\n"
    "                the time for those reads is subtracted\n"
    "  eytzinger, maglev, jump  alternative algorithms, cited in bench/ring/lookup_peers.h\n"
    "  inline        henge/inline.h\n"
    "  critical section  henge_reader_begin and henge_reader_end; an empty one is compared with\n"
    "                the load of the view alone\n\n"
    "All results include loop overhead and one function call per lookup, on both sides.\n";

struct options {
    size_t rounds;
    size_t lookups;
    size_t members; /* 0: all sizes */
    bool json;
};

static struct henge_ring *build_ring(struct memory *memory, size_t members_count) {
    char(*texts)[2][32] = calloc(members_count, sizeof(*texts));
    struct ring_member *members = calloc(members_count, sizeof(*members));
    struct henge_ring *ring = NULL;
    for (size_t i = 0; texts != NULL && members != NULL && i < members_count; i++) {
        snprintf(texts[i][0], sizeof(texts[i][0]), "node-%zu", i);
        snprintf(texts[i][1], sizeof(texts[i][1]), "zone-%zu", i % ZONES);
        members[i] = (struct ring_member){.name = texts[i][0],
                                          .zone = texts[i][1],
                                          .region = "",
                                          .role = "",
                                          .slot = (uint16_t)i,
                                          .vnodes = VNODES,
                                          .weight = 1,
                                          .ring_state = HENGE_RING_ACTIVE};
    }
    const struct ring_parameters parameters = {.version = 1};
    if (texts != NULL && members != NULL &&
        ring_build(memory, &parameters, members, members_count, &ring) != HENGE_OK) {
        ring = NULL;
    }
    free(texts);
    free(members);
    return ring;
}

/* After a pass over all hashes that is not timed, or each way would pay for refilling the cache
 * that the one before it used. */
static double time_of_run(uint64_t (*run)(const struct subject *subject, size_t lookups),
                          const struct subject *subject, size_t lookups) {
    static volatile uint64_t sink;
    sink = run(subject, HASHES);
    const uint64_t start = clock_monotonic_ns();
    sink = run(subject, lookups);
    (void)sink;
    return (double)(clock_monotonic_ns() - start) / (double)lookups;
}

static double time_cold(uint64_t (*run)(const struct subject *subject, size_t lookups),
                        const struct subject *subject) {
    static volatile uint64_t sink;
    const uint64_t start = clock_monotonic_ns();
    sink = run(subject, COLD_LOOKUPS);
    (void)sink;
    return (double)(clock_monotonic_ns() - start) / COLD_LOOKUPS;
}

/* The program's own work takes ten times as long as a lookup, and its time varies. So both are
 * measured in short turns, and the median of the differences counts. */
static double time_of(const struct way *way, const struct subject *subject, size_t lookups) {
    if (!way->is_cold) {
        return time_of_run(way->run, subject, lookups);
    }
    double differences[COLD_TURNS];
    for (size_t i = 0; i < COLD_TURNS; i++) {
        struct subject part = *subject;
        part.hashes += i * COLD_LOOKUPS % HASHES;
        differences[i] = time_cold(way->run, &part) - time_cold(cold_work, &part);
    }
    struct report_row row = {0};
    report_set_samples(&row, differences, COLD_TURNS);
    return row.value;
}

static bool is_here(const struct way *way, const struct subject *subject) {
    return !way->needs_ketama || subject->ketama != NULL;
}

/* Returns how many rows were filled. */
static size_t fill_rows(struct report_row *rows, size_t size, const struct subject *subject,
                        size_t rounds, double (*samples)[ROUNDS_MAX]) {
    struct report_row of_way[WAYS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < ways_count; i++) {
        const struct way *way = &ways[i];
        of_way[i] = (struct report_row){.name = way->name, .n = sizes[size], .unit = "ns"};
        if (is_here(way, subject)) {
            report_set_samples(&of_way[i], samples[i], rounds);
        }
    }
    for (size_t i = 0; i < ways_count; i++) {
        const struct way *way = &ways[i];
        if (!is_here(way, subject)) {
            continue;
        }
        rows[count] = of_way[i];
        if (way->reference >= 0) {
            rows[count].reference = ways[way->reference].name;
            rows[count].reference_value = of_way[way->reference].value;
            rows[count].ratio = way->ratio;
            rows[count].goal = way->goals[size];
        }
        count++;
    }
    return count;
}

/* Returns how many rows were filled; 0: failed. */
static size_t run_size(struct memory *memory, struct epoch_reader *section, size_t size,
                       const uint64_t *hashes, const struct options *options,
                       struct report_row *rows) {
    static double samples[WAYS_MAX][ROUNDS_MAX];
    struct henge_ring *ring = build_ring(memory, sizes[size]);
    struct subject subject = {.ring = ring, .hashes = hashes, .section = section};
    size_t count = 0;
    if (ring != NULL && subject_prepare(&subject, sizes[size])) {
        for (size_t round = 0; round < options->rounds; round++) {
            for (size_t way = 0; way < ways_count; way++) {
                if (is_here(&ways[way], &subject)) {
                    samples[way][round] = time_of(&ways[way], &subject, options->lookups);
                }
            }
        }
        count = fill_rows(rows, size, &subject, options->rounds, samples);
    }
    subject_release(&subject);
    ring_destroy(memory, ring);
    return count;
}

static const char help[] =
    "usage: henge bench lookup [--all] [--json] [--rounds N] [--lookups N] [--members N]\n\n"
    "Measures nanoseconds per ring lookup at 10, 100, 1000 and 10,000 members x 100 virtual\n"
    "nodes, with warm and cold caches, compared with a single memory load and with other lookup\n"
    "algorithms.\n\n"
    "  --all        show every result, and a legend\n"
    "  --json       print one JSON object instead of the table\n"
    "  --rounds N   number of alternating rounds, 1..1000 (15)\n"
    "  --lookups N  lookups per row and round, 1..100000000 (200000)\n"
    "  --members N  measure only this size: 10, 100, 1000 or 10000\n"
    "  --help       show this help\n";

static bool is_size(size_t members) {
    for (size_t size = 0; size < WAYS_SIZES_COUNT; size++) {
        if (sizes[size] == members) {
            return true;
        }
    }
    fprintf(stderr, "henge bench lookup: --members must be 10, 100, 1000 or 10000, not %zu\n",
            members);
    return false;
}

static const struct report_headline headlines[] = {
    {"owner, 16-byte key, throughput", "Owner of a 16-byte key", "a binary search"},
    {"owner, 16-byte key, cold", "The same with cold caches", NULL},
    {"owners(3), 3 zones, throughput", "Three owners of a hash", NULL},
    {"view_route(3), throughput", "The same with their liveness", NULL},
    {0}};

static const struct label labels[] = {
    {"owner_hash, in sections of 8", "owner_hash, 8 per critical section"},
    {"empty section", "empty critical section"},
    {0},
};

int main(int argc, char **argv) {
    struct options options = {.rounds = 15, .lookups = 200000};
    const struct report_number numbers[] = {{"rounds", &options.rounds, ROUNDS_MAX},
                                            {"lookups", &options.lookups, 100000000},
                                            {"members", &options.members, 10000},
                                            {0}};
    const int code = report_options(argc, argv, "lookup", help, numbers, &options.json);
    if (code >= 0) {
        return code;
    }
    report_set_headlines(headlines);
    report_set_labels(labels);
    if (options.members != 0 && !is_size(options.members)) {
        return 2;
    }
    static uint64_t hashes[HASHES];
    struct random random = random_of_seed(1);
    for (size_t i = 0; i < HASHES; i++) {
        hashes[i] = random_u64(&random);
    }
    report_pin();
    struct memory memory;
    memory_init(&memory, NULL);
    struct epoch_domain *domain = epoch_domain_create(&memory, 1);
    struct epoch_reader *section = domain != NULL ? epoch_reader_create(domain) : NULL;
    if (section == NULL) {
        fprintf(stderr, "henge bench lookup: out of memory while creating a reader\n");
        return 1;
    }
    static struct report_row rows[WAYS_SIZES_COUNT * WAYS_MAX];
    size_t count = 0;
    for (size_t size = 0; size < WAYS_SIZES_COUNT; size++) {
        if (options.members != 0 && options.members != sizes[size]) {
            continue;
        }
        const size_t filled = run_size(&memory, section, size, hashes, &options, rows + count);
        if (filled == 0) {
            fprintf(stderr, "henge bench lookup: cannot prepare %zu members\n", sizes[size]);
            return 1;
        }
        count += filled;
    }
    epoch_reader_destroy(section);
    epoch_domain_destroy(domain);
    report_print("lookup", "members", rows, count, options.json);
    if (!options.json && report_shows_all()) {
        fputs(guide, stdout);
    }
    return 0;
}
