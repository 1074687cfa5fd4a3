/* clock_judge.h - decides which time sets and enforces expiry times, so that one wrong wall clock
 * cannot make keys expire early. Only the shard's thread may call these functions.
 *
 * A few co-owners, the *witnesses*, are asked for their wall clocks in rounds. A witness has read
 * its clock at some point during the round trip, so an answer bounds that clock from both sides
 * (Cristian, "Probabilistic clock synchronization", 1989). The bounds are kept relative to the
 * monotonic clock. So they reveal a step of the local wall clock immediately, and a witness still
 * counts while it is down.
 *
 * The witnesses' *range* lies between the middle two of their clocks, or around the middle one.
 *
 * - The local clock is used if it is within CLOCK_TOLERANCE_MS of that range.
 * - Otherwise two or more witnesses outvote it, and the nearest time in their range is used.
 * - A single witness cannot show which clock is wrong, so the time is disputed. Lifetimes then
 *   begin by the later clock, and end by the earlier one.
 * - So it is if only remembered answers support it. They drift and freeze with the local clocks.
 * - A clock that has stepped is judged only once some witness has answered again, since all may
 *   have stepped together, or the monotonic clock may have stopped while the machine was suspended.
 * - A clock that there is nothing to compare with is used: the member has no co-owners, or those
 *   that answer run a release that sends no time.
 *
 * A majority that outvotes a clock leaves a *ruling*, which is the time that it has agreed on.
 * Until all clocks agree again, the ruling decides a dispute for the one clock that matches it. So
 * the outvoted clock gains nothing when a third member stops. Witnesses send their rulings along,
 * so one also survives a restart. A ruling only chooses between clocks, and is never used as the
 * time.
 *
 * Invariant: if there is a witness and at most one clock is wrong, the true time is at most
 * CLOCK_ERROR_MS before earliest_ms, or after latest_ms. */
#ifndef REPLICATION_LIB_REPLICA_RULES_CLOCK_JUDGE_H
#define REPLICATION_LIB_REPLICA_RULES_CLOCK_JUDGE_H

#include "base/clock.h"

enum { CLOCK_WITNESSES = 4, CLOCK_TOLERANCE_MS = 1000, CLOCK_TRIP_MS_MAX = 1500 };
enum { CLOCK_ERROR_MS = CLOCK_TOLERANCE_MS + CLOCK_TRIP_MS_MAX };
/* A clock that differs by more than this cannot be outvoted by an error of measurement. */
enum { CLOCK_RULING_MS = 2 * CLOCK_ERROR_MS };

enum time_certainty {
    TIME_UNKNOWN = 0, /* it is that of the local clock, and must decide nothing yet */
    TIME_DISPUTED,
    TIME_AGREED
};

struct judged_time {
    uint64_t earliest_ms, latest_ms; /* equal unless the time is disputed */
    int64_t offset_ms; /* by which the local clock is ahead of the range; 0 if that is unknown */
    enum time_certainty certainty;
};

/* The local clocks at one instant. */
struct local_time {
    uint64_t wall_ms, monotonic_ns;
};

/* Bounds on a wall clock minus the local monotonic clock. */
struct clock_range {
    int64_t low_ms, high_ms;
};

struct clock_ruling {
    bool exists;
    struct clock_range range;
};

/* What a witness sends, in milliseconds since 1970. A time that it lacks is 0. */
struct clock_answer {
    uint64_t wall_ms, ruling_ms;
};

struct clock_witness {
    uint32_t id;
    enum { WITNESS_SILENT = 0, WITNESS_ABSTAINS, WITNESS_HAS_TIME } state;
    struct clock_range range;
    struct clock_ruling ruling;
    uint64_t round; /* of its last answer */
};

/* Starts out as all zeros. */
struct clock_judge {
    struct clock_witness witnesses[CLOCK_WITNESSES];
    uint32_t witnesses_count;
    uint32_t times_count; /* of the witnesses that have sent one, which make up `range` */
    struct clock_range range;
    /* It spans the answers of the last round that had any, and of the one in progress. */
    struct clock_range recent;
    uint64_t round, answered_round; /* the latter is the last that has ended with an answer */
    struct local_time round_began;
    bool has_answer;   /* in this round */
    bool has_verdict;  /* a round has ended with an answer from one of them, or there was none */
    int64_t judged_ms; /* the local wall clock minus the monotonic one, when that round began */
    struct clock_ruling ruling;
};

/* Replaces the witnesses, of which there are at most CLOCK_WITNESSES. One that stays keeps its last
 * answer. */
void clock_judge_begin_round(struct clock_judge *judge, const uint32_t *ids, uint32_t count,
                             struct local_time now);
/* A witness has answered in this round. */
void clock_judge_note_answer(struct clock_judge *judge, uint32_t id, struct clock_answer answer,
                             uint64_t now_ns);
/* All witnesses have answered or timed out. Returns false if none has answered. */
bool clock_judge_end_round(struct clock_judge *judge);

struct judged_time clock_judge_time(const struct clock_judge *judge, struct local_time now);
struct clock_answer clock_judge_answer(const struct clock_judge *judge, struct local_time now);

static inline bool clock_offset_is_tolerable(int64_t offset_ms) {
    return -CLOCK_TOLERANCE_MS <= offset_ms && offset_ms <= CLOCK_TOLERANCE_MS;
}

#endif
