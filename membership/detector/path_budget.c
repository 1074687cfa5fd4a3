/* membership/detector/path_budget.c - what checks and verifications cost, and which budget pays.
 *
 * A check draws all of its pings before it starts, so it never has to stop halfway. In the end,
 * only the pings that were lost on a working path stay spent. Those are a sign of congestion,
 * whereas the pings to a partitioned peer are refunded when it returns. */
#include "membership/detector/detector.h"
#include "membership/detector/detector_internal.h"

/* Checks in a full reserve, beyond one for each peer. */
enum { SPARE_CHECKS = 8 };

uint32_t path_budget_of_zone(const struct detector *detector, const struct detector_peer *known) {
    return repeat_budgets_find(&detector->paths.budgets, known->zone);
}

uint32_t path_budget_index(const struct detector *detector, uint32_t slot) {
    const struct peers *peers = &detector->peers;
    const uint32_t zone = path_budget_of_zone(detector, peers_known(peers, peers_at(peers, slot)));
    return path_budget_is_congested(detector, BUDGET_OF_LATE_PEERS) &&
                   !path_budget_is_congested(detector, zone) &&
                   slot_flags_get(&detector->paths.late_peers, slot) != 0
               ? BUDGET_OF_LATE_PEERS
               : zone;
}

static uint32_t reserve_size(const struct detector *detector, uint32_t index) {
    return CHECK_PINGS * (detector->paths.zones[index].tracked_count + SPARE_CHECKS);
}

bool path_budget_draw(struct detector *detector, uint32_t index) {
    struct repeat_budget *budget = &detector->paths.budgets.of[index];
    const uint64_t period_ns = detector->settings.period_ns, now_ns = detector->now_ns;
    struct zone_delay *delay = &detector->paths.zones[index].delay;
    /* The losses that spent the reserve have ended, and checks do not seem to have caused them. */
    if (zone_delay_take_recovery(delay, (struct delay_clock){now_ns, period_ns}) &&
        !repeat_budget_was_congested(budget, period_ns, now_ns)) {
        const uint32_t size = reserve_size(detector, index);
        repeat_budget_refund(budget, size, size, period_ns);
    }
    zone_delay_doubted(delay, now_ns);
    return (budget->queued_until_ns <= now_ns &&
            repeat_budget_draw(budget, CHECK_PINGS, reserve_size(detector, index), period_ns,
                               now_ns)) ||
           repeat_budget_take(budget, CHECK_PINGS, period_ns, now_ns);
}

void path_budget_refund(struct detector *detector, uint32_t index, uint32_t lost_pings) {
    if (lost_pings > 0) {
        zone_delay_check_lossy(&detector->paths.zones[index].delay, detector->now_ns);
    }
    repeat_budget_refund(&detector->paths.budgets.of[index], CHECK_PINGS - lost_pings,
                         reserve_size(detector, index), detector->settings.period_ns);
}

void detector_majority_in_doubt(struct detector *detector) {
    detector->paths.exempt_until_ns = detector->now_ns + 2 * detector->settings.period_ns;
}

bool path_budget_is_exempt(const struct detector *detector) {
    return detector->now_ns < detector->paths.exempt_until_ns;
}

bool path_budget_allows(struct detector *detector, const struct peer *peer, uint32_t pings) {
    const uint32_t index = path_budget_index(detector, peers_slot(&detector->peers, peer));
    return repeat_budget_allows(&detector->paths.budgets.of[index], pings,
                                detector->settings.period_ns, detector->now_ns);
}

bool path_budget_is_congested(const struct detector *detector, uint32_t index) {
    return repeat_budget_is_congested(&detector->paths.budgets.of[index], detector->now_ns);
}

bool path_budget_is_peer_congested(const struct detector *detector, uint32_t slot) {
    return path_budget_is_congested(detector, path_budget_index(detector, slot));
}

bool path_budget_is_queued(const struct detector *detector, const struct peer *peer) {
    const uint32_t index = path_budget_index(detector, peers_slot(&detector->peers, peer));
    return detector->now_ns < detector->paths.budgets.of[index].queued_until_ns;
}
