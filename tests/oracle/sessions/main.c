/* tests/oracle/sessions/main.c - runs the schedule of each seed.
 *
 * Usage: oracle_sessions FIRST_SEED [COUNT]. Without COUNT it replays one seed with a trace. */
#include "tests/oracle/sessions/oracle.h"
#include <inttypes.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { APPLICATIONS = 2, CHANGES = 24, STEPS_MAX = 1000000 };

/* Long enough to detect a crash, and for the removal delay to expire. */
#define QUIET_NS (15 * NS_PER_S)
#define VIEW_LAG_NS (200 * NS_PER_MS)

uint64_t now_ns;
static struct random generator;
static uint64_t seed;
static const char *program;
static bool is_tracing, has_failed;
static uint64_t events_count;

static struct cluster cluster;
static struct application applications[APPLICATIONS];
static struct links links;

uint32_t draw(uint32_t below) {
    return (uint32_t)random_below(&generator, below);
}

uint64_t draw_hash(void) {
    return random_u64(&generator);
}

bool is_readable(int fd) {
    struct pollfd wait = {.fd = fd, .events = POLLIN};
    return poll(&wait, 1, 0) == 1;
}

void trace(const char *format, ...) {
    if (is_tracing && !has_failed) {
        va_list arguments;
        va_start(arguments, format);
        printf("%9.3f ", (double)now_ns / NS_PER_S);
        vprintf(format, arguments);
        putchar('\n');
        va_end(arguments);
    }
}

void check(bool condition, const char *format, ...) {
    if (!condition && !has_failed) {
        va_list arguments;
        va_start(arguments, format);
        printf("seed %" PRIu64 " failed at %.3f s: ", seed, (double)now_ns / NS_PER_S);
        vprintf(format, arguments);
        printf("\n  replay: %s %" PRIu64 "\n", program, seed);
        va_end(arguments);
        has_failed = true;
    }
}

static void run_until(uint64_t until_ns) {
    for (uint32_t steps = 0; !has_failed; steps++) {
        uint64_t next_ns = cluster_run(&cluster);
        for (int i = 0; i < APPLICATIONS; i++) {
            const uint64_t wanted_ns = application_run(&applications[i]);
            next_ns = wanted_ns < next_ns ? wanted_ns : next_ns;
        }
        if (now_ns >= until_ns) {
            return;
        }
        next_ns = next_ns < until_ns ? next_ns : until_ns;
        now_ns = next_ns > now_ns ? next_ns : now_ns;
        check(steps < STEPS_MAX, "the event loop is spinning");
    }
}

/* Runs until the liveness checks of all applications have applied to a stable view. */
static void run_to_the_end(void) {
    const uint64_t limit_ns = now_ns + 600 * NS_PER_S;
    run_until(now_ns + QUIET_NS);
    for (int i = 0; i < APPLICATIONS; i++) {
        while (!has_failed && applications[i].checked_ns < application_deadline(&applications[i])) {
            run_until(now_ns + NS_PER_S);
            check(now_ns < limit_ns, "the view keeps changing after the last fault");
        }
    }
}

/* A member's status can be newer than the view, and the connection table follows the view. So the
 * table is checked only when no status has changed for longer than a view can lag. */
static void use_links(void) {
    const uint64_t before = links_members_digest(&links);
    run_until(now_ns + VIEW_LAG_NS);
    if (links_members_digest(&links) == before) {
        links_act(&links);
    }
}

/* Sometimes the applications act during a ring change that is undone before they poll. */
static void act(void) {
    const bool is_undone = draw(6) == 0;
    if (is_undone) {
        cluster_raise_weight(&cluster, true);
    }
    for (int i = 0; i < APPLICATIONS; i++) {
        application_act(&applications[i]);
    }
    if (is_undone) {
        cluster_raise_weight(&cluster, false);
    }
}

static void run_seed(void) {
    static const uint32_t pauses_ms[] = {1, 20, 300, 1000, 4000};
    generator = random_of_seed(seed);
    has_failed = false;
    now_ns = NS_PER_S;
    cluster_create(&cluster, seed);
    application_create(&applications[0], &cluster, HENGE_RING_CURRENT);
    application_create(&applications[1], &cluster, HENGE_RING_NEXT);
    links_create(&links, &cluster);
    for (int change = 0; change < CHANGES && !has_failed; change++) {
        act();
        if (draw(2) == 0) {
            use_links();
        }
        if (draw(4) > 0) {
            cluster_change(&cluster);
        }
        run_until(now_ns + draw(pauses_ms[draw(5)]) * NS_PER_MS);
    }
    run_to_the_end();
    henge_connections_destroy(links.connections);
    for (int i = 0; i < APPLICATIONS; i++) {
        events_count += applications[i].events_count;
        application_destroy(&applications[i]);
    }
    fleet_deinit(&cluster.fleet);
}

int main(int argc, char **argv) {
    const uint64_t first = argc > 1 ? strtoull(argv[1], NULL, 10) : 0;
    const uint64_t count = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;
    uint64_t failures = 0;
    if (first == 0 || count == 0 || argc > 3) {
        fprintf(stderr, "usage: %s FIRST_SEED [COUNT], both at least 1\n", argv[0]);
        return 2;
    }
    program = argv[0];
    is_tracing = argc == 2;
    for (seed = first; seed < first + count; seed++) {
        run_seed();
        failures += has_failed;
    }
    printf("%" PRIu64 " of %" PRIu64 " seeds failed; %" PRIu64 " session events checked\n",
           failures, count, events_count);
    return failures > 0;
}
