/* bench/ring/ring_change.c - what does it cost to bring a ring up to date?
 *
 * Reading the results. The rings have `members` members with 100 virtual nodes each, in three
 * zones, and list lines for replica sets of three. Each result is the median over the rounds in
 * microseconds, with its quartiles. What matters is the ratio to the reference, which is measured
 * in the same rounds.
 *
 *   join, leave      one member more or fewer, with its 100 points
 *   weight           one member's weight doubles, and is then restored
 *   in place         in a table without readers, which is what a publication does
 *   into a copy      from a table that is being read, which is needed while no other is free
 *   two changes      a leave and a join together, because a table that was retired one publication
 *                    ago has missed two changes
 *   full build       of all members, from their names; the reference for the changes
 *   sort             a radix sort of as many points; the reference for the build
 *   bytes per point  of the whole table, including its spare capacity
 *
 * Members have precomputed hashes, as in a node. Compared with a build, "40x" means that many times
 * faster. Compared with a sort, "3.6x" means that many times as long. The goals apply to 1000
 * members, which is 100,000 points.
 *
 * Exit codes: 0 printed, 1 a change failed or there is no memory, 2 usage. */
#include "bench/common/report.h"
#include "base/clock.h"
#include "base/random.h"
#include "ring/ring_internal.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { VNODES = 100, ZONES = 3, TEXT_BYTES = 32, ROUNDS_MAX = 1000, GOAL_MEMBERS = 1000 };

enum what {
    JOIN,
    LEAVE,
    WEIGHT,
    TWO_CHANGES,
    JOIN_COPY,
    LEAVE_COPY,
    BUILD,
    SORT,
    WHAT_COUNT,
    BYTES = WHAT_COUNT, /* not timed */
    ROWS_PER_SIZE
};

static const char *const names[] = {
    "join, in place",    "leave, in place",    "weight, in place", "two changes, in place",
    "join, into a copy", "leave, into a copy", "full build",       "sort",
    "bytes per point"};

static const size_t sizes[] = {10, 100, 1000, 10000};

enum { SIZES_COUNT = sizeof(sizes) / sizeof(sizes[0]), ROWS_COUNT = SIZES_COUNT * ROWS_PER_SIZE };

/* Members, and one more that joins and leaves; their slots are their indices. */
struct subject {
    struct memory memory;
    struct ring_parameters parameters;
    size_t count;
    struct ring_member *members; /* count + 1 */
    char (*texts)[2][TEXT_BYTES];
    struct henge_ring *ring; /* of the first `count` */
    uint64_t *points;        /* unsorted */
    uint64_t *sorted;
    uint64_t *scratch;
    struct random random;
    double (*samples)[ROUNDS_MAX];
    size_t round;
};

static void fail(const char *what) {
    fprintf(stderr, "henge bench ring_change: %s\n", what);
    exit(1); /* NOLINT(concurrency-mt-unsafe): there is one thread */
}

static void keep_sample(struct subject *subject, enum what what, uint64_t start_ns) {
    subject->samples[what][subject->round] = (double)(clock_monotonic_ns() - start_ns) / 1000;
}

static void apply(struct subject *subject, enum what what, size_t count) {
    const uint64_t start = clock_monotonic_ns();
    if (ring_apply(&subject->memory, subject->ring, &subject->parameters, subject->members,
                   count) != HENGE_OK) {
        fail("the ring has no capacity for a change");
    }
    keep_sample(subject, what, start);
}

static void copy(struct subject *subject, enum what what, size_t count) {
    struct henge_ring *made = NULL;
    const uint64_t start = clock_monotonic_ns();
    if (ring_copy_changed(&subject->memory, subject->ring, &subject->parameters, subject->members,
                          count, &made) != HENGE_OK) {
        fail("out of memory while copying a ring");
    }
    keep_sample(subject, what, start);
    ring_destroy(&subject->memory, made);
}

static void build(struct subject *subject) {
    struct henge_ring *made = NULL;
    const uint64_t start = clock_monotonic_ns();
    if (ring_build(&subject->memory, &subject->parameters, subject->members, subject->count,
                   &made) != HENGE_OK) {
        fail("out of memory while building a ring");
    }
    keep_sample(subject, BUILD, start);
    ring_destroy(&subject->memory, made);
}

static void sort(struct subject *subject) {
    memcpy(subject->sorted, subject->points, subject->count * VNODES * sizeof(uint64_t));
    const uint64_t start = clock_monotonic_ns();
    points_sort(subject->sorted, subject->scratch, subject->count * VNODES);
    keep_sample(subject, SORT, start);
}

static void set_weight(struct ring_member *member, uint16_t weight) {
    member->weight = weight;
    member->hash = 0;
    member->hash = ring_member_hash(member);
}

static void set_name(struct subject *subject, size_t index, uint64_t number) {
    snprintf(subject->texts[index][0], TEXT_BYTES, "node-%016llx", (unsigned long long)number);
    set_weight(&subject->members[index], 1);
}

/* The last of them leaves, and another joins. */
static void swap_last(struct subject *subject) {
    const size_t last = subject->count - 1;
    const struct ring_member left = subject->members[last];
    subject->members[last] = subject->members[subject->count];
    subject->members[last].slot = (uint16_t)subject->count;
    apply(subject, TWO_CHANGES, subject->count);
    subject->members[subject->count] = subject->members[last];
    subject->members[last] = left;
    apply(subject, TWO_CHANGES, subject->count); /* back: the same again */
}

