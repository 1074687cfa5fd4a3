/* bench/ring/route.c - what does it cost to get from a key to the address of a live owner?
 *
 * Each round times every method in turn, so that other load disturbs them equally. A round's result
 * is the median of short samples, which discards those in which the thread was preempted.
 *
 * Exit codes: 0 printed, 1 the setup failed or henge's methods disagree, 2 usage. */
#include "base/clock.h"
#include "base/random.h"
#include "bench/common/report.h"
#include "bench/ring/fenced_clock.h"
#include "bench/ring/route_methods.h"
#include "bench/ring/route_node.h"
#include "bench/ring/route_placement.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    SAMPLE_KEYS = 1024,
    SAMPLES = 16,
    COLD_PASSES = 2,
    WARM_PASSES = 8, /* random keys need that many to touch nearly all of a large table */
    VARIED_BYTES_MIN = 4,
    VARIED_BYTES_MAX = 32,
    SMALL_RINGS = 2,
    OTHER_RINGS = 2,
    ROUNDS_MAX = 1000,
    WORKING_SET_BITS = 25,
    WORK_LINES = 16,
    LIBRARIES_MAX = 2,
    CASES_MAX = 128
};

enum mode { WARM, DEPENDENT, COLD, MODES_COUNT };

struct options {
    size_t members, down, batch, rounds;
    const char *libraries[LIBRARIES_MAX];
    size_t libraries_count;
    bool json;
};

/* A node with its members, and the other algorithms' tables for them. */
struct cluster {
    struct route_node router;
    struct route_tables tables;
};

/* A method, and the tables or the library on which it runs. */
struct route_case {
    const struct route_method *method;
    struct route_tables tables;
    const char *prefix; /* of its name */
};

static const char help[] =
    "usage: henge bench route [--all] [--json] [--members N] [--down N] [--batch N] [--rounds N]\n"
    "                         [--library PATH]...\n\n"
    "Measures nanoseconds from a 16-byte key to the address of the first live owner of three,\n"
    "compared with Maglev at equal work. --all adds how Maglev places replicas, and the lookup of\n"
    "a single owner with Maglev, jump hash and, in a build with libmemcached, ketama. It also\n"
    "adds keys of other sizes, rings of 10 and 100 members, partitions, and a join.\n\n"
    "  --all        show every result, and a legend\n"
    "  --json       print one JSON object instead of the table\n"
    "  --members N  members, with 100 virtual nodes each, 1..10000 (1000)\n"
    "  --down N     how many of them are suspected (none)\n"
    "  --batch N    keys per batch, 1..256 (32)\n"
    "  --rounds N   number of alternating rounds, 1..1000 (15)\n"
    "  --library PATH\n"
    "               also measure a follower in this libhenge.so; give it twice to compare two\n"
    "  --help       show this help\n";

static const char legend[] =
    "\n"
    "Every row hashes the key and copies an address. henge's rows also check liveness, and begin\n"
    "and end a read-side critical section for each key or batch.\n\n"
    "  route, endpoint, locate, locate_all  the henge_view functions of these names\n"
    "  _keys, _many  their batch forms, for keys and for hashes\n"
    "  inline_locate the section and the lookup of henge/inline.h\n"
    "  4 to 32 bytes keys of random sizes; all others have 16 bytes\n"
    "  member        henge_members_by_slot\n"
    "  nearby        locate with HENGE_LOCATE_NEARBY\n"
    "  equal work    like locate: a critical section, the first live owner of three, an endpoint\n"
    "  3 of Maglev   like locate_all: the flags and endpoints of three owners, from a second table\n"
    "  native        compiled for the processor, and without the library's hardening\n"
    "  tuned         native, with henge's vector hash in batches, and otherwise inlined\n"
    "  partitions    an installed table of partitions instead of tokens\n"
    "  one joins     while one more member is JOINING\n"
    "  library N     a follower in the Nth --library, which needs no critical section\n"
    "  Maglev, jump  a single owner, with henge's key hash and a flat array of addresses\n"
    "  ketama        libmemcached's, with MD5; at most 100 members, which is its limit\n"
    "  warm          independent calls, which the processor overlaps\n"
    "  dependent     each call waits for the result of the previous one\n"
    "  cold          between calls, 16 random cache lines of 32 MiB are read for each key\n"
    "  replica load  the replicas of the busiest member, relative to the mean\n"
    "  moved         the copies that move, relative to those that the new member receives\n";

