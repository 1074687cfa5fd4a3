/* services/transfers/verify.c - see verify.h. Each object checks itself; the invariants here
 * involve several. */
#include "services/transfers/verify.h"
#include "base/assert.h"
#include "base/range_digest.h"
#include "core/node/views/view.h"
#include "services/transfers/transfers_internal.h"

/* The owned ranges and the digest are both updated from differences between rings. */
static void verify_ownership(const struct henge_transfers *transfers) {
    const struct holdings *holdings = &transfers->holdings;
    for (enum henge_ring_which which = 0; which <= HENGE_RING_NEXT; which++) {
        const struct ranges *owns = &holdings->owns[which];
        uint64_t digest = 0;
        for (uint32_t i = 0; i < owns->count; i++) {
            digest += range_digest_term(owns->all[i].first, owns->all[i].last);
        }
        ASSERT(digest == transfers->self->digest[which]);
        ASSERT(owns->count == 0 || transfers->self->is_in_ring[which]);
        ASSERT(ranges_include(&holdings->owned, owns));
    }
    ASSERT(holdings->outdated.count == 0);
    ASSERT(holdings->content != CONTENT_UNKNOWN);
}

static void verify_peers(const struct henge_transfers *transfers) {
    size_t in_ring[2] = {0, 0};
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        in_ring[HENGE_RING_CURRENT] += peer->is_in_ring[HENGE_RING_CURRENT];
        in_ring[HENGE_RING_NEXT] += peer->is_in_ring[HENGE_RING_NEXT];
        ASSERT(peer->index == i);
        if (!peer_table_is_busy(&transfers->peers, i)) {
            ASSERT(peer_is_quiet(transfers, peer));
            ASSERT((peer_table_lagging_from(&transfers->peers, i) == peer) ==
                   peer_is_lagging(transfers, peer));
        }
        ASSERT(peer->holds.count == 0 || peer->is_listed_holder);
        ASSERT(peer->disk.counter == 0 || peer->disk.id != 0);
        ASSERT(peer->serial <= transfers->clock);
        ASSERT(ranges_include(&transfers->holdings.owned, &peer->source.wanted));
        /* Nothing has been deleted that an owner has yet to fetch. */
        ASSERT(!peer_is_in_a_ring(peer) ||
               ranges_include(&transfers->holdings.stored, &peer->debt));
    }
    ASSERT(in_ring[0] == henge_ring_members_count(transfers->rings.of[0]));
    ASSERT(in_ring[1] == henge_ring_members_count(transfers->rings.of[1]));
    ASSERT(transfers->self->holds.count == 0 && !peer_is_owed(transfers->self));
}

/* A scan may skip the quiet peers, but must miss none of their updates. */
static void verify_scan(const struct henge_transfers *transfers) {
    const struct henge_view *view;
    henge_reader_begin(transfers->reader, &view);
    for (uint32_t i = 0; view->number == transfers->schedule.scanned_view && i < view->count; i++) {
        const struct record *record = view_member_at(view, i)->record;
        const struct store_peer *peer = peer_table_find(&transfers->peers, record->name_hash);
        if (peer != NULL && peer_is_quiet(transfers, peer)) {
            ASSERT(peer->generation == record->held_generation);
            ASSERT(peer->payload_version == record->payload_version);
        }
    }
    henge_reader_end(transfers->reader);
}

static void verify_fetches(const struct henge_transfers *transfers) {
    for (uint32_t i = 0; i < transfers->fetches_max; i++) {
        const struct fetch *fetch = &transfers->fetches.all[i];
        ASSERT(fetch->id <= transfers->fetches.last_id);
        if (fetch->id == 0 || fetch->is_cancelled) {
            continue;
        }
        ASSERT(ranges_have(&transfers->holdings.owned, fetch->plan.range));
        ASSERT(!transfers->disk.must_delete && !transfers->reunion.must_empty);
        ASSERT(transfers->leftovers.doomed.count == 0);
        /* Its arrival would make the range complete. */
        ASSERT(fetch->plan.is_handoff || !disk_is_in_doubt(&transfers->disk));
    }
}

