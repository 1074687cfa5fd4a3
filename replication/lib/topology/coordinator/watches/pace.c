/* replication/lib/topology/coordinator/watches/pace.c - see pace.h.
 *
 * A step gives each receiver about a sixteenth of its share. That is adjusted to the receiver's
 * measured speed, so that a step lasts between 3 and 60 seconds, unless a single partition takes
 * longer. The same limit applies to each source, so that the receivers do not all queue for one.
 *
 * If a receiver is down or restarts, the partitions that have arrived switch, and it repeats its
 * part of one step. The same happens if it is stuck for two minutes, or three times as long as the
 * others took, and its moves then run last. If no receiver has arrived, the step continues until
 * there is other work. */
#include "replication/lib/topology/coordinator/watches/pace.h"
#include "base/clock.h"
#include "base/min_max.h"
#include <stddef.h>

/* A step is a sixteenth of a member's share, unless that would take less or more time than this. */
#define STEP_MIN_NS (3 * NS_PER_S)
#define STEP_MAX_NS (60 * NS_PER_S)
enum { STEPS_PER_SHARE = 16 };
/* The first step only measures the speed. One measurement may be far off, so growth is limited. */
enum { FIRST_STEPS_PER_SHARE = 64, GROWTH_MAX = 4 };
/* A receiver is late once it has taken several times as long as the others. */
#define PATIENCE_MIN_NS (2 * STEP_MAX_NS)
enum { PATIENCE_FACTOR = 3 };

bool step_clock_follow(struct step_clock *clock, uint64_t change_epoch, uint64_t step_epoch,
                       uint64_t now_ns) {
    const bool is_new_change = clock->change_epoch != change_epoch;
    if (is_new_change) {
        *clock = (struct step_clock){.change_epoch = change_epoch};
    }
    if (clock->step_epoch != step_epoch) {
        clock->step_epoch = step_epoch;
        clock->begun_ns = now_ns;
        clock->slowest_ns[1] = clock->slowest_ns[clock->slowest_ns[0] == 0];
        clock->slowest_ns[0] = 0;
    }
    return is_new_change;
}

uint64_t step_clock_deadline_ns(const struct step_clock *clock) {
    const uint64_t slowest_ns = max_of(clock->slowest_ns[0], clock->slowest_ns[1]);
    return clock->begun_ns + max_of(PATIENCE_MIN_NS, PATIENCE_FACTOR * slowest_ns);
}

void pace_observe(struct pace *pace, struct step_clock *clock, double amount, uint64_t run,
                  bool has_arrived, uint64_t now_ns) {
    if (pace->step_epoch != clock->step_epoch) {
        pace->step_epoch = clock->step_epoch;
        pace->run = run;
        pace->has_arrived = false;
    }
    if (pace->has_arrived) {
        return;
    }
    pace->has_arrived = has_arrived;
    /* Until one has arrived, the partitions may simply be large, or their sources busy. */
    pace->is_late =
        !has_arrived && clock->slowest_ns[0] != 0 && now_ns >= step_clock_deadline_ns(clock);
    /* The time of a receiver that has restarted says nothing about its speed. */
    if ((has_arrived || pace->is_late) && run == pace->run) {
        pace->amount = amount;
        pace->duration_ns = now_ns - clock->begun_ns + 1;
        clock->slowest_ns[0] = has_arrived ? pace->duration_ns : clock->slowest_ns[0];
    }
}

double pace_quota(const struct pace *pace, double share) {
    if (pace == NULL || pace->duration_ns == 0) {
        return share / FIRST_STEPS_PER_SHARE;
    }
    const double per_ns = pace->amount / (double)pace->duration_ns;
    const double least = min_of(per_ns * (double)STEP_MIN_NS, pace->amount * GROWTH_MAX);
    const double usual = min_of(per_ns * (double)STEP_MAX_NS, share / STEPS_PER_SHARE);
    return least > usual ? least : usual;
}
