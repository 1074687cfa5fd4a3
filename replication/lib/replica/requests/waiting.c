/* waiting.c - keys whose next attempt cannot start yet.
 *
 * A key that lacks memory waits in line until its budget is released. Any other obstacle, such as a
 * missing primary or quorum, usually ends with a new epoch, which wakes all keys. For the rest, a
 * key is tried again at each review, and those become rarer the longer it waits. */
#include "base/min_max.h"
#include "replication/lib/replica/requests/requests.h"

#define OVERLOAD_NS (100 * NS_PER_MS) /* lasts this long after a new operation was held */

/* The next attempt starts over, and other keys may be waiting for this memory. */
static void give_up(struct henge_shard *shard, struct key_queue *queue) {
    queue_abandon(shard, queue);
    if (!queue->is_in_doubt) {
        queue_release(shard, queue);
        BATCH_FOR_EACH(operation, queue) {
            byte_buffer_free(&shard->blocks, &operation->value);
            byte_buffer_free(&shard->blocks, &operation->reply);
        }
    }
    list_remove(&queue->pending);
}

void queue_retry(struct henge_shard *shard, struct key_queue *queue) {
    give_up(shard, queue);
    queue->state = QUEUE_WAITING;
}

SLOW_PATH bool queue_admit_in_line(struct henge_shard *shard, struct key_queue *queue,
                                   struct charge charge) {
    struct list_link *line = &shard->queues.blocked[charge.budget * BUDGET_USERS + charge.user];
    const bool has_waited = queue->awaited.bytes != 0;
    if (budget_admits(&shard->budgets, charge) &&
        (has_waited || !shard->queues.has_blocked || list_is_empty(line))) {
        return true;
    }
    give_up(shard, queue);
    queue->state = QUEUE_BLOCKED;
    queue->awaited = charge;
    list_insert_last(line, &queue->pending);
    shard->queues.has_blocked = true;
    return false;
}

bool queue_reserve(struct henge_shard *shard, struct key_queue *queue, struct charge charge) {
    if (charge.bytes <= queue->charge.bytes) {
        return true;
    }
    queue->wanted_bytes = charge.bytes;
    budget_release(&shard->budgets, &queue->charge);
    if (!queue_admit(shard, queue, charge)) {
        return false;
    }
    queue->charge = budget_take(&shard->budgets, charge);
    return true;
}

struct charge flow_charge(struct henge_shard *shard, uint64_t hash, bool may_write, size_t bytes) {
    const size_t charged_bytes = max_of(bytes, shard->flows.unit_bytes);
    if (key_lacks_quorum(shard, hash)) {
        return flow_without_quorum(charged_bytes);
    }
    const uint32_t slot =
        shard->view != NULL ? henge_view_primary(shard->view, hash, NULL) : HENGE_NO_SLOT;
    const uint32_t index =
        slot != HENGE_NO_SLOT ? lane_index(hash, peer_at(shard, slot)->shards) : 0;
    return charge_of_class(BUDGET_SUBMITTED, link_id(slot, index),
                           !may_write            ? WORK_READ
                           : bytes < LARGE_BYTES ? WORK_SMALL
                                                 : WORK_LARGE,
                           charged_bytes);
}

static struct charge flow_of(struct henge_shard *shard, const struct operation *operation) {
    return flow_charge(shard, operation->queue->hash, !operation_is_read(operation),
                       operation->charge.bytes);
}

static bool is_held(const struct operation *operation) {
    return operation->charge.budget == BUDGET_HELD;
}

static uint64_t limit_of(const struct henge_shard *shard, const struct operation *operation) {
    return flow_limit_ns(&shard->flows, shard->submitted_ns, operation->charge,
                         operation->deadline_ns -
                             time_earlier(operation->deadline_ns, operation->submitted_ns),
                         shard->now_ns - time_earlier(shard->now_ns, operation->submitted_ns),
                         operation->has_ticket);
}

/* While the overload lasts, only the operations that can still succeed compete. */
static bool is_stale(const struct henge_shard *shard, const struct operation *operation) {
    return shard->now_ns < shard->queues.held_ns + OVERLOAD_NS &&
           shard->flows.of[operation->charge.user].last_latency_ns > limit_of(shard, operation);
}

/* The newest operation decides. The oldest one of a busy key would always be stale. */
static bool may_start(struct henge_shard *shard, const struct key_queue *queue) {
    for (const struct operation *operation = queue->first; operation != NULL;
         operation = operation->next) {
        if (!is_held(operation)) {
            return true;
        }
    }
    const struct operation *newest = queue->last;
    return !is_stale(shard, newest) &&
           flow_check(&shard->flows, &shard->budgets, shard->submitted_ns, flow_of(shard, newest),
                      limit_of(shard, newest), TIME_NEVER) == HENGE_OK;
}

/* A key's operations keep their order, so those that do not join its batch have to fail. */
bool queue_unhold(struct henge_shard *shard, struct key_queue *queue) {
    if (shard->budgets.of[BUDGET_HELD].used == 0) {
        return true;
    }
    shard->submitted_ns = time_later(shard->submitted_ns, shard->now_ns);
    if (!may_start(shard, queue)) {
        queue_retry(shard, queue);
        return false;
    }
    for (struct operation *operation = queue->first; operation != NULL;
         operation = operation->next) {
        if (is_held(operation) && is_stale(shard, operation)) {
            operation_fail(shard, queue, operation, false, HENGE_TIMEOUT);
        } else if (is_held(operation)) {
            const struct charge charge = flow_of(shard, operation);
            budget_release(&shard->budgets, &operation->charge);
            operation->charge = budget_take(&shard->budgets, charge);
            operation->submitted_ns = shard->now_ns;
        }
    }
    return queue_prune(shard, queue);
}

/* The lines take turns at being first. */
bool queues_unblock(struct henge_shard *shard,
                    void (*begin)(struct henge_shard *shard, struct key_queue *queue)) {
    enum { LINES = BUDGETS_AWAITED * BUDGET_USERS };
    struct queues *queues = &shard->queues;
    const uint32_t first = queues->blocked_cursor;
    bool has_begun = false;
    if (!queues_may_unblock(shard)) {
        return false;
    }
    shard->budgets.has_released = false;
    for (uint32_t i = 0; i < LINES; i++) {
        struct list_link *line = &queues->blocked[(first + i) % LINES];
        while (!list_is_empty(line)) {
            struct key_queue *queue = LIST_ITEM(line->next, struct key_queue, pending);
            if (!budget_admits(&shard->budgets, queue->awaited)) {
                break;
            }
            queues->blocked_cursor = has_begun ? queues->blocked_cursor : (first + i + 1) % LINES;
            has_begun = true;
            list_remove(&queue->pending);
            begin(shard, queue);
        }
    }
    queues->has_blocked = false;
    for (uint32_t i = 0; i < LINES; i++) {
        queues->has_blocked |= !list_is_empty(&queues->blocked[i]);
    }
    return has_begun;
}
