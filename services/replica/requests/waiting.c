/* waiting.c - keys whose next attempt cannot start yet.
 *
 * A key that lacks memory waits in line until its budget is released. Any other obstacle, such as a
 * missing primary or quorum, usually ends with a new epoch, which wakes all keys. For the rest, a
 * key is tried again at each review, and those become rarer the longer it waits. */
#include "services/replica/requests/requests.h"

/* The next attempt starts over, and other keys may be waiting for this memory. */
static void give_up(struct henge_shard *shard, struct queue *queue) {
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

void queue_retry(struct henge_shard *shard, struct queue *queue) {
    give_up(shard, queue);
    queue->state = QUEUE_WAITING;
}

bool queue_admit(struct henge_shard *shard, struct queue *queue, struct charge charge) {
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

bool queue_reserve(struct henge_shard *shard, struct queue *queue, struct charge charge) {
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

/* The lines take turns at being first. */
bool queues_unblock(struct henge_shard *shard,
                    void (*begin)(struct henge_shard *shard, struct queue *queue)) {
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
            struct queue *queue = LIST_ITEM(line->next, struct queue, pending);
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
