/* bench/cluster/spread.c - when does each node learn of a change to one member? See cluster.h; the
 * opening comment of command/cluster.c explains the results.
 *
 * Delays come from the wall-clock timestamps of the nodes' events, in whole milliseconds. */
#include "bench/cluster/cluster.h"
#include "base/clock.h"
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { BETWEEN_S = 2, STEP = 7 /* from one subject's slot to the next one's */ };

/* One change, and the nodes that have reported it. */
static struct {
    uint32_t subject; /* slot */
    char name[HENGE_NAME_BYTES];
    enum henge_event_type type;
    uint64_t begin_ms;
    double delays_ms[NODES_MAX + SPARE]; /* one per report; sorted by spread_wait */
    uint32_t heard, expected;
    double suspicion_ms;        /* until the first node suspected the subject; NAN: none has */
    uint32_t suspected, failed; /* events about other members: false alarms */
} spread;

static double event_delay_ms(const struct henge_event *event) {
    return event->time_ms > spread.begin_ms ? (double)(event->time_ms - spread.begin_ms) : 0;
}

static void hear(void *context, uint32_t observer, const struct henge_event *event) {
    (void)context;
    if (strcmp(event->name, spread.name) != 0) {
        spread.suspected += event->type == HENGE_MEMBER_SUSPECTED;
        spread.failed += event->type == HENGE_MEMBER_FAILED;
    } else if (event->type == spread.type && observer != spread.subject &&
               spread.heard < NODES_MAX + SPARE) {
        spread.delays_ms[spread.heard++] = event_delay_ms(event);
    } else if (event->type == HENGE_MEMBER_SUSPECTED && event->time_ms >= spread.begin_ms) {
        spread.suspicion_ms = fmin(spread.suspicion_ms, event_delay_ms(event));
    }
}

/* Pauses, and then prepares for a change that causes events of this type. */
static void spread_begin(uint32_t subject, enum henge_event_type type) {
    wait_s(BETWEEN_S);
    spread.subject = subject;
    spread.type = type;
    node_name(subject, spread.name);
    spread.heard = 0;
    spread.suspicion_ms = (double)NAN;
    spread.begin_ms = clock_wall_ms();
}

static int compare(const void *one, const void *other) {
    const double first = *(const double *)one, second = *(const double *)other;
    return (first > second) - (first < second);
}

/* Waits until `count` nodes have reported the change. */
static void spread_wait(uint32_t count, const char *distribution) {
    const double until_s = now_s() + cluster.options.limit_s;
    while (spread.heard < count && now_s() < until_s) {
        watch_rest();
    }
    if (spread.heard < count) {
        fprintf(stderr,
                "henge bench cluster: %s %s: seen by only %u of %u nodes (%llu events "
                "lost)\n",
                spread.name, henge_event_type_text(spread.type), spread.heard, count,
                (unsigned long long)events_lost());
        cluster.has_failed = true;
    }
    qsort(spread.delays_ms, spread.heard, sizeof(spread.delays_ms[0]), compare);
    spread.expected = count;
    if (spread.heard >= count) {
        distribution_add(distribution, spread.delays_ms, spread.heard);
    }
}

/* The delay of the first (0), median (0.5) or last (1) of `expected` reports, of which only `count`
 * arrived. NAN if that report is missing. */
static double quantile(const double *sorted, size_t count, size_t expected, double share) {
    const size_t all = count > expected ? count : expected;
    const size_t rank = share < 1 ? (size_t)(share * (double)all) : all - 1;
    return rank < count ? sorted[rank] : (double)NAN;
}

static double delay_ms(double share) {
    return quantile(spread.delays_ms, spread.heard, spread.expected, share);
}

/* The subjects of a phase; never the seed. They are on rank 0, so that no delay includes the
 * time to reach another rank. */
static uint32_t subject_of(uint32_t turn) {
    return 1 + turn * STEP % (nodes_per_rank() - 1);
}

/* Gives the node's metadata a value that it has not had before. */
static bool annotate(uint32_t slot) {
    static uint32_t updates;
    char value[24];
    snprintf(value, sizeof(value), "%u", updates++);
    return cluster.kind->annotate(slot, value);
}

/* One update after the other, each of another node; all their delays together. */
void phase_update(void) {
    const uint32_t others = cluster.up - 1, updates = cluster.options.updates;
    double *delays_ms = calloc((size_t)updates * (others + 1), sizeof(*delays_ms));
    size_t count = 0;
    phase_begin("update");
    if (delays_ms == NULL) {
        fail("update", "out of memory");
        return;
    }
    events_hear(1U << HENGE_MEMBER_UPDATED, NULL, hear);
    struct usage usage = usage_begin();
    for (uint32_t turn = 0; turn < updates; turn++) {
        spread_begin(subject_of(turn), HENGE_MEMBER_UPDATED);
        if (descriptors_call(annotate, spread.subject)) {
            spread_wait(others, "Update propagation");
        } else {
            fail("update", "a node could not change its metadata");
        }
        for (uint32_t i = 0; i < spread.heard && i < others; i++) {
            delays_ms[count++] = spread.delays_ms[i];
        }
    }
    usage_end(&usage);
    events_ignore();
    qsort(delays_ms, count, sizeof(*delays_ms), compare);
    const size_t expected = (size_t)updates * others;
    row("update: p50", quantile(delays_ms, count, expected, 0.5), "ms");
    row_goal("update: p99", quantile(delays_ms, count, expected, 0.99), "ms", 100);
    row("update: max", quantile(delays_ms, count, expected, 1), "ms");
    row("update: CPU per node and second", usage.cpu_s * 1e6 / cluster.up / usage.seconds, "us");
    row("update: accusations", (double)usage.totals.accusations, "in all");
    free(delays_ms);
}

