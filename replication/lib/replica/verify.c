/* verify.c - see verify.h. */
#include "replication/lib/replica/verify.h"
#include "replication/lib/replica/network/parcels.h"
#include "replication/lib/replica/requests/requests.h"

/* A call pays for visiting this many operations, entries, links or requests. */
enum { VISITS_PER_CALL = 8 };

/* What a walk over the shard has found. */
struct census {
    uint64_t visits;
    uint64_t queues;
    uint64_t charged[BUDGETS];
};

static void count_charge(struct census *census, struct charge charge) {
    census->charged[charge.budget] += charge.bytes;
    census->visits++;
}

static void verify_queue(const struct key_queue *queue, struct census *census) {
    const enum queue_state state = queue->state;
    bool has_batch_last = queue->batch_last == NULL;
    ASSERT((queue->forward != NULL) == (state == QUEUE_FORWARDING));
    ASSERT(queue->load == NULL || state == QUEUE_LOADING);
    ASSERT(queue->round == NULL || state == QUEUE_READING || state == QUEUE_WRITING);
    ASSERT(state != QUEUE_SUSPENDED || (queue->progress != NULL && !queue->is_in_doubt));
    /* Only a part of a scan can wait for something else. */
    ASSERT(state < QUEUE_LOADING || queue->load != NULL || queue->round != NULL || queue->is_part);
    ASSERT(list_is_empty(&queue->pending) == (state > QUEUE_BLOCKED));
    ASSERT(queue->first != NULL);
    for (const struct operation *operation = queue->first; operation != NULL;
         operation = operation->next) {
        ASSERT(operation->queue == queue);
        ASSERT((operation->next == NULL) == (operation == queue->last));
        has_batch_last |= operation == queue->batch_last;
        count_charge(census, operation->charge);
    }
    ASSERT(has_batch_last);
    count_charge(census, queue->charge);
    census->charged[BUDGET_WRITES] += queue->write_charge.bytes;
    census->queues++;
}

/* A queue that is in no list of reviews would never time out. */
static void verify_queues(const struct queues *queues, struct census *census) {
    for (size_t i = 0; i <= WHEEL_TICKS; i++) {
        const struct list_link *reviews = i < WHEEL_TICKS ? &queues->wheel[i] : &queues->due;
        LIST_FOR_EACH(link, reviews) {
            verify_queue(LIST_ITEM(link, struct key_queue, review), census);
        }
    }
    ASSERT(census->queues == queues->count);
}

static void count_calls(const struct list_link *calls, struct census *census) {
    LIST_FOR_EACH(link, calls) {
        const bool is_sent = LIST_ITEM(link, struct call, link)->target != NULL;
        count_charge(census, charge_of(BUDGET_CALLS, 0, is_sent ? CALL_BYTES : 0));
    }
}

static void verify_calls(const struct peers *peers, struct census *census) {
    uint64_t calls = 0;
    count_calls(&peers->calls, census);
    for (uint32_t i = 0; i < peers->links_count; i++) {
        count_calls(&peers->links[i]->writes, census);
        calls += peers->links[i]->calls;
    }
    census->visits += peers->links_count;
    ASSERT(calls * CALL_BYTES == census->charged[BUDGET_CALLS]);
}

/* Returns the number of visits. */
static uint64_t walk(const struct henge_shard *shard) {
    struct census census = {.visits = shard->unsettled.count};
    unsettled_verify(&shard->unsettled);
    verify_queues(&shard->queues, &census);
    verify_calls(&shard->peers, &census);
    LIST_FOR_EACH(link, &shard->parcels.own) {
        count_charge(&census, LIST_ITEM(link, struct parcel, call.link)->charge);
    }
    for (size_t i = 0; i < BUDGETS; i++) {
        const bool is_private = i == BUDGET_SERVED || i == BUDGET_ANSWERS || i == BUDGET_LOADS;
        ASSERT(is_private || shard->budgets.of[i].used == census.charged[i]);
    }
    return census.visits;
}

static bool is_serving(const struct henge_shard *shard) {
    const struct commit *commit = &shard->commit;
    return !list_is_empty(&shard->removals.waiting) || !list_is_empty(&shard->removals.batch) ||
           commit->applying != NULL || !list_is_empty(&commit->queued) ||
           !list_is_empty(&commit->applied) || !list_is_empty(&commit->syncing) ||
           !list_is_empty(&shard->reads) || !list_is_empty(&shard->checks.waiting) ||
           !list_is_empty(&shard->scans.surveyed);
}

/* The holders of these charges are private to their files, so a leak shows once there are none. */
static void verify_private_charges(const struct henge_shard *shard) {
    const struct budget *budgets = shard->budgets.of;
    ASSERT(budgets[BUDGET_SERVED].used == 0 || is_serving(shard));
    ASSERT((budgets[BUDGET_ANSWERS].used == 0) == list_is_empty(&shard->peers.unsent));
    ASSERT(budgets[BUDGET_LOADS].used <= shard->storage.gets_running);
}

void replica_verify(struct henge_shard *shard) {
    if (shard->is_closed) {
        return;
    }
    floor_verify(&shard->floor);
    verify_private_charges(shard);
    ASSERT((shard->fence.previous != NULL) == (shard->fence.previous_holds > 0));
    ASSERT(shard->fence.is_lenient == (shard->handover.hold != 0));
    ASSERT(shard->commit.is_syncing || list_is_empty(&shard->commit.syncing));
    if (shard->walks_to_skip > 0) {
        shard->walks_to_skip--;
    } else {
        shard->walks_to_skip = walk(shard) / VISITS_PER_CALL;
    }
}
