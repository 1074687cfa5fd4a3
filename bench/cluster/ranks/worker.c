/* bench/cluster/ranks/worker.c - the main thread of every rank but 0. See protocol.h. */
#include "base/clock.h"
#include "bench/cluster/ranks/clocks.h"
#include "bench/cluster/ranks/protocol.h"
#include "bench/cluster/ranks/rpc.h"
#include "bench/cluster/ranks/world.h"
#include "bench/cluster/scenario/plan.h"
#include "bench/cluster/scenario/site.h"

static struct {
    int (*parse)(int count, char **arguments);
    int count;
    char **arguments;
} command_line;

/* Rank 0 has already accepted the command line, so a mistake in it is reported only once. */
static bool open_nodes(const struct rank_setup *setup) {
    struct options *options = &cluster.options;
    if (command_line.parse(command_line.count, command_line.arguments) >= 0) {
        return false;
    }
    if (options->nodes != setup->nodes) {
        return complain("rank", cluster.rank, "its number of nodes differs from that of rank 0");
    }
    if (plan_hash() != setup->scenario) {
        return complain(
            "rank", cluster.rank,
            "its scenario differs from that of rank 0; copy the same file to every host");
    }
    options->config = setup->config;
    options->runtimes = setup->runtimes;
    options->has_seed_runtime = setup->has_seed_runtime;
    cluster.ranks_on_machine = setup->ranks_on_machine;
    watch_open();
    return nodes_open();
}

static void add_stats(const struct slot_range *range, struct parcel *reply) {
    struct henge_stats *stats = parcel_extend(reply, range->count * sizeof(*stats));
    for (uint32_t i = 0; i < range->count; i++) {
        if (!node_stats(range->first + i, &stats[i])) {
            stats[i].size_bytes = 0;
        }
    }
}

/* An event's time is truncated, so the middle of its millisecond is the best estimate. */
static void add_event(void *reply, uint32_t observer, const struct henge_event *event) {
    struct remote_event *remote = parcel_extend(reply, sizeof(*remote));
    remote->observer = observer;
    remote->at_ns = event->time_ms * NS_PER_MS + NS_PER_MS / 2 - clocks_wall_lead_ns();
    remote->event = *event;
}

static void serve(struct parcel *request) {
    if (request->tag == RANK_NODE) {
        worker_call_node(request);
        return;
    }
    struct parcel *reply = parcel_create(0, request->tag);
    switch ((enum rank_operation)request->tag) {
    case RANK_PING:
        parcel_append(reply, &(uint64_t){clock_monotonic_ns()}, sizeof(uint64_t));
        break;
    case RANK_IDENTIFY: {
        const struct rank_identity identity = rank_identify();
        parcel_append(reply, &identity, sizeof(identity));
        break;
    }
    case RANK_OPEN: {
        const bool is_open = open_nodes(request->data);
        parcel_append(reply, &is_open, sizeof(is_open));
        break;
    }
    case RANK_CLOSE:
        nodes_close();
        break;
    case RANK_EXIT:
        rpc_stop();
        break;
    case RANK_STATS:
        add_stats(request->data, reply);
        break;
    case RANK_EVENTS:
        events_drain(reply, add_event);
        break;
    case RANK_RESOURCE: {
        const double value = resource_read(request->data);
        parcel_append(reply, &value, sizeof(value));
        break;
    }
    case RANK_OWN_CPU:
        parcel_append(reply, &(uint64_t){clock_thread_cpu_ns()}, sizeof(uint64_t));
        break;
    case RANK_APPLY:
        local_site.apply(request->data, request->bytes / sizeof(struct site_command));
        break;
    case RANK_DRAIN:
        site_drain_into(reply);
        break;
    case RANK_NODE:
        break;
    }
    rpc_reply(request, reply);
}

int ranks_serve(int (*parse)(int count, char **arguments), int count, char **arguments) {
    command_line.parse = parse;
    command_line.count = count;
    command_line.arguments = arguments;
    rpc_run(serve);
    world_close();
    return cluster.has_failed ? 1 : 0;
}
