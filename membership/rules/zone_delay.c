/* membership/rules/zone_delay.c - see zone_delay.h. */
#include "membership/rules/zone_delay.h"

#include "base/assert.h"
#include "base/clock.h"
#include "base/min_max.h"
#include "base/mutant.h"

/* The share of its distance from an answer that the baseline moves. It falls slowly, so that it
 * stays near the round trip of the zone's most distant peers. */
enum { FAST_DIVISOR = 8, SLOW_DIVISOR = 64 };
/* A ping and its answer, with all headers. The retries of one probe, which go through indirect
 * probers and a stream, take about eight times as long. */
enum { PROBE_BYTES = 300, QUEUED_ROUND_TRIPS = 8 };
/* This leaves time for one round of retries in a probe of the usual length. */
enum { LEAST_TIMEOUT_PERCENT_MAX = 15 };

static uint32_t us_of(uint64_t ns) {
    return (uint32_t)(ns / NS_PER_US);
}

static uint64_t calm_ns(struct delay_clock clock) {
    return CALM_PERIODS * clock.period_ns;
}

static void verify(const struct zone_delay *delay) {
    ASSERT(delay->lead <= LATE_LEAD);
    ASSERT(delay->first_tries <= LOSSLESS_PROBES);
    ASSERT(delay->first_tries < LOSSLESS_PROBES || delay->baseline == BASELINE_CONFIRMED);
}

void zone_delay_probed(struct zone_delay *delay, uint64_t now_ns) {
    if (delay->is_probed) { /* the last probe's first ping was lost */
        delay->first_tries = 0;
    }
    delay->is_probed = true;
    delay->probed_ns = now_ns;
}

void zone_delay_doubted(struct zone_delay *delay, uint64_t now_ns) {
    delay->doubted_ns = now_ns;
}

void zone_delay_check_lossy(struct zone_delay *delay, uint64_t now_ns) {
    delay->lossy_ns = now_ns;
}

/* Few answers get through a badly overloaded link, so the losses count for half of the lead. */
void zone_delay_check_failed(struct zone_delay *delay, uint64_t now_ns) {
    delay->lossy_ns = now_ns;
    delay->lead = (uint8_t)max_of((int)delay->lead, LATE_LEAD / 2);
    if (delay->baseline == BASELINE_ASSUMED) {
        delay->baseline = BASELINE_REJECTED;
        delay->usual_us = 0;
    }
    verify(delay);
}

/* --- The lead --- */

static void count_timely(struct zone_delay *delay, struct delay_clock clock) {
    if (delay->lead > 0) {
        delay->lead--;
    }
    delay->clear_until_ns = clock.now_ns + calm_ns(clock);
    delay->timely_at_us = us_of(clock.now_ns);
}

/* A queue and a stalled peer both keep the pings in order. So if a later ping is answered while the
 * first one of the latest probe is not, that one was lost. */
static bool reveals_loss(const struct zone_delay *delay, struct timed_answer answer,
                         struct delay_clock clock) {
    return delay->is_probed && delay->probed_ns + answer.round_trip_us * NS_PER_US < clock.now_ns;
}

static enum lateness count_late(struct zone_delay *delay, struct timed_answer answer,
                                uint32_t lead_needed, struct delay_clock clock) {
    const uint32_t us = answer.round_trip_us;
    const uint32_t since_last_us = us_of(clock.now_ns) - delay->late_at_us;
    delay->clear_until_ns = 0;
    /* Pings that were in flight together are one sample of the delay. */
    if (since_last_us < us) {
        return ANSWER_LATE;
    }
    delay->late_at_us = us_of(clock.now_ns);
    /* Probes from before the delay do not show that it comes without loss. */
    if (since_last_us > calm_ns(clock) / NS_PER_US) {
        delay->first_tries = 0;
    }
    /* A queue would have held up the timely answer too. */
    if (us_of(clock.now_ns) - delay->timely_at_us < us) {
        return ANSWER_LATE;
    }
    const uint32_t standing_us = delay->lead > 0 ? min_of(delay->late_us, us) : us;
    delay->late_us = us;
    delay->lead = (uint8_t)min_of(delay->lead + 1, (int)LATE_LEAD);
    if (delay->lead < lead_needed) {
        return ANSWER_LATE;
    }
    delay->standing_us = standing_us;
    return ANSWER_QUEUED;
}

