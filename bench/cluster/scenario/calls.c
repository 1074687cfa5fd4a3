/* bench/cluster/scenario/calls.c - see calls.h. */
#include "bench/cluster/scenario/calls.h"
#include "bench/cluster/cluster.h"
#include "bench/cluster/engine/servers.h"
#include "bench/cluster/scenario/faults.h"
#include "tools/sim/engine/sim_memory.h"
#include <stdio.h>
#include <stdlib.h>

struct call {
    enum call_kind kind;
    uint32_t host, seed;
    uint32_t exits; /* of the host, when the call was queued */
};

static struct {
    void (*on_created)(uint32_t host);
    struct call *queue;
    size_t queued, capacity;
    uint32_t batch[NODES_MAX]; /* the hosts with a call in flight */
    uint32_t batch_count;
} calls;

static struct called_host {
    bool has_node;    /* once its queued calls have run */
    bool has_address; /* which it keeps across restarts */
    uint32_t exits;
    /* The thread pool uses these while the host is in the batch. */
    struct call call;
    uint32_t updates;
} hosts[NODES_MAX];

/* In the thread pool. */

static bool join(uint32_t host, uint32_t seed) {
    char text[HENGE_ADDRESS_TEXT_BYTES];
    const char *address = henge_address_format(&cluster.nodes[seed].address, text);
    const enum henge_status status = cluster.kind->join(host, &address, 1, 0);
    return status == HENGE_OK || status == HENGE_TIMEOUT ||
           complain("join of node", host, henge_status_text(status));
}

static bool update_metadata(uint32_t host) {
    char value[16];
    snprintf(value, sizeof(value), "%u", ++hosts[host].updates);
    pthread_mutex_lock(&cluster.nodes[host].lock);
    const bool is_set = cluster.kind->annotate(host, value);
    pthread_mutex_unlock(&cluster.nodes[host].lock);
    return is_set || complain("node", host, "cannot update its metadata");
}

static bool create(uint32_t host) {
    const bool is_created = cluster.kind->begin(host);
    cluster.up += is_created;
    return is_created;
}

static bool call_node(uint32_t host) {
    switch (hosts[host].call.kind) {
    case CALL_CREATE:
        return create(host);
    case CALL_JOIN:
        return join(host, hosts[host].call.seed);
    case CALL_LEAVE:
        (void)cluster.kind->leave(host, 0); /* completes with OBSERVED_LEAVE_ENDED */
        return true;
    default:
        return update_metadata(host);
    }
}

static bool run_call(uint32_t index) {
    const uint32_t host = calls.batch[index];
    if (hosts[host].call.kind == CALL_DESTROY) {
        node_stop(host, false);
        return true;
    }
    return descriptors_call(call_node, host);
}

/* On the main thread. */

void calls_open(void (*on_created)(uint32_t host)) {
    calls.on_created = on_created;
    for (uint32_t host = 0; host < cluster.options.nodes; host++) {
        hosts[host].has_node = cluster.nodes[host].is_up;
        hosts[host].has_address = cluster.nodes[host].is_up || server_is_running(host);
        if (hosts[host].has_address) {
            on_created(host);
        }
    }
}

void calls_close(void) {
    while (!crew_is_done()) {
        watch_turn();
    }
    free(calls.queue);
}

bool calls_add(enum call_kind kind, uint32_t host, uint32_t seed) {
    struct called_host *self = &hosts[host];
    if (self->has_node == (kind == CALL_CREATE)) {
        return false;
    }
    self->has_node = kind != CALL_DESTROY;
    self->exits += kind == CALL_DESTROY;
    calls.queue = sim_reserve_one(calls.queue, calls.queued, &calls.capacity, sizeof(*calls.queue));
    calls.queue[calls.queued++] = (struct call){kind, host, seed, self->exits};
    return true;
}

bool calls_has_node(uint32_t host) {
    return hosts[host].has_node;
}

static void complete_batch(void) {
    for (uint32_t i = 0; i < calls.batch_count; i++) {
        struct called_host *self = &hosts[calls.batch[i]];
        self->has_address = true;
        if (self->call.kind == CALL_CREATE && self->call.exits == self->exits) {
            calls.on_created(calls.batch[i]);
        }
    }
    calls.batch_count = 0;
}

static bool is_request(const struct call *call) {
    return call->kind != CALL_CREATE && call->kind != CALL_DESTROY;
}

static bool must_wait(const struct call *call) {
    return (is_request(call) && (!faults_is_up(call->host) || faults_is_frozen(call->host))) ||
           (call->kind == CALL_JOIN && !hosts[call->seed].has_address);
}

/* Takes each host's first call, unless that has to wait. */
static void start_batch(void) {
    bool has_earlier[NODES_MAX] = {false};
    size_t kept = 0;
    for (size_t i = 0; i < calls.queued; i++) {
        const struct call call = calls.queue[i];
        if (is_request(&call) && call.exits != hosts[call.host].exits) {
            continue;
        }
        if (has_earlier[call.host] || must_wait(&call)) {
            calls.queue[kept++] = call;
        } else {
            hosts[call.host].call = call;
            calls.batch[calls.batch_count++] = call.host;
        }
        has_earlier[call.host] = true;
    }
    calls.queued = kept;
    if (calls.batch_count > 0) {
        crew_start(run_call, 0, calls.batch_count, 0);
    }
}

bool calls_step(void) {
    if (calls.batch_count == 0) {
        start_batch();
        return calls.batch_count > 0;
    }
    if (!crew_is_done()) {
        return true;
    }
    if (crew_has_failed()) {
        cluster.has_failed = true;
        return false;
    }
    complete_batch();
    return true;
}
