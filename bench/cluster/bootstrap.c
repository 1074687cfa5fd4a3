/* bench/cluster/bootstrap.c - forms the cluster, and reports the time, CPU and memory that it took;
 * see cluster.h. */
#include "bench/cluster/cluster.h"
#include "bench/cluster/slowed_clock.h"
#include <stdio.h>
#include <stdlib.h>

enum { KIB = 1024 };

/* `resident_kib`: before there was any node. */
static void memory_rows(double resident_kib) {
    const double nodes = cluster.options.nodes;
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

static bool wait_joined(void) {
    const double until_s = now_s() + cluster.options.limit_s;
    for (uint32_t slot = 1; slot < cluster.options.nodes; slot++) {
        while (!has_joined(slot)) {
            if (now_s() > until_s) {
                return complain("join of node", slot, "timed out; raise --limit");
            }
            watch_turn();
        }
    }
    return true;
}

/* Simultaneous joins are the cheapest, because each node then fetches the member list in few rounds
 * and builds few views. In real time, they would starve a large cluster until it failed to form. */
static bool nodes_start(void) {
    const uint32_t nodes = cluster.options.nodes;
    if (!slowed_clock_is_active()) {
        return node_start(0) && crew_run(node_start, 1, nodes - 1, 0);
    }
    slowed_clock_hold(true);
    const bool has_started =
        crew_run(node_start_alone, 0, nodes, 0) && crew_run(node_join_async, 1, nodes - 1, 0);
    slowed_clock_hold(false);
    return has_started && wait_joined();
}

bool bootstrap(void) {
    const uint32_t nodes = cluster.options.nodes;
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
