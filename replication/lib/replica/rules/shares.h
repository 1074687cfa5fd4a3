/* shares.h - divides a shard's time among the classes of background work.
 * docs/replication/flow-control.md has the design.
 *
 * Each class has an account that fills at its guaranteed share of the time. One more account, which
 * all classes draw on, fills at the share that requests currently tolerate (throttle.h). Work may
 * run while either account is positive, and may overdraw it. Only the shard's thread may call these
 * functions.
 *
 * Invariant: a class that has work gets its guaranteed share, whatever the others do. */
#ifndef REPLICATION_LIB_REPLICA_RULES_SHARES_H
#define REPLICATION_LIB_REPLICA_RULES_SHARES_H

#include "base/clock.h"

/* In order of priority. */
enum task_class {
    TASK_TIMER = 0, /* not background work: it runs when it is due, and is not charged */
    TASK_RECOVERY,  /* restores missing copies, and the trust in existing ones */
    TASK_MOVES,
    TASK_SCANS,
    TASK_GARBAGE,
    TASK_SCRUB,
    TASK_CLASSES
};

/* Background work may run for at least this long at a time. */
#define SLICE_NS (NS_PER_MS / 4)
/* A class whose work has been waiting for this long has twice its initial share. */
#define SHARE_DOUBLING_NS (10 * NS_PER_S)

struct account {
    double share, balance_ns;
};

struct shares {
    struct account guaranteed[TASK_CLASSES], tolerated;
    uint64_t backlog_ns[TASK_CLASSES]; /* rises while work waits for time, and otherwise falls */
    uint32_t waiting;                  /* a bit for each class, since the accounts were filled */
    uint64_t filled_ns;
};

void shares_init(struct shares *shares);
/* Adds the time since the last call. `tolerated` is the throttle's share, and `foreground_ns` is
 * what the last poll has spent on anything but background work. */
void shares_fill(struct shares *shares, uint64_t now_ns, double tolerated, uint64_t foreground_ns);
void shares_charge(struct shares *shares, enum task_class class, uint64_t elapsed_ns);
/* The class has work that it has no time for. */
void shares_note_waiting(struct shares *shares, enum task_class class);

/* Returns how long the class may run now, which is 0 if it has to wait. */
uint64_t shares_left_ns(const struct shares *shares, enum task_class class);
/* Returns when that will be above 0. */
uint64_t shares_due_ns(const struct shares *shares, enum task_class class);

#endif
