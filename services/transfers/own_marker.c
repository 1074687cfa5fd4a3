/* services/transfers/own_marker.c - keeps this store's marker up to date, and holds its node in
 * the JOINING state until the data has arrived.
 *
 * To limit gossip, marker updates are paced at 100 per second, so those that follow a ring change
 * take about 10 s among 1,000 members. */
#include "base/min_max.h"
#include "services/transfers/transfers_internal.h"

/* Members stagger their marker changes, at a hundred per second across the cluster. */
#define ANNOUNCE_NS (10 * NS_PER_MS)
/* The pause before an announcement that only shows more progress, and the steps that it shows. */
#define PROGRESS_PAUSE_NS (2 * NS_PER_S)
enum { PROGRESS_STEP_PERCENT = 10 };
/* The longest wait for a second ring change. Stop checks and waiting members need the digest. */
#define DIGEST_PAUSE_NS (1 * NS_PER_S)

static struct outlook outlook_of(const struct henge_transfers *transfers) {
    struct outlook outlook = {
        .is_waiting = quiet_any_lagging(transfers, is_waited_for),
        .is_steady = true,
        .has_next = henge_ring_members_count(transfers->rings.of[HENGE_RING_NEXT]) > 0};
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        outlook.is_waiting |= is_waited_for(transfers, peer);
        outlook.is_steady &= peer_is_steady(peer);
    }
    return outlook;
}

static enum henge_status announce(struct henge_transfers *transfers, const struct marker *marker,
                                  uint64_t arrived) {
    char text[STORE_MARKER_BYTES];
    struct store_call call = {.operation = STORE_ANNOUNCE,
                              .tally = transfers->saving.tally,
                              .marker = text,
                              .arrived = arrived};
    marker_write(marker, text);
    const enum henge_status status = store_call(transfers, &call);
    if (status == HENGE_OK) {
        if (marker->is_clear && !transfers->self->marker.is_clear) {
            release_announce_clear(&transfers->release, transfers->now_ns);
            exchange_confirm_clear(transfers);
        }
        roster_own_marker(transfers, marker);
        transfers->announced.arrived = arrived;
        transfers->announced.has_tally = call.tally >= 0;
        transfers->announced.at_ns = transfers->now_ns;
    }
    return status;
}

uint64_t own_marker_delay_ns(const struct henge_transfers *transfers) {
    const size_t members = henge_ring_members_count(transfers->rings.of[HENGE_RING_NEXT]);
    return members == 0 || transfers->self->state == HENGE_RING_JOINING
               ? 0
               : transfers->self->id % members * ANNOUNCE_NS;
}

/* Updates the fields that describe the disk. Returns whether they have changed. */
static bool mark_disk(const struct henge_transfers *transfers, struct marker *marker) {
    const struct own_disk *disk = &transfers->disk;
    const struct marker before = *marker;
    marker->is_newcomer = disk->is_newcomer;
    marker->awaits_disk = disk->is_newcomer && takeover_lacks_disks(transfers);
    if (disk->id != 0) {
        marker->disk = disk->id;
        /* A retired disk is never read again, so no fill must wait for it while it keeps its keys.
     * A successor that is still a holder is another matter. */
        const bool is_retired = disk->standing == STANDING_CHECKING &&
                                transfers->admission.ruling == FINDING_RETIRED &&
                                !takeover_has_predecessor(transfers);
        marker->standing = is_retired ? STANDING_DISCARDING : disk->standing;
        marker->is_covered = disk->is_covered;
        marker->is_restored = disk->is_restored;
        marker->checks = disk->checks;
    }
    return marker->disk != before.disk || marker->standing != before.standing ||
           marker->is_covered != before.is_covered || marker->checks != before.checks ||
           marker->is_restored != before.is_restored || marker->is_newcomer != before.is_newcomer ||
           marker->awaits_disk != before.awaits_disk;
}

enum henge_status own_marker_begin(struct henge_transfers *transfers) {
    const struct store_link *link = transfers->link;
    struct marker marker = {.role_id = link->role_id,
                            .name_id = link->name_id,
                            .instance = link->instance,
                            .origin = transfers->creation.origin,
                            .is_established = transfers->creation.is_established,
                            .replicas = (uint8_t)transfers->replicas,
                            .is_in_memory = is_in_memory(transfers),
                            .is_expendable = transfers->is_expendable,
                            .began_empty = transfers->reunion.empty_generation != 0};
    (void)mark_disk(transfers, &marker);
    tidiness_begin(transfers, &marker);
    transfers->announced.awaits_data = transfers->env->config->ring_await_data != 0;
    return announce(transfers, &marker, 0);
}

