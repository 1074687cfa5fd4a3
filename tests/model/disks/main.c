/* tests/model/disks/main.c - the runs of the model, and their bounds.
 *
 *     disks_model          the mistakes, the mutants and the small bounds (tier: ci)
 *     disks_model large    the large bounds (tier: long)
 *     disks_model PREFIX   the runs whose names start with it, with their counterexamples
 *
 * In a counterexample, C1 is the first disk of C, and C2 the next. */
#include "tests/model/disks/model.h"
#include <stdio.h>
#include <string.h>

struct run run;

#define PAIR(one, two) (1U << (one) | 1U << (two))
#define TRIPLE(one, two, three) (PAIR(one, two) | 1U << (three))

static const uint8_t three[RANGES] = {TRIPLE(A, B, C)};
/* C and D are a zone of half the members. */
static const uint8_t four[RANGES] = {TRIPLE(A, B, C), TRIPLE(A, B, D)};
static const uint8_t five[RANGES] = {TRIPLE(A, B, C), TRIPLE(A, D, E)};
static const uint8_t two_of_two[RANGES] = {PAIR(A, B)};
static const uint8_t two_of_three[RANGES] = {PAIR(A, B), PAIR(A, C), PAIR(B, C)};

enum {
    COPIES = 1U << BACK_UP,
    ONE_WORD = 1U << GIVE_UP_ONE,
    WRONG_DATA = 1U << START_FOREIGN | 1U << START_BARE | 1U << REWIND,
    ANY_FAULT = COPIES | WRONG_DATA | 1U << EARLY_CLOCK
};

/* Everyday mistakes. The rules of 0.8.0 fail in each, and the specified ones must not. */
static const struct run mistakes[] = {
    {"boot_before_mounts", .ranges = three, .expected = HEALTHY_REFUSED,
     .script = {{START_EMPTY, A}, {START_EMPTY, B}, {START_EMPTY, C}, {START_SHELVED, A}}},
    {"duplicate_name", .ranges = three, .expected = HEALTHY_REFUSED,
     .script = {{START_EMPTY, C}, {START_SHELVED, C}}},
    {"early_clock", .ranges = three, .expected = HEALTHY_REFUSED, .script = {{EARLY_CLOCK, C}}},
    {"two_missing_mounts", .ranges = three, .expected = STALE_READ,
     .script = {{START_EMPTY, A}, {START_EMPTY, B}}},
    {"two_stores", .ranges = three, .expected = STORES_MIXED,
     .script = {{START_FOREIGN, B}, {START_FOREIGN, C}, {START_SHELVED, B}}},
    {"database_in_new_directory", .ranges = three, .expected = KEY_REVIVED,
     .script = {{START_BARE, C}}},
    {"database_over_live_one", .ranges = three, .expected = STALE_READ, .script = {{REWIND, C}}},
    {"hung_minority", .ranges = five, .expected = STALE_IN_MINORITY,
     .script = {{CUT_OFF, B}, {CUT_OFF, C}, {START_EMPTY, B}, {START_EMPTY, C}, {GIVE_UP, A}}},
    {"partly_filled_successor", .ranges = five, .expected = STALE_READ,
     .script = {{START_EMPTY, A}, {START_SHELVED, A}}}};