/* Each subject in turn crashes, and restarts under the same name. */
void phase_crash(void) {
    double first_s[TURNS_MAX], median_s[TURNS_MAX], last_s[TURNS_MAX], back_s[TURNS_MAX];
    double suspicion_s[TURNS_MAX];
    const uint32_t crashes = cluster.options.crashes;
    phase_begin("crash");
    spread.suspected = spread.failed = 0;
    for (uint32_t turn = 0; turn < crashes; turn++) {
        const uint32_t others = cluster.up - 1;
        events_hear(1U << HENGE_MEMBER_FAILED | 1U << HENGE_MEMBER_SUSPECTED, NULL, hear);
        spread_begin(subject_of(turn), HENGE_MEMBER_FAILED);
        node_stop(spread.subject, false);
        spread_wait(others, "Crash detection");
        first_s[turn] = delay_ms(0) / 1000;
        suspicion_s[turn] = spread.suspicion_ms / 1000;
        median_s[turn] = delay_ms(0.5) / 1000;
        last_s[turn] = delay_ms(1) / 1000;
        (void)wait_agreed("crash", RINGS);
        const double begin_s = now_s();
        cluster.has_failed |= !node_start(spread.subject);
        back_s[turn] = time_to_agree_s("restart of the crashed", begin_s);
        events_ignore(); /* the next round also subscribes to the restarted node */
    }
    row_samples("crash: first has it DEAD", first_s, crashes, "s", 0);
    row_samples("crash: half have it DEAD", median_s, crashes, "s", 0);
    row_samples("crash: all have it DEAD", last_s, crashes, "s", 0);
    row_samples("crash: first suspects it", suspicion_s, crashes, "s", 0);
    row_samples("crash: back under its name, agreed", back_s, crashes, "s", 0);
    row("crash: others suspected", spread.suspected, "events");
    row("crash: others declared DEAD", spread.failed, "events");
}

/* Each subject in turn crashes while the routers are connected to it. */
void phase_hint(void) {
    double first_s[TURNS_MAX], last_s[TURNS_MAX], slowest_s = 0;
    const uint32_t others = cluster.up - 1;
    phase_begin("hint");
    const uint32_t crashes = routers_open() ? cluster.options.crashes : 0;
    for (uint32_t turn = 0; turn < crashes; turn++) {
        events_hear(1U << HENGE_MEMBER_SUSPECTED, NULL, hear);
        spread_begin(subject_of(turn), HENGE_MEMBER_SUSPECTED);
        routers_connect(spread.subject);
        spread.begin_ms = clock_wall_ms();
        node_stop(spread.subject, false);
        spread_wait(others, "Hinted crash detection");
        routers_disconnect();
        events_ignore();
        first_s[turn] = delay_ms(0) / 1000;
        last_s[turn] = delay_ms(1) / 1000;
        slowest_s = isnan(last_s[turn]) || last_s[turn] > slowest_s ? last_s[turn] : slowest_s;
        cluster.has_failed |= !node_start(spread.subject);
        (void)wait_agreed("restart after a hint", RINGS);
    }
    routers_close();
    if (crashes > 0) {
        row_samples("hint: first flags it down", first_s, crashes, "s", 0);
        row_samples("hint: all flag it down", last_s, crashes, "s", 0.2);
        row("hint: all flag it down, slowest", slowest_s, "s");
    }
}

/* A new node joins, and then leaves. */
void phase_join(void) {
    double joined_ms[TURNS_MAX], joined_s[TURNS_MAX], left_ms[TURNS_MAX], left_s[TURNS_MAX];
    const uint32_t changes = cluster.options.changes, joiner = cluster.options.nodes;
    phase_begin("join");
    events_hear(1U << HENGE_MEMBER_JOINED | 1U << HENGE_MEMBER_LEFT, NULL, hear);
    for (uint32_t turn = 0; turn < changes; turn++) {
        const uint32_t others = cluster.up;
        spread_begin(joiner, HENGE_MEMBER_JOINED);
        double begin_s = now_s();
        cluster.has_failed |= !node_start(joiner);
        joined_s[turn] = time_to_agree_s("join", begin_s);
        spread_wait(others, "Join propagation");
        joined_ms[turn] = delay_ms(1);

        spread_begin(joiner, HENGE_MEMBER_LEFT);
        begin_s = now_s();
        node_stop(joiner, true);
        left_s[turn] = time_to_agree_s("leave", begin_s);
        spread_wait(others, "Leave propagation");
        left_ms[turn] = delay_ms(1);
    }
    events_ignore();
    row_samples("join: all have it", joined_ms, changes, "ms", 0);
    row_samples("join: all agree, ring included", joined_s, changes, "s", 0);
    row_samples("leave: all have it LEFT", left_ms, changes, "ms", 0);
    row_samples("leave: all agree, ring included", left_s, changes, "s", 0);
}
