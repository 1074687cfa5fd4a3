/* membership/detector/congestion.c - notices a standing queue on the way to a zone.
 *
 * Silence cannot distinguish a congested link from a cut one, but the answers that still arrive
 * can: they are late. Some peers may merely be distant or stalled, whereas a queue delays them all.
 * So an answer is late only if it is for both its zone and its peer, and late answers from changing
 * peers must outnumber the timely ones by LATE_LEAD. The smaller of the last two delays is then the
 * zone's, and timeouts allow for it. The peers' own round-trip estimates would take many rounds of
 * probes to adapt, during which each probe would fail and cause more traffic.
 *
 * A delay that persists although the regular probes lose no ping belongs to the path, and becomes
 * usual: quickly if no ping times out either, and otherwise over minutes. */
#include "membership/detector/detector_internal.h"

#include "base/mutant.h"

#define LATE_MIN_NS (100 * NS_PER_MS)

enum {
    LOSSLESS_PROBES = 4,
    LATE_LEAD = 4,
    CALM_PERIODS = 10,
    RISE_DIVISOR = 8,
    FALL_DIVISOR = 64,      /* so the usual time stays near that of the zone's most distant peers */
    SEQUENCES_MAX = 1 << 16 /* an older ACK does not answer a ping of this process */
};

static uint32_t now_us(uint64_t now_ns) {
    return (uint32_t)(now_ns / NS_PER_US);
}

void congestion_sequence_used(struct detector *detector) {
    detector->sent_us[detector->sequence % SENT_TIMES] = now_us(detector->now_ns);
}

/* For a ping that is no longer remembered, this is a lower bound. */
static uint32_t round_trip_us(const struct detector *detector, const struct incoming *ack) {
    const uint32_t sequence = ack->message->sequence;
    const uint32_t known =
        detector->sequence - sequence < SENT_TIMES ? sequence : detector->sequence + 1;
    const uint32_t us = now_us(ack->received_ns) - detector->sent_us[known % SENT_TIMES];
    return us <= INT32_MAX ? us : 0;
}

/* The peer's own round-trip time, or 0 if that is unknown or has recently jumped. */
static uint32_t distance_us(const struct detector *detector, const struct peer *peer) {
    const struct rtt rtt = peers_rtt(&detector->peers, peer);
    const uint32_t smoothed_us = rtt_smoothed_us(&rtt);
    /* The first measurement sets the deviation to half of the mean. */
    return rtt_deviation_us(&rtt) <= smoothed_us / 16 * 9 ? smoothed_us : 0;
}

/* Returns true if a report is due. */
static bool note_late(struct detector *detector, uint32_t index, uint32_t slot, uint32_t us) {
    struct repeat_budget *budget = &detector->paths.budgets.of[index];
    struct zone_delay *delay = &detector->paths.zones[index].delay;
    const uint64_t period_ns = detector->settings.period_ns, now_ns = detector->now_ns;
    if (delay->late_count > 0 && delay->late_slot == slot) {
        return false;
    }
    const uint32_t standing_us = delay->late_count > 0 ? min_of(delay->late_us, us) : us;
    delay->late_us = us;
    delay->late_count = (uint16_t)min_of(delay->late_count + 1, (int)LATE_LEAD);
    delay->late_slot = (uint16_t)slot;
    const uint32_t needed = repeat_budget_is_congested(budget, now_ns) ? LATE_LEAD / 2 : LATE_LEAD;
    if (delay->late_count < needed || MUTANT(CONGESTION_UNNOTICED)) {
        return false;
    }
    delay->standing_us = standing_us;
    if (delay->next_report_ns > now_ns) {
        return false;
    }
    delay->next_report_ns = now_ns + period_ns;
    repeat_budget_congested(budget, period_ns, now_ns);
    return true;
}

static void learn_usual(struct zone_delay *delay, uint32_t us, uint32_t rise_divisor) {
    if (us < delay->usual_us) {
        delay->usual_us -= (delay->usual_us - us + FALL_DIVISOR - 1) / FALL_DIVISOR;
    } else {
        delay->usual_us +=
            min_of(us - delay->usual_us, (uint32_t)(LATE_MIN_NS / NS_PER_US)) / rise_divisor;
    }
}

void congestion_probed(struct detector *detector, const struct peer *peer) {
    const uint32_t index = path_budget_index(detector, peers_known(&detector->peers, peer));
    struct zone_delay *delay = &detector->paths.zones[index].delay;
    delay->first_tries = delay->is_probed ? 0 : delay->first_tries;
    delay->is_probed = true;
}

bool congestion_acked(struct detector *detector, const struct incoming *ack) {
    const struct detector_settings *settings = &detector->settings;
    const uint32_t us = round_trip_us(detector, ack);
    if (ack->source->stream != 0 || us == 0 || !settings->profile->has_rtt_timeouts ||
        detector->sequence - ack->message->sequence >= SEQUENCES_MAX) {
        return false;
    }
    const uint32_t index = path_budget_index(detector, peers_known(&detector->peers, ack->peer));
    struct zone_delay *delay = &detector->paths.zones[index].delay;
    const uint64_t margin_us = max_of(2 * settings->timeout_min_ns, LATE_MIN_NS) / NS_PER_US;
    delay->usual_us = delay->usual_us != 0 ? delay->usual_us : us;
    struct repeat_budget *budget = &detector->paths.budgets.of[index];
    const bool is_first_try =
        delay->is_probed && ack->message->sequence == detector->probes[0].sequence_direct;
    if (is_first_try) {
        delay->is_probed = false;
        delay->first_tries = (uint8_t)min_of(delay->first_tries + 1, (int)LOSSLESS_PROBES);
    }
    repeat_budget_heard(budget, settings->period_ns, detector->now_ns);
    bool is_report_due = false;
    if (us <= delay->usual_us + margin_us) {
        delay->late_count = (uint16_t)(delay->late_count - (delay->late_count > 0));
        if (is_first_try) {
            repeat_budget_reopen(budget, detector->now_ns);
        }
    } else if (us > distance_us(detector, ack->peer) + margin_us) {
        is_report_due = note_late(detector, index, peers_slot(&detector->peers, ack->peer), us);
    }
    /* Overloaded hosts delay packets without losing them, but they make pings time out. */
    if (delay->doubted_ns + CALM_PERIODS * settings->period_ns <= detector->now_ns) {
        learn_usual(delay, us, RISE_DIVISOR);
    } else if ((is_first_try && delay->first_tries == LOSSLESS_PROBES) ||
               (delay->late_count == 0 && !repeat_budget_is_congested(budget, detector->now_ns))) {
        learn_usual(delay, us, FALL_DIVISOR);
    }
    return is_report_due;
}

uint64_t congestion_timeout_ns(const struct detector *detector, const struct peer *peer) {
    const uint32_t index = path_budget_index(detector, peers_known(&detector->peers, peer));
    if (!repeat_budget_is_congested(&detector->paths.budgets.of[index], detector->now_ns)) {
        return 0;
    }
    const uint64_t standing_ns = detector->paths.zones[index].delay.standing_us * NS_PER_US;
    return min_of(standing_ns + standing_ns / 4, detector->settings.timeout_max_ns);
}
