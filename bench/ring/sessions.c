/* bench/ring/sessions.c - what does a change of the ring cost a thread that has many sessions?
 *
 * Reading the results. One member joins a ring of `--members` members with 100 virtual nodes each.
 *
 *   sweep        finds the sessions that have to move: looks for those whose owner is gone, then
 *                looks up the owner of each again
 *   longest turn the longest call of it; between two calls the application does its own work
 *   ranges       the reference: henge_ring_diff finds the ranges of hashes that have moved. To find
 *                the sessions in these ranges would come on top of that
 *
 * The result is microseconds of CPU time, the median over the rounds, with its quartiles.
 *
 * Exit codes: 0 printed, 1 there is no memory, 2 usage. */
#include "bench/common/report.h"
#include "base/random.h"
#include "services/sessions/session_table.h"
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { VNODES = 100, ROUNDS_MAX = 1000, MEMBERS_MAX = 10000, NAME_BYTES = 16 };
enum what { SWEEP, LONGEST_TURN, RANGES, WHAT_COUNT };

static const char *const names[] = {"sweep", "longest turn", "ranges"};
static const size_t sizes[] = {1000, 10000, 100000, 1000000};

enum { SIZES_COUNT = sizeof(sizes) / sizeof(sizes[0]), ROWS_COUNT = SIZES_COUNT * WHAT_COUNT };

struct subject {
    struct memory memory;
    struct session_table table;
    struct henge_ring *rings[2]; /* before and after the join */
    double samples[WHAT_COUNT][ROUNDS_MAX];
};

static void fail(const char *what) {
    fprintf(stderr, "bench_sessions: %s\n", what);
    exit(1); /* NOLINT(concurrency-mt-unsafe): there is one thread */
}

static void build_rings(struct subject *subject, size_t count) {
    static struct henge_ring_member members[MEMBERS_MAX + 1];
    static char texts[MEMBERS_MAX + 1][NAME_BYTES];
    for (size_t i = 0; i <= count; i++) {
        snprintf(texts[i], NAME_BYTES, "node-%zu", i);
        members[i] = (struct henge_ring_member){.size_bytes = sizeof(members[i]),
                                                .name = texts[i],
                                                .vnodes = VNODES,
                                                .weight = 1,
                                                .ring_state = HENGE_RING_ACTIVE};
    }
    for (size_t i = 0; i < 2; i++) {
        if (henge_ring_build(NULL, members, count + i, &subject->rings[i]) != HENGE_OK) {
            fail("out of memory while building a ring");
        }
    }
}

/* Shows all members of the first ring to the table, and the last one when it has joined. */
static void show_members(struct subject *subject, size_t count, bool has_joined) {
    owner_table_scan_begin(&subject->table.owners);
    for (uint32_t slot = 0; slot < count + has_joined; slot++) {
        const struct owner_observation sight = {
            .slot = slot, .process = {.name = slot + 1}, .is_in_ring = true};
        (void)owner_table_observe(&subject->table.owners, &sight, NS_PER_S);
    }
}

static void open_sessions(struct subject *subject, size_t count) {
    struct random random = random_of_seed(count);
    for (size_t i = 0; i < count; i++) {
        uint64_t id;
        const uint64_t hash = random_u64(&random);
        const uint32_t slot = henge_ring_owner_hash(subject->rings[0], hash);
        const struct owner_observation owner = {.slot = slot, .process = {.name = slot + 1}};
        if (session_table_open(&subject->table, hash, NULL, &owner, &id) != HENGE_OK) {
            fail("cannot add a session");
        }
    }
}

static uint64_t cpu_ns(void) {
    struct timespec time;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return (uint64_t)time.tv_sec * NS_PER_S + (uint64_t)time.tv_nsec;
}

