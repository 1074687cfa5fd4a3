/* bench/cluster/nodes.c - starts and stops nodes, in this process or as daemons, and sums their
 * statistics; see cluster.h. */
#include "bench/cluster/cluster.h"
#include "bench/cluster/clock_mode.h"
#include "bench/cluster/suspension.h"
#include "bench/cluster/slowed_clock.h"
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { SEEDS = 2, KIB_PER_GIB = 1 << 20, JOIN_TIMEOUT_MS = 60000, LEAVE_TIMEOUT_MS = 10000 };

const char *const memory_tag_names[HENGE_MEMORY_TAG_COUNT] = {"core", "rings", "network", "members",
                                                              "events"};

static pthread_mutex_t ended_lock = PTHREAD_MUTEX_INITIALIZER;
static struct totals ended; /* counters of stopped nodes; under ended_lock */

/* Each node holds a record of every other. Fitted to the peak, measured up to 5000 nodes. */
static double memory_needed_kib(double nodes) {
    return cluster.options.has_processes ? nodes * (3100 + 5 * nodes)
                                         : nodes * (120 + 0.12 * nodes);
}

/* Otherwise the kernel would kill this process minutes later. */
static bool memory_ensure(void) {
    const uint32_t nodes = cluster.options.nodes;
    const double machine_kib = machine_free_kib() / cluster.ranks_on_machine;
    /* Each daemon has its own address space. */
    const double process_kib = cluster.options.has_processes ? HUGE_VAL : process_free_kib();
    const double free_kib = fmin(machine_kib, process_kib) * cluster.ranks;
    uint32_t fitting = nodes;
    while (fitting > 0 && memory_needed_kib(fitting) > free_kib) {
        fitting--;
    }
    if (fitting < nodes) {
        fprintf(stderr,
                "henge bench cluster: %u nodes need %.1f GiB of memory, but only %.1f GiB are "
                "available%s; use at most --nodes %u\n",
                nodes, memory_needed_kib(nodes) / KIB_PER_GIB, free_kib / KIB_PER_GIB,
                process_kib < machine_kib ? " under ulimit -v and -d" : "", fitting);
    }
    return fitting == nodes;
}

/* The bootstrap hands every record to every node, which takes 2 us or more each time. */
static void announce_duration(void) {
    enum { LARGE = 1000 };
    const double thousands = (double)cluster.options.nodes / LARGE;
    const double cpu_s = 2 * thousands * thousands;
    const long cpus = sysconf(_SC_NPROCESSORS_ONLN);
    if (!cluster.options.has_processes && cluster.ranks == 1 && cluster.options.nodes >= LARGE) {
        fprintf(stderr,
                "henge bench cluster: bootstrapping %u nodes takes at least %.0f s on %ld "
                "otherwise idle CPUs\n",
                cluster.options.nodes, cpu_s / (double)cpus, cpus);
    }
}

static bool settings_check(void) {
    char reason[HENGE_REASON_BYTES];
    struct henge_config config = cluster.options.config;
    node_name(0, config.name);
    snprintf(config.bind, sizeof(config.bind), "127.0.0.1:0");
    if (henge_config_validate(&config, reason, sizeof(reason)) != HENGE_OK) {
        fail("--set", reason);
        return false;
    }
    return true;
}

bool nodes_check(void) {
    return settings_check() && bind_resolve() && descriptors_open() && memory_ensure();
}

bool nodes_open(void) {
    const uint32_t slots = cluster.options.nodes + SPARE;
    if (cluster.kind == NULL) { /* rank 0 of several has its own */
        cluster.kind = cluster.options.has_processes ? &processes : &in_process;
    }
    if (!bind_resolve() || !descriptors_open() || !memory_ensure()) {
        return false;
    }
    announce_duration();
    cluster.nodes = calloc(slots, sizeof(*cluster.nodes));
    if (cluster.nodes == NULL) {
        return complain("nodes", slots, "out of memory");
    }
    cluster.slots = slots;
    for (uint32_t slot = 0; slot < slots; slot++) {
        pthread_mutex_init(&cluster.nodes[slot].lock, NULL);
    }
    /* Stacks and packet buffers count against a ulimit even while unused, so check that again. */
    return clock_mode_open() && cluster.kind->open() && crew_open() && suspension_open() &&
           (isinf(process_free_kib()) || memory_ensure());
}

void nodes_close(void) {
    slowed_clock_stop();
    if (cluster.nodes != NULL) {
        cluster.kind->close();
    }
    free(cluster.nodes);
    free(cluster.samples);
}

/* During the bootstrap all join through the first seed. Later either seed may be down. */
static bool join(uint32_t slot, uint32_t timeout_ms) {
    char texts[SEEDS][HENGE_ADDRESS_TEXT_BYTES];
    const char *seeds[SEEDS];
    size_t count = 0;
    for (uint32_t i = 0; i < (cluster.is_whole ? SEEDS : 1); i++) {
        const uint32_t seed = i * (cluster.options.nodes / SEEDS);
        if (seed != slot) {
            seeds[count] = henge_address_format(&cluster.nodes[seed].address, texts[count]);
            count++;
        }
    }
    if (count == 0) {
        return true; /* the first of all */
    }
    const enum henge_status status = cluster.kind->join(slot, seeds, count, timeout_ms);
    if (status == HENGE_TIMEOUT) {
        /* The node keeps trying, and wait_agreed checks that it succeeds. */
        cluster.joins_late += timeout_ms > 0;
        return true;
    }
    return status == HENGE_OK || complain("join of node", slot, henge_status_text(status));
}

