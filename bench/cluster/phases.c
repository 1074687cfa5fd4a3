/* bench/cluster/phases.c - the idle cluster, false hints, mass failures and churn;
 * see cluster.h. The opening comment of command/cluster.c explains the results. */
#include "bench/cluster/cluster.h"
#include "base/clock.h"
#include "bench/cluster/slowed_clock.h"
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    CHURN_DOWN = 8, /* the most members that are down concurrently */
    TIDY_S = 7,     /* until unused ring tables have been freed */
    KIB = 1024
};

/* Suspicions and deaths while no member has left, counted on every node that adopts them. */
struct alarms {
    uint32_t suspected, failed, rings;
};

static void alarms_hear(void *context, uint32_t observer, const struct henge_event *event) {
    struct alarms *alarms = context;
    (void)observer;
    alarms->suspected += event->type == HENGE_MEMBER_SUSPECTED;
    alarms->failed += event->type == HENGE_MEMBER_FAILED;
    alarms->rings += event->type == HENGE_RING_CHANGED;
}

void phase_idle(void) {
    static const char *const threads[] = {"henge-io", "henge-gossip", "henge-detect"};
    enum { THREADS = sizeof(threads) / sizeof(threads[0]) };
    struct alarms alarms = {0};
    uint64_t threads_ns[THREADS];
    char name[ROW_NAME_BYTES];
    phase_begin("idle");
    events_hear(1U << HENGE_MEMBER_FAILED | 1U << HENGE_MEMBER_SUSPECTED, &alarms, alarms_hear);
    struct usage usage = usage_begin();
    const uint64_t wall_begin_ns = real_clock_ns();
    double busy_s = machine_busy_s();
    for (int i = 0; i < THREADS; i++) {
        threads_ns[i] = threads_cpu_ns(threads[i]);
    }
    wait_s(cluster.options.idle_s);
    for (int i = 0; i < THREADS; i++) {
        threads_ns[i] = threads_cpu_ns(threads[i]) - threads_ns[i];
    }
    busy_s = machine_busy_s() - busy_s;
    const double wall_s = (double)(real_clock_ns() - wall_begin_ns) / NS_PER_S;
    usage_end(&usage);
    events_ignore();
    const double node_s = cluster.options.nodes * usage.seconds;
    row("idle: CPU per node and second", usage.cpu_s * 1e6 / node_s, "us");
    for (int i = 0; i < THREADS; i++) {
        snprintf(name, sizeof(name), "idle: of it, thread %s", threads[i]);
        if (threads_ns[i] > 0) {
            row(name, (double)threads_ns[i] / NS_PER_US / node_s, "us");
        }
    }
    row("idle: packets per node and second", (double)usage.totals.packets_sent / node_s, "packets");
    row("idle: bytes sent per node, second", (double)usage.totals.bytes_sent / node_s, "bytes");
    row("idle: wake-ups of threads", (double)usage.totals.wakes / usage.seconds, "/s");
    row("idle: accusations", (double)usage.totals.accusations, "in all");
    row("idle: verdicts", (double)usage.totals.verdicts, "in all");
    row("idle: suspicions of others held", alarms.suspected, "in all");
    row("idle: verdicts on others held", alarms.failed, "in all");
    row("idle: others' share of this machine",
        (busy_s - usage.cpu_s) / wall_s / machine_cpus() * 100, "%");
}

static double all_bytes_sent(void) {
    return (double)(totals_now().bytes_sent + routers_bytes_sent());
}

static void flood_rows(const char *whom, uint32_t members, double idle_bytes_per_s) {
    char name[ROW_NAME_BYTES];
    const double bytes = all_bytes_sent(), begin_s = now_s();
    const uint64_t hints = routers_flood(members, cluster.options.idle_s);
    snprintf(name, sizeof(name), "flood about %s: hints", whom);
    row(name, (double)hints / (now_s() - begin_s), "/s");
    const double sent = all_bytes_sent() - bytes;
    snprintf(name, sizeof(name), "flood about %s: traffic to idle", whom);
    row_goal(name, sent / (now_s() - begin_s) / idle_bytes_per_s, "times", 3);
}

