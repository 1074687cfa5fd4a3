/* garbage_debt.h - makes writes pay for reclaiming the garbage that they leave.
 *
 * No fixed share of the time keeps up with every rate of writes. So while garbage is waiting, each
 * write obliges the shard to reclaim what it will leave behind, outside any share. Incremental
 * garbage collectors are paced in the same way (Baker, "List Processing in Real Time on a Serial
 * Computer", 1978). A backlog that no write adds to, as after a mass expiry, takes nothing from the
 * requests.
 *
 * A surcharge makes the backlog shrink. It follows the backlog's age, because a fixed one would
 * oscillate: the few writes that get through leave little garbage, and a burst follows a lifetime
 * later.
 *
 * The unit is a step: deleting an expired key, or collecting a tombstone. Only the shard's thread
 * may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_RULES_GARBAGE_DEBT_H
#define REPLICATION_LIB_REPLICA_RULES_GARBAGE_DEBT_H

#include "base/clock.h"
#include "base/min_max.h"

/* The surcharge is in parts of a step, and reaches a whole one when garbage is this overdue. */
enum { STEP_PARTS = 64 };
#define FULL_SURCHARGE_NS (60 * NS_PER_S)
/* Times the debt that limits writes. It is more than builds up while a stalled owner's rounds time
 * out, so that such a fault costs little. */
enum { DEBT_PER_HALVING = 8 };

struct garbage_debt {
    uint64_t steps;
    uint32_t parts, surcharge;
    bool limits_writes;
};

/* A tombstone needs one step, and a key that expires needs two. Only clients' writes count, because
 * the sweep would otherwise be paid by its own deletions. */
static inline void garbage_debt_note_write(struct garbage_debt *debt, bool is_deleted) {
    debt->parts += (is_deleted ? 1 : 2) * (STEP_PARTS + debt->surcharge);
    debt->steps += debt->parts / STEP_PARTS;
    debt->parts %= STEP_PARTS;
}

/* The oldest garbage has been due for this long. */
static inline void garbage_debt_note_backlog(struct garbage_debt *debt, uint64_t overdue_ns) {
    debt->surcharge =
        (uint32_t)(min_of(overdue_ns, FULL_SURCHARGE_NS) * STEP_PARTS / FULL_SURCHARGE_NS);
}

static inline void garbage_debt_pay(struct garbage_debt *debt, uint64_t steps) {
    debt->steps -= min_of(debt->steps, steps);
}

/* No more than this many steps are urgent. */
static inline void garbage_debt_forgive(struct garbage_debt *debt, uint64_t remaining_steps) {
    debt->steps = min_of(debt->steps, remaining_steps);
}

/* Writes that far outnumber the steps in flight, or are much faster, would outrun them. So they are
 * limited from the time that the debt reaches `steps_max` until it has been paid, and the limit
 * keeps falling while the debt grows. Returns the limit, or UINT64_MAX if there is none. */
static inline uint64_t garbage_debt_write_limit(struct garbage_debt *debt, uint64_t steps_max,
                                                uint64_t first_limit) {
    debt->limits_writes = debt->steps >= (debt->limits_writes ? 1 : steps_max);
    if (!debt->limits_writes) {
        return UINT64_MAX;
    }
    const uint64_t halvings = debt->steps / (DEBT_PER_HALVING * steps_max);
    return max_of(first_limit >> min_of(halvings, 63), 1);
}

#endif