uint64_t own_marker_digest_ns(const struct henge_transfers *transfers) {
    /* A joiner changes the ring twice if it has to choose its tokens. */
    const bool may_wait = transfers->self->marker.digest != 0;
    return transfers->rings.changed_ns + own_marker_delay_ns(transfers) +
           (may_wait ? min_of(transfers->settle_ns, DIGEST_PAUSE_NS) : 0);
}

/* A joiner that has to wait withholds its claim, so that the other joiners wait too. */
static bool claims_next_ranges(struct henge_transfers *transfers) {
    return holdings_have_next(&transfers->holdings) && !disk_is_refilling(&transfers->disk) &&
           ownership_find_obstacle(transfers) == nullptr;
}

/* Returns what to announce instead of `announced`, given the value that stands for the next ring. A
 * ring can change back, so a claim that has become false is withdrawn immediately. */
static uint64_t choose(struct henge_transfers *transfers, uint64_t announced, uint64_t next,
                       uint64_t due_ns) {
    if (!claims_next_ranges(transfers)) {
        return announced == next ? 0 : announced;
    }
    const bool is_due = transfers->now_ns >= due_ns;
    return is_due && transfers->holdings.owns[HENGE_RING_NEXT].count > 0 ? next : announced;
}

/* Updates the fields about missing ranges. Returns whether that alone is worth an announcement. */
static bool mark_shortfall(const struct henge_transfers *transfers, struct shortfall shortfall,
                           struct marker *marker) {
    const struct marker before = *marker;
    const size_t members = henge_ring_members_count(transfers->rings.of[HENGE_RING_NEXT]);
    marker->percent = (uint8_t)(shortfall.percent - shortfall.percent % PROGRESS_STEP_PERCENT);
    /* A store that is being checked has nothing, even if its rings say that it needs nothing. */
    if (transfers->disk.standing == STANDING_CHECKING) {
        marker->percent = (uint8_t)min_of(marker->percent, before.percent);
    }
    if (disk_is_refilling(&transfers->disk)) {
        marker->percent = (uint8_t)min_of(marker->percent, (uint8_t)(100 - PROGRESS_STEP_PERCENT));
    }
    marker->blocker = shortfall.blocker != NULL ? (uint32_t)shortfall.blocker->id : 0;
    marker->is_in_memory =
        is_in_memory(transfers) && (shortfall.blocker == nullptr || !shortfall.blocker->has_disk);
    marker->unavailable = marker->blocker != 0 ? marker_share_code(shortfall.unavailable) : 0;
    if ((marker->percent == 100) == (before.percent == 100) && marker->blocker == before.blocker) {
        return (marker->percent != before.percent || marker->unavailable != before.unavailable) &&
               transfers->now_ns - transfers->announced.at_ns >=
                   PROGRESS_PAUSE_NS + members * ANNOUNCE_NS;
    }
    /* A ring change affects many members together, so it is staggered if the digest reveals it. */
    const bool is_hidden = before.percent == 100 && (transfers->holdings.complete.count == 0 ||
                                                     holdings_have_next(&transfers->holdings));
    return is_hidden ||
           transfers->now_ns - transfers->rings.changed_ns >= own_marker_delay_ns(transfers);
}

bool own_marker_shows_majority(const struct henge_transfers *transfers) {
    return sees_majority(transfers) == (transfers->self->marker.missing != MARKER_NO_MAJORITY);
}

/* Updates the marker's `missing`. Returns whether that alone is worth an announcement. */
static bool mark_majority(const struct henge_transfers *transfers, struct marker *marker) {
    const uint32_t missing = min_of(transfers->roster.holders_missing, MARKER_NO_MAJORITY - 1U);
    marker->missing = sees_majority(transfers) ? (uint8_t)missing : MARKER_NO_MAJORITY;
    /* With a majority, a check usually ends after one round trip, which is announced anyway. */
    if (transfers->disk.standing == STANDING_CHECKING && sees_majority(transfers) &&
        transfers->now_ns - transfers->announced.at_ns < PROGRESS_PAUSE_NS) {
        return false;
    }
    /* The removal of a holder affects many members together. */
    return !own_marker_shows_majority(transfers) ||
           (marker->missing != transfers->self->marker.missing &&
            transfers->now_ns - transfers->rings.changed_ns >= own_marker_delay_ns(transfers));
}

