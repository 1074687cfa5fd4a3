/* membership/detector/congestion.c - notices a standing queue on the way to a zone or a peer.
 *
 * Silence cannot distinguish a congested link from a cut one, but the answers that still arrive
 * can: they are late. Some peers may merely be distant or stalled, whereas a queue delays them all.
 * So an answer is late only if it is for both its zone and its peer, and a zone is congested once
 * late answers outnumber the timely ones by LATE_LEAD. The smaller of the last two delays is then
 * the zone's, and timeouts allow for it. The peers' own round-trip estimates would take many rounds
 * of probes to adapt, during which each probe would fail and cause more traffic.
 *
 * A thin link may also lead to only a part of a zone, such as a rack, whose late answers are always
 * outnumbered. So the peers whose latest answer was late share one more budget, as if they were a
 * congested zone.
 *
 * A delay that persists although the regular probes lose no ping belongs to the path, and becomes
 * usual. The first round-trip times are assumed to be usual, but a process may start while the link
 * is already congested. If a check fails before such probes have confirmed them, they are rejected,
 * and any delay is late until it has become usual in that way. */
#include "membership/detector/detector_internal.h"

#include "base/mutant.h"
#include <string.h>

#define LATE_MIN_NS (100 * NS_PER_MS)

enum {
    LOSSLESS_PROBES = 4,
    LATE_LEAD = 4,
    CALM_PERIODS = 10,
    RISE_DIVISOR = 8,
    FALL_DIVISOR = 64, /* so the usual time stays near that of the zone's most distant peers */
    /* Pings that are sent within this time share an entry, so that a sweep cannot overwrite the
     * entries before the late answers arrive. */
    SENT_TIME_US = 20000,
    SEQUENCES_MAX = 1 << 16 /* an older ACK does not answer a ping of this process */
};

static uint32_t us_of(uint64_t ns) {
    return (uint32_t)(ns / NS_PER_US);
}

void congestion_sequence_used(struct detector *detector) {
    struct sent_times *sent = &detector->sent_times;
    const uint32_t now_us = us_of(detector->now_ns);
    if (sent->count == 0 || now_us - sent->entries[0].us >= SENT_TIME_US) {
        sent->count = min_of(sent->count + 1, (uint32_t)SENT_TIMES);
        memmove(&sent->entries[1], &sent->entries[0], (sent->count - 1) * sizeof(*sent->entries));
        sent->entries[0] = (struct sent_time){detector->sequence, now_us};
    }
}

