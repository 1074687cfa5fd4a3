/* background_turns.c - lets background work take a turn in a key's queue, on the key's primary. No
 * other batch on that key is in flight meanwhile, so none can be holding an older copy. */
#include "replication/lib/replica/requests/requests.h"

enum { TURN_MS = 3000 };

static void done(void *context, const struct henge_result *result) {
    struct turn *turn = context;
    turn->status = result->status;
    turn->ended(turn->shard, turn, result->outcome == HENGE_DONE ? turn->queue : NULL);
}

bool turn_take(struct henge_shard *shard, struct turn *turn, const struct henge_record *key,
               enum duty duty, turn_ended *ended) {
    const struct henge_operation read = {.kind = HENGE_OP_EXISTS,
                                         .key = key->key,
                                         .key_bytes = key->key_bytes,
                                         .done = done,
                                         .context = turn};
    struct operation *operation =
        shard->is_stopping
            ? NULL
            : queue_add(shard, key->hash, &read, shard->now_ns + TURN_MS * NS_PER_MS);
    if (operation == NULL) {
        return false;
    }
    operation->is_forwarded = true; /* so it is not sent to another primary */
    operation->duty = (uint8_t)duty;
    *turn = (struct turn){.shard = shard, .queue = operation->queue, .ended = ended};
    return true;
}

bool batch_is_background(const struct key_queue *queue) {
    BATCH_FOR_EACH(operation, queue) {
        if (!operation->is_completed &&
            (operation->duty == DUTY_NONE || operation->duty == DUTY_READ)) {
            return false;
        }
    }
    return !MUTANT(BACKGROUND_TRUSTS_OUTDATED);
}

bool turns_end_loads(struct henge_shard *shard, struct key_queue *queue, bool is_damaged) {
    const struct henge_result damaged = {HENGE_NOT_EXECUTED, .status = HENGE_SYSTEM};
    const struct henge_result loaded = {.outcome = HENGE_DONE};
    bool has_others = false;
    BATCH_FOR_EACH(operation, queue) {
        if (operation->duty == DUTY_LOAD ||
            (operation->duty == DUTY_EXPIRE &&
             !is_expired(value_in(&queue->base).expires_ms, shard_wall_ms(shard)))) {
            operation_complete(shard, operation, is_damaged ? &damaged : &loaded);
        }
        has_others |= !operation->is_completed;
    }
    return has_others;
}
