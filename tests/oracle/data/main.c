/* tests/oracle/data/main.c - the data oracle: henge never loses an acknowledged write, and moves
 * every write to its owners once the faults stop. world.h describes the model, and safety.h and
 * liveness.h the checks. optional_modes.h is how the replication layer adds its modes.
 *
 * Exit code 0: every seed passed. 1: a seed failed. 2: wrong usage or no temporary directory. */
#include "tools/sim/fleet/directories.h"
#include "tests/oracle/data/directed.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/only.h"
#include "tests/oracle/data/optional_modes.h"
#include "tests/oracle/data/scenario.h"
#include "tests/oracle/data/tally.h"
#include <getopt.h>
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SEED_LIMIT_S = 120 };

static const char usage[] =
    "usage: data_oracle [OPTION]...\n"
    "  --directed S   run scenario S of handoffs.c or quorum/{counts,departures}.c\n"
    "                 instead of random faults\n"
    "  --policy P     in gossip mode, without --directed: ring.policy, cache (default) or storage\n"
    "  --quorum WHO   like --policy storage, with quorum reads, deletes and lost disks; all, some or\n"
    "                 none of the members declare their quorum to the transfers\n"
    "  --careless     with --quorum: only write to quorums, and break the manual's other rules\n"
    "  --tuned        with --quorum: draw keep_ms, settle_ms and fetches_max instead of the defaults\n"
    "  --only NAME    inject only this fault, such as faults_crash; may be repeated\n"
    "  --seed N       the first seed (1); without --seeds, run only this one, in this process\n"
    "  --seeds COUNT  how many seeds to run, each in a child process (100)\n"
    "  --stop         stop at the first seed that fails\n"
    "  --verbose      trace faults, views, log lines and transfers\n"
    "  --key K        the same, with only the transfers and writes of key K\n"
    "  --debug        the same, with debug log lines\n"
    "  --mutant M     enable a mutant of base/mutant.h, by name or number\n"
    "                 (data_oracle_mutants only)\n";

struct options {
    uint64_t first_seed, seeds;
    bool is_varied; /* see vary_seed in optional_modes.h */
    bool needs_optional_mode;
    bool stops;
    run_function *run;
    struct text mode; /* the options that have chosen it */
    const char *mutant;
};

struct result {
    uint32_t failures;
    uint64_t simulated_ms, acknowledged, fetches, deleted;
};

static bool parse_number(const char *text, uint64_t *number_out) {
    char *end;
    *number_out = strtoull(text, &end, 10);
    return text[0] >= '0' && text[0] <= '9' && *end == '\0';
}

#ifdef HENGE_MUTANTS
#include "base/mutant.h"

int mutant_active;

/* CMake extracts MUTANT_NAMES from the enums. */
static bool enable_mutant(const char *text) {
    static const char *const names[] = {MUTANT_NAMES};
    enum { COUNT = sizeof(names) / sizeof(names[0]) };
    static_assert(COUNT >= (int)MUTANT_COUNT, "one name per line");
    uint64_t number;
    if (!parse_number(text, &number)) {
        for (number = 0; number < COUNT && strcmp(names[number], text) != 0; number++) {
        }
    }
    mutant_active = number < COUNT ? (int)number : MUTANT_NONE;
    return number < COUNT;
}
#else
static bool enable_mutant(const char *text) {
    (void)text;
    return false;
}
#endif

static const struct option common_options[] = {
    {"seed", required_argument, NULL, 's'},   {"seeds", required_argument, NULL, 'n'},
    {"stop", no_argument, NULL, 'x'},         {"verbose", no_argument, NULL, 'v'},
    {"key", required_argument, NULL, 'k'},    {"debug", no_argument, NULL, 'd'},
    {"mutant", required_argument, NULL, 'm'}, {"directed", required_argument, NULL, 'e'},
    {"only", required_argument, NULL, 'o'},   {"policy", required_argument, NULL, 'y'},
    {"quorum", required_argument, NULL, 'q'}, {"careless", no_argument, NULL, 'c'},
    {"tuned", no_argument, NULL, 'K'}};