/* The new member is not calm yet, so no session moves, and every sweep has the same work. */
static void one_round(struct subject *subject, size_t round) {
    uint64_t longest_ns = 0;
    const uint64_t start_ns = cpu_ns();
    uint64_t turn_ns = start_ns;
    session_table_sweep(&subject->table);
    while (session_table_poll(&subject->table, subject->rings[1], NS_PER_S) == NS_PER_S) {
        const uint64_t now_ns = cpu_ns();
        longest_ns = now_ns - turn_ns > longest_ns ? now_ns - turn_ns : longest_ns;
        turn_ns = now_ns;
    }
    const uint64_t end_ns = cpu_ns();
    longest_ns = end_ns - turn_ns > longest_ns ? end_ns - turn_ns : longest_ns;
    struct henge_ring_diff_sum sum;
    if (henge_ring_diff(subject->rings[0], subject->rings[1], 1, NULL, 0, &sum) == HENGE_INVALID) {
        fail("the rings cannot be compared");
    }
    subject->samples[SWEEP][round] = (double)(end_ns - start_ns) / 1000;
    subject->samples[LONGEST_TURN][round] = (double)longest_ns / 1000;
    subject->samples[RANGES][round] = (double)(cpu_ns() - end_ns) / 1000;
}

static void run_size(size_t sessions, size_t members, size_t rounds, struct report_row *rows) {
    static struct subject subject;
    const struct henge_sessions_options options = {
        .sessions_max = (uint32_t)sessions, .moves_per_second = 1000, .calm_ms = 600000};
    memory_init(&subject.memory, NULL);
    if (!session_table_init(&subject.table, &subject.memory, &options)) {
        fail("out of memory");
    }
    build_rings(&subject, members);
    show_members(&subject, members, false);
    open_sessions(&subject, sessions);
    show_members(&subject, members, true);
    one_round(&subject, 0); /* not counted */
    for (size_t round = 0; round < rounds; round++) {
        one_round(&subject, round);
    }
    for (int what = 0; what < WHAT_COUNT; what++) {
        rows[what] = (struct report_row){.name = names[what], .n = sessions, .unit = "us"};
        report_set_samples(&rows[what], subject.samples[what], rounds);
    }
    rows[SWEEP].reference = names[RANGES];
    rows[SWEEP].reference_value = rows[RANGES].value;
    rows[SWEEP].ratio = REPORT_TIMES_AS_LONG;
    session_table_deinit(&subject.table);
    henge_ring_destroy(subject.rings[0]);
    henge_ring_destroy(subject.rings[1]);
}

static const char help[] =
    "usage: henge bench sessions [--all] [--json] [--rounds N] [--members N]\n\n"
    "Measures the CPU time, in microseconds, to find the sessions that move when a member joins,\n"
    "with 1000 to 1,000,000 sessions. The results are explained at the top of\n"
    "bench/ring/sessions.c.\n\n"
    "  --all        show every result, not only the main ones\n"
    "  --json       print one JSON object instead of the table\n"
    "  --rounds N   number of rounds, 1..1000 (25)\n"
    "  --members N  members before the join, 1..10000 (1000)\n"
    "  --help       show this help\n";

static const struct report_headline headlines[] = {
    {"sweep", "Finding the sessions that move", NULL},
    {"longest turn", "Longest single call", NULL},
    {0}};

static const struct label labels[] = {
    {"sweep", "finding the sessions that move"},
    {"longest turn", "longest single call"},
    {"ranges", "finding the ranges that move"},
    {0},
};

int main(int argc, char **argv) {
    size_t rounds = 25;
    size_t members = 1000;
    bool json = false;
    const struct report_number numbers[] = {
        {"rounds", &rounds, ROUNDS_MAX}, {"members", &members, MEMBERS_MAX}, {0}};
    const int code = report_options(argc, argv, "sessions", help, numbers, &json);
    if (code >= 0) {
        return code;
    }
    report_set_headlines(headlines);
    report_set_labels(labels);
    report_pin();
    static struct report_row rows[ROWS_COUNT];
    for (size_t i = 0; i < SIZES_COUNT; i++) {
        run_size(sizes[i], members, rounds, rows + i * WHAT_COUNT);
    }
    report_print("sessions", "sessions", rows, ROWS_COUNT, json);
    return 0;
}
