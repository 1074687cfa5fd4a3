/* main.c - checks the design, and finds a counterexample for each weakened rule. See README.md.
 *
 *     recovery_model [-n RUNS] [-f FIRST_SEED] [-o OWNERS] [-v VARIANT] [-r] [-e] [-t]
 *
 * Exit codes: 0 every variant behaved as expected, 1 some did not, 2 invalid arguments.
 *
 * -f sets the first seed, -r skips the scripts, and -e turns off the invariants of lists and
 * floors. The scripts are written for three owners, so only then does every weakened rule have a
 * counterexample.
 *
 * --- Terms ---
 *
 * - Committed: A quorum, including the primary, has acknowledged the version in a round that was
 *   not abandoned, or a check has succeeded for it.
 * - Orphan: A stored version that is not committed.
 * - Fork: An orphan that is newer than some version, but was computed from an earlier value. It
 *   would undo that version.
 * - Settled: Committed, and every owner in both rings durably has it or something newer.
 * - Own version: One whose epoch lies between the key's token and the primary's epoch, so that this
 *   primary wrote it.
 * - Reveal: To send a record, or a statement about its version, that another node will rely on.
 *
 * Each shard keeps the following. Only the floor and the serial are stored.
 *
 * - List: A bounded set of entries. An entry has a key, and the `oldest` and `newest` of its
 *   versions that may be unsettled.
 * - `uncommitted`: In an entry: the first version that this shard has sent since it last committed
 *   the key, if any.
 * - Floor: A version. Every stored record below it is settled.
 * - Gap: The versions from the floor up to a restart or an eviction, which the list may lack.
 * - Doubt: The newest evicted version that may be an uncommitted write of this shard.
 * - Complete: The list has every committed, unsettled write that the shard stores.
 * - Listed epoch: For each link to another shard: the epoch in which that shard last sent a
 *   complete list.
 * - Serial: A number that increases with every periodic save of the floor.
 *
 * Tier: long. */
#include "replication/tests/model/recovery/model.h"
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { SHRINKING_PASSES = 4 };

struct world world;
struct coverage coverage;
struct settings settings;

#define VARIANT_ROW(name, events) {#name, events},
static const struct {
    const char *name;
    const char *events;
} variants[] = {VARIANTS(VARIANT_ROW)};

struct options {
    uint64_t runs, first_seed;
    const char *variant; /* NULL: all */
    bool skips_scripts, prints_trace;
};

/* The design's runs are of three kinds: with any events, with those of a weakened rule, and with
 * any events around that rule's script. */
static void run_seed(uint64_t seed, const bool is_skipped[STEPS]) {
    const uint64_t bits = mix(seed ^ UINT64_C(0x5eed));
    const enum variant other = (enum variant)(bits / 4 % VARIANTS_COUNT);
    if (!WEAKENED(DESIGN)) {
        run_random(seed, variants[settings.variant].events, DESIGN, is_skipped);
    } else if (bits % 4 == 0) {
        run_random(seed, variants[other].events, DESIGN, is_skipped);
    } else {
        run_random(seed, "", other, is_skipped);
    }
}

/* Skips every step that the violation does not need, and prints the rest. */
static void print_counterexample(uint64_t seed) {
    const char *violation = world.violation;
    bool is_skipped[STEPS] = {false};
    for (int i = SHRINKING_PASSES * STEPS - 1; i >= 0; i--) {
        if (!is_skipped[i % STEPS]) {
            is_skipped[i % STEPS] = true;
            run_seed(seed, is_skipped);
            is_skipped[i % STEPS] = world.violation == violation;
        }
    }
    settings.is_tracing = true;
    run_seed(seed, is_skipped);
    settings.is_tracing = false;
}

/* The design runs every script. Returns whether one has caused a violation. */
static bool search_scripts(const struct options *options) {
    for (int i = 0; i < VARIANTS_COUNT && !options->skips_scripts; i++) {
        const enum variant script = (enum variant)i;
        if (!has_script(script) || !(WEAKENED(DESIGN) || WEAKENED(script))) {
            continue;
        }
        run_script(script);
        if (world.violation != NULL) {
            printf("%-26s script %s: %s\n", variants[settings.variant].name, variants[script].name,
                   world.violation);
            settings.is_tracing = options->prints_trace;
            run_script(script);
            settings.is_tracing = false;
            return true;
        }
    }
    return false;
}

static bool search_seeds(const struct options *options) {
    static const bool is_skipped[STEPS];
    const char *name = variants[settings.variant].name;
    for (uint64_t seed = options->first_seed; seed < options->first_seed + options->runs; seed++) {
        run_seed(seed, is_skipped);
        if (world.violation != NULL) {
            printf("%-26s seed %" PRIu64 ": %s\n", name, seed, world.violation);
            if (options->prints_trace) {
                print_counterexample(seed);
            }
            return true;
        }
    }
    printf("%-26s no violation in %" PRIu64 " runs, owners: %d\n", name, options->runs,
           settings.owners);
    return false;
}

static void print_coverage(void) {
    printf("    trusted reads: %" PRIu64 " of older tokens, %" PRIu64 " of absent keys, %" PRIu64
           " in pages, %" PRIu64 " leased\n    %" PRIu64 " checks, %" PRIu64
           " collections, %" PRIu64 " catch-ups, %" PRIu64 " restored copies, %" PRIu64
           " rollbacks,\n    %" PRIu64 " of them past a collection, %" PRIu64
           " checks of progress\n",
           coverage.old_reads, coverage.absent_reads, coverage.page_reads, coverage.leased_reads,
           coverage.checks, coverage.collections, coverage.catch_ups, coverage.restores,
           coverage.rollbacks, coverage.lost_collections, coverage.progress_checks);
}

static bool parse_options(int argc, char **argv, struct options *options) {
    for (int option; (option = getopt(argc, argv, "n:f:o:v:ret")) != -1;) {
        switch (option) {
        case 'n':
            options->runs = strtoull(optarg, NULL, 10);
            break;
        case 'f':
            options->first_seed = strtoull(optarg, NULL, 10);
            break;
        case 'o':
            settings.owners = (int)strtol(optarg, NULL, 10);
            break;
        case 'v':
            options->variant = optarg;
            break;
        case 'r':
            options->skips_scripts = true;
            break;
        case 'e':
            settings.ignores_invariants = true;
            break;
        case 't':
            options->prints_trace = true;
            break;
        default:
            return false;
        }
    }
    return optind == argc && options->runs > 0 && settings.owners >= 1 &&
           settings.owners < MEMBERS_MAX;
}

int main(int argc, char **argv) {
    struct options options = {.runs = 10000, .first_seed = 1};
    int checked = 0, unexpected = 0;
    settings.owners = 3;
    const bool is_valid = parse_options(argc, argv, &options);
    for (int i = 0; is_valid && i < VARIANTS_COUNT; i++) {
        if (options.variant != NULL && strcmp(options.variant, variants[i].name) != 0) {
            continue;
        }
        settings.variant = (enum variant)i;
        const bool has_violation = search_scripts(&options) || search_seeds(&options);
        if (WEAKENED(DESIGN)) {
            print_coverage();
        }
        unexpected += has_violation == WEAKENED(DESIGN);
        checked++;
        fflush(stdout);
    }
    if (checked == 0) {
        fprintf(stderr, "usage: recovery_model [-n RUNS] [-f FIRST_SEED] [-o OWNERS, 1 to 5] "
                        "[-v VARIANT, from variants.h] [-r] [-e] [-t]\n");
        return 2;
    }
    return unexpected != 0;
}