#define FAILS(which, violation, ...)                                                               \
    { #which, .variant = (which), .expected = (violation), .ranges = __VA_ARGS__ }

/* A budget is {identities, faults, words}. */
static const struct run runs[] = {
    FAILS(REWIND_IGNORED, STALE_READ, three, {0, 1, 0}, WRONG_DATA),
    FAILS(WAITS_FOR_POLL, STALE_IN_MINORITY, five, {0, 2, 1},
          .script = {{CUT_OFF, B}, {CUT_OFF, C}, {START_EMPTY, B}, {START_EMPTY, C}, {GIVE_UP, A}}),
    FAILS(EMPTY_VOUCHES, STALE_READ, three, {1, 0, 0}),
    FAILS(EMPTY_NOT_COUNTED, UNRECOVERABLE, four, {0, 0, 0}),
    FAILS(AGREEMENT_ONE_SIDED, STALE_READ, three, {2, 0, 0}),
    FAILS(COUNTER_IGNORED, STALE_READ, three, {0, 1, 0}, COPIES),
    FAILS(COUNTS_BEFORE_ADMISSION, STALE_READ, three, {0, 1, 0}, COPIES),
    FAILS(EMPTY_IS_RECORDED, UNRECOVERABLE, three, {1, 0, 0}),
    FAILS(EMPTY_IS_SOURCE, STALE_READ, three, {1, 0, 0}),
    FAILS(ONE_SOURCE_SUFFICES, STALE_READ, three, {1, 0, 0}),
    FAILS(PART_COUNTS, STALE_READ, four, {1, 0, 0}),
    FAILS(RECORDED_FIRST, UNRECOVERABLE, three, {1, 0, 0}),
    FAILS(MAJORITY_RECORDS, STALE_READ, three, {1, 0, 0}),
    FAILS(REFILL_RESUMED, STALE_READ, three, {1, 0, 0}),
    FAILS(RETIRED_KEYS_KEPT, KEY_REVIVED, three, {2, 0, 0}),
    FAILS(FETCHED_KEYS_KEPT, KEY_REVIVED, three, {1, 0, 0}),
    FAILS(ONE_OWNER_SETTLES, KEY_REVIVED, three, {1, 0, 0}),
    FAILS(ONE_OWNER_RETIRES, DATA_DELETED, three, {2, 0, 0}),
    FAILS(WORD_COVERS_OTHERS, STALE_READ, three, {2, 1, 0}, ONE_WORD),
    FAILS(GIVEN_UP_IS_RETIRED, DATA_DELETED, three, {1, 0, 1}),
    FAILS(SURVIVOR_KEEPS_IDENTITY, STALE_READ, three, {0, 1, 1}, COPIES),
    FAILS(BARE_ACCEPTED_IF_UNKNOWN, KEY_REVIVED, three, {1, 1, 0}, WRONG_DATA),
    FAILS(ORDERED_BY_CLOCK, HEALTHY_REFUSED, three, {1, 1, 0}, 1U << EARLY_CLOCK),
    FAILS(STORES_MERGE, STORES_MIXED, three, {1, 2, 0}, 1U << START_FOREIGN),

    FAILS(ONE_WITNESS_SUFFICES, STALE_READ, three, {0, 1, 0}, COPIES),
    FAILS(ONLY_COPIES_LIMITED, STALE_READ, three, {1, 1, 0}, COPIES),
    FAILS(ONLY_COPIES_LIMITED, STALE_READ, three, {0, 0, 1}),
    FAILS(CONTESTED_COUNTS, UNRECOVERABLE, three, {1, 0, 0}),

    /* With two members, a restarted disk and an empty one must either wait or risk a stale read. */
    FAILS(AS_SPECIFIED, UNRECOVERABLE, two_of_two, {0, 0, 0}),
    FAILS(EMPTY_VOUCHES, STALE_READ, two_of_two, {2, 0, 0}),

    {"small_any_name", .variant = NAME_UNCHECKED, .ranges = three, .budget = {1, 0, 0}},
    {"small_two_replicas", .ranges = two_of_three, .budget = {1, 0, 0}},
    {"small_refills", .ranges = three, .budget = {2, 0, 0}},
    {"small_faults", .ranges = three, .budget = {1, 1, 0}, .faults = ANY_FAULT},
    {"small_word", .ranges = three, .budget = {0, 0, 1}},
    {"small_word_for_one", .ranges = three, .budget = {2, 1, 0}, .faults = ONE_WORD},
    {"small_word_repeated", .ranges = three, .budget = {1, 0, 2},
     .script = {{START_EMPTY, A},
                {START_EMPTY, B},
                {GIVE_UP, C},
                {RESTART, A},
                {RESTART, B},
                {RESTART, C},
                {GIVE_UP, C},
                {START_SHELVED, A}}},
    {"small_zone", .ranges = four, .budget = {1, 0, 0}},
    {"small_zone_returns_empty", .ranges = four, .budget = {2, 0, 0},
     .script = {{START_EMPTY, C},
                {START_EMPTY, D},
                {RESTART, A},
                {RESTART, B},
                {START_SHELVED, C},
                {START_SHELVED, D}}},

    {"large_faults", .ranges = three, .budget = {0, 2, 0}, .faults = ANY_FAULT},
    {"large_wrong_data", .ranges = three, .budget = {1, 2, 0}, .faults = WRONG_DATA},
    {"large_refill_and_word", .ranges = three, .budget = {1, 0, 1}},
    {"large_fault_and_word", .ranges = three, .budget = {0, 1, 1}, .faults = ANY_FAULT},
    {"large_two_replicas", .ranges = two_of_three, .budget = {2, 0, 0}},
    {"large_pairs_and_word", .ranges = two_of_three, .budget = {0, 1, 1}, .faults = ANY_FAULT},
    {"large_zone_and_word", .ranges = four, .budget = {0, 0, 1}},
    {"large_five", .ranges = five, .budget = {1, 0, 0}}};

static const char *const violation_texts[] = {[NO_VIOLATION] = "no violation",
                                              [STALE_READ] = "a stale read",
                                              [STALE_IN_MINORITY] = "a stale read in a minority",
                                              [KEY_REVIVED] = "a deleted key returns",
                                              [STORES_MIXED] = "a value of another store",
                                              [HEALTHY_REFUSED] = "a healthy disk is refused",
                                              [DATA_DELETED] = "a needed disk is emptied",
                                              [UNRECOVERABLE] = "no recovery"};

static int checked, failed;

static void check(struct run chosen, const struct rules *rules, const char *prefix) {
    const bool is_large = strncmp(chosen.name, "large", strlen("large")) == 0;
    if (prefix != nullptr ? strncmp(chosen.name, prefix, strlen(prefix)) != 0 : is_large) {
        return;
    }
    size_t states;
    run = chosen;
    run.rules = rules;
    const enum violation found = search(prefix != nullptr || run.expected == NO_VIOLATION, &states);
    printf("%s%s%s: %s, %zu states\n", found == run.expected ? "" : "FAILED: ", run.name,
           rules == &released_rules ? " in 0.8.0" : "", violation_texts[found], states);
    (void)fflush(stdout);
    checked++;
    failed += found != run.expected;
}

int main(int argc, char **argv) {
    const char *prefix = argc > 1 ? argv[1] : nullptr;
    for (size_t i = 0; i < sizeof(mistakes) / sizeof(mistakes[0]); i++) {
        struct run mistake = mistakes[i];
        mistake.budget = (struct budget){.identities = 3, .faults = 2, .words = 1};
        check(mistake, &released_rules, prefix);
        mistake.expected = NO_VIOLATION;
        check(mistake, &specified_rules, prefix);
    }
    for (size_t i = 0; i < sizeof(runs) / sizeof(runs[0]); i++) {
        check(runs[i], &specified_rules, prefix);
    }
    if (checked == 0) {
        (void)fprintf(stderr, "no run's name starts with %s: see " __FILE__ "\n", prefix);
    }
    return checked > 0 && failed == 0 ? 0 : 1;
}