static struct route_case cases[CASES_MAX];
static size_t cases_count;
static struct route_key keys[SAMPLE_KEYS];
static struct henge_address addresses[ROUTE_BATCH_MAX];
static volatile uint8_t working_set[1 << WORKING_SET_BITS];

static size_t keys_per_call(const struct route_tables *tables, const struct route_method *method) {
    return (method->flags & METHOD_BATCHED) != 0 ? tables->batch : 1;
}

/* Each sample gets new keys, or else the processor would learn their branches. They lie one after
 * another and are cached, as in a request that has just been parsed. */
static void draw_keys(const struct route_method *method) {
    static uint64_t words[(size_t)SAMPLE_KEYS * VARIED_BYTES_MAX / sizeof(uint64_t)];
    static uint64_t seed;
    struct random random = random_of_seed(++seed);
    if ((method->flags & METHOD_DESCRIBED) == 0) {
        for (size_t i = 0; i < SAMPLE_KEYS; i++) {
            keys[i] = (struct route_key){.words = {random_u64(&random), random_u64(&random)}};
        }
        return;
    }
    const size_t sizes = VARIED_BYTES_MAX - VARIED_BYTES_MIN + 1;
    size_t used = 0;
    for (size_t i = 0; i < SAMPLE_KEYS; i++) {
        const size_t size = (method->flags & METHOD_VARIED) != 0
                                ? VARIED_BYTES_MIN + random_below(&random, sizes)
                                : sizeof(keys[i].words);
        keys[i].described = (struct henge_key){(const char *)words + used, size};
        used += size;
    }
    for (size_t i = 0; i * sizeof(*words) < used; i++) {
        words[i] = random_u64(&random);
    }
}

static double sample_warm(const struct route_tables *tables, const struct route_method *method,
                          const struct route_key *sample) {
    const size_t step = keys_per_call(tables, method);
    const uint64_t start_ns = clock_monotonic_ns();
    size_t done = 0;
    for (; done + step <= SAMPLE_KEYS; done += step) {
        method->resolve(tables, &sample[done], addresses);
    }
    return (double)(clock_monotonic_ns() - start_ns) / (double)done;
}

/* The processor has to wait for the last address to learn that its `zero` is 0. */
static double sample_dependent(const struct route_tables *tables, const struct route_method *method,
                               const struct route_key *sample) {
    const size_t step = keys_per_call(tables, method);
    const uint64_t start_ns = clock_monotonic_ns();
    size_t done = 0;
    for (; done + step <= SAMPLE_KEYS; done += step) {
        method->resolve(tables, &sample[done + addresses[step - 1].zero], addresses);
    }
    return (double)(clock_monotonic_ns() - start_ns) / (double)done;
}

/* Stands for the application's own work, which evicts the tables from the nearer caches. */
static void read_working_set(size_t lines) {
    static uint64_t state = 1;
    for (size_t i = 0; i < lines; i++) {
        state = state * UINT64_C(6364136223846793005) + 1;
        (void)working_set[state >> (64 - WORKING_SET_BITS)];
    }
}

/* Times each call, and subtracts the cost of reading the clock. The copy keeps the keys cached. */
static double sample_cold(const struct route_tables *tables, const struct route_method *method,
                          const struct route_key *sample) {
    const size_t step = keys_per_call(tables, method);
    struct route_key parsed[ROUTE_BATCH_MAX];
    double total_ns = 0;
    size_t done = 0;
    for (; done + step <= SAMPLE_KEYS; done += step) {
        read_working_set(step * WORK_LINES);
        memcpy(parsed, &sample[done], step * sizeof(*parsed));
        const uint64_t start_ns = fenced_now_ns();
        method->resolve(tables, parsed, addresses);
        const uint64_t end_ns = fenced_now_ns();
        const uint64_t clock_ns = fenced_now_ns() - end_ns;
        total_ns += (double)(end_ns - start_ns) - (double)clock_ns;
    }
    return total_ns / (double)done;
}

