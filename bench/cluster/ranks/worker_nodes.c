/* bench/cluster/ranks/worker_nodes.c - makes the calls that remote_nodes.c forwards. They may
 * block, so each gets a thread. The thread pool of rank 0 limits their number. See protocol.h. */
#include "bench/cluster/ranks/protocol.h"
#include "bench/cluster/ranks/rpc.h"

/* The call in progress on each slot, since descriptors_call passes only a number. */
static struct slot_call {
    const struct node_request *request; /* NULL: none; set under the lock */
    struct node_reply *reply;
} calls[NODES_MAX];
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t completed = PTHREAD_COND_INITIALIZER;

static int64_t dispatch(uint32_t slot, const struct node_request *request) {
    const char *const seeds[REQUEST_SEEDS_MAX] = {request->seeds[0], request->seeds[1]};
    switch (request->call) {
    case NODE_BEGIN:
        return in_process.begin(slot);
    case NODE_JOIN:
        return in_process.join(slot, seeds, request->seeds_count, request->timeout_ms);
    case NODE_LEAVE:
        return in_process.leave(slot, request->timeout_ms);
    case NODE_ANNOTATE:
        return in_process.annotate(slot, request->value);
    case NODE_RING_MEMBERS:
        return (int64_t)in_process.ring_members(slot);
    case NODE_SUBSCRIBE:
        return in_process.subscribe(slot, request->mask);
    case NODE_UNSUBSCRIBE:
        in_process.unsubscribe(slot);
        break;
    case NODE_END:
        in_process.end(slot);
        cluster.nodes[slot].is_up = false;
        break;
    }
    return 0;
}

/* Holds the slot's lock where struct kind requires it. */
static bool make_call(uint32_t slot) {
    const struct node_request *request = calls[slot].request;
    struct node *self = &cluster.nodes[slot];
    const bool needs_lock =
        request->call != NODE_BEGIN && request->call != NODE_JOIN && request->call != NODE_LEAVE;
    if (needs_lock) {
        pthread_mutex_lock(&self->lock);
    }
    calls[slot].reply->result = dispatch(slot, request);
    calls[slot].reply->address = self->address;
    if (needs_lock) {
        pthread_mutex_unlock(&self->lock);
    }
    return true;
}

static void *answer(void *argument) {
    struct parcel *parcel = argument, *reply = parcel_create(0, RANK_NODE);
    const struct node_request *request = parcel->data;
    struct slot_call *call = &calls[request->slot];
    pthread_mutex_lock(&lock);
    while (call->request != NULL) {
        pthread_cond_wait(&completed, &lock);
    }
    *call = (struct slot_call){request, parcel_extend(reply, sizeof(struct node_reply))};
    pthread_mutex_unlock(&lock);

    (void)descriptors_call(make_call, request->slot);

    pthread_mutex_lock(&lock);
    call->request = NULL;
    pthread_cond_broadcast(&completed);
    pthread_mutex_unlock(&lock);
    rpc_reply(parcel, reply);
    return NULL;
}

void worker_call_node(struct parcel *request) {
    if (!detached_thread_start(answer, request)) {
        (void)answer(request);
    }
}