/* --- The baseline --- */

static void confirm_baseline(struct zone_delay *delay, struct timed_answer answer) {
    if (delay->usual_us == 0 && delay->baseline == BASELINE_ASSUMED) {
        delay->usual_us = answer.round_trip_us;
    }
    if (answer.is_first_try) {
        delay->is_probed = false;
        delay->first_tries = (uint8_t)min_of(delay->first_tries + 1, (int)LOSSLESS_PROBES);
    }
    if (delay->first_tries == LOSSLESS_PROBES) {
        delay->baseline = BASELINE_CONFIRMED;
    }
}

static void move_baseline(struct zone_delay *delay, uint32_t us, uint32_t rise_divisor) {
    if (us < delay->usual_us) {
        delay->usual_us -= (delay->usual_us - us + SLOW_DIVISOR - 1) / SLOW_DIVISOR;
    } else {
        delay->usual_us += min_of(us - delay->usual_us, (uint32_t)LATE_MARGIN_US) / rise_divisor;
    }
}

enum lateness zone_delay_judge(struct zone_delay *delay, struct timed_answer answer,
                               bool has_proved_thin, struct delay_clock clock) {
    ASSERT(answer.round_trip_us > 0);
    delay->latest_us = answer.round_trip_us;
    confirm_baseline(delay, answer);
    if (answer.round_trip_us <= delay->usual_us + LATE_MARGIN_US) {
        count_timely(delay, clock);
    }
    /* An answer is late only if it is for both its zone and its peer. */
    const uint32_t distance_us = delay->baseline != BASELINE_REJECTED ? answer.distance_us : 0;
    const bool is_late =
        answer.round_trip_us > max_of(delay->usual_us, distance_us) + LATE_MARGIN_US &&
        !MUTANT(CONGESTION_UNNOTICED);
    const uint32_t lead_needed =
        has_proved_thin || reveals_loss(delay, answer, clock) ? 1 : LATE_LEAD;
    const enum lateness lateness =
        is_late ? count_late(delay, answer, lead_needed, clock) : ANSWER_TIMELY;
    verify(delay);
    return lateness;
}

/* Overloaded hosts delay packets without losing them, but for longer than a ping may take. Such a
 * delay becomes usual only over minutes. */
void zone_delay_learn(struct zone_delay *delay, struct timed_answer answer, bool is_congested,
                      uint32_t timeout_us, struct delay_clock clock) {
    const uint32_t us = answer.round_trip_us;
    const bool is_lossless = delay->first_tries == LOSSLESS_PROBES;
    if (delay->doubted_ns + calm_ns(clock) <= clock.now_ns || (is_lossless && us <= timeout_us)) {
        move_baseline(delay, us, FAST_DIVISOR);
    } else if ((is_lossless && answer.is_first_try) || (delay->lead == 0 && !is_congested)) {
        move_baseline(delay, us, SLOW_DIVISOR);
    }
}

uint64_t zone_delay_least_timeout_ns(const struct zone_delay *delay, uint32_t members,
                                     uint64_t period_ns) {
    const uint64_t thinnest_ns = period_ns * PROBE_BYTES / THIN_LINK_BYTES / max_of(members, 1U);
    const uint64_t transmission_ns = min_of(delay->latest_us * NS_PER_US, thinnest_ns);
    return min_of(QUEUED_ROUND_TRIPS * transmission_ns,
                  period_ns * LEAST_TIMEOUT_PERCENT_MAX / 100);
}

/* --- The calm --- */

/* Half of the calm time is enough, because a lossy network fails a ping of almost every check. */
bool zone_delay_take_recovery(struct zone_delay *delay, struct delay_clock clock) {
    const bool has_answered_since = delay->clear_until_ns > delay->lossy_ns + calm_ns(clock);
    if (delay->lossy_ns == 0 || delay->lossy_ns + calm_ns(clock) / 2 > clock.now_ns ||
        !has_answered_since || !zone_delay_is_clear(delay, clock.now_ns)) {
        return false;
    }
    delay->lossy_ns = 0;
    return true;
}