static const struct {
    const char *name;
    double (*sample)(const struct route_tables *tables, const struct route_method *method,
                     const struct route_key *sample);
} modes[MODES_COUNT] = {[WARM] = {"warm", sample_warm},
                        [DEPENDENT] = {"dependent", sample_dependent},
                        [COLD] = {"cold", sample_cold}};

/* All passes but the last only replace what the previous method has left in the caches. */
static double time_round(const struct route_case *timed, size_t mode) {
    double samples[SAMPLES];
    for (int pass = 0; pass < (mode == COLD ? COLD_PASSES : WARM_PASSES); pass++) {
        for (size_t i = 0; i < SAMPLES; i++) {
            draw_keys(timed->method);
            samples[i] = modes[mode].sample(&timed->tables, timed->method, keys);
        }
    }
    struct report_row row = {0};
    report_set_samples(&row, samples, SAMPLES);
    return row.value;
}

/* Compares each case with its reference among the methods of the same library and ring, or else
 * among those of the main ring. */
static void add_references(struct report_row *rows) {
    for (size_t i = 0; i < cases_count; i++) {
        const char *reference = cases[i].method->reference;
        for (size_t k = 0; reference != NULL && k < cases_count; k++) {
            const bool is_other =
                (cases[i].method->flags & METHOD_OTHER_RINGS) != 0 && cases[k].prefix[0] == '\0';
            if ((is_other || strcmp(cases[k].prefix, cases[i].prefix) == 0) &&
                strcmp(cases[k].method->name, reference) == 0) {
                rows[i].reference = rows[k].name;
                rows[i].reference_value = rows[k].value;
                rows[i].ratio = REPORT_TIMES_AS_LONG;
            }
        }
    }
}

static void measure(const struct options *options,
                    const struct report_row placement[ROUTE_PLACEMENT_ROWS]) {
    static double results[CASES_MAX][ROUNDS_MAX];
    static char names[MODES_COUNT * CASES_MAX][96];
    static struct report_row rows[MODES_COUNT * CASES_MAX + ROUTE_PLACEMENT_ROWS];
    size_t count = 0;
    for (size_t mode = 0; mode < MODES_COUNT; mode++) {
        for (size_t round = 0; round < options->rounds; round++) {
            for (size_t i = 0; i < cases_count; i++) {
                results[i][round] = time_round(&cases[i], mode);
            }
        }
        for (size_t i = 0; i < cases_count; i++, count++) {
            const size_t members = cases[i].tables.peers.members;
            const bool is_capped =
                (cases[i].method->flags & METHOD_NEEDS_KETAMA) != 0 && members > KETAMA_MEMBERS_MAX;
            snprintf(names[count], sizeof(names[count]), "%s%s, %s", cases[i].prefix,
                     cases[i].method->name, modes[mode].name);
            rows[count] = (struct report_row){
                .name = names[count], .n = is_capped ? KETAMA_MEMBERS_MAX : members, .unit = "ns"};
            report_set_samples(&rows[count], results[i], options->rounds);
        }
        add_references(&rows[count - cases_count]);
    }
    memcpy(&rows[count], placement, ROUTE_PLACEMENT_ROWS * sizeof(*rows));
    report_print("route", "members", rows, count + ROUTE_PLACEMENT_ROWS, options->json);
    if (!options->json && report_shows_all()) {
        fputs(legend, stdout);
    }
}

/* By the general functions, which share the least code with the others. */
static struct henge_address expected_address(const struct route_tables *tables, uint64_t hash) {
    const struct henge_view *view;
    struct henge_route route;
    struct henge_member owner;
    henge_reader_begin(tables->reader, &view);
    const bool is_found =
        henge_view_route(view, hash, ROUTE_REPLICAS, &route) == HENGE_OK &&
        henge_members_by_slot(view, route_first_slot_up(&route), &owner) == HENGE_OK;
    henge_reader_end(tables->reader);
    return is_found ? owner.address : (struct henge_address){0};
}

