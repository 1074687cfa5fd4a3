/* replication/bench/store/failures.c - the scenarios with one failure. */
#include "replication/bench/store/run.h"

#define DOWN_NS (2 * NS_PER_S)
#define PARTITION_GRACE_NS (10 * NS_PER_S)
#define MINUTE_NS (60 * NS_PER_S)
enum { PARTITION_MINUTES = 3 };

static void await_failover(struct run *run) {
    (void)run_until(run, run_has_probed, "time until every key takes writes", run->cluster.now_ns);
}

/* Restarts the members that are down, after they have missed some writes. */
static void recover(struct run *run) {
    run_for(run, DOWN_NS);
    FOR_EACH_MEMBER(member, &run->cluster) {
        if (member->runtime == NULL && !member->is_retired) {
            member_start(member);
        }
    }
    (void)run_until(run, run_is_settled, "time from the restart until it has caught up",
                    run->cluster.now_ns);
}

static void fail_one(struct run *run, enum member_state state) {
    struct member *member = cluster_pick(&run->cluster, ZONES);
    cluster_log(&run->cluster, "%s fails", member->name);
    member_kill(member, state, TIME_NEVER);
    run_probe_member(run, member);
    await_failover(run);
    recover(run);
}

void scenario_crash(struct run *run) {
    fail_one(run, MEMBER_EXITED);
}

void scenario_power(struct run *run) {
    fail_one(run, MEMBER_POWERLESS);
}

/* The first zone has the first coordinator. */
void scenario_zone(struct run *run) {
    cluster_log(&run->cluster, "z0 loses power");
    FOR_EACH_MEMBER(member, &run->cluster) {
        if (member->zone == 0) {
            member_kill(member, MEMBER_POWERLESS, TIME_NEVER);
        }
    }
    clients_probe_from(&run->clients, run->clients.large_count, HENGE_OP_PUT);
    await_failover(run);
    recover(run);
}

void scenario_partition(struct run *run) {
    struct cluster *cluster = &run->cluster;
    const struct client_counts *counts = &run->clients.counts;
    const uint64_t began_ns = cluster->now_ns;
    cluster_set_partition(cluster, true);
    run_for(run, PARTITION_GRACE_NS);
    const uint64_t failed_early = counts->failed;
    run_for(run, MINUTE_NS - PARTITION_GRACE_NS);
    const uint64_t first_epochs = cluster->epochs;
    run_for(run, (PARTITION_MINUTES - 1) * MINUTE_NS);
    results_add(&run->results, "failed attempts after the first 10 s",
                (double)(counts->failed - failed_early), "");
    results_add_seconds(&run->results, "time of the last failed attempt",
                        counts->failed != 0 ? counts->last_failure_ns - began_ns : 0);
    results_add(&run->results, "epochs in the first minute",
                (double)(first_epochs - run->baseline.epochs), "");
    results_add(&run->results, "epochs after the first minute",
                (double)(cluster->epochs - first_epochs) / (PARTITION_MINUTES - 1), "/min");
    cluster_set_partition(cluster, false);
    (void)run_until(run, run_is_settled, "time from healing until it has caught up",
                    cluster->now_ns);
}

/* The process keeps running. */
void scenario_disk(struct run *run) {
    struct member *member = cluster_pick(&run->cluster, ZONES);
    const uint64_t began_ns = run->cluster.now_ns;
    cluster_log(&run->cluster, "the storage of %s breaks", member->name);
    for (uint32_t i = 0; i < run->options->shards; i++) {
        member->disks[i].is_broken = true;
    }
    member->is_retired = true;
    run_probe_member(run, member);
    await_failover(run);
    (void)run_until(run, run_is_settled, "time until its ranges are re-replicated", began_ns);
    member_kill(member, MEMBER_EXITED, TIME_NEVER);
}