/* One announcement informs all nodes. The other founders have more changes to come. */
static bool is_establishment_due(const struct henge_transfers *transfers) {
    return transfers->creation.is_established != transfers->self->marker.is_established &&
           (transfers->creation.has_created ||
            transfers->now_ns - transfers->announced.at_ns >= PROGRESS_PAUSE_NS);
}

/* A new disk is checked as soon as it has met its store, which usually takes one round trip. One
 * announcement then covers both, and that matters when all members of a new store make it. */
static bool is_entering_store(const struct henge_transfers *transfers) {
    const struct own_disk *disk = &transfers->disk;
    return transfers->self->marker.origin == ORIGIN_NONE && transfers->admission.round != 0 &&
           disk->is_newcomer && disk_is_being_checked(disk) &&
           transfers->now_ns - transfers->admission.round_ns < PROGRESS_PAUSE_NS;
}

/* Returns whether the member is in another store, or has been emptied. */
static bool mark_identity(const struct henge_transfers *transfers, struct marker *marker) {
    const bool is_new = marker->origin != transfers->creation.origin ||
                        marker->instance != transfers->link->instance;
    marker->origin = transfers->creation.origin;
    marker->is_established = transfers->creation.is_established;
    marker->instance = transfers->link->instance;
    marker->began_empty = transfers->reunion.empty_generation != 0;
    return is_new;
}

bool own_marker_step(struct henge_transfers *transfers, struct outlook *outlook) {
    const struct store_peer *self = transfers->self;
    struct marker marker = self->marker;
    uint64_t arrived = transfers->announced.arrived;
    const bool has_new_identity = mark_identity(transfers, &marker);
    if (has_new_identity) { /* what it had no longer counts */
        marker.digest = 0;
        arrived = 0;
    }
    const bool has_new_disk = mark_disk(transfers, &marker);
    /* If it is announced anyway, the digest need not wait for its turn. */
    marker.digest = (uint32_t)choose(transfers, marker.digest, peer_digest(self),
                                     has_new_disk ? 0 : own_marker_digest_ns(transfers));
    if (transfers->maintains_arrived) {
        arrived =
            choose(transfers, arrived, henge_ring_fingerprint(transfers->rings.of[HENGE_RING_NEXT]),
                   transfers->rings.fingerprint_ns + own_marker_delay_ns(transfers));
    }
    roster_own_digest(transfers, marker.digest);
    *outlook = outlook_of(transfers);
    const bool has_handed_off = self->state != HENGE_RING_JOINING && outlook->has_next &&
                                transfers->successors.has_receipts &&
                                (marker.is_clear || (transfers->successors.has_handed_off &&
                                                     transfers->progress.may_fetch));
    marker.is_clear = !self->is_in_ring[HENGE_RING_NEXT] &&
                      (has_handed_off || transfers->holdings.stored.count == 0);
    marker.is_clear |= disk_is_withdrawing(&transfers->disk);
    const struct shortfall shortfall = shortfall_of(transfers);
    report_shortfall(transfers, shortfall);
    bool has_advertised = false;
    const bool has_new_majority = mark_majority(transfers, &marker);
    const bool has_new_tidiness =
        marker.disk != 0 && tidiness_mark(transfers, &marker, own_marker_delay_ns(transfers));
    if (mark_shortfall(transfers, shortfall, &marker) || has_new_majority || has_new_disk ||
        has_new_tidiness || marker.digest != self->marker.digest ||
        marker.is_clear != self->marker.is_clear || has_new_identity ||
        is_establishment_due(transfers) || arrived != transfers->announced.arrived ||
        transfers->announced.has_tally != (transfers->saving.tally >= 0)) {
        has_advertised =
            !is_entering_store(transfers) && announce(transfers, &marker, arrived) == HENGE_OK;
    }
    struct store_call call = {
        .operation = STORE_AWAIT_DATA,
        .awaits_data = self->state == HENGE_RING_JOINING &&
                       (outlook->is_waiting || disk_is_in_doubt(&transfers->disk) ||
                        (transfers->announced.awaits_data && transfers->roster.is_pending))};
    /* A node that loses its place starts to wait by itself, even if there is nothing to fetch. */
    const bool is_new = call.awaits_data != transfers->announced.awaits_data;
    const bool is_ready =
        self->state == HENGE_RING_JOINING && !call.awaits_data && !transfers->roster.is_pending;
    if ((is_new || is_ready) && store_call(transfers, &call) == HENGE_OK) {
        transfers->announced.awaits_data = call.awaits_data;
        has_advertised |= is_new;
    }
    return has_advertised;
}
