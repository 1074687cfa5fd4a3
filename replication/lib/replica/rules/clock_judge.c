/* clock_judge.c - see clock_judge.h. */
#include "replication/lib/replica/rules/clock_judge.h"
#include "base/assert.h"
#include "base/min_max.h"
#include "replication/lib/mutant.h"
#include <stdlib.h>

/* Later times are clamped to this, so that no difference overflows. */
#define WALL_MS_MAX (UINT64_C(1) << 60)

static int64_t minus_monotonic_ms(uint64_t wall_ms, uint64_t monotonic_ns) {
    return (int64_t)min_of(wall_ms, WALL_MS_MAX) - (int64_t)(monotonic_ns / NS_PER_MS);
}

static void insert_sorted(int64_t *values, uint32_t count, int64_t value) {
    for (; count > 0 && values[count - 1] > value; count--) {
        values[count] = values[count - 1];
    }
    values[count] = value;
}

static void widen(struct clock_range *range, struct clock_range by) {
    range->low_ms = by.low_ms < range->low_ms ? by.low_ms : range->low_ms;
    range->high_ms = by.high_ms > range->high_ms ? by.high_ms : range->high_ms;
}

/* Returns how far the clock is ahead of the range, or 0 if that is empty. */
static int64_t offset_from(struct clock_range range, int64_t clock_ms) {
    return range.low_ms > range.high_ms ? 0
           : clock_ms > range.high_ms   ? clock_ms - range.high_ms
           : clock_ms < range.low_ms    ? clock_ms - range.low_ms
                                        : 0;
}

static void update_range(struct clock_judge *judge) {
    int64_t lows[CLOCK_WITNESSES] = {0};
    int64_t highs[CLOCK_WITNESSES] = {0};
    uint32_t count = 0;
    judge->recent = (struct clock_range){INT64_MAX, INT64_MIN};
    for (uint32_t i = 0; i < judge->witnesses_count; i++) {
        const struct clock_witness *witness = &judge->witnesses[i];
        if (witness->state != WITNESS_HAS_TIME) {
            continue;
        }
        insert_sorted(lows, count, witness->range.low_ms);
        insert_sorted(highs, count, witness->range.high_ms);
        count++;
        if (witness->round >= judge->answered_round || MUTANT(CLOCK_MEMORY_VOUCHES)) {
            widen(&judge->recent, witness->range);
        }
    }
    judge->times_count = count;
    if (count > 0) {
        const uint32_t outliers = MUTANT(CLOCK_OUTLIERS_COUNT) ? 0 : (count - 1) / 2;
        judge->range = (struct clock_range){lows[outliers], highs[count - 1 - outliers]};
    }
}

static struct clock_witness *find_witness(struct clock_judge *judge, uint32_t id) {
    for (uint32_t i = 0; i < judge->witnesses_count; i++) {
        if (judge->witnesses[i].id == id) {
            return &judge->witnesses[i];
        }
    }
    return NULL;
}

static bool has_any_answer(const struct clock_judge *judge) {
    bool has_any = judge->witnesses_count == 0;
    for (uint32_t i = 0; i < judge->witnesses_count; i++) {
        has_any |= judge->witnesses[i].state != WITNESS_SILENT;
    }
    return has_any;
}

void clock_judge_begin_round(struct clock_judge *judge, const uint32_t *ids, uint32_t count,
                             struct local_time now) {
    struct clock_judge before = *judge;
    ASSERT(count <= CLOCK_WITNESSES);
    for (uint32_t i = 0; i < count; i++) {
        const struct clock_witness *known =
            MUTANT(CLOCK_FORGETS_WITNESSES) ? NULL : find_witness(&before, ids[i]);
        judge->witnesses[i] = known != NULL ? *known : (struct clock_witness){.id = ids[i]};
    }
    judge->witnesses_count = count;
    judge->round++;
    judge->round_began = now;
    judge->has_answer = count == 0;
    judge->has_verdict &= has_any_answer(judge);
    update_range(judge);
}

