/* replication/bench/store/options.c - see options.h. */
#include "replication/bench/store/options.h"
#include "base/min_max.h"
#include "henge/replica.h"
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

const char *const scenario_names[SCENARIOS] = {
    "steady",  "connections", "crash", "power", "zone",   "partition", "disk",
    "restart", "join",        "drain", "grow",  "double", "churn"};

static const char help[] =
    "usage: henge bench store [OPTIONS] [SCENARIO...]\n\n"
    "Runs a replicated store in this process, on a simulated network and in simulated time. The\n"
    "members run the real library, in three zones, with three replicas and storage in memory.\n"
    "Clients check every read, and read all keys back at the end.\n\n"
    "Scenarios run in the order given (default: steady crash power zone join). T is the time to\n"
    "copy one member's data.\n"
    "  steady       No faults: latency, traffic, memory and CPU per member\n"
    "  connections  Clients on every shard of every member: connections per member\n"
    "  crash        A process crashes and restarts\n"
    "  power        A machine loses power and restarts\n"
    "  zone         A zone loses power and restarts\n"
    "  partition    Two zones lose each other for three minutes, but reach the third\n"
    "  disk         A member's storage breaks for good\n"
    "  restart      A rolling restart of five members, while another is down\n"
    "  join         A member joins while another is down\n"
    "  drain        A member is drained while another is down\n"
    "  grow         The cluster grows by a tenth\n"
    "  double       The cluster doubles, first undisturbed and then with a reboot every T/10.\n"
    "               Each of the two starts from a new cluster\n"
    "  churn        A permanent failure and a replacement every T/2, and a reboot every T/10\n\n"
    "Options:\n"
    "  --members N       Members at the start (30)\n"
    "  --shards N        Shards per member (1)\n"
    "  --keys N          Keys per member (48, or 8 per shard if that is more). Each partition\n"
    "                    also has a key with a small value, which takes most of the writes\n"
    "  --partitions N    At most this many partitions, a power of two. Fewer are faster to run\n"
    "                    (as many as the topology chooses)\n"
    "  --value-bytes N   Size of a value (4096)\n"
    "  --rate N          Operations per second in the whole cluster, half of them writes\n"
    "                    (one per member, and at most 100)\n"
    "  --gateways N      Members that accept the clients' operations (6)\n"
    "  --copy-s N        T in seconds, which sets stream_bytes_per_s (120)\n"
    "  --out-after-s N   topology.out_after_s (T/2, and at least 10)\n"
    "  --churn-length N  Duration of churn, in multiples of T (5)\n"
    "  --latency-ms N    One-way latency, and the resolution of time. More is faster to run (5)\n"
    "  --limit-s N       Simulated seconds to wait for each goal (10 T, and at least 300)\n"
    "  --share-from N    From this many members, they share one copy of each member record,\n"
    "                    epoch and ring, as the nodes of one runtime do. That is much faster to\n"
    "                    run, but understates the CPU and memory per member (200)\n"
    "  --seed N          The same seed and options repeat a run, except for CPU and memory (1)\n"
    "  --lose-a-write    Erase an acknowledged write at the end, to see that it is detected\n"
    "  --verbose         Log faults, epochs and the members' warnings to stderr\n"
    "  --all             Show every result, not only the main ones\n"
    "  --json            Print one JSON object\n\n"
    "Exit codes: 0 success; 1 a write was lost, a goal was not reached within --limit-s, or the\n"
    "cluster could not run; 2 invalid usage.\n";

struct number {
    const char *name;
    size_t offset;
    uint32_t min, max;
};

static const struct number numbers[] = {
    {"members", offsetof(struct options, members), 2 * ZONES, 4000},
    {"shards", offsetof(struct options, shards), 1, HENGE_SHARDS_MAX},
    {"keys", offsetof(struct options, keys), 8, 100000},
    {"partitions", offsetof(struct options, partitions_max), 16, 65536},
    {"value-bytes", offsetof(struct options, value_bytes), 16, 1 << 20},
    {"rate", offsetof(struct options, rate), 0, 10000000},
    {"gateways", offsetof(struct options, gateways), 1, 4000},
    {"copy-s", offsetof(struct options, copy_s), 2, 86400},
    {"out-after-s", offsetof(struct options, out_after_s), 1, 86400},
    {"churn-length", offsetof(struct options, churn_length), 1, 1000},
    {"latency-ms", offsetof(struct options, latency_ms), 1, 10},
    {"limit-s", offsetof(struct options, limit_s), 1, 10000000},
    {"share-from", offsetof(struct options, share_from), 0, UINT32_MAX},
    {"seed", offsetof(struct options, seed), 0, UINT32_MAX}};
enum { NUMBERS = sizeof(numbers) / sizeof(numbers[0]), FIRST_NUMBER = 256 };