static void one_round(struct subject *subject) {
    set_name(subject, subject->count, random_u64(&subject->random));
    build(subject);
    sort(subject);
    copy(subject, JOIN_COPY, subject->count + 1);
    copy(subject, LEAVE_COPY, subject->count - 1);
    apply(subject, JOIN, subject->count + 1);
    apply(subject, LEAVE, subject->count);
    swap_last(subject);
    struct ring_member *heavier = &subject->members[random_below(&subject->random, subject->count)];
    set_weight(heavier, 2);
    apply(subject, WEIGHT, subject->count);
    set_weight(heavier, 1);
    apply(subject, WEIGHT, subject->count);
}

static void *array_of(size_t count, size_t size) {
    void *array = calloc(count, size);
    if (array == NULL) {
        fail("out of memory");
    }
    return array;
}

static void prepare(struct subject *subject, size_t count) {
    *subject = (struct subject){.count = count, .parameters = {.version = 1}};
    memory_init(&subject->memory, NULL);
    subject->random = random_of_seed(count);
    subject->members = array_of(count + 1, sizeof(*subject->members));
    subject->texts = array_of(count + 1, sizeof(*subject->texts));
    subject->points = array_of(count * VNODES, sizeof(uint64_t));
    subject->sorted = array_of(count * VNODES, sizeof(uint64_t));
    subject->scratch = array_of(count * VNODES, sizeof(uint64_t));
    for (size_t i = 0; i <= count; i++) {
        snprintf(subject->texts[i][1], TEXT_BYTES, "zone-%zu", i % ZONES);
        subject->members[i] = (struct ring_member){.name = subject->texts[i][0],
                                                   .zone = subject->texts[i][1],
                                                   .region = "",
                                                   .role = "",
                                                   .slot = (uint16_t)i,
                                                   .vnodes = VNODES,
                                                   .ring_state = HENGE_RING_ACTIVE};
        set_name(subject, i, i);
    }
    for (size_t i = 0; i < count; i++) {
        member_points_fill(&subject->parameters, &subject->members[i],
                           subject->points + i * VNODES);
    }
    if (ring_build(&subject->memory, &subject->parameters, subject->members, count,
                   &subject->ring) != HENGE_OK) {
        fail("out of memory while building a ring");
    }
}

static void done(struct subject *subject) {
    ring_destroy(&subject->memory, subject->ring);
    free(subject->members);
    free(subject->texts);
    free(subject->points);
    free(subject->sorted);
    free(subject->scratch);
}

static void fill_rows(const struct subject *subject, struct report_row *rows, size_t rounds) {
    for (int what = 0; what < WHAT_COUNT; what++) {
        rows[what] = (struct report_row){.name = names[what], .n = subject->count, .unit = "us"};
        report_set_samples(&rows[what], subject->samples[what], rounds);
    }
    for (int what = 0; what < BUILD; what++) {
        rows[what].reference = names[BUILD];
        rows[what].reference_value = rows[BUILD].value;
        rows[what].ratio = REPORT_TIMES_FASTER;
    }
    rows[BUILD].reference = names[SORT];
    rows[BUILD].reference_value = rows[SORT].value;
    rows[BUILD].ratio = REPORT_TIMES_AS_LONG;
    if (subject->count == GOAL_MEMBERS) {
        rows[JOIN].goal = 30;
        rows[LEAVE].goal = 30;
        rows[BUILD].goal = 4;
    }
    double bytes = (double)subject->ring->block_bytes / (double)subject->ring->points_count;
    rows[BYTES] = (struct report_row){.name = names[BYTES], .n = subject->count, .unit = "B"};
    report_set_samples(&rows[BYTES], &bytes, 1);
    rows[BYTES].goal = subject->count >= GOAL_MEMBERS ? 32 : 0;
}

static void run_size(size_t members, size_t rounds, struct report_row *rows) {
    static double samples[WHAT_COUNT][ROUNDS_MAX];
    struct subject subject;
    prepare(&subject, members);
    subject.samples = samples;
    one_round(&subject); /* not counted: the caches and the allocator get used to it */
    for (subject.round = 0; subject.round < rounds; subject.round++) {
        one_round(&subject);
    }
    fill_rows(&subject, rows, rounds);
    done(&subject);
}

static const char help[] =
    "usage: henge bench ring_change [--all] [--json] [--rounds N]\n\n"
    "Measures microseconds per incremental ring change at 10, 100, 1000 and 10,000 members x 100\n"
    "virtual nodes, compared with a full build, which in turn is compared with sorting the\n"
    "points. The results are explained at the top of bench/ring/ring_change.c.\n\n"
    "  --all        show every result, not only the main ones\n"
    "  --json       print one JSON object instead of the table\n"
    "  --rounds N   number of alternating rounds, 1..1000 (25)\n"
    "  --help       show this help\n";

static const struct report_headline headlines[] = {
    {"join, in place", "A member joins", "a full build"},
    {"leave, in place", "A member leaves", "a full build"},
    {"full build", "Building the whole ring", NULL},
    {"bytes per point", "Memory per virtual node", NULL},
    {0}};

static const struct label labels[] = {
    {"weight, *", "weight change, *"},
    {"sort", "radix sort of the tokens"},
    {"bytes per point", "memory per virtual node"},
    {0},
};

int main(int argc, char **argv) {
    size_t rounds = 25;
    bool json = false;
    const struct report_number numbers[] = {{"rounds", &rounds, ROUNDS_MAX}, {0}};
    const int code = report_options(argc, argv, "ring_change", help, numbers, &json);
    if (code >= 0) {
        return code;
    }
    report_set_headlines(headlines);
    report_set_labels(labels);
    report_pin();
    static struct report_row rows[ROWS_COUNT];
    for (size_t i = 0; i < SIZES_COUNT; i++) {
        run_size(sizes[i], rounds, rows + i * ROWS_PER_SIZE);
    }
    report_print("ring_change", "members", rows, ROWS_COUNT, json);
    return 0;
}
