/* replication/lib/replica/rules/budgets.c - see budgets.h.
 *
 *     budget     holds                                  divided by  when it is used up
 *     SUBMITTED  submitted operations                   flow        HENGE_FULL
 *     FORWARDED  operations that others have forwarded  sender      the sender tries again
 *     ATTEMPTS   values that a primary is working on    owners      the key waits in line
 *     SERVED     writes that wait for the storage       sender      the primary waits or asks again
 *     ANSWERS    answers that wait for a connection     sender      the sender learns their size
 *     CALLS      requests in flight                     link        the request waits for the link
 *
 * The queues between a member's threads are outside memory_bytes_max. Each shard may use another
 * four parts for the values that other shards are passing to it, two for its own requests to them,
 * and two for operations from henge_replica_submit. */
#include "replication/lib/replica/rules/budgets.h"

static void set(struct budget *budget, uint64_t shared, uint64_t reserve) {
    *budget = (struct budget){.shared = shared, .max = shared + reserve, .user_max = UINT64_MAX};
}

/* The budgets add up to 31 parts of 32. */
void budgets_init(struct budgets *budgets, uint64_t memory_bytes_max, uint64_t calls_bytes_max) {
    const uint64_t part = memory_bytes_max / 32;
    set(&budgets->of[BUDGET_SUBMITTED], 12 * part, 2 * part);
    set(&budgets->of[BUDGET_FORWARDED], 3 * part, part);
    set(&budgets->of[BUDGET_ATTEMPTS], 3 * part, part);
    set(&budgets->of[BUDGET_SERVED], 5 * part, part);
    set(&budgets->of[BUDGET_ANSWERS], part, part);
    set(&budgets->of[BUDGET_CALLS], 0, part < calls_bytes_max ? part : calls_bytes_max);
    set(&budgets->of[BUDGET_PARCELS], 0, 2 * part); /* in a pool of their own */
    /* This memory is on other members, and each has room for at least two senders. */
    set(&budgets->of[BUDGET_FORWARDING], UINT64_MAX / 2, 0);
    budgets->of[BUDGET_FORWARDING].user_max = budgets->of[BUDGET_FORWARDED].shared / 2;
    set(&budgets->of[BUDGET_WRITES], UINT64_MAX / 2, 0);
    set(&budgets->of[BUDGET_LOADS], UINT64_MAX / 2, 0);
    budgets->of[BUDGET_LOADS].user_max = LOADS_MIN;
}
