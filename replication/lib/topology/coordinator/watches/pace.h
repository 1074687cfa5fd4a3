/* replication/lib/topology/coordinator/watches/pace.h - sizes each receiver's part of a step.
 *
 * A restart or an abort discards a step, so it should be short. But each one costs an epoch and a
 * round of gossip, so it should not be too short. Receivers differ in speed, and a step lasts as
 * long as its slowest one, so each gets an amount that follows from how long its last one took.
 *
 * These are one coordinator's own observations. Neither safety nor the target depends on them. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_WATCHES_PACE_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_WATCHES_PACE_H

#include <stdint.h>

/* One receiver. All zero before its first step. Amounts are fractions of all hashes. */
struct pace {
    double amount;        /* of the last step in which it arrived or was late */
    uint64_t duration_ns; /* that it took for that amount */
    uint64_t step_epoch;  /* of the last step in which it was a receiver */
    uint64_t run;         /* at the start of that step */
    bool has_arrived;     /* in that step */
    bool is_late;         /* in that step */
};

/* The step in progress. */
struct step_clock {
    uint64_t change_epoch, step_epoch; /* in which the change and the step began */
    uint64_t begun_ns;
    uint64_t slowest_ns[2]; /* the longest time to an arrival in this step, and in the one before */
};

/* Returns true if the step belongs to a new change, to which earlier paces do not apply. */
bool step_clock_follow(struct step_clock *clock, uint64_t change_epoch, uint64_t step_epoch,
                       uint64_t now_ns);
/* Returns when the step may be cut short. From then on, a receiver that has not arrived is late if
 * another one has. */
uint64_t step_clock_deadline_ns(const struct step_clock *clock);

/* Records that a receiver, whose process is `run`, has `amount` to copy in the clock's step. */
void pace_observe(struct pace *pace, struct step_clock *clock, double amount, uint64_t run,
                  bool has_arrived, uint64_t now_ns);
/* Returns the amount for the next step of a receiver that is to own `share` of all hashes. */
double pace_quota(const struct pace *pace, double share);

#endif
