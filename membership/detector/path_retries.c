/* membership/detector/path_retries.c - pings unreachable peers until they answer. See paths.h.
 *
 * The peers of each zone are pinged in turn, as fast as its budget allows. That rate does not grow
 * with their number, but with each recovery, since paths tend to recover together. */
#include "membership/detector/detector_internal.h"

#include "base/clock.h"
#include "base/mutant.h"
#include "henge/members.h"

enum {
    ROUNDS_PER_PERIOD = 2,
    CLEAR_RETRIES_PER_PERIOD = 10,
    /* Checks and probes after hints go first, on credit, and can keep the window in debt for good.
     * Retries still get half of its floor. */
    STARVED_PERIODS = 2,
    /* A connection costs as much as several pings, and helps only if datagrams stay blocked. */
    STREAM_PERIODS = 8,
    PROBER_CANDIDATES = 8
};

void path_retries_wake(struct detector *detector) {
    struct path_retries *retries = &detector->paths.retries;
    if (!retries->is_active) {
        /* By then, a peer that has crashed is suspected, and needs only datagrams. */
        const uint64_t later_ns = detector->now_ns + detector->settings.period_ns;
        *retries = (struct path_retries){
            .is_active = true, .stream_due_ns = later_ns, .inquiry_due_ns = later_ns};
    }
}

void path_retries_recovered(struct detector *detector, uint32_t budget, bool is_by_stream) {
    struct repeat_budget *paid = &detector->paths.budgets.of[budget];
    repeat_budget_answered(paid, detector->settings.period_ns, detector->now_ns);
    if (!MUTANT(ANSWERS_EARN_NOTHING)) {
        detector->paths.zones[budget].retried_ns = 0; /* the answer has paid for the next retry */
    }
    if (congestion_is_ruled_out(detector, budget)) {
        (void)repeat_budget_reopen(paid, detector->now_ns);
    }
    if (is_by_stream) {
        detector->paths.retries.stream_due_ns = 0;
    }
}

static const struct detector_peer *known_at(const struct detector *detector, uint32_t slot) {
    return peers_known(&detector->peers, peers_at(&detector->peers, slot));
}

/* Asks a reachable member to ping the peer. A forwarded ACK then shows that the path is broken. */
static void inquire(struct detector *detector, uint32_t slot) {
    uint32_t slots[PROBER_CANDIDATES];
    const uint32_t count =
        peers_sample_alive(&detector->peers, &detector->random, slot, slots, PROBER_CANDIDATES);
    for (uint32_t i = 0; i < count; i++) {
        const struct detector_peer *prober = known_at(detector, slots[i]);
        if (prober->is_path_tracked &&
            slot_flags_get(&detector->paths.unreachable, slots[i]) == 0) {
            struct probe_message request = {
                .sequence = send_next_sequence(detector),
                .name_hash = known_at(detector, slot)->name_hash,
                .generation = known_at(detector, slot)->generation,
                .remaining_us = (uint32_t)(detector->settings.period_ns / NS_PER_US)};
            detector->counters.path_pings += send_message(
                detector, &prober->address, prober->generation, MESSAGE_PING_REQ, &request);
            return;
        }
    }
}

static void retry(struct detector *detector, struct flagged_slot entry) {
    struct path_retries *retries = &detector->paths.retries;
    const uint64_t now_ns = detector->now_ns, period_ns = detector->settings.period_ns;
    (void)path_ping(detector, entry.slot);
    if (known_at(detector, entry.slot)->status != HENGE_ALIVE ||
        now_ns < path_pacing_overloaded_until(detector)) {
        return;
    }
    /* The jitter keeps this from falling on the same peer in every round. */
    if (retries->inquiry_due_ns <= now_ns && (entry.flags & PATH_BROKEN) == 0 &&
        !path_budget_is_peer_congested(detector, entry.slot)) {
        inquire(detector, entry.slot);
        retries->inquiry_due_ns = now_ns + period_ns + random_below(&detector->random, period_ns);
    }
}

/* Returns the first live, unreachable peer from this slot on, or NULL. */
static const struct flagged_slot *next_from(const struct detector *detector, uint32_t slot) {
    const struct slot_flags *unreachable = &detector->paths.unreachable;
    for (uint32_t i = slot_flags_lower_bound(unreachable, slot); i < unreachable->count; i++) {
        const struct flagged_slot *entry = &unreachable->entries[i];
        if ((entry->flags & PATH_UNREACHABLE) != 0 &&
            peers_is_probed(known_at(detector, entry->slot)->status)) {
            return entry;
        }
    }
    return NULL;
}

