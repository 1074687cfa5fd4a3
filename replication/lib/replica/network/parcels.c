/* parcels.c - see parcels.h. */
#include "replication/lib/replica/network/parcels.h"

/* A body that does not fit in its parcel costs an allocation. So parcels get twice the size that
 * they are charged, while less than this fraction of their budget is used. */
enum { ROOMY_DIVISOR = 16 };
static_assert(sizeof(struct parcel) <= PARCEL_BYTES * 5 / 8, "small operations must fit");

/* Bodies are admitted until those for one recipient occupy this fraction of memory_bytes_max, so a
 * blocked shard delays only its own. Answers get more, so that requests do not block them. */
enum { REQUESTS_DIVISOR = 16, ANSWERS_DIVISOR = 8 };

void parcels_init(struct henge_shard *shard) {
    const struct henge_allocator *allocator = &shard->replica->memory.allocator;
    struct parcels *parcels = &shard->parcels;
    blocks_init(&parcels->pool, allocator, 2 * shard->budgets.of[BUDGET_PARCELS].max);
    memory_init(&shard->handoff.bodies, allocator);
    list_init(&parcels->own);
    list_init(&parcels->staged);
    list_init(&parcels->passing);
}

/* Makes the parcel keep a body, and redirects the pointers to that. A large body is not copied.
 * Returns false if there is no capacity. */
static bool keep_body(struct parcel *parcel, struct henge_shard *recipient, const void **body,
                      size_t bytes, struct shared_bytes **shared) {
    const uint32_t divisor = recipient == parcel->origin ? ANSWERS_DIVISOR : REQUESTS_DIVISOR;
    struct memory *memory = &recipient->handoff.bodies;
    uint8_t *copy = parcel->bytes;
    if (bytes > parcel->block_bytes - sizeof(*parcel)) {
        if (atomic_load_explicit(&memory->held_bytes[HENGE_MEMORY_NET], memory_order_relaxed) >=
            recipient->replica->options.memory_bytes_max / divisor) {
            return false;
        }
        if (*shared != NULL) {
            parcel->held = shared_bytes_hold(memory, *shared, HENGE_MEMORY_NET);
            return true;
        }
        if ((parcel->held = shared_bytes_create(memory, bytes, HENGE_MEMORY_NET)) == NULL) {
            return false;
        }
        copy = parcel->held->bytes;
    }
    if (bytes > 0) {
        memcpy(copy, *body, bytes);
    }
    *body = copy;
    *shared = NULL;
    return true;
}

static void parcel_free(struct henge_shard *shard, struct parcel *parcel) {
    struct blocks *pool = &shard->parcels.pool;
    list_remove(&parcel->call.link);
    budget_release(&shard->budgets, &parcel->charge);
    shared_bytes_release(&parcel->recipient->handoff.bodies, parcel->held, HENGE_MEMORY_NET);
    const pthread_t outer = blocks_enter(pool);
    blocks_release(pool, parcel, parcel->block_bytes);
    blocks_leave(pool, outer);
}

struct parcel *parcel_send(struct henge_shard *shard, uint32_t index, uint32_t user,
                           const struct request *request, struct errand errand) {
    struct blocks *pool = &shard->parcels.pool;
    const struct charge charge = charge_of(BUDGET_PARCELS, user, PARCEL_BYTES);
    if (!budget_admits(&shard->budgets, charge)) {
        return NULL;
    }
    const struct budget *budget = &shard->budgets.of[BUDGET_PARCELS];
    const size_t block_bytes =
        budget->used < budget->max / ROOMY_DIVISOR ? 2 * PARCEL_BYTES : PARCEL_BYTES;
    const pthread_t outer = blocks_enter(pool);
    struct parcel *parcel = blocks_alloc(pool, block_bytes);
    blocks_leave(pool, outer);
    if (parcel == NULL) {
        return NULL;
    }
    *parcel = (struct parcel){.origin = shard,
                              .recipient = shard->replica->shards[index],
                              .charge = budget_take(&shard->budgets, charge),
                              .errand = errand,
                              .sent_ns = shard->now_ns,
                              .request = *request,
                              .block_bytes = block_bytes};
    list_insert_last(&shard->parcels.own, &parcel->call.link);
    if (!keep_body(parcel, parcel->recipient, &parcel->request.body, request->body_bytes,
                   &parcel->request.shared)) {
        parcel_free(shard, parcel);
        return NULL;
    }
    list_insert_last(&shard->parcels.staged, &parcel->link);
    return parcel;
}

bool parcel_reply(struct henge_shard *shard, struct parcel *parcel, const struct answer *answer) {
    const void *body = answer->body;
    struct shared_bytes *shared = answer->shared;
    if (shard->is_closed) { /* the origin may have been destroyed, and the parcel with it */
        return true;
    }
    if (!keep_body(parcel, parcel->origin, &body, answer->body_bytes, &shared)) {
        shard->parcels.has_unsent = true;
        return false;
    }
    parcel->answer = *answer;
    parcel->answer.body = body;
    parcel->answer.shared = shared;
    parcel->recipient = parcel->origin;
    list_insert_last(&shard->parcels.staged, &parcel->link);
    return true;
}

void parcel_end(struct henge_shard *shard, struct parcel *parcel, const struct answer *answer) {
    if (parcel->call.owner != NULL) {
        parcel->call.ended(shard, parcel->call.owner, answer);
    }
    parcel_free(shard, parcel);
}

void parcels_post(struct henge_shard *shard) {
    bool has_mail[HENGE_SHARDS_MAX] = {false};
    LIST_FOR_EACH(link, &shard->parcels.staged) {
        struct parcel *parcel = LIST_ITEM(link, struct parcel, link);
        has_mail[parcel->recipient->index] = true;
        mailbox_post(&parcel->recipient->handoff.parcels, &parcel->mail);
    }
    list_init(&shard->parcels.staged);
    for (uint32_t i = 0; i < shard->replica->options.shards; i++) {
        if (has_mail[i]) {
            shard_notify(shard->replica->shards[i]);
        }
    }
}

void parcels_free(struct henge_shard *shard) {
    LIST_FOR_EACH(link, &shard->parcels.own) {
        struct parcel *parcel = LIST_ITEM(link, struct parcel, call.link);
        parcel->recipient = shard; /* the other one may have been destroyed */
        parcel_free(shard, parcel);
    }
    blocks_deinit(&shard->parcels.pool);
    ASSERT(blocks_held(&shard->parcels.pool) == 0);
}