enum {
    COMMON_OPTIONS = sizeof(common_options) / sizeof(common_options[0]),
    FIRST_MODE_OPTION = 256
};

/* Returns the table for getopt_long. */
static const struct option *all_options(void) {
    static struct option all[COMMON_OPTIONS + MODE_OPTIONS_MAX + 1];
    memcpy(all, common_options, sizeof(common_options));
    for (int i = 0; i < MODE_OPTIONS_MAX && optional_modes.options[i].name != NULL; i++) {
        const struct mode_option *option = &optional_modes.options[i];
        all[COMMON_OPTIONS + i] =
            (struct option){.name = option->name,
                            .has_arg = option->parse != NULL ? required_argument : no_argument,
                            .val = FIRST_MODE_OPTION + i};
    }
    return all;
}

static bool parse_mode_option(const struct mode_option *option, struct options *options) {
    text_append(&options->mode, " --%s", option->name);
    if (option->run != NULL) {
        options->run = option->run;
    } else {
        options->needs_optional_mode = true;
    }
    if (option->enable != NULL) {
        option->enable();
    }
    if (option->parse == NULL) {
        return true;
    }
    text_append(&options->mode, " %s", optarg);
    return option->parse(optarg);
}

/* Returns the mode that runs the scenario, or NULL if there is none of this name. */
static run_function *direct(const char *name) {
    if (scenario_direct(name)) {
        return scenario_run;
    }
    return optional_modes.direct != NULL ? optional_modes.direct(name) : NULL;
}

/* The options of gossip mode. */
static bool parse_gossip_option(int option, struct text *mode) {
    if (option == 'c') {
        text_append(mode, " --careless");
        return world.parameters.is_careless = true;
    }
    if (option == 'K') {
        text_append(mode, " --tuned");
        return world.parameters.is_tuned = true;
    }
    text_append(mode, " --%s %s", option == 'y' ? "policy" : "quorum", optarg);
    return (option == 'y' ? scenario_set_policy : scenario_set_declarers)(optarg);
}

static bool parse_options(int argc, char **argv, struct options *options) {
    bool is_valid = true, has_seed = false;
    const struct option *known = all_options();
    uint64_t key = KEYS_MAX;
    for (int option; is_valid && (option = getopt_long(argc, argv, "", known, NULL)) != -1;) {
        tracing.is_verbose |= option == 'v' || option == 'k' || option == 'd';
        tracing.is_debug |= option == 'd';
        options->stops |= option == 'x';
        if (option >= FIRST_MODE_OPTION) {
            is_valid =
                parse_mode_option(&optional_modes.options[option - FIRST_MODE_OPTION], options);
        } else if (option == 'e') {
            options->run = direct(optarg);
            text_append(&options->mode, " --directed %s", optarg);
            is_valid = options->run != NULL;
        } else if (option == 'y' || option == 'q' || option == 'c' || option == 'K') {
            is_valid = parse_gossip_option(option, &options->mode);
        } else if (option == 'o') {
            text_append(&options->mode, " --only %s", optarg);
            is_valid = only_add(optarg);
        } else if (option == 's') {
            is_valid = has_seed = parse_number(optarg, &options->first_seed);
        } else if (option == 'n') {
            is_valid = parse_number(optarg, &options->seeds) && options->seeds > 0;
        } else if (option == 'k') {
            is_valid = parse_number(optarg, &key) && key < KEYS_MAX;
        } else if (option == 'm') {
            options->mutant = optarg;
            directed_ignores_preconditions = true;
            is_valid =
                (optional_modes.enable_mutant != NULL && optional_modes.enable_mutant(optarg)) ||
                enable_mutant(optarg);
        } else {
            is_valid = option != '?';
        }
    }
    tracing.key = (uint32_t)key;
    if (options->seeds == 0 && !has_seed) {
        options->seeds = 100;
    }
    const bool is_directed = strstr(options->mode.chars, "--directed") != NULL;
    options->is_varied = options->run != scenario_run && !only_is_set() && !is_directed;
    is_valid &=
        !world.parameters.has_storage_policy || (options->run == scenario_run && !is_directed);
    is_valid &= world.parameters.declarers != NO_QUORUM_STORE
                    ? world.parameters.has_storage_policy
                    : !world.parameters.is_careless && !world.parameters.is_tuned;
    return is_valid && optind == argc &&
           (!options->needs_optional_mode || options->run != scenario_run);
}