void phase_flood(void) {
    const uint32_t idle_s = cluster.options.idle_s;
    struct alarms alarms = {0};
    phase_begin("flood");
    if (routers_open()) {
        wait_s(idle_s < DRAIN_S ? idle_s : DRAIN_S);
        const double bytes = all_bytes_sent(), begin_s = now_s();
        wait_s(idle_s);
        const double sent = all_bytes_sent() - bytes, idle_bytes_per_s = sent / (now_s() - begin_s);
        events_hear(1U << HENGE_MEMBER_FAILED | 1U << HENGE_MEMBER_SUSPECTED |
                        1U << HENGE_RING_CHANGED,
                    &alarms, alarms_hear);
        flood_rows("one", 1, idle_bytes_per_s);
        flood_rows("all", cluster.options.nodes, idle_bytes_per_s);
        wait_s(1); /* reads the events */
        events_ignore();
        row("flood: suspicions", alarms.suspected, "events");
        row("flood: deaths", alarms.failed, "events");
        row("flood: new rings", alarms.rings, "events");
    }
    routers_close();
}

/* The samples between two moments: their mean, and the least that agreed. */
static struct sample mean_of(double from_s, double to_s, double *least_agreed_out) {
    struct sample mean = {.values = {[AGREED] = 1}};
    double count = 0;
    *least_agreed_out = 1;
    for (size_t i = 0; i < cluster.samples_count; i++) {
        const struct sample *sample = &cluster.samples[i];
        if (sample->at_s < from_s || sample->at_s >= to_s) {
            continue;
        }
        count++;
        for (int what = 0; what < SAMPLED; what++) {
            mean.values[what] += (sample->values[what] - mean.values[what]) / count;
        }
        if (sample->values[AGREED] < *least_agreed_out) {
            *least_agreed_out = sample->values[AGREED];
        }
    }
    return mean;
}

/* A crash with an immediate restart. */
static bool restart(uint32_t slot) {
    node_stop(slot, false);
    return node_start(slot);
}

void phase_restart(void) {
    double least_agreed;
    phase_begin("restart");
    struct usage usage = usage_begin();
    if (!crew_run(restart, 0, cluster.options.nodes, cluster.options.restart_s)) {
        cluster.has_failed = true;
    }
    const double joined_s = now_s() - usage.begin_s;
    const double agreed_s = time_to_agree_s("restart of all", usage.begin_s);
    usage_end(&usage);
    (void)mean_of(usage.begin_s, now_s(), &least_agreed);
    row("restart of all: wanted within", cluster.options.restart_s, "s");
    row("restart of all: last join done", joined_s, "s");
    row("restart of all: all agree", agreed_s, "s");
    row("restart of all: least that agreed", least_agreed * 100, "%");
    row_real("restart of all: CPU", usage.cpu_s, "s");
    row("restart of all: verdicts", (double)usage.totals.verdicts, "in all");
}

static bool crash(uint32_t slot) {
    node_stop(slot, false);
    return true;
}

/* The number of nodes that the phases kill and churn affect. */
static uint32_t tenth_of_nodes(void) {
    return cluster.options.nodes >= 10 ? cluster.options.nodes / 10 : 1;
}

void phase_kill(void) {
    const uint32_t nodes = cluster.options.nodes, killed = tenth_of_nodes();
    const uint32_t left = nodes - killed;
    double *rings = calloc(nodes, sizeof(*rings));
    phase_begin("kill");
    if (rings == NULL) {
        fail("kill", "out of memory");
        return;
    }
    add_ring_versions(rings, left, -1);
    struct usage usage = usage_begin();
    (void)crew_run(crash, left, killed, 0);
    const double killed_s = now_s() - usage.begin_s;
    const double agreed_s = time_to_agree_s("kill of a tenth", usage.begin_s);
    usage_end(&usage);
    add_ring_versions(rings, left, 1);
    row("kill of a tenth: the killing took", killed_s, "s");
    row("kill of a tenth: all agree", agreed_s, "s");
    row_samples("kill of a tenth: rings per node", rings, left, "rings", 0); /* sorts them */
    row("kill of a tenth: most rings", rings[left - 1], "rings");
    row("kill of a tenth: bytes sent per node", (double)usage.totals.bytes_sent / left / KIB,
        "KiB");
    free(rings);
    const double begin_s = now_s();
    if (!crew_run(node_start, left, killed, 0)) {
        cluster.has_failed = true;
    }
    row("kill of a tenth: back, all agree", time_to_agree_s("start of the killed", begin_s), "s");
}

