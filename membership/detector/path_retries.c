/* membership/detector/path_retries.c - pings unreachable peers until they answer. See paths.h.
 *
 * They are pinged in turn, at a rate that does not grow with their number. Paths tend to recover
 * together, so each recovery earns a few additional pings. */
#include "membership/detector/detector_internal.h"

#include "base/clock.h"
#include "base/min_max.h"
#include "henge/members.h"

enum {
    RETRIES_PER_PERIOD = 10,
    ROUNDS_PER_PERIOD = 2,
    CREDIT_PER_RECOVERY = 4,
    CREDIT_MAX = 4 * PATH_BATCH,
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

void path_retries_recovered(struct path_retries *retries, bool is_by_stream) {
    retries->credit = min_of(retries->credit + CREDIT_PER_RECOVERY, (uint32_t)CREDIT_MAX);
    if (is_by_stream) {
        retries->stream_due_ns = 0;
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
    if (retries->inquiry_due_ns <= now_ns && (entry.flags & PATH_BROKEN) == 0) {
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
    if (known_at(detector, entry->slot)->status == HENGE_ALIVE) {
        if (!path_ping_by_stream(detector, entry->slot)) {
            return;
        }
        /* Nothing else can restore a filtered path. */
        const uint64_t period_ns = detector->settings.period_ns;
        retries->stream_due_ns =
            detector->now_ns + ((entry->flags & PATH_FILTERED) != 0 ? period_ns / 2 : period_ns);
    }
    retries->stream_slot = entry->slot + 1U;
}

void path_retries_step(struct detector *detector) {
    struct path_retries *retries = &detector->paths.retries;
    const uint64_t now_ns = detector->now_ns, period_ns = detector->settings.period_ns;
    if (!retries->is_active || retries->due_ns > now_ns) {
        return;
    }
    if (time_later(retries->stream_due_ns, path_pacing_overloaded_until(detector)) <= now_ns) {
        retry_by_stream(detector);
    }
    if (retries->slot == 0) {
        retries->next_round_ns = now_ns + period_ns / ROUNDS_PER_PERIOD;
    }
    const uint32_t extra = min_of(retries->credit, PATH_BATCH - 1U);
    retries->credit -= extra;
    retries->due_ns = path_pacing_after(
        detector, period_ns / (extra > 0 ? PATH_TICKS_PER_PERIOD : RETRIES_PER_PERIOD));
    const struct flagged_slot *entry = next_from(detector, retries->slot);
    for (uint32_t i = 0; i <= extra && entry != NULL; i++) {
        retry(detector, *entry);
        retries->slot = entry->slot + 1U;
        entry = next_from(detector, retries->slot);
    }
    if (entry == NULL) {
        retries->slot = 0;
        retries->is_active = next_from(detector, 0) != NULL;
        retries->due_ns = time_later(retries->due_ns, retries->next_round_ns);
    }
}
