/* services/transfers/tidiness.c - decides what this store advertises for the collection of
 * tombstones. settled.c is the reader.
 *
 * A store is *tidy* if it has its ranges and nothing else, moves no data, and knows of no disk
 * outside the ring that may be read again. One that is not may still have an *extent*: the digest
 * of the ranges in which it has keys. That pauses the collection only there. A marker with neither
 * is an *objection*, which pauses it everywhere.
 *
 * A store advertises every cause as soon as it arises, and the readers wait for keep_ms, so gossip
 * has that long to arrive. A marker that a crash or a stall has left behind is harmless: either
 * pauses the member's own ranges, which are the only ones that it fetches. */
#include "base/range_digest.h"
#include "services/transfers/transfers_internal.h"

/* The pause before a store says that it is tidy, in case another fetch follows. */
#define TIDY_PAUSE_NS (1 * NS_PER_S)

/* The causes of untidiness that involve other members. */
struct survey {
    bool moves_data;
    bool has_outstanding;
};

static struct survey survey_of(struct henge_transfers *transfers) {
    struct survey survey = {};
    bool is_fetching = false;
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        is_fetching |= peer->source.wanted.count > 0;
        survey.moves_data |= peer->is_up && peer_is_owed(peer);
        survey.has_outstanding |= peer_is_outstanding(peer) && !MUTANT(SETTLED_IGNORES_HOLDERS);
    }
    for (uint32_t i = 0; i < transfers->fetches_max; i++) {
        is_fetching |= transfers->fetches.all[i].id != 0;
    }
    survey.moves_data |= is_fetching && !MUTANT(FETCH_CONCEALED);
    return survey;
}

/* Returns the digest of the ranges in which the disk may have keys, or 0 if that is unknown. */
static uint32_t stored_digest(const struct henge_transfers *transfers) {
    const struct holdings *holdings = &transfers->holdings;
    const struct own_disk *disk = &transfers->disk;
    const bool is_mutant = MUTANT(SETTLED_IGNORES_HOLDERS);
    const struct ranges *stored = is_mutant ? &holdings->owned : &holdings->stored;
    uint64_t sum = 0;
    if (!disk->is_covered || disk->is_restored || holdings->content == CONTENT_UNKNOWN ||
        !(disk_is_admitted(disk) || disk_is_being_checked(disk)) ||
        (holdings->deleted.count > 0 && !is_mutant)) {
        return 0;
    }
    for (uint32_t i = 0; i < stored->count; i++) {
        sum += range_digest_term(stored->all[i].first, stored->all[i].last);
    }
    return marker_digest_of(sum);
}

static bool is_complete(const struct henge_transfers *transfers) {
    return transfers->disk.standing == STANDING_TRUSTED && holdings_have_next(&transfers->holdings);
}

bool tidiness_has_only_own_ranges(const struct henge_transfers *transfers) {
    return peer_is_steady(transfers->self) &&
           stored_digest(transfers) == peer_digest(transfers->self) && is_complete(transfers);
}

/* Only its own ranges are worth advertising: with any others, it is not confined either way. But
 * during a check, its rings are unreliable, so what it has advertised stands. And a blank disk's
 * ranges change whenever another founder chooses its tokens. */
static uint32_t extent_of(const struct henge_transfers *transfers, uint32_t stored) {
    const bool is_own = !transfers->creation.is_blank && peer_is_steady(transfers->self) &&
                        stored == peer_digest(transfers->self);
    const bool is_unchanged =
        transfers->disk.standing == STANDING_CHECKING && stored == transfers->self->extent;
    return is_own || is_unchanged ? stored : 0;
}

void tidiness_begin(struct henge_transfers *transfers, struct marker *marker) {
    transfers->tidiness.tidy_ns = TIME_NEVER;
    marker->extent = extent_of(transfers, stored_digest(transfers));
}

bool tidiness_mark(struct henge_transfers *transfers, struct marker *marker, uint64_t delay_ns) {
    const struct store_peer *self = transfers->self;
    struct tidiness *tidiness = &transfers->tidiness;
    const struct survey survey = survey_of(transfers);
    const uint32_t stored = survey.has_outstanding ? 0 : stored_digest(transfers);
    /* A store that is about to lose ranges stays tidy until it advertises the new digest. */
    const uint32_t advertised =
        self->is_in_ring[HENGE_RING_NEXT] ? marker->digest : marker_digest_of(0);
    const bool is_tidy =
        stored != 0 && stored == advertised && is_complete(transfers) && !survey.moves_data;
    tidiness->tidy_ns = is_tidy ? time_earlier(tidiness->tidy_ns, transfers->now_ns) : TIME_NEVER;
    marker->is_tidy = is_tidy && (self->marker.is_tidy || transfers->now_ns - tidiness->tidy_ns >=
                                                              TIDY_PAUSE_NS + delay_ns);
    marker->extent = marker->is_tidy ? 0 : extent_of(transfers, stored);
    /* A needless objection can wait for the announcement that the store is complete, or tidy. */
    const bool may_wait = self->marker.extent == 0 && (is_tidy || !is_complete(transfers));
    return marker->is_tidy != self->marker.is_tidy ||
           (marker->extent != self->marker.extent && !may_wait);
}
