/* tests/compat/mixed/updates.c - see updates.h. */
#include "tests/compat/mixed/updates.h"
#include "base/min_max.h"
#include "tools/sim/engine/sim_memory.h"

void updates_expect(struct updates *updates, struct delivery delivery) {
    updates->pending = sim_reserve_one(updates->pending, updates->pending_count,
                                       &updates->pending_capacity, sizeof(delivery));
    updates->pending[updates->pending_count++] = delivery;
}

/* The last delivery takes its place. */
static void finish(struct updates *updates, struct delivery *delivery, uint64_t now_ns) {
    updates->slowest_ns = max_of(updates->slowest_ns, now_ns - delivery->since_ns);
    *delivery = updates->pending[--updates->pending_count];
}

void updates_seen(struct updates *updates, uint32_t observer, uint32_t origin, uint32_t number,
                  uint64_t now_ns) {
    for (size_t i = updates->pending_count; i-- > 0;) {
        struct delivery *delivery = &updates->pending[i];
        if (delivery->observer == observer && delivery->origin == origin &&
            delivery->number <= number) {
            updates->delivered++;
            finish(updates, delivery, now_ns);
        }
    }
}

void updates_stop(struct updates *updates, uint32_t host, uint64_t now_ns) {
    for (size_t i = updates->pending_count; i-- > 0;) {
        struct delivery *delivery = &updates->pending[i];
        if (delivery->observer == host || delivery->origin == host) {
            finish(updates, delivery, now_ns);
        }
    }
}