static bool take_number(const struct number *number, const char *text, struct options *options) {
    char *end = NULL;
    const unsigned long long value = strtoull(text, &end, 10);
    if (*text < '0' || *text > '9' || *end != '\0' || value < number->min || value > number->max) {
        fprintf(stderr, "henge bench store: --%s: '%s' is not a number from %u to %u\n",
                number->name, text, number->min, number->max);
        return false;
    }
    memcpy((char *)options + number->offset, &(uint32_t){(uint32_t)value}, sizeof(uint32_t));
    return true;
}

static bool take_scenario(const char *name, struct options *options) {
    if (options->scenarios_count == SCENARIOS_MAX) {
        fprintf(stderr, "henge bench store: a run has at most %d scenarios\n", SCENARIOS_MAX);
        return false;
    }
    for (enum scenario scenario = 0; scenario < SCENARIOS; scenario++) {
        if (strcmp(name, scenario_names[scenario]) == 0) {
            options->scenarios[options->scenarios_count++] = scenario;
            return true;
        }
    }
    fprintf(stderr, "henge bench store: '%s' is not a scenario; choose from", name);
    for (enum scenario scenario = 0; scenario < SCENARIOS; scenario++) {
        fprintf(stderr, " %s", scenario_names[scenario]);
    }
    fputc('\n', stderr);
    return false;
}

/* Fills in the defaults that depend on other options. */
static void complete(struct options *options) {
    enum { RECORD_OVERHEAD_BYTES = 32, SHARD_BYTES_PER_S_MIN = 1024, RATE_MAX = 100 };
    static const enum scenario standard[] = {SCENARIO_STEADY, SCENARIO_CRASH, SCENARIO_POWER,
                                             SCENARIO_ZONE, SCENARIO_JOIN};
    if (options->scenarios_count == 0) {
        memcpy(options->scenarios, standard, sizeof(standard));
        options->scenarios_count = sizeof(standard) / sizeof(standard[0]);
    }
    options->keys = options->keys != 0 ? options->keys : max_of(48, 8 * options->shards);
    if (options->rate == UINT32_MAX) {
        options->rate = options->members < RATE_MAX ? options->members : RATE_MAX;
    }
    const uint64_t bytes =
        (uint64_t)REPLICAS * options->keys * (options->value_bytes + RECORD_OVERHEAD_BYTES);
    const uint64_t slowest = (uint64_t)options->shards * SHARD_BYTES_PER_S_MIN;
    options->stream_bytes_per_s = bytes / options->copy_s;
    if (options->stream_bytes_per_s < slowest) {
        options->stream_bytes_per_s = slowest;
        options->copy_s = max_of((uint32_t)(bytes / slowest), 1);
        fprintf(stderr,
                "henge bench store: T is %u s, because a shard copies at least 1 KiB/s; raise "
                "--keys or --value-bytes for a longer one\n",
                options->copy_s);
    }
    if (options->out_after_s == 0) {
        options->out_after_s = max_of(options->copy_s / 2, 10); /* longer than a reboot */
    }
    options->limit_s = options->limit_s != 0 ? options->limit_s : max_of(10 * options->copy_s, 300);
}

int options_parse(int argc, char **argv, struct options *options) {
    enum { FLAGS = 5 };
    struct option names[FLAGS + NUMBERS + 1] = {{"help", no_argument, NULL, 'h'},
                                                {"json", no_argument, NULL, 'j'},
                                                {"all", no_argument, NULL, 'a'},
                                                {"verbose", no_argument, NULL, 'v'},
                                                {"lose-a-write", no_argument, NULL, 'l'}};
    for (int i = 0; i < NUMBERS; i++) {
        names[FLAGS + i] =
            (struct option){numbers[i].name, required_argument, NULL, FIRST_NUMBER + i};
    }
    *options = (struct options){.members = 30,
                                .shards = 1,
                                .value_bytes = 4096,
                                .rate = UINT32_MAX,
                                .gateways = 2 * ZONES,
                                .copy_s = 120,
                                .churn_length = 5,
                                .latency_ms = 5,
                                .share_from = 200,
                                .seed = 1};
    int key;
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): there is no other thread */
    while ((key = getopt_long(argc, argv, "h", names, NULL)) != -1) {
        if (key == 'h') {
            fputs(help, stdout);
            return 0;
        }
        options->is_json |= key == 'j';
        options->shows_all |= key == 'a';
        options->is_verbose |= key == 'v';
        options->loses_a_write |= key == 'l';
        if (key == '?' ||
            (key >= FIRST_NUMBER && !take_number(&numbers[key - FIRST_NUMBER], optarg, options))) {
            return 2;
        }
    }
    for (int i = optind; i < argc; i++) {
        if (!take_scenario(argv[i], options)) {
            return 2;
        }
    }
    if ((options->partitions_max & (options->partitions_max - 1)) != 0) {
        fprintf(stderr, "henge bench store: --partitions: %u is not a power of two\n",
                options->partitions_max);
        return 2;
    }
    complete(options);
    return -1;
}