/* Only a store makes a range complete, and only with its own members as sources. */
static void verify_origin(const struct henge_transfers *transfers) {
    const uint64_t origin = transfers->creation.origin;
    ASSERT(!transfers->creation.is_blank || !sees_majority(transfers));
    ASSERT(transfers->creation.is_blank || !transfers->creation.has_gap);
    ASSERT((origin != ORIGIN_NONE && !transfers->creation.is_blank) ||
           (transfers->holdings.complete.count == 0 && !fetches_are_running(transfers)));
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        const bool is_foreign = peer != transfers->self && origin_is_foreign(origin, &peer->marker);
        ASSERT(peer->is_foreign == is_foreign);
        ASSERT(!is_foreign || (peer->is_behind && !peer_is_readable(peer)));
    }
}

/* What the store tells other threads and other members must be true. */
static void verify_claims(const struct henge_transfers *transfers) {
    const struct holdings *holdings = &transfers->holdings;
    ASSERT(!disk_is_in_doubt(&transfers->disk) || holdings->complete.count == 0);
    ASSERT(!disk_is_refilling(&transfers->disk) || transfers->self->is_behind);
    ASSERT(transfers->self->is_behind || holdings_have_next(holdings));
    ASSERT(ranges_include(&holdings->complete, &transfers->settling.ranges));
    ASSERT(!disk_is_admitted(&transfers->disk) ||
           schedule_has(&transfers->schedule, CHORE_FIND_UNCONTESTED) ||
           ranges_include(&holdings->complete, &transfers->debts.uncontested));
    ASSERT(!transfers->reunion.must_empty ||
           (holdings->complete.count == 0 && transfers->reunion.is_suspended));
    complete_verify(transfers);
}

/* Witnesses hear only of values that the disk has, and an outdated disk is never used. */
static void verify_counter(const struct henge_transfers *transfers) {
    const struct disk_counter *own = &transfers->counter;
    ASSERT(own->synced == 0 || own->synced == own->saved);
    ASSERT(!has_gone_back(transfers) || !disk_is_admitted(&transfers->disk));
    ASSERT((transfers->directory.lock.fd >= 0) == (transfers->env->config->data_dir[0] != '\0'));
}

static void verify_receipts(const struct henge_transfers *transfers, const struct ranges *given) {
    for (uint32_t i = 0; i < given->count; i++) {
        for (struct range piece = given->all[i];;
             piece = (struct range){piece.last + 1, given->all[i].last}) {
            const struct owner_peers owners = owners_of(transfers, HENGE_RING_NEXT, &piece);
            for (uint32_t k = 0; k < owners.count; k++) {
                const struct store_peer *peer = owners.all[k];
                ASSERT(peer != transfers->self && peer->is_up && !peer->is_owed_all);
                ASSERT(!ranges_overlap(&peer->debt, piece));
            }
            if (piece.last == given->all[i].last) {
                break;
            }
        }
    }
}

/* A range is given up only if there are enough next owners, and each is up and has fetched it. */
static void verify_release(const struct henge_transfers *transfers) {
    const struct release *release = &transfers->release;
    if (!release->may_delete && release->drain != DRAIN_DONE) {
        return;
    }
    ASSERT(!disk_is_in_doubt(&transfers->disk));
    ASSERT(henge_ring_members_count(transfers->rings.of[HENGE_RING_NEXT]) > 0);
    ASSERT(!departure_lacks_successors(transfers));
    /* The node must know of a finished drain, or it could still withdraw it. */
    ASSERT(release->may_delete || transfers->departure.has_let_go);
    ASSERT(release->may_delete || !transfers->self->is_in_ring[HENGE_RING_NEXT]);
    verify_receipts(transfers, release->may_delete ? &transfers->successors.released
                                                   : &transfers->holdings.stored);
}

void transfers_verify(const struct henge_transfers *transfers) {
    if (transfers->progress.was_idle || transfers->standby.is_on) {
        return;
    }
    holdings_verify(&transfers->holdings);
    disk_verify(&transfers->disk);
    release_verify(&transfers->release);
    ASSERT(!schedule_has(&transfers->schedule, CHORE_PUBLISH | CHORE_DROP_COMPLETE) ||
           transfers->progress.must_retake);
    /* A poll that has run out of memory may have applied only a part of a change. */
    if (transfers->progress.must_retake || !ownership_has_begun(transfers)) {
        return;
    }
    verify_ownership(transfers);
    verify_peers(transfers);
    verify_scan(transfers);
    verify_fetches(transfers);
    verify_origin(transfers);
    verify_claims(transfers);
    verify_counter(transfers);
    verify_release(transfers);
}