static void retry_by_stream(struct detector *detector) {
    struct path_retries *retries = &detector->paths.retries;
    const struct flagged_slot *entry = next_from(detector, retries->stream_slot);
    entry = entry != NULL ? entry : next_from(detector, 0);
    if (entry == NULL) {
        return;
    }
    const bool is_filtered = (entry->flags & PATH_FILTERED) != 0;
    if (known_at(detector, entry->slot)->status == HENGE_ALIVE &&
        (is_filtered || !path_budget_is_peer_congested(detector, entry->slot))) {
        if (!path_ping_by_stream(detector, entry->slot)) {
            return;
        }
        /* Nothing else can restore a filtered path. */
        const uint64_t period_ns = detector->settings.period_ns;
        retries->stream_due_ns =
            detector->now_ns + (is_filtered ? period_ns / 2 : STREAM_PERIODS * period_ns);
    }
    retries->stream_slot = entry->slot + 1U;
}

/* Returns the next peer to retry among those that share this budget, or NULL. */
static const struct flagged_slot *next_in_zone(struct detector *detector, uint32_t index,
                                               uint32_t slot) {
    const struct flagged_slot *entry = next_from(detector, slot);
    while (entry != NULL && path_budget_index(detector, entry->slot) != index) {
        entry = next_from(detector, entry->slot + 1U);
    }
    return entry;
}

static bool are_retries_starved(const struct detector *detector, uint32_t index) {
    const uint64_t wait_ns = STARVED_PERIODS * detector->settings.period_ns;
    return detector->paths.zones[index].retried_ns + wait_ns <= detector->now_ns;
}

/* Timely answers from other peers show that the silent ones are not behind a congested link, so
 * their retries keep a higher rate than the budget's floor. */
static bool is_retry_due(const struct detector *detector, uint32_t index) {
    const struct paths *paths = &detector->paths;
    const uint64_t now_ns = detector->now_ns, period_ns = detector->settings.period_ns;
    return repeat_budget_due_ns(&paths->budgets.of[index], period_ns) <= now_ns ||
           are_retries_starved(detector, index) ||
           (congestion_is_ruled_out(detector, index) &&
            paths->zones[index].retried_ns + period_ns / CLEAR_RETRIES_PER_PERIOD <= now_ns);
}

/* Continues the zone's round as far as its budget allows. */
static void retry_zone(struct detector *detector, uint32_t index) {
    struct path_zone *zone = &detector->paths.zones[index];
    const uint64_t now_ns = detector->now_ns, period_ns = detector->settings.period_ns;
    while (is_retry_due(detector, index)) {
        const struct flagged_slot *entry = next_in_zone(detector, index, zone->retry_slot);
        if (entry == NULL && zone->next_round_ns <= now_ns) {
            zone->next_round_ns = now_ns + period_ns / ROUNDS_PER_PERIOD;
            entry = next_in_zone(detector, index, 0);
        }
        if (entry == NULL) {
            zone->retry_slot = PEER_SLOTS_MAX;
            return;
        }
        zone->retry_slot = entry->slot + 1U;
        struct repeat_budget *budget = &detector->paths.budgets.of[index];
        if (are_retries_starved(detector, index)) {
            repeat_budget_charge(budget, 1, period_ns, now_ns);
        } else {
            (void)repeat_budget_try(budget, 1, period_ns, now_ns); /* free at the higher rate */
        }
        zone->retried_ns = now_ns;
        retry(detector, *entry);
    }
}

void path_retries_step(struct detector *detector) {
    struct path_retries *retries = &detector->paths.retries;
    const uint64_t now_ns = detector->now_ns;
    if (!retries->is_active || retries->due_ns > now_ns) {
        return;
    }
    if (time_later(retries->stream_due_ns, path_pacing_overloaded_until(detector)) <= now_ns) {
        retry_by_stream(detector);
    }
    for (uint32_t index = 0; index < detector->paths.budgets.count; index++) {
        retry_zone(detector, index);
    }
    if (path_budget_is_congested(detector, BUDGET_OF_LATE_PEERS)) {
        retry_zone(detector, BUDGET_OF_LATE_PEERS);
    }
    retries->is_active = next_from(detector, 0) != NULL;
    retries->due_ns =
        path_pacing_after(detector, detector->settings.period_ns / PATH_TICKS_PER_PERIOD);
}
