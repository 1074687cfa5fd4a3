/* services/transfers/schedule.h - the work that a change has made necessary, and that a later part
 * of this poll or the next one does. Any file may request work; only the file that does it marks it
 * as done. It belongs to the thread of the store. */
#ifndef SERVICES_TRANSFERS_SCHEDULE_H
#define SERVICES_TRANSFERS_SCHEDULE_H

#include "base/clock.h"

/* In the order in which a poll does them. */
enum chore {
    CHORE_DOUBT_DISK = 1 << 0,       /* the member has been absent */
    CHORE_DROP_COMPLETE = 1 << 1,    /* it has missed writes, so nothing is complete */
    CHORE_ASK_NEWCOMER = 1 << 2,     /* an owner or holder has come up */
    CHORE_FIND_UNCONTESTED = 1 << 3, /* the debts or the complete ranges have changed */
    CHORE_REPLAN = 1 << 4,           /* the rings or the holders have changed */
    CHORE_PUBLISH = 1 << 5,          /* other threads see something that is out of date */
    CHORE_PUBLISH_SOON = 1 << 6,     /* they merely do not see the latest arrivals */
    CHORE_LIST_MISSING = 1 << 7,     /* the node's list of missing holders is out of date */
    CHORE_FIND_FETCH = 1 << 8        /* henge_transfers_next may find a fetch to start */
};

struct schedule {
    unsigned chores;
    uint64_t scanned_view;  /* the number of the view that the roster reflects; 0: scan again */
    uint64_t save_ns;       /* when the file must be written; 0: now; TIME_NEVER: it is current */
    uint64_t idle_until_ns; /* a poll before then has nothing to do, unless there is input */
};

static inline void schedule_add(struct schedule *schedule, unsigned chores) {
    schedule->chores |= chores;
}

/* Returns whether any of the chores is due. */
static inline bool schedule_has(const struct schedule *schedule, unsigned chores) {
    return (schedule->chores & chores) != 0;
}

static inline void schedule_done(struct schedule *schedule, unsigned chores) {
    schedule->chores &= ~chores;
}

/* Requests a scan of the view, even if its number is unchanged. */
static inline void schedule_scan(struct schedule *schedule) {
    schedule->scanned_view = 0;
}

static inline void schedule_scanned(struct schedule *schedule, uint64_t view_number) {
    schedule->scanned_view = view_number;
}

/* For a change that must be on disk before anything relies on it. */
static inline void schedule_save(struct schedule *schedule) {
    schedule->save_ns = 0;
}

/* For a change that only costs repeated work if a crash loses it. */
static inline void schedule_save_soon(struct schedule *schedule, uint64_t now_ns) {
    schedule->save_ns = time_earlier(schedule->save_ns, now_ns + 2 * NS_PER_S);
}

/* For the progress of a transfer, which can go on for hours. A crash repeats those fetches. */
static inline void schedule_save_late(struct schedule *schedule, uint64_t now_ns) {
    schedule->save_ns = time_earlier(schedule->save_ns, now_ns + 60 * NS_PER_S);
}

static inline void schedule_saved(struct schedule *schedule) {
    schedule->save_ns = TIME_NEVER;
}

static inline void schedule_save_failed(struct schedule *schedule, uint64_t now_ns) {
    schedule->save_ns = now_ns + NS_PER_S;
}

/* The next poll has work, even without input. */
static inline void schedule_wake(struct schedule *schedule) {
    schedule->idle_until_ns = 0;
}

static inline void schedule_sleep(struct schedule *schedule, uint64_t until_ns) {
    schedule->idle_until_ns = until_ns;
}

#endif