static struct clock_range bounds_of(uint64_t wall_ms, uint64_t asked_ns, uint64_t answered_ns) {
    return (struct clock_range){minus_monotonic_ms(wall_ms, answered_ns),
                                minus_monotonic_ms(wall_ms, asked_ns)};
}

void clock_judge_note_answer(struct clock_judge *judge, uint32_t id, struct clock_answer answer,
                             uint64_t now_ns) {
    struct clock_witness *witness = find_witness(judge, id);
    const uint64_t asked_ns = judge->round_began.monotonic_ns;
    /* The bounds of a late answer are so wide that they would cover a wrong clock. */
    if (witness == NULL ||
        (answer.wall_ms != 0 && now_ns > asked_ns + CLOCK_TRIP_MS_MAX * NS_PER_MS &&
         !MUTANT(CLOCK_LATE_ANSWER_COUNTS))) {
        return;
    }
    witness->state = answer.wall_ms != 0                ? WITNESS_HAS_TIME
                     : MUTANT(CLOCK_AWAITS_OLD_RELEASE) ? WITNESS_SILENT
                                                        : WITNESS_ABSTAINS;
    judge->has_answer |= witness->state != WITNESS_SILENT;
    witness->round = judge->round;
    witness->range = bounds_of(answer.wall_ms, asked_ns, now_ns);
    witness->ruling =
        (struct clock_ruling){answer.ruling_ms != 0, bounds_of(answer.ruling_ms, asked_ns, now_ns)};
    update_range(judge);
}

/* The local clock is `offset_ms` ahead of one time, and `other_ms` ahead of another. */
static struct judged_time time_between(struct local_time now, int64_t offset_ms, int64_t other_ms) {
    const uint64_t own_ms = min_of(now.wall_ms, WALL_MS_MAX);
    const uint64_t one = own_ms - (uint64_t)offset_ms, other = own_ms - (uint64_t)other_ms;
    return (struct judged_time){min_of(one, other), max_of(one, other), other_ms,
                                one == other ? TIME_AGREED : TIME_DISPUTED};
}

static struct judged_time time_by_vote(const struct clock_judge *judge, struct local_time now) {
    const struct judged_time unknown = {now.wall_ms, now.wall_ms, 0, TIME_UNKNOWN};
    if (judge->times_count == 0) {
        return judge->has_verdict || MUTANT(CLOCK_TRUSTED_AT_START) ? time_between(now, 0, 0)
                                                                    : unknown;
    }
    const int64_t own_ms = minus_monotonic_ms(now.wall_ms, now.monotonic_ns);
    const int64_t offset_ms = offset_from(judge->range, own_ms);
    if ((offset_ms > 0 && MUTANT(CLOCK_TRUSTED_AHEAD)) ||
        (offset_ms < 0 && MUTANT(CLOCK_TRUSTED_BEHIND))) {
        return time_between(now, 0, 0);
    }
    const int64_t correction_ms = clock_offset_is_tolerable(offset_ms) ? 0 : offset_ms;
    const int64_t recent_ms = offset_from(judge->recent, own_ms - correction_ms);
    const bool is_supported = clock_offset_is_tolerable(recent_ms);
    if (correction_ms == 0 && is_supported) {
        return (struct judged_time){now.wall_ms, now.wall_ms, offset_ms, TIME_AGREED};
    }
    if (!judge->has_verdict ||
        (!clock_offset_is_tolerable(own_ms - judge->judged_ms) && !MUTANT(CLOCK_STEP_OUTVOTED))) {
        return unknown;
    }
    if (judge->times_count == 1 && !MUTANT(CLOCK_OUTVOTED_BY_ONE)) {
        return time_between(now, 0, offset_ms);
    }
    return time_between(now, correction_ms, correction_ms + (is_supported ? 0 : recent_ms));
}

/* --- Rulings --- */