static void run_seed(const struct options *options, uint64_t seed, struct result *result) {
    world.seed = seed;
    if (options->is_varied && optional_modes.vary_seed != NULL) {
        optional_modes.vary_seed();
    }
    world.network_heals_ms = NEVER;
    options->run();
    *result = (struct result){.failures = failures,
                              .simulated_ms = world.now_ms,
                              .acknowledged = world.acknowledged,
                              .fetches = world.fetches,
                              .deleted = world.deleted};
}

/* A failed assertion or an endless loop in henge fails only its own seed. */
static void run_seed_in_child(const struct options *options, uint64_t seed, struct result *result) {
    int status = 0;
    *result = (struct result){0};
    fflush(stdout);
    const pid_t child = fork();
    if (child == 0) {
        alarm(SEED_LIMIT_S);
        run_seed(options, seed, result);
        exit(0);
    }
    if (child < 0 || waitpid(child, &status, 0) != child || status != 0) {
        printf("seed %" PRIu64 " FAILED (aborted): wait status %#x\n", seed, (unsigned)status);
        result->failures |= 1u << FAILURE_ABORTED;
    }
}

static bool run_seeds(const struct options *options, const char *program, struct result *result) {
    struct result sum = {0};
    uint64_t ran = 0, failed = 0, by_kind[FAILURE_COUNT] = {0};
    do {
        const uint64_t seed = options->first_seed + ran++;
        (options->seeds == 0 ? run_seed : run_seed_in_child)(options, seed, result);
        if (result->failures != 0) {
            failed++;
            printf("    replay: %s%s --seed %" PRIu64 "%s%s --verbose\n", program,
                   options->mode.chars, seed, options->mutant != NULL ? " --mutant " : "",
                   options->mutant != NULL ? options->mutant : "");
        }
        for (uint32_t kind = 0; kind < FAILURE_COUNT; kind++) {
            by_kind[kind] += result->failures >> kind & 1;
        }
        sum.simulated_ms += result->simulated_ms;
        sum.acknowledged += result->acknowledged;
        sum.fetches += result->fetches;
        sum.deleted += result->deleted;
    } while (ran < options->seeds && (failed == 0 || !options->stops));
    printf("%" PRIu64 " of %" PRIu64 " seeds failed; %" PRIu64 " s simulated, %" PRIu64
           " writes acknowledged, %" PRIu64 " fetches, %" PRIu64 " copies of keys deleted\n",
           failed, ran, sum.simulated_ms / 1000, sum.acknowledged, sum.fetches, sum.deleted);
    for (uint32_t kind = 0; kind < FAILURE_COUNT; kind++) {
        if (by_kind[kind] > 0) {
            printf("    %-14s %" PRIu64 "\n", failure_names[kind], by_kind[kind]);
        }
    }
    tally_print();
    return failed == 0;
}

int main(int argc, char **argv) {
    struct options options = {.first_seed = 1, .run = scenario_run};
    char directory[DIRECTORY_ROOT_BYTES];
    if (!parse_options(argc, argv, &options)) {
        fprintf(stderr, "%s%s", usage, optional_modes.usage);
        return 2;
    }
    struct result *result =
        mmap(NULL, sizeof(*result), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (result == MAP_FAILED || !tally_open()) {
        perror("data_oracle: cannot set up shared memory");
        return 2;
    }
#ifdef M_MMAP_THRESHOLD /* Large tables stay almost empty, and calloc does not touch new mappings. */
    mallopt(M_MMAP_THRESHOLD, 32 << 10);
    mallopt(M_TRIM_THRESHOLD, 1 << 30);
#endif
    setvbuf(stdout, NULL, _IOLBF, 0); /* keeps the trace up to a crash */
    directory_create_root(directory);
    world.directory = directory;
    const bool has_passed = run_seeds(&options, argv[0], result);
    directory_destroy(directory);
    return has_passed ? 0 : 1;
}