/* For a ping that is no longer remembered, this is a lower bound. It is 0 if unknown. */
static uint32_t round_trip_us(const struct detector *detector, const struct incoming *ack) {
    const struct sent_times *sent = &detector->sent_times;
    const uint32_t age = detector->sequence - ack->message->sequence;
    if (sent->count == 0 || age >= SEQUENCES_MAX) {
        return 0;
    }
    uint32_t i = 0;
    while (i + 1 < sent->count && detector->sequence - sent->entries[i].sequence < age) {
        i++;
    }
    const uint32_t us = us_of(ack->received_ns) - sent->entries[i].us;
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
static bool note_late_zone(struct detector *detector, uint32_t index, uint32_t slot, uint32_t us) {
    struct repeat_budget *budget = &detector->paths.budgets.of[index];
    struct zone_delay *delay = &detector->paths.zones[index].delay;
    const uint64_t period_ns = detector->settings.period_ns, now_ns = detector->now_ns;
    delay->clear_until_ns = 0;
    /* A peer that has stalled answers all of its pings together, which counts once. */
    if (delay->late_count > 0 && delay->late_slot == slot &&
        us_of(now_ns) - delay->late_at_us < us) {
        return false;
    }
    /* Probes from before the delay do not show that it comes without loss. */
    if (us_of(now_ns) - delay->late_at_us > CALM_PERIODS * period_ns / NS_PER_US) {
        delay->first_tries = 0;
    }
    const uint32_t standing_us = delay->late_count > 0 ? min_of(delay->late_us, us) : us;
    delay->late_us = us;
    delay->late_at_us = us_of(now_ns);
    delay->late_count = (uint16_t)min_of(delay->late_count + 1, (int)LATE_LEAD);
    delay->late_slot = (uint16_t)slot;
    /* A link that has proved thin is given no benefit of the doubt, or any burst would renew its
     * overload before this node noticed. */
    const uint32_t needed = repeat_budget_was_congested(budget, period_ns, now_ns) ? 1 : LATE_LEAD;
    if (delay->late_count < needed) {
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

static void note_late_peer(struct detector *detector, const struct peer *peer, uint32_t us) {
    struct paths *paths = &detector->paths;
    /* A peer that has never been measured may just be distant. */
    if (peers_rtt(&detector->peers, peer).smoothed != 0 &&
        slot_flags_set(&paths->late_peers, detector->memory, peers_slot(&detector->peers, peer),
                       1)) {
        paths->zones[BUDGET_OF_LATE_PEERS].delay.standing_us = us;
        repeat_budget_congested(&paths->budgets.of[BUDGET_OF_LATE_PEERS],
                                detector->settings.period_ns, detector->now_ns);
    }
}

static void move_usual(struct zone_delay *delay, uint32_t us, uint32_t rise_divisor) {
    if (us < delay->usual_us) {
        delay->usual_us -= (delay->usual_us - us + FALL_DIVISOR - 1) / FALL_DIVISOR;
    } else {
        delay->usual_us += min_of(us - delay->usual_us, us_of(LATE_MIN_NS)) / rise_divisor;
    }
}

/* Overloaded hosts delay packets without losing them, but for longer than a ping may take. Such a
 * delay becomes usual only over minutes. */
static void learn_usual(struct detector *detector, uint32_t index, uint32_t us, bool is_first_try) {
    const struct detector_settings *settings = &detector->settings;
    struct zone_delay *delay = &detector->paths.zones[index].delay;
    const bool is_lossless = delay->first_tries == LOSSLESS_PROBES;
    if (delay->doubted_ns + CALM_PERIODS * settings->period_ns <= detector->now_ns ||
        (is_lossless && us * NS_PER_US <= settings->timeout_max_ns)) {
        move_usual(delay, us, RISE_DIVISOR);
    } else if ((is_lossless && is_first_try) ||
               (delay->late_count == 0 && !path_budget_is_congested(detector, index))) {
        move_usual(delay, us, FALL_DIVISOR);
    }
}

void congestion_probed(struct detector *detector, const struct peer *peer) {
    const uint32_t index = path_budget_of_zone(detector, peers_known(&detector->peers, peer));
    struct zone_delay *delay = &detector->paths.zones[index].delay;
    delay->first_tries = delay->is_probed ? 0 : delay->first_tries;
    delay->is_probed = true;
}

/* A ping crosses an overloaded link only once, so it gets through far more often than an answer. */
void congestion_pinged(struct detector *detector, const struct incoming *ping) {
    if (ping->peer != NULL && ping->source->stream == 0) {
        const uint32_t index =
            path_budget_of_zone(detector, peers_known(&detector->peers, ping->peer));
        repeat_budget_heard(&detector->paths.budgets.of[index], detector->settings.period_ns,
                            detector->now_ns);
    }
}

bool congestion_acked(struct detector *detector, const struct incoming *ack) {
    const struct detector_settings *settings = &detector->settings;
    const uint32_t us = round_trip_us(detector, ack);
    if (ack->source->stream != 0 || us == 0 || !settings->profile->has_rtt_timeouts) {
        return false;
    }
    const uint32_t slot = peers_slot(&detector->peers, ack->peer);
    const uint32_t index = path_budget_of_zone(detector, peers_known(&detector->peers, ack->peer));
    struct zone_delay *delay = &detector->paths.zones[index].delay;
    const uint32_t margin_us = us_of(LATE_MIN_NS);
    if (delay->usual_us == 0 && delay->baseline == BASELINE_ASSUMED) {
        delay->usual_us = us;
    }
    const bool is_first_try =
        delay->is_probed && ack->message->sequence == detector->probes[0].sequence_direct;
    if (is_first_try) {
        delay->is_probed = false;
        delay->first_tries = (uint8_t)min_of(delay->first_tries + 1, (int)LOSSLESS_PROBES);
    }
    if (delay->first_tries == LOSSLESS_PROBES) {
        delay->baseline = BASELINE_CONFIRMED;
    }
    repeat_budget_heard(&detector->paths.budgets.of[index], settings->period_ns, detector->now_ns);
    if (us <= delay->usual_us + margin_us) {
        delay->late_count = (uint16_t)(delay->late_count - (delay->late_count > 0));
        delay->clear_until_ns = detector->now_ns + CALM_PERIODS * settings->period_ns;
    }
    bool is_report_due = false;
    const uint32_t peer_us =
        delay->baseline != BASELINE_REJECTED ? distance_us(detector, ack->peer) : 0;
    if (us > max_of(delay->usual_us, peer_us) + margin_us && !MUTANT(CONGESTION_UNNOTICED)) {
        note_late_peer(detector, ack->peer, us);
        is_report_due = note_late_zone(detector, index, slot, us);
    } else {
        (void)slot_flags_set(&detector->paths.late_peers, detector->memory, slot, 0);
    }
    learn_usual(detector, index, us, is_first_try);
    return is_report_due;
}

/* Few answers get through a badly overloaded link, so the losses count for half of the lead. */
void congestion_check_failed(struct detector *detector, uint32_t index) {
    struct zone_delay *delay = &detector->paths.zones[index].delay;
    delay->late_count = (uint16_t)max_of((int)delay->late_count, LATE_LEAD / 2);
    if (delay->baseline == BASELINE_ASSUMED) {
        delay->baseline = BASELINE_REJECTED;
        delay->usual_us = 0;
    }
}

bool congestion_is_ruled_out(const struct detector *detector, uint32_t index) {
    return detector->now_ns < detector->paths.zones[index].delay.clear_until_ns &&
           !path_budget_is_congested(detector, index) && !MUTANT(ANSWERS_EARN_NOTHING);
}

uint64_t congestion_timeout_ns(const struct detector *detector, const struct peer *peer) {
    const uint32_t index = path_budget_index(detector, peers_slot(&detector->peers, peer));
    /* Any burst can fill a thin link's queue again, and a probe would fail before that showed. */
    if (!repeat_budget_was_congested(&detector->paths.budgets.of[index],
                                     detector->settings.period_ns, detector->now_ns)) {
        return 0;
    }
    const uint64_t standing_ns = detector->paths.zones[index].delay.standing_us * NS_PER_US;
    return min_of(standing_ns + standing_ns / 4, detector->settings.timeout_max_ns);
}
