/* replication/bench/store/load.c - the scenarios without faults. */
#include "base/min_max.h"
#include "replication/bench/store/process.h"
#include "replication/bench/store/run.h"

#define STEADY_NS (10 * NS_PER_S)
/* Connections from before, such as those of the initial token ring, close after 30 idle seconds. */
#define IDLE_NS (35 * NS_PER_S)
#define CONNECTIONS_NS NS_PER_S

/* The sum over all members, except that `connections_max` is the most on one. */
struct usage {
    double connections, connections_max, datagram_bytes, stream_bytes;
};

static struct usage usage_of(const struct cluster *cluster) {
    struct usage total = {0};
    FOR_EACH_MEMBER(member, cluster) {
        const struct simnet_usage usage = simnet_usage(cluster->network, member->index);
        total.connections += usage.connections;
        total.connections_max =
            usage.connections > total.connections_max ? usage.connections : total.connections_max;
        total.datagram_bytes += (double)usage.datagram_bytes;
        total.stream_bytes += (double)usage.stream_bytes;
    }
    return total;
}

/* Runs the load, and adds what it costs a member. */
static void measure(struct run *run, uint64_t ns) {
    struct results *results = &run->results;
    const struct client_counts *counts = &run->clients.counts;
    const struct usage before = usage_of(&run->cluster);
    run_for(run, ns);
    const struct usage after = usage_of(&run->cluster);
    const double members = run_count_running(run), member_s = members * (double)ns / NS_PER_S;
    if (counts->done != 0) {
        results_add(results, "mean latency",
                    (double)counts->latency_ns / (double)counts->done / NS_PER_MS, "ms");
    }
    results_add_detail(results, "connections per member, mean", after.connections / members, "");
    results_add(results, "connections per member, maximum", after.connections_max, "");
    results_add(results, "UDP sent per member",
                (after.datagram_bytes - before.datagram_bytes) / member_s / 1000, "kB/s");
    results_add(results, "TCP sent per member",
                (after.stream_bytes - before.stream_bytes) / member_s / 1000, "kB/s");
    results_add(results, "resident memory per member, with its data",
                (double)process_resident_bytes() / members / (1 << 20), "MiB");
}

void scenario_steady(struct run *run) {
    measure(run, STEADY_NS);
}

/* Each member sends a few operations to each shard in the cluster, from random shards of its own.
 * That leaves about 2% of those routes unused. */
void scenario_connections(struct run *run) {
    enum { OPERATIONS_PER_ROUTE = 4 };
    const uint64_t members = run_count_running(run);
    const uint64_t operations = OPERATIONS_PER_ROUTE * members * members * run->options->shards;
    run->clients.rate = 0;
    run_for(run, IDLE_NS);
    /* Most keys have to be idle, since each takes one operation at a time. */
    run->clients.rate = min_of(operations * NS_PER_S / CONNECTIONS_NS,
                               run->clients.keys_count * NS_PER_S / run->cluster.tick_ns / 16);
    run->clients.gateways = run->cluster.count;
    const uint64_t end_ns = run->cluster.now_ns + run->options->limit_s * NS_PER_S;
    while (run->clients.counts.done < operations && run->cluster.now_ns < end_ns) {
        run_for(run, run->cluster.tick_ns);
    }
    measure(run, 8 * run->cluster.tick_ns);
    run->clients.rate = run->options->rate;
    run->clients.gateways = run->options->gateways;
}