static bool sample_agrees(const struct route_tables *tables, const struct route_method *method) {
    const size_t step = keys_per_call(tables, method);
    draw_keys(method);
    for (size_t i = 0; i < SAMPLE_KEYS - SAMPLE_KEYS % step; i++) {
        const uint64_t hash = (method->flags & METHOD_DESCRIBED) != 0
                                  ? henge_ring_hash(keys[i].described.bytes, keys[i].described.size)
                                  : route_hash(&keys[i]);
        const struct henge_address expected = expected_address(tables, hash);
        if (i % step == 0) {
            method->resolve(tables, &keys[i], addresses);
        }
        if (memcmp(&addresses[i % step], &expected, sizeof(expected)) != 0) {
            fprintf(stderr, "henge bench route: %s returns a wrong address\n", method->name);
            return false;
        }
    }
    return true;
}

/* Adds the methods that can run and have the `required` flags. Returns false if one gives a wrong
 * result. */
static bool add_cases(const struct route_method *methods, const struct route_tables *tables,
                      unsigned required, const char *prefix) {
    const unsigned lacking = tables->ketama != NULL ? 0 : METHOD_NEEDS_KETAMA;
    for (const struct route_method *method = methods; method->name != NULL; method++) {
        if ((method->flags & (lacking | required)) != required) {
            continue;
        }
        for (size_t i = 0; (method->flags & METHOD_FIRST_UP) != 0 && i < SAMPLES; i++) {
            if (!sample_agrees(tables, method)) {
                return false;
            }
        }
        cases[cases_count++] = (struct route_case){method, *tables, prefix};
    }
    return true;
}

static bool can_run_native_maglev(void) {
#ifdef __x86_64__
    return __builtin_cpu_supports("avx2") && __builtin_cpu_supports("bmi2");
#else
    return true;
#endif
}

static bool add_linked_cases(const struct route_tables *tables, unsigned required,
                             const char *prefix) {
    return add_cases(route_node_methods, tables, required, prefix) &&
           (!can_run_native_maglev() ||
            (add_cases(route_native_maglev_methods, tables, required, prefix) &&
             add_cases(route_inline_methods, tables, required, prefix) &&
             add_cases(route_tuned_maglev_methods, tables, required, prefix))) &&
           add_cases(route_maglev_methods, tables, required, prefix) &&
           add_cases(route_bare_methods, tables, required, prefix);
}

static bool add_library_cases(struct route_tables tables, const struct options *options,
                              struct route_library *libraries) {
    static const char *const prefixes[LIBRARIES_MAX] = {"library 1: ", "library 2: "};
    bool is_ready = true;
    for (size_t i = 0; is_ready && i < options->libraries_count; i++) {
        tables.library = &libraries[i];
        is_ready = route_library_open(&libraries[i], options->libraries[i], tables.reader) &&
                   add_cases(route_library_methods, &tables, 0, prefixes[i]);
    }
    return is_ready;
}

/* With fewer than three members, the missing owners are member 0. */
static bool fill_maglev_replicas(struct route_tables *tables) {
    tables->maglev_replicas = calloc(tables->peers.maglev_size, sizeof(*tables->maglev_replicas));
    for (size_t entry = 0; tables->maglev_replicas != NULL && entry < tables->peers.maglev_size;
         entry++) {
        uint32_t owners[ROUTE_REPLICAS];
        for (size_t i = maglev_owners(&tables->peers, entry, owners); i-- > 0;) {
            tables->maglev_replicas[entry][i] = (uint16_t)owners[i];
        }
    }
    return tables->maglev_replicas != NULL;
}

