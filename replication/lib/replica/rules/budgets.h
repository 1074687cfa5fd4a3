/* budgets.h - divides a shard's memory, so that no peer, flow or kind of work can take all of it.
 *
 * Each stage of an operation has a budget, so waiting work never holds the memory that would let it
 * finish. Anyone may use the shared part of a budget. Beyond that, a user may hold no more than it
 * leaves free (Choudhury and Hahne, "Dynamic Queue Length Thresholds", 1998), so users that are
 * stuck cannot lock out the others. Users are hashed, which keeps the state independent of the size
 * of the cluster. Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_RULES_BUDGETS_H
#define REPLICATION_LIB_REPLICA_RULES_BUDGETS_H

#include <stddef.h>
#include <stdint.h>

enum budget_kind {
    /* A key that these do not admit waits for them. */
    BUDGET_ATTEMPTS = 0, /* what a primary has loaded and is writing, by the key's owners */
    BUDGET_FORWARDING,   /* what other primaries hold for this shard, by link */
    BUDGET_SERVED,       /* the requests of rounds, until they are answered, by sender */
    BUDGET_LOADS,        /* a primary's gets in the engine, counted in calls: see engine.c */
    BUDGET_WRITES, /* a primary's batches that may write, counted only while they are limited */
    BUDGETS_AWAITED,
    /* These reject what they do not admit. */
    BUDGET_SUBMITTED = BUDGETS_AWAITED, /* the application's operations, by flow */
    BUDGET_HELD,      /* those that their flow has not admitted yet; they count toward the above */
    BUDGET_FORWARDED, /* other shards' operations, by sender */
    BUDGET_ANSWERS,   /* that their connection has yet to accept, by sender */
    BUDGET_CALLS,     /* requests in flight, by link */
    BUDGET_PARCELS,   /* requests to this member's other shards, by their final link */
    BUDGETS
};

/* Each ID has separate users for these, so that small work never waits for large work. */
enum work_class { WORK_SMALL = 0, WORK_LARGE, WORK_READ, WORK_NO_QUORUM, WORK_CLASSES };
enum { BUDGET_IDS = 64, BUDGET_USERS = BUDGET_IDS * WORK_CLASSES, LARGE_BYTES = 64 << 10 };
enum { LOADS_MIN = 4 };

struct budget {
    uint64_t used, shared, max;
    uint64_t used_by_small;
    uint64_t user_max; /* the charge that reaches it is still admitted */
    uint64_t by_user[BUDGET_USERS];
};

struct budgets {
    struct budget of[BUDGETS];
    bool has_released; /* since the waiting keys were last tried */
};

/* A zeroed struct charges nothing. */
struct charge {
    uint32_t bytes;
    uint8_t budget, user;
};

/* `calls_bytes_max` is the cost of as many calls as the messenger allows. */
void budgets_init(struct budgets *budgets, uint64_t memory_bytes_max, uint64_t calls_bytes_max);

/* Limits the batches that may write, for each set of owners. Each is charged the memory that it
 * would take to reclaim its key. UINT64_MAX lifts the limit. */
static inline void budgets_limit_writes(struct budgets *budgets, uint64_t bytes) {
    budgets->has_released |= bytes > budgets->of[BUDGET_WRITES].user_max;
    budgets->of[BUDGET_WRITES].user_max = bytes;
}

static inline bool budgets_are_writes_limited(const struct budgets *budgets) {
    return budgets->of[BUDGET_WRITES].user_max != UINT64_MAX;
}

static inline struct charge charge_of_class(enum budget_kind budget, uint32_t id,
                                            enum work_class class, size_t bytes) {
    return (struct charge){(uint32_t)bytes, (uint8_t)budget,
                           (uint8_t)(id % BUDGET_IDS * WORK_CLASSES + class)};
}

static inline struct charge charge_of(enum budget_kind budget, uint32_t id, size_t bytes) {
    return charge_of_class(budget, id, bytes < LARGE_BYTES ? WORK_SMALL : WORK_LARGE, bytes);
}

static inline struct charge load_charge(void) {
    return charge_of(BUDGET_LOADS, 0, 1);
}

/* Returns what the charge's user holds at present. */
static inline uint64_t budget_held(const struct budgets *budgets, struct charge charge) {
    return budgets->of[charge.budget].by_user[charge.user];
}

static inline bool charge_is_small(struct charge charge) {
    return charge.user % WORK_CLASSES != WORK_LARGE;
}

/* A user's first charge may overdraw the shared part, or a large one could be starved by small
 * ones. Small work has the reserve among itself, whatever large work has overdrawn. */
static inline bool budget_admits(const struct budgets *budgets, struct charge charge) {
    const struct budget *budget = &budgets->of[charge.budget];
    const uint64_t held = budget->by_user[charge.user];
    return held < budget->user_max &&
           (budget->used + charge.bytes <= budget->shared ||
            (held == 0 && budget->used < budget->shared) ||
            budget->used + held + charge.bytes <= budget->max ||
            (charge_is_small(charge) &&
             budget->used_by_small + held + charge.bytes <= budget->max - budget->shared));
}

/* Returns its argument. The budget need not admit it. */
static inline struct charge budget_take(struct budgets *budgets, struct charge charge) {
    budgets->of[charge.budget].used += charge.bytes;
    budgets->of[charge.budget].used_by_small += charge_is_small(charge) ? charge.bytes : 0;
    budgets->of[charge.budget].by_user[charge.user] += charge.bytes;
    return charge;
}

/* Empties the charge. */
static inline void budget_release(struct budgets *budgets, struct charge *charge) {
    if (charge->bytes == 0) {
        return;
    }
    budgets->of[charge->budget].used -= charge->bytes;
    budgets->of[charge->budget].used_by_small -= charge_is_small(*charge) ? charge->bytes : 0;
    budgets->of[charge->budget].by_user[charge->user] -= charge->bytes;
    budgets->has_released = true;
    charge->bytes = 0;
}

#endif
