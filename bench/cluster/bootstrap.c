/* bench/cluster/bootstrap.c - forms the cluster, and reports the time, CPU and memory that it took;
 * see cluster.h. */
#include "bench/cluster/cluster.h"
#include "bench/cluster/clock_mode.h"
#include "bench/cluster/slowed_clock.h"
#include "membership/rules/limits.h"
#include <stdio.h>
#include <stdlib.h>

enum {
    KIB = 1024,
    JOIN_ATTEMPTS = 2, /* per node, because many of a wave's first pulls find the seed busy */
    /* A larger wave would exceed the seed's rate limit, and be redirected to other joiners. */
    WAVE_NODES = JOINS_BURST / JOIN_ATTEMPTS
};

/* `resident_kib`: before there was any node. */
static void memory_rows(double resident_kib) {
    const double nodes = own_nodes();
    char name[ROW_NAME_BYTES];
    wait_s(cluster.options.idle_s < DRAIN_S ? cluster.options.idle_s : DRAIN_S);
    const struct totals totals = totals_now();
    row_goal("memory per node, resident", (memory_kib(RESIDENT) - resident_kib) / nodes, "KiB",
             cluster.kind->memory_goal_kib);
    row("memory per node, resident at most", (memory_kib(RESIDENT_MOST) - resident_kib) / nodes,
        "KiB");
    if (cluster.options.has_processes) {
        row("memory per node, its share of pages", memory_kib(SHARE) / nodes, "KiB");
        row("memory per node, private", memory_kib(PRIVATE_DIRTY) / nodes, "KiB");
    }
    row("memory per node, of the runtimes", memory_sum(totals.memory_kib) / nodes, "KiB");
    for (int tag = 0; tag < HENGE_MEMORY_TAG_COUNT; tag++) {
        snprintf(name, sizeof(name), "memory per node: of it, %s", memory_tag_names[tag]);
        row(name, totals.memory_kib[tag] / nodes, "KiB");
    }
}

static bool has_joined(uint32_t slot) {
    struct henge_stats stats;
    return node_stats(slot, &stats) && stats.is_joined;
}

static bool wait_joined(uint32_t end) {
    const double until_s = now_s() + cluster.options.limit_s;
    for (uint32_t slot = 1; slot < end; slot++) {
        while (!has_joined(slot)) {
            if (now_s() > until_s) {
                return complain("join of node", slot, "timed out; raise --limit");
            }
            watch_turn();
        }
    }
    return true;
}

/* The nodes start and send their join requests at the same instant of the slowed clock. */
static bool wave_start(uint32_t first, uint32_t end) {
    slowed_clock_hold(true);
    const bool has_started = crew_run(node_start_alone, first, end - first, 0) &&
                             crew_run(node_join_async, first, end - first, 0);
    slowed_clock_hold(false);
    return has_started && wait_joined(end);
}

/* Simultaneous joins are the cheapest, because each node then fetches the member list in few rounds
 * and builds few views. In real time, they would starve a large cluster until it failed to form. */
static bool nodes_start_in_waves(void) {
    const uint32_t nodes = own_nodes();
    uint32_t first = 0;
    /* The partial wave goes first, because each later one makes all members rebuild their views. */
    for (uint32_t end = (nodes - 1) % WAVE_NODES + 1; end < nodes; end += WAVE_NODES) {
        const double refilled_s = now_s() + (double)(end - first) * JOIN_ATTEMPTS / JOINS_PER_S;
        if (!wave_start(first, end) || !wait_agreed("bootstrap", MEMBERS)) {
            return false;
        }
        wait_s(refilled_s - now_s());
        first = end;
    }
    return wave_start(first, nodes);
}

static bool nodes_start(void) {
    if (slowed_clock_is_active()) {
        return nodes_start_in_waves();
    }
    return node_start(0) && crew_run(node_start, 1, own_nodes() - 1, 0);
}

bool bootstrap(void) {
    const uint32_t nodes = own_nodes();
    const double resident_kib = memory_kib(RESIDENT);
    double *rings = calloc(nodes, sizeof(*rings));
    struct usage usage = usage_begin();
    const uint64_t wall_begin_ns = real_clock_ns();
    phase_begin("bootstrap");
    bool is_good = rings != NULL && nodes_start();
    const double joined_s = now_s();
    is_good = is_good && wait_agreed("bootstrap", MEMBERS);
    const double seen_s = now_s();
    is_good = is_good && wait_agreed("rings of the bootstrap", RINGS);
    if (is_good) {
        const double wall_s = (double)(real_clock_ns() - wall_begin_ns) / NS_PER_S;
        usage_end(&usage);
        cluster.is_whole = true;
        row("bootstrap: last join done", joined_s - usage.begin_s, "s");
        row_goal("bootstrap: all see all", seen_s - usage.begin_s, "s", 10);
        row_goal("bootstrap: rings equal too", usage.seconds, "s", 10);
        row_real("bootstrap: wall time", wall_s, "s");
        row_real("bootstrap: CPU", usage.cpu_s, "s");
        row_real("bootstrap: CPU per pair of nodes", usage.cpu_s * 1e6 / nodes / nodes, "us");
        row("bootstrap: false suspicions", (double)usage.totals.accusations, "in all");
        row("bootstrap: false deaths", (double)usage.totals.verdicts, "in all");
        row("bootstrap: packets per node", (double)usage.totals.packets_sent / nodes, "packets");
        row("bootstrap: bytes sent per node", (double)usage.totals.bytes_sent / nodes / KIB, "KiB");
        add_ring_versions(rings, nodes, 1);
        row_samples("bootstrap: rings per node", rings, nodes, "rings", 20);
        memory_rows(resident_kib);
        clock_mode_bootstrapped();
    }
    free(rings);
    return is_good;
}