static bool prepare(struct route_tables *tables, size_t members, size_t down) {
    tables->ketama = ketama_create(members < KETAMA_MEMBERS_MAX ? members : KETAMA_MEMBERS_MAX);
    tables->addresses = calloc(members, sizeof(*tables->addresses));
    tables->endpoints =
        aligned_alloc(sizeof(*tables->endpoints), members * sizeof(*tables->endpoints));
    tables->is_up = calloc(members, sizeof(*tables->is_up));
    if (tables->addresses == NULL || tables->endpoints == NULL || tables->is_up == NULL) {
        return false;
    }
    for (size_t i = 0; i < members; i++) {
        tables->addresses[i] = route_member_address(i);
        tables->endpoints[i] = (struct henge_endpoint){i + 1, tables->addresses[i], (uint32_t)i};
        tables->is_up[i] = i >= down;
    }
    const struct henge_view *view;
    henge_reader_begin(tables->reader, &view);
    const bool is_ready = peers_prepare(&tables->peers, henge_view_ring(view, HENGE_RING_CURRENT));
    henge_reader_end(tables->reader);
    return is_ready && fill_maglev_replicas(tables);
}

/* Returns false on failure. Close it in either case. */
static bool cluster_open(struct cluster *cluster, size_t members, size_t down, size_t batch) {
    if (!route_node_open(&cluster->router, members, down) ||
        !route_node_use_nearby(&cluster->router)) {
        return false;
    }
    cluster->tables = (struct route_tables){.reader = cluster->router.reader, .batch = batch};
    return prepare(&cluster->tables, members, down);
}

static void cluster_close(struct cluster *cluster) {
    struct route_tables *tables = &cluster->tables;
    free(tables->maglev_replicas);
    peers_release(&tables->peers);
    ketama_destroy(tables->ketama);
    free(tables->addresses);
    free(tables->endpoints);
    free((void *)tables->is_up);
    route_node_close(&cluster->router);
}

/* They have the same share of members down. */
static bool add_small_rings(struct cluster clusters[SMALL_RINGS], const struct options *options) {
    static const size_t sizes[SMALL_RINGS] = {10, 100};
    static const char *const prefixes[SMALL_RINGS] = {"10 members: ", "100 members: "};
    bool is_ready = true;
    for (size_t i = 0; is_ready && i < SMALL_RINGS; i++) {
        const size_t down = sizes[i] * options->down / options->members;
        is_ready = cluster_open(&clusters[i], sizes[i], down, options->batch) &&
                   add_linked_cases(&clusters[i].tables, METHOD_SMALL_RINGS, prefixes[i]);
    }
    return is_ready;
}

/* They have the same members as the main ring, whose Maglev is their reference. */
static bool add_other_rings(struct route_node routers[OTHER_RINGS], struct route_tables tables,
                            const struct options *options) {
    static const char *const prefixes[OTHER_RINGS] = {"partitions: ", "one joins: "};
    const struct route_cluster clusters[OTHER_RINGS] = {
        {.members = options->members, .down = options->down, .ring = ROUTE_TABLE},
        {.members = options->members, .down = options->down, .joining = 1}};
    bool is_ready = true;
    /* A table needs as many members as replicas. */
    for (size_t i = options->members < ROUTE_REPLICAS; is_ready && i < OTHER_RINGS; i++) {
        is_ready = route_node_open_as(&routers[i], &clusters[i]);
        tables.reader = routers[i].reader;
        is_ready = is_ready && add_linked_cases(&tables, METHOD_OTHER_RINGS, prefixes[i]);
    }
    return is_ready;
}

static const struct report_headline headlines[] = {
    {"locate, warm", "Key to a live owner's address", "Maglev"},
    {"locate, dependent", "  each call waits for the last", "Maglev"},
    {"locate, cold", "  with cold caches", "Maglev"},
    {"locate_keys, warm", "The same in batches, per key", "Maglev"},
    {"tuned maglev in batches, warm", "  Maglev with henge's vector hash", "Maglev"},
    {"locate_keys, cold", "  with cold caches", "Maglev"},
    {"nearby, warm", "The owner in the caller's zone", "any owner"},
    {"locate_all, warm", "All three owners", "Maglev"},
    {"locate_all_keys, warm", "  in batches, per key", "Maglev"},
    {"tuned 3 of maglev in batches, warm", "  Maglev with henge's vector hash", "Maglev"},
    {"ring, peak load", "Busiest member, relative to the mean", NULL},
    {"ring, moved by a join", "Moved by a join, relative to the minimum", NULL},
    {0}};