static _Atomic uint32_t churn_changes;

/* Churn event `number`. The events alternate: one of the last slots leaves, and one that left
 * earlier returns. An event is dropped if its node is still busy with the previous one. */
static bool churn(uint32_t number) {
    static _Atomic bool is_changing[NODES_MAX];
    const uint32_t span = tenth_of_nodes(), down = span > CHURN_DOWN ? CHURN_DOWN : span / 2;
    const bool is_leave = number % 2 == 0;
    const uint32_t position = number / 2 + (is_leave ? 0 : span - down);
    const uint32_t slot = cluster.options.nodes - span + position % span;
    bool is_good = true;
    if (atomic_exchange(&is_changing[slot], true)) {
        return true;
    }
    if (is_leave && cluster.nodes[slot].is_up) {
        node_stop(slot, true);
        churn_changes++;
    } else if (!is_leave && !cluster.nodes[slot].is_up) {
        is_good = node_start(slot);
        churn_changes++;
    }
    is_changing[slot] = false;
    return is_good;
}

static bool come_back(uint32_t slot) {
    return cluster.nodes[slot].is_up || node_start(slot);
}

static void churn_memory_rows(double begin_s, double end_s) {
    const double quarter_s = (end_s - begin_s) / 4;
    double unused;
    char name[ROW_NAME_BYTES];
    const struct sample first = mean_of(begin_s, begin_s + quarter_s, &unused);
    const struct sample last = mean_of(end_s - quarter_s, end_s, &unused);
    for (int i = RESIDENT_KIB; i < (cluster.options.has_processes ? ALLOCATED_KIB : SAMPLED); i++) {
        const char *part = i > ALLOCATED_KIB ? memory_tag_names[i - ALLOCATED_TAG_KIB] : "";
        const char *what = i == RESIDENT_KIB    ? "resident"
                           : i == ALLOCATED_KIB ? "allocated"
                                                : "of it, ";
        snprintf(name, sizeof(name), "churn: %s%s, first quarter", what, part);
        row(name, first.values[i] / cluster.options.nodes, "KiB");
        snprintf(name, sizeof(name), "churn: %s%s, last quarter", what, part);
        row(name, last.values[i] / cluster.options.nodes, "KiB");
    }
}

void phase_churn(void) {
    const uint32_t nodes = cluster.options.nodes, changing = tenth_of_nodes();
    const uint32_t seconds = cluster.options.churn_s;
    const uint32_t events = (uint32_t)(cluster.options.churn_per_s * seconds);
    double unused;
    if (events == 0) {
        phase_skip("churn", "--churn times --duration is less than one event");
        return;
    }
    phase_begin("churn");
    struct usage usage = usage_begin();
    const double allocated_kib = memory_sum(usage.totals.memory_kib);
    if (!crew_run(churn, 0, events, seconds)) {
        cluster.has_failed = true;
    }
    const double cpu_s = (double)cpu_ns() / NS_PER_S - usage.cpu_s;
    const double end_s = now_s();
    if (!crew_run(come_back, nodes - changing, changing, 0)) {
        cluster.has_failed = true;
    }
    const double back_s = time_to_agree_s("end of the churn", end_s);
    wait_s(TIDY_S);
    usage_end(&usage);
    row("churn: joins and leaves", churn_changes, "in all");
    row("churn: share that agreed, mean",
        mean_of(usage.begin_s, end_s, &unused).values[AGREED] * 100, "%");
    row("churn: all agree after the end", back_s, "s");
    row("churn: CPU per node and second", cpu_s * 1e6 / nodes / seconds, "us");
    row("churn: accusations", (double)usage.totals.accusations, "in all");
    row("churn: verdicts", (double)usage.totals.verdicts, "in all");
    churn_memory_rows(usage.begin_s, end_s);
    row("churn: allocated, before", allocated_kib / nodes, "KiB");
    row("churn: allocated, after", memory_sum(usage.totals.memory_kib) / nodes, "KiB");
}
