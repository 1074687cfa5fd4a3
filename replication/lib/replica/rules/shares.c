/* shares.c - see shares.h. */
#include "replication/lib/replica/rules/shares.h"
#include "base/assert.h"
#include "base/min_max.h"

static const double initial_shares[TASK_CLASSES] = {[TASK_RECOVERY] = 1.0 / 8,
                                                    [TASK_MOVES] = 1.0 / 16,
                                                    [TASK_SCANS] = 1.0 / 32,
                                                    [TASK_GARBAGE] = 1.0 / 32,
                                                    [TASK_SCRUB] = 1.0 / 64};

/* A slice also counts the time for which its thread was preempted or paused, so no debt is allowed
 * to take longer than this to pay off. */
#define DEBT_NS_MAX NS_PER_S

void shares_init(struct shares *shares) {
    *shares = (struct shares){.tolerated.share = 1};
    for (uint32_t i = TASK_RECOVERY; i < TASK_CLASSES; i++) {
        shares->guaranteed[i].share = initial_shares[i];
    }
}

/* Time cannot be saved up, because a request would have to wait for all of it. But a shard whose
 * polls are long has few of them, so each must allow a longer slice. The application takes about as
 * long again between two polls. */
static void fill(struct account *account, double share, uint64_t elapsed_ns,
                 uint64_t foreground_ns) {
    const double most_ns = max_of(SLICE_NS, min_of(2 * share, 1) * (double)foreground_ns);
    account->share = share;
    account->balance_ns = min_of(account->balance_ns + share * (double)elapsed_ns, most_ns);
}

void shares_fill(struct shares *shares, uint64_t now_ns, double tolerated, uint64_t foreground_ns) {
    const uint64_t elapsed_ns = now_ns - shares->filled_ns;
    for (uint32_t i = TASK_RECOVERY; i < TASK_CLASSES; i++) {
        uint64_t *backlog_ns = &shares->backlog_ns[i];
        *backlog_ns = (shares->waiting >> i & 1) != 0
                          ? min_of(*backlog_ns + elapsed_ns, SHARE_DOUBLING_NS)
                          : *backlog_ns - min_of(*backlog_ns, elapsed_ns);
        const double share = initial_shares[i] * (1 + (double)*backlog_ns / SHARE_DOUBLING_NS);
        fill(&shares->guaranteed[i], share, elapsed_ns, foreground_ns);
    }
    fill(&shares->tolerated, tolerated, elapsed_ns, foreground_ns);
    shares->waiting = 0;
    shares->filled_ns = now_ns;
}

static void charge(struct account *account, uint64_t elapsed_ns) {
    account->balance_ns =
        max_of(account->balance_ns - (double)elapsed_ns, -account->share * DEBT_NS_MAX);
}

/* What a class runs beyond its guarantee does not count against that later. */
void shares_charge(struct shares *shares, enum task_class class, uint64_t elapsed_ns) {
    ASSERT(class != TASK_TIMER);
    struct account *guaranteed = &shares->guaranteed[class];
    if (guaranteed->balance_ns > 0) {
        charge(guaranteed, elapsed_ns);
    }
    charge(&shares->tolerated, elapsed_ns);
}

void shares_note_waiting(struct shares *shares, enum task_class class) {
    shares->waiting |= 1U << class;
}

uint64_t shares_left_ns(const struct shares *shares, enum task_class class) {
    return (uint64_t)max_of(
        max_of(shares->guaranteed[class].balance_ns, shares->tolerated.balance_ns), 0);
}

/* It waits for a balance that is worth a wake-up. */
static double wait_ns(const struct account *account) {
    return (SLICE_NS / 16.0 - account->balance_ns) / account->share;
}

uint64_t shares_due_ns(const struct shares *shares, enum task_class class) {
    ASSERT(class != TASK_TIMER);
    if (shares_left_ns(shares, class) > 0) {
        return shares->filled_ns;
    }
    return shares->filled_ns +
           (uint64_t)min_of(wait_ns(&shares->guaranteed[class]), wait_ns(&shares->tolerated));
}
