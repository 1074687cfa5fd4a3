/* membership/detector/congestion.c - notices a standing queue on the way to a zone.
 *
 * Silence cannot distinguish a congested link from a cut one, but the answers that still arrive
 * can: they are late. A single peer may only have stalled, so it takes late answers from two peers
 * in a row, unless the zone has been losing pings too. The smaller of their delays is then the
 * zone's (compare CoDel: Nichols and Jacobson, ACM Queue 2012), and timeouts allow for it. The
 * peers' own round-trip estimates would take many rounds of probes to adapt, during which each
 * probe would fail and cause more traffic.
 *
 * A delay that persists although no ping goes missing belongs to the path, and becomes usual. */
#include "membership/detector/detector_internal.h"

#include "base/mutant.h"

#define LATE_MIN_NS (100 * NS_PER_MS)

enum {
    CALM_PERIODS = 10,
    RISE_DIVISOR = 16,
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

/* If so few answers arrive, a second one may be long in coming. */
static bool has_lost_most(const struct detector *detector, uint32_t index) {
    return detector->paths.budgets.of[index].window_ns >
           detector->now_ns + BUDGET_WINDOW / 2 * detector->settings.period_ns;
}

static void note_congestion(struct detector *detector, uint32_t index, uint32_t slot) {
    struct repeat_budget *budget = &detector->paths.budgets.of[index];
    const uint64_t before_ns = budget->congested_until_ns;
    repeat_budget_congested(budget, detector->settings.period_ns, detector->now_ns);
    if (budget->congested_until_ns != before_ns) {
        (void)notify(detector, &(struct detector_report){.kind = REPORT_CONGESTED, .slot = slot});
    }
}

void congestion_acked(struct detector *detector, const struct incoming *ack) {
    const struct detector_settings *settings = &detector->settings;
    const uint32_t us = round_trip_us(detector, ack);
    if (ack->source->stream != 0 || us == 0 || !settings->profile->has_rtt_timeouts ||
        detector->sequence - ack->message->sequence >= SEQUENCES_MAX) {
        return;
    }
    const uint32_t slot = peers_slot(&detector->peers, ack->peer);
    const uint32_t index = path_budget_index(detector, peers_known(&detector->peers, ack->peer));
    struct zone_delay *delay = &detector->paths.zones[index].delay;
    const uint64_t late_ns = max_of(2 * settings->timeout_min_ns, LATE_MIN_NS);
    delay->usual_us = delay->usual_us != 0 ? delay->usual_us : us;
    const bool is_late = us > delay->usual_us + late_ns / NS_PER_US;
    const bool is_second = delay->late_us != 0 && delay->late_slot != slot;
    if (is_late && (is_second || has_lost_most(detector, index)) && !MUTANT(CONGESTION_UNNOTICED)) {
        delay->standing_us = is_second ? min_of(us, delay->late_us) : us;
        note_congestion(detector, index, slot);
    }
    delay->late_us = is_late ? us : 0;
    delay->late_slot = slot;
    if (us < delay->usual_us) {
        delay->usual_us -= (delay->usual_us - us + FALL_DIVISOR - 1) / FALL_DIVISOR;
    } else if (detector->paths.zones[index].doubted_ns + CALM_PERIODS * settings->period_ns <=
               detector->now_ns) {
        const uint32_t longest_us = (uint32_t)(settings->timeout_max_ns / NS_PER_US);
        delay->usual_us += min_of(us - delay->usual_us, longest_us) / RISE_DIVISOR;
    }
}

uint64_t congestion_timeout_ns(const struct detector *detector, const struct peer *peer) {
    const uint32_t index = path_budget_index(detector, peers_known(&detector->peers, peer));
    if (!repeat_budget_is_congested(&detector->paths.budgets.of[index], detector->now_ns)) {
        return 0;
    }
    const uint64_t standing_ns = detector->paths.zones[index].delay.standing_us * NS_PER_US;
    return min_of(standing_ns + standing_ns / 4, detector->settings.timeout_max_ns);
}