static const struct label labels[] = {
    {"*, warm", "*, warm caches"},
    {"*, cold", "*, cold caches"},
    {"*, dependent", "*, dependent calls"},
    {"*, peak load", "*, highest replica load"},
    {"*, moved by a join", "*, copies moved by a join"},
    {"10 members: *", "10 members: *"},
    {"100 members: *", "100 members: *"},
    {"partitions: *", "partitions: *"},
    {"one joins: *", "one joins: *"},
    {"*, 4 to 32 bytes", "*, 4 to 32 bytes"},
    {"* in batches", "* in batches"},
    {"live maglev", "Maglev at equal work"},
    {"native live maglev", "native Maglev at equal work"},
    {"tuned maglev", "tuned Maglev"},
    {"tuned 3 of maglev", "3 of tuned Maglev"},
    {"3 of maglev", "3 of Maglev"},
    {"native 3 of maglev", "3 of native Maglev"},
    {"maglev", "Maglev"},
    {"jump", "jump hash"},
    {0},
};

/* Removes each --library PATH from the arguments. Returns false if one is wrong. */
static bool take_libraries(int *argc, char **argv, struct options *options) {
    int kept = 1;
    for (int i = 1; i < *argc; i++) {
        if (strcmp(argv[i], "--library") != 0) {
            argv[kept++] = argv[i];
        } else if (i + 1 < *argc && options->libraries_count < LIBRARIES_MAX) {
            options->libraries[options->libraries_count++] = argv[++i];
        } else {
            fprintf(stderr, "henge bench route: --library takes a path, and may be given twice\n");
            return false;
        }
    }
    *argc = kept;
    return true;
}

int main(int argc, char **argv) {
    struct options options = {.members = 1000, .batch = 32, .rounds = 15};
    const struct report_number numbers[] = {{"members", &options.members, ROUTE_MEMBERS_MAX},
                                            {"down", &options.down, ROUTE_MEMBERS_MAX},
                                            {"batch", &options.batch, ROUTE_BATCH_MAX},
                                            {"rounds", &options.rounds, ROUNDS_MAX},
                                            {0}};
    if (!take_libraries(&argc, argv, &options)) {
        return 2;
    }
    const int code = report_options(argc, argv, "route", help, numbers, &options.json);
    if (code >= 0) {
        return code;
    }
    report_set_headlines(headlines);
    report_set_labels(labels);
    if (options.down > options.members) {
        fprintf(stderr, "henge bench route: --down must not exceed --members\n");
        return 2;
    }
    for (size_t i = 0; i < sizeof(working_set); i += 4096) {
        working_set[i] = 1; /* untouched pages would all map the kernel's zero page */
    }
    struct cluster cluster = {0}, small[SMALL_RINGS] = {0};
    struct route_node others[OTHER_RINGS] = {0};
    struct route_library libraries[LIBRARIES_MAX] = {0};
    struct report_row placement[ROUTE_PLACEMENT_ROWS];
    const bool is_ready = cluster_open(&cluster, options.members, options.down, options.batch) &&
                          add_linked_cases(&cluster.tables, 0, "") &&
                          add_small_rings(small, &options) &&
                          add_other_rings(others, cluster.tables, &options) &&
                          add_library_cases(cluster.tables, &options, libraries) &&
                          route_placement_measure(&cluster.tables.peers, placement);
    if (is_ready) {
        report_pin();
        measure(&options, placement);
    } else {
        fprintf(stderr, "henge bench route: cannot prepare %zu members\n", options.members);
    }
    for (size_t i = 0; i < LIBRARIES_MAX; i++) {
        route_library_close(&libraries[i]);
    }
    for (size_t i = 0; i < SMALL_RINGS; i++) {
        cluster_close(&small[i]);
    }
    for (size_t i = 0; i < OTHER_RINGS; i++) {
        route_node_close(&others[i]);
    }
    cluster_close(&cluster);
    return is_ready ? 0 : 1;
}
