/* replication/bench/store/run.c - see run.h. */
#include "replication/bench/store/run.h"
#include "base/min_max.h"
#include "replication/bench/store/meter.h"
#include "replication/bench/store/process.h"
#include <stdio.h>

#define GOAL_CHECK_NS (100 * NS_PER_MS)
#define PROGRESS_NS (15 * NS_PER_S)
/* While a cluster forms, every member has input in every tick, so longer ticks are much faster. */
#define FORMING_TICK_NS (20 * NS_PER_MS)
/* Long enough for the estimates of the round-trip time to forget those ticks. */
#define WARM_UP_NS (15 * NS_PER_S)
#define REBOOT_NS (3 * NS_PER_S)

/* --- Time --- */

static void show_progress(struct run *run) {
    const uint64_t wall_ns = clock_monotonic_ns();
    if (run->progress_ns != 0 && wall_ns >= run->progress_ns) {
        fprintf(
            stderr, "  [%s: %.0f s simulated, %u members running, %llu epochs, %.0f s of CPU]\n",
            run->results.section, (double)(run->cluster.now_ns - run->baseline.now_ns) / NS_PER_S,
            run_count_running(run),
            (unsigned long long)(run->cluster.epochs - run->baseline.epochs),
            (double)(clock_thread_cpu_ns() - run->baseline.cpu_ns) / NS_PER_S);
    }
    run->progress_ns = wall_ns >= run->progress_ns ? wall_ns + PROGRESS_NS : run->progress_ns;
}

void run_probe_member(struct run *run, const struct member *member) {
    const struct henge_ring *ring = observer_ring(&run->cluster, HENGE_RING_CURRENT);
    const uint32_t slot = henge_ring_slot_of(ring, member->name);
    for (uint32_t i = run->clients.large_count; i < run->clients.keys_count; i++) {
        if (observer_is_owner(ring, slot, run->clients.keys[i].hash)) {
            clients_probe(&run->clients, &run->clients.keys[i], HENGE_OP_PUT);
        }
    }
}

void run_set_reboots(struct run *run, bool is_on) {
    run->reboot_ns = is_on ? run->cluster.now_ns + run_copy_ns(run) / 10 : TIME_NEVER;
}

static void reboot(struct run *run) {
    struct member *member = cluster_pick(&run->cluster, ZONES);
    cluster_log(&run->cluster, "%s reboots", member->name);
    member_kill(member, MEMBER_EXITED, REBOOT_NS);
    run_probe_member(run, member);
    run->reboots++;
    run_set_reboots(run, true);
}

void run_for(struct run *run, uint64_t ns) {
    struct cluster *cluster = &run->cluster;
    for (const uint64_t end_ns = cluster->now_ns + ns; cluster->now_ns < end_ns;) {
        if (cluster->now_ns >= run->reboot_ns) {
            reboot(run);
        }
        clients_step(&run->clients);
        cluster_tick(cluster);
        if (run->options->is_verbose && run->logged_epoch < cluster->epochs) {
            observer_log_epochs(cluster, &run->logged_epoch);
        }
        show_progress(run);
    }
}

bool run_until(struct run *run, bool (*is_reached)(struct run *run), const char *goal,
               uint64_t since_ns) {
    struct cluster *cluster = &run->cluster;
    const uint64_t end_ns = cluster->now_ns + run->options->limit_s * NS_PER_S;
    while (!is_reached(run)) {
        if (cluster->now_ns >= end_ns) {
            const struct henge_topology_status status = observer_status(cluster);
            const char *advice = status.advice;
            fprintf(stderr, "henge bench store: %s: not reached within %u s (--limit-s): %s%s%s\n",
                    run->results.section, run->options->limit_s, goal,
                    advice[0] != '\0' ? ". The topology's advice: " : "", advice);
            results_add(&run->results, "goals not reached", 1, "");
            results_add(&run->results, "changes in progress or queued",
                        (status.change_epoch != 0) + status.queued, "");
            results_add(&run->results, "members that are not settled",
                        observer_count_unsettled(cluster), "");
            run->has_failed = true;
            return false;
        }
        run_for(run, is_reached == run_has_probed ? cluster->tick_ns : GOAL_CHECK_NS);
    }
    if (since_ns != TIME_NEVER) {
        results_add_seconds(&run->results, goal, cluster->now_ns - since_ns);
    }
    return true;
}

bool run_is_settled(struct run *run) {
    return observer_is_settled(&run->cluster);
}

bool run_has_probed(struct run *run) {
    return run->clients.probes == 0;
}

/* --- Sections --- */

uint32_t run_count_running(const struct run *run) {
    uint32_t count = 0;
    FOR_EACH_MEMBER(member, &run->cluster) {
        count += member->runtime != NULL;
    }
    return count;
}

void run_begin_section(struct run *run, const char *name) {
    results_section(&run->results, name);
    run->baseline =
        (struct baseline){run->cluster.now_ns, clock_thread_cpu_ns(), run->cluster.epochs};
    run->clients.counts = (struct client_counts){0};
    (void)meter_take();
}

