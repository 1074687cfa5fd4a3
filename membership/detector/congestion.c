/* membership/detector/congestion.c - passes the detector's round-trip times to each zone's
 * rules/zone_delay.h, and its findings to that zone's budget and timeouts.
 *
 * A thin link may also lead to only a part of a zone, such as a rack, whose late answers are always
 * outnumbered. So the peers whose latest answer was late share one more budget, as if they were a
 * congested zone. */
#include "membership/detector/detector_internal.h"

#include "base/mutant.h"

static struct delay_clock clock_of(const struct detector *detector) {
    return (struct delay_clock){detector->now_ns, detector->settings.period_ns};
}

static uint32_t zone_of(const struct detector *detector, const struct peer *peer) {
    return path_budget_of_zone(detector, peers_known(&detector->peers, peer));
}

/* The peer's own round-trip time, or 0 if that is unknown or has recently jumped. */
static uint32_t distance_us(const struct detector *detector, const struct peer *peer) {
    const struct rtt rtt = peers_rtt(&detector->peers, peer);
    const uint32_t smoothed_us = rtt_smoothed_us(&rtt);
    /* The first measurement sets the deviation to half of the mean. */
    return rtt_deviation_us(&rtt) <= smoothed_us / 16 * 9 ? smoothed_us : 0;
}

/* Reports at most once per period. Returns true if a report is due. */
static bool note_queue(struct detector *detector, uint32_t index) {
    const struct delay_clock clock = clock_of(detector);
    struct path_zone *zone = &detector->paths.zones[index];
    if (zone->next_report_ns > clock.now_ns) {
        return false;
    }
    zone->next_report_ns = clock.now_ns + clock.period_ns;
    repeat_budget_congested(&detector->paths.budgets.of[index], clock.period_ns, clock.now_ns);
    return true;
}

/* One late answer is too little to slow anything down, but enough for a quorum check to allow for
 * congestion (quorum_check.h). */
static void report_late(struct detector *detector) {
    const struct detector_report report = {.kind = REPORT_ANSWER_LATE};
    uint64_t *next_ns = &detector->paths.zones[BUDGET_OF_LATE_PEERS].next_report_ns;
    if (*next_ns <= detector->now_ns && notify(detector, &report)) {
        *next_ns = detector->now_ns + detector->settings.period_ns;
    }
}

static void note_peer(struct detector *detector, const struct peer *peer, bool is_late,
                      uint32_t round_trip_us) {
    struct paths *paths = &detector->paths;
    const uint32_t slot = peers_slot(&detector->peers, peer);
    /* A peer that has never been measured may just be distant. */
    if (is_late && peers_rtt(&detector->peers, peer).smoothed == 0) {
        return;
    }
    if (slot_flags_set(&paths->late_peers, detector->memory, slot, is_late) && is_late) {
        paths->zones[BUDGET_OF_LATE_PEERS].delay.standing_us = round_trip_us;
        repeat_budget_congested(&paths->budgets.of[BUDGET_OF_LATE_PEERS],
                                detector->settings.period_ns, detector->now_ns);
        report_late(detector);
    }
}

void congestion_probed(struct detector *detector, const struct peer *peer) {
    zone_delay_probed(&detector->paths.zones[zone_of(detector, peer)].delay, detector->now_ns);
}

/* A ping crosses an overloaded link only once, so it gets through far more often than an answer. */
void congestion_pinged(struct detector *detector, const struct incoming *ping) {
    if (ping->peer != NULL && ping->source->stream == 0) {
        repeat_budget_heard(&detector->paths.budgets.of[zone_of(detector, ping->peer)],
                            detector->settings.period_ns, detector->now_ns);
    }
}

bool congestion_acked(struct detector *detector, const struct incoming *ack) {
    const uint32_t sequence = ack->message->sequence;
    const uint32_t round_trip_us = sent_times_round_trip_us(
        &detector->sent_times, detector->sequence, sequence, ack->received_ns);
    if (ack->source->stream != 0 || round_trip_us == 0 ||
        !detector->settings.profile->has_rtt_timeouts) {
        return false;
    }
    const uint32_t index = zone_of(detector, ack->peer);
    struct zone_delay *delay = &detector->paths.zones[index].delay;
    struct repeat_budget *budget = &detector->paths.budgets.of[index];
    const struct delay_clock clock = clock_of(detector);
    const struct timed_answer answer = {
        .round_trip_us = round_trip_us,
        .distance_us = distance_us(detector, ack->peer),
        .is_first_try = delay->is_probed && sequence == detector->probes[0].sequence_direct};
    repeat_budget_heard(budget, clock.period_ns, clock.now_ns);
    const enum lateness lateness = zone_delay_judge(
        delay, answer, repeat_budget_was_congested(budget, clock.period_ns, clock.now_ns), clock);
    note_peer(detector, ack->peer, lateness != ANSWER_TIMELY, round_trip_us);
    const bool is_report_due = lateness == ANSWER_QUEUED && note_queue(detector, index);
    zone_delay_learn(delay, answer, repeat_budget_is_congested(budget, clock.now_ns),
                     (uint32_t)(detector->settings.timeout_max_ns / NS_PER_US), clock);
    return is_report_due;
}

bool congestion_is_ruled_out(const struct detector *detector, uint32_t index) {
    return zone_delay_is_clear(&detector->paths.zones[index].delay, detector->now_ns) &&
           !path_budget_is_congested(detector, index) && !MUTANT(ANSWERS_EARN_NOTHING);
}

uint64_t congestion_retry_ns(const struct detector *detector, const struct peer *peer) {
    if (peers_known(&detector->peers, peer)->zone == detector->settings.zone) {
        return 0;
    }
    const uint64_t least_ns =
        zone_delay_least_timeout_ns(&detector->paths.zones[zone_of(detector, peer)].delay,
                                    detector->peers.probed.count + 1, detector->settings.period_ns);
    return min_of(least_ns, detector->settings.timeout_max_ns);
}

uint64_t congestion_timeout_ns(const struct detector *detector, const struct peer *peer) {
    const uint32_t index = path_budget_index(detector, peers_slot(&detector->peers, peer));
    /* Any burst can fill a thin link's queue again, and a probe would fail before that showed. */
    if (!repeat_budget_was_congested(&detector->paths.budgets.of[index],
                                     detector->settings.period_ns, detector->now_ns)) {
        return 0;
    }
    const uint64_t standing_ns = detector->paths.zones[index].delay.standing_us * NS_PER_US;
    /* A queue that stands is like distance: a shorter timeout would fail every ping. */
    const uint64_t longest_ns = path_budget_is_queued(detector, peer)
                                    ? FAR_PERIODS * detector->settings.period_ns
                                    : detector->settings.timeout_max_ns;
    return min_of(standing_ns + standing_ns / 4, longest_ns);
}