static bool start_alone(uint32_t slot) {
    if (!cluster.kind->begin(slot)) {
        return false;
    }
    cluster.up++;
    return true;
}

static bool start(uint32_t slot) {
    return start_alone(slot) && join(slot, JOIN_TIMEOUT_MS);
}

static bool join_async(uint32_t slot) {
    return join(slot, 0);
}

bool node_start_alone(uint32_t slot) {
    return descriptors_call(start_alone, slot);
}

bool node_join_async(uint32_t slot) {
    return descriptors_call(join_async, slot);
}

bool node_start(uint32_t slot) {
    return descriptors_call(start, slot);
}

static void totals_add(struct totals *totals, const struct henge_stats *stats) {
    totals->packets_sent += stats->packets_sent;
    totals->bytes_sent += stats->bytes_sent;
    totals->packets_dropped_quota += stats->packets_dropped_quota;
    totals->packets_dropped_send += stats->packets_dropped_send;
    totals->packets_dropped_kernel += stats->packets_dropped_kernel;
    totals->accusations += stats->accusations;
    totals->verdicts += stats->verdicts;
}

static bool leave(uint32_t slot) {
    return cluster.kind->leave(slot, LEAVE_TIMEOUT_MS);
}

static bool end(uint32_t slot) {
    cluster.kind->end(slot);
    return true;
}

void node_stop(uint32_t slot, bool is_leaving) {
    struct node *self = &cluster.nodes[slot];
    struct henge_stats stats;
    pthread_mutex_lock(&self->lock);
    const bool has_stats = cluster.kind->stats(slot, &stats); /* a daemon exits after leaving */
    pthread_mutex_unlock(&self->lock);
    if (is_leaving && !descriptors_call(leave, slot)) {
        (void)complain("leave of node", slot, "no member acknowledged it");
    }
    cluster.up--;
    pthread_mutex_lock(&self->lock);
    if (has_stats) {
        pthread_mutex_lock(&ended_lock);
        totals_add(&ended, &stats);
        pthread_mutex_unlock(&ended_lock);
    }
    (void)descriptors_call(end, slot);
    self->is_up = false;
    pthread_mutex_unlock(&self->lock);
}

bool node_stats(uint32_t slot, struct henge_stats *stats_out) {
    struct node *self = &cluster.nodes[slot];
    if (pthread_mutex_trylock(&self->lock) != 0) {
        return false;
    }
    const bool is_there = self->is_up && cluster.kind->stats(slot, stats_out);
    pthread_mutex_unlock(&self->lock);
    return is_there;
}

void add_ring_versions(double *versions, uint32_t count, double sign) {
    struct henge_stats stats;
    for (uint32_t slot = 0; slot < count; slot++) {
        if (node_stats(slot, &stats)) {
            versions[slot] += sign * (double)stats.ring_version;
        }
    }
}

struct totals totals_now(void) {
    struct henge_stats stats;
    /* A runtime's nodes share its statistics. */
    bool is_counted[RANKS_MAX][RUNTIMES_MAX] = {{false}};
    pthread_mutex_lock(&ended_lock);
    struct totals totals = ended;
    pthread_mutex_unlock(&ended_lock);
    for (uint32_t slot = 0; slot < cluster.slots; slot++) {
        if (!node_stats(slot, &stats)) {
            continue;
        }
        totals_add(&totals, &stats);
        bool *is_known = &is_counted[rank_of(slot)][runtime_of(slot)];
        if (!*is_known) {
            totals.wakes += stats.wakes;
            for (int tag = 0; tag < HENGE_MEMORY_TAG_COUNT; tag++) {
                totals.memory_kib[tag] += (double)stats.memory_bytes[tag] / 1024;
            }
        }
        *is_known = !cluster.options.has_processes;
    }
    return totals;
}

void totals_memory(double kib[HENGE_MEMORY_TAG_COUNT]) {
    struct henge_stats stats;
    if (cluster.ranks > 1) { /* one scan takes fewer calls than one for each runtime */
        const struct totals totals = totals_now();
        memcpy(kib, totals.memory_kib, sizeof(totals.memory_kib));
        return;
    }
    const uint32_t runtimes = cluster.options.has_processes ? 0 : cluster.options.runtimes;
    for (uint32_t runtime = 0; runtime < runtimes; runtime++) {
        uint32_t slot = runtime; /* any of its nodes will do */
        while (slot < cluster.slots && !(runtime_of(slot) == runtime && node_stats(slot, &stats))) {
            slot++;
        }
        for (int tag = 0; tag < HENGE_MEMORY_TAG_COUNT && slot < cluster.slots; tag++) {
            kib[tag] += (double)stats.memory_bytes[tag] / 1024;
        }
    }
}

double memory_sum(const double kib[HENGE_MEMORY_TAG_COUNT]) {
    double sum = 0;
    for (int tag = 0; tag < HENGE_MEMORY_TAG_COUNT; tag++) {
        sum += kib[tag];
    }
    return sum;
}