void run_end_section(struct run *run) {
    struct results *results = &run->results;
    const struct client_counts *counts = &run->clients.counts;
    const struct meter_reading longest = meter_take();
    const double cpu_ms = (double)(clock_thread_cpu_ns() - run->baseline.cpu_ns) / NS_PER_MS;
    const uint64_t duration_ns = max_of(run->cluster.now_ns - run->baseline.now_ns, 1);
    results_add_detail(results, "epochs", (double)(run->cluster.epochs - run->baseline.epochs), "");
    results_add_detail(results, "operations", (double)counts->done, "");
    results_add(results, "failed attempts", (double)counts->failed, "");
    results_add_seconds(results, "longest outage of a key with two owners up",
                        counts->longest_outage_ns);
    results_add_detail(results, "CPU per member",
                       cpu_ms / run_count_running(run) / ((double)duration_ns / NS_PER_S), "ms/s");
    results_add_detail(results, "CPU of the longest shard poll",
                       (double)longest.poll_ns / NS_PER_MS, "ms");
    results_add_detail(results, "CPU of the longest background job",
                       (double)longest.background_ns / NS_PER_MS, "ms");
}

/* --- The cluster --- */

/* A larger burst would leave the members with larger buffers than the load needs. */
static void visit_every_key(struct run *run, enum henge_operation_kind kind, const char *goal) {
    run->clients.in_flight_max = 4 * run->options->members + run->clients.keys_count / 1024;
    clients_probe_from(&run->clients, 0, kind);
    (void)run_until(run, run_has_probed, goal, TIME_NEVER);
    run->clients.in_flight_max = UINT32_MAX;
}

/* A large cluster keeps retransmitting its members' first reports, which would delay a failover. */
static void await_quiet_gossip(struct run *run) {
    enum { SECONDS_MAX = 120, QUIET_BYTES_PER_S = 2000 };
    const struct simnet *network = run->cluster.network;
    uint64_t sent = 0;
    for (uint32_t i = 0; i < SECONDS_MAX; i++) {
        const uint64_t before = sent;
        sent = 0;
        FOR_EACH_MEMBER(member, &run->cluster) {
            sent += simnet_usage(network, member->index).datagram_bytes;
        }
        if (i > 0 && sent - before < (uint64_t)QUIET_BYTES_PER_S * run->cluster.count) {
            return;
        }
        run_for(run, NS_PER_S);
    }
}

void run_form(struct run *run) {
    struct cluster *cluster = &run->cluster;
    cluster_init(cluster, run->options, run->capacity);
    clients_init(&run->clients, cluster);
    run->has_cluster = true;
    run->reboot_ns = TIME_NEVER;
    run->logged_epoch = 0;
    run_begin_section(run, "start");
    cluster->tick_ns = FORMING_TICK_NS;
    while (cluster->count < run->options->members) {
        (void)cluster_add(cluster, cluster->count % ZONES);
        process_check_signals();
    }
    if (run_until(run, run_is_settled, "time until the topology is formed", TIME_NEVER)) {
        const uint32_t partitions = observer_status(cluster).partitions;
        results_add(&run->results, "partitions", partitions, "");
        clients_create_keys(&run->clients, partitions);
        visit_every_key(run, HENGE_OP_PUT, "time until every key is written");
        await_quiet_gossip(run);
        run->clients.rate = run->options->rate;
    }
    cluster->tick_ns = run->options->latency_ms * NS_PER_MS;
    run_for(run, WARM_UP_NS);
}

/* Erases the last key on every disk. That one is never deleted. */
static void lose_a_write(struct run *run) {
    const struct key *key = &run->clients.keys[run->clients.keys_count - 1];
    const struct henge_record record = {.hash = key->hash,
                                        .version = {UINT64_MAX, UINT64_MAX},
                                        .key = &key->id,
                                        .key_bytes = sizeof(key->id)};
    FOR_EACH_MEMBER(member, &run->cluster) {
        simtable_remove(&member->disks[henge_shard_of(key->hash, run->options->shards)].table,
                        &record);
    }
}

void run_verify(struct run *run) {
    struct clients *clients = &run->clients;
    run_begin_section(run, "verification");
    clients->rate = 0;
    if (run->options->loses_a_write && clients->keys_count != 0) {
        run_for(run, NS_PER_S);
        lose_a_write(run);
    }
    visit_every_key(run, HENGE_OP_GET, "time until every key is read");
    results_add(&run->results, "acknowledged writes", (double)clients->writes_acknowledged, "");
    results_add(&run->results, "unreadable keys", clients->probes, "");
    results_add(&run->results, "reads that found a lost write", (double)clients->wrong_reads, "");
    run->has_failed |= clients->wrong_reads != 0;
    cluster_deinit(&run->cluster);
    clients_deinit(clients);
    run->has_cluster = false;
}