/* Decides a dispute if either the local clock or the other one matches the ruling. */
static struct judged_time apply_ruling(struct clock_ruling ruling, struct judged_time time,
                                       struct local_time now) {
    if (time.certainty != TIME_DISPUTED || !ruling.exists) {
        return time;
    }
    const int64_t own_ms = minus_monotonic_ms(now.wall_ms, now.monotonic_ns);
    const bool is_for_own = clock_offset_is_tolerable(offset_from(ruling.range, own_ms));
    const bool is_for_other =
        clock_offset_is_tolerable(offset_from(ruling.range, own_ms - time.offset_ms));
    const int64_t correction_ms = is_for_own ? 0 : time.offset_ms;
    return is_for_own == is_for_other ? time : time_between(now, correction_ms, correction_ms);
}

static bool is_recent(const struct clock_judge *judge, const struct clock_witness *witness) {
    return witness->state == WITNESS_HAS_TIME && witness->round >= judge->answered_round;
}

struct judged_time clock_judge_time(const struct clock_judge *judge, struct local_time now) {
    struct judged_time time = apply_ruling(judge->ruling, time_by_vote(judge, now), now);
    for (uint32_t i = 0; time.certainty == TIME_DISPUTED && i < judge->witnesses_count; i++) {
        if (is_recent(judge, &judge->witnesses[i]) && !MUTANT(CLOCK_RULING_NOT_SHARED)) {
            time = apply_ruling(judge->witnesses[i].ruling, time, now);
        }
    }
    return time;
}

/* Each agreed time renews the ruling, so it does not drift with the monotonic clock. */
static void update_ruling(struct clock_judge *judge) {
    const struct judged_time time = clock_judge_time(judge, judge->round_began);
    if (time.certainty != TIME_AGREED || MUTANT(CLOCK_RULING_FORGOTTEN)) {
        return;
    }
    const bool existed = judge->ruling.exists;
    const int64_t agreed_ms = minus_monotonic_ms(time.earliest_ms, judge->round_began.monotonic_ns);
    const int64_t limit_ms =
        existed || MUTANT(CLOCK_RULING_ON_NOISE) ? CLOCK_TOLERANCE_MS : CLOCK_RULING_MS;
    bool has_dissent = llabs(judge->judged_ms - agreed_ms) > limit_ms;
    bool has_support = false;
    for (uint32_t i = 0; i < judge->witnesses_count; i++) {
        const struct clock_witness *witness = &judge->witnesses[i];
        const int64_t offset_ms = offset_from(witness->range, agreed_ms);
        /* A clock stays outvoted while it is down, but is not outvoted in its absence. */
        if (is_recent(judge, witness) ||
            (witness->state == WITNESS_HAS_TIME && (existed || MUTANT(CLOCK_RULING_FROM_MEMORY)))) {
            has_dissent |= llabs(offset_ms) > limit_ms;
            has_support |= clock_offset_is_tolerable(offset_ms);
        }
    }
    /* The middle one of three different clocks is used, but is no majority, so it changes
     * nothing. */
    if (has_support || !has_dissent ||
        time_by_vote(judge, judge->round_began).certainty == TIME_DISPUTED) {
        judge->ruling = (struct clock_ruling){
            has_dissent || (existed && MUTANT(CLOCK_RULING_NEVER_ENDS)), {agreed_ms, agreed_ms}};
    }
}

bool clock_judge_end_round(struct clock_judge *judge) {
    if (judge->has_answer || (MUTANT(CLOCK_JUDGED_FROM_MEMORY) && has_any_answer(judge))) {
        judge->has_verdict = true;
        judge->answered_round = judge->round;
        judge->judged_ms =
            minus_monotonic_ms(judge->round_began.wall_ms, judge->round_began.monotonic_ns);
        update_range(judge);
        update_ruling(judge);
    }
    return judge->has_answer;
}

struct clock_answer clock_judge_answer(const struct clock_judge *judge, struct local_time now) {
    const uint64_t ruling_ms = (uint64_t)judge->ruling.range.low_ms + now.monotonic_ns / NS_PER_MS;
    return (struct clock_answer){max_of(now.wall_ms, 1), judge->ruling.exists ? ruling_ms : 0};
}
