/* replication/bench/store/cluster.c - see cluster.h. */
#include "replication/bench/store/cluster.h"
#include "replication/bench/store/process.h"
#include <stdio.h>
#include <stdlib.h>

enum { WINDOW_BYTES = 4 << 20 };
#define STORE_ROUND_TRIP_NS (5 * NS_PER_MS)

/* --- The network and the topology store --- */

static uint64_t silent_since_ns(const struct member *member) {
    return member->state == MEMBER_POWERLESS ? member->down_ns : TIME_NEVER;
}

static struct simnet_link link_between(void *context, uint32_t from, uint32_t to) {
    const struct cluster *cluster = context;
    const struct member *sender = &cluster->members[from], *receiver = &cluster->members[to];
    const uint64_t broken_ns =
        time_earlier(time_earlier(silent_since_ns(sender), silent_since_ns(receiver)),
                     sender->zone + receiver->zone == 1 ? cluster->partition_ns : TIME_NEVER);
    struct simnet_link link = {.faults = sender->state == MEMBER_EXITED ? SIMNET_SENDER_CRASHED : 0,
                               .datagram_delay_ns = cluster->tick_ns,
                               .stream_delay_ns = cluster->tick_ns};
    if (broken_ns != TIME_NEVER) {
        link.faults |= SIMNET_DOWN;
        link.faults |= cluster->now_ns >= broken_ns + TCP_TIMEOUT_NS ? SIMNET_TIMES_OUT : 0;
    }
    return link;
}

void cluster_set_partition(struct cluster *cluster, bool is_partitioned) {
    cluster_log(cluster, "z0 and z1 %s each other", is_partitioned ? "lose" : "reach");
    cluster->partition_ns = is_partitioned ? cluster->now_ns : TIME_NEVER;
    cluster_links_broke(cluster);
    simnet_links_changed(cluster->network);
}

static void on_input(void *context, uint32_t host, uint64_t at_ns) {
    struct cluster *cluster = context;
    if (cluster->members[host].runtime != NULL) {
        member_wake(&cluster->members[host], at_ns);
    }
}

static struct simstore_fate store_fate(void *context, uint32_t client,
                                       const struct henge_store_request *request) {
    (void)context, (void)client, (void)request;
    return (struct simstore_fate){.reply_ns = STORE_ROUND_TRIP_NS};
}

static void on_swap(void *context, uint32_t number) {
    struct cluster *cluster = context;
    const struct simstore_swap swap = simstore_swap_at(&cluster->store, number);
    if (swap.is_applied) {
        cluster->epochs++;
        cluster->observer = swap.client;
    }
}

/* --- Members --- */

struct member *cluster_add(struct cluster *cluster, uint32_t zone) {
    if (cluster->count == cluster->capacity) {
        process_fail("the scenarios need more than %u members in all", cluster->capacity);
    }
    struct member *member = &cluster->members[cluster->count];
    *member = (struct member){
        .cluster = cluster,
        .index = cluster->count,
        .zone = zone,
        .state = MEMBER_EXITED,
        .due_ns = TIME_NEVER,
        .shards_ns = process_allocate(cluster->options->shards, sizeof(*member->shards_ns)),
        .disks = process_allocate(cluster->options->shards, sizeof(*member->disks))};
    (void)snprintf(member->name, sizeof(member->name), "n%04u", cluster->count++);
    member_start(member);
    return member;
}

struct member *cluster_pick(struct cluster *cluster, uint32_t zone) {
    struct member *picked = NULL;
    uint32_t candidates = 0;
    FOR_EACH_MEMBER(member, cluster) {
        if (member_is_serving(member) && !member->is_retired &&
            (zone == ZONES || member->zone == zone) &&
            random_below(&cluster->random, ++candidates) == 0) {
            picked = member;
        }
    }
    if (picked == NULL) {
        process_fail("too few members are left for this scenario; raise --members");
    }
    return picked;
}

/* --- Time --- */

void cluster_tick(struct cluster *cluster) {
    cluster->now_ns += cluster->tick_ns;
    simnet_set_time(cluster->network, cluster->now_ns);
    simstore_set_time(&cluster->store, cluster->now_ns);
    if (cluster->now_ns >= cluster->timeout_ns) {
        cluster->timeout_ns = TIME_NEVER;
        simnet_links_changed(cluster->network);
    }
    /* A member that is running ignores wakeups, because its deadline is still in the past. */
    while (heap_deadline(&cluster->timers) <= cluster->now_ns) {
        struct member *member = &cluster->members[heap_top(&cluster->timers)];
        heap_remove(&cluster->timers, member->index);
        member_run(member);
        process_check_signals();
    }
}

void cluster_init(struct cluster *cluster, const struct options *options, uint32_t capacity) {
    const struct simnet_options network = {.hosts = capacity,
                                           .window_bytes = WINDOW_BYTES,
                                           .seed = options->seed,
                                           .context = cluster,
                                           .link = link_between,
                                           .on_input = on_input,
                                           .reports_closed_ports = true};
    *cluster =
        (struct cluster){.options = options,
                         .random = random_of_seed(options->seed),
                         .now_ns = NS_PER_S,
                         .tick_ns = options->latency_ms * NS_PER_MS,
                         .network = simnet_create(&network),
                         .store = {.context = cluster, .fate = store_fate, .on_arrival = on_swap},
                         .members = process_allocate(capacity, sizeof(struct member)),
                         .capacity = capacity,
                         .partition_ns = TIME_NEVER,
                         .timeout_ns = TIME_NEVER};
    memory_init(&cluster->memory, NULL);
    if (!heap_init(&cluster->timers, &cluster->memory, capacity)) {
        process_fail("out of memory");
    }
}

void cluster_deinit(struct cluster *cluster) {
    FOR_EACH_MEMBER(member, cluster) {
        member_kill(member, MEMBER_POWERLESS, TIME_NEVER);
    }
    FOR_EACH_MEMBER(member, cluster) {
        for (uint32_t i = 0; i < cluster->options->shards; i++) {
            simtable_discard(&member->disks[i].table, 0, UINT64_MAX);
        }
        free(member->disks);
        free(member->shards_ns);
    }
    if (cluster->lender != NULL) {
        henge_runtime_destroy(cluster->lender);
    }
    heap_deinit(&cluster->timers, &cluster->memory);
    simnet_destroy(cluster->network);
    simstore_clear(&cluster->store);
    free(cluster->members);
    process_empty_directory();
}
