/* services/transfers/tidiness.c - decides what this store advertises for the collection of
 * tombstones. settled.c is the reader.
 *
 * A store is *tidy* if it has its ranges and nothing else, moves no data, and knows of no disk
 * outside the ring that may be read again. One that is not may still have an *extent*: the digest
 * of the ranges in which it has keys. That pauses the collection only there. A marker with neither
 * is an *objection*, which pauses it everywhere.
 *
 * Every change of a marker is gossiped to all members, and one restart or join involves hundreds of
 * stores. So a store does not repeat what the others can already see. They wait for keep_ms after
 * any pause, and that leaves it time to speak up once the pause has ended:
 *
 *     what makes it untidy   is not advertised while                    and then for
 *     any of these           another store objects                      a grace period
 *     a handoff              its source, which owns it too, is untidy   a grace period
 *     a debt                 the owner is untidy, or it has only begun  a grace period
 *     an outstanding disk    it has only begun                          a grace period
 *
 * The grace period is at most half of any store's keep_ms, which markers reveal as `haste`. The
 * rest is for gossip, which has to bring the end of the pause here, and then this marker to the
 * others. The period differs between members, so the first that objects spares the others. A debt
 * is only an early warning, since the owner advertises its own fetch, and a disk becomes
 * outstanding with a ring change, which is a pause too.
 *
 * No datagram takes part, and silence survives a crash or a stall: either pauses the member's own
 * ranges, which are the only ones that it fetches. For the same reason, keys outside the advertised
 * ranges are never concealed. */
#include "base/range_digest.h"
#include "services/transfers/transfers_internal.h"

/* The pause before a store says that it is tidy, in case another fetch follows. */
#define TIDY_PAUSE_NS (1 * NS_PER_S)
/* The keep_ms that a haste of 0 stands for. It is part of the protocol. */
#define KEEP_NS (60 * NS_PER_S)
/* The longest that core/roles/store_watch.c takes to report a store that has stopped polling. */
#define STALL_NOTICED_NS (7 * NS_PER_S)

/* What this store knows about the others. */
struct survey {
    bool has_objection;
    bool has_outstanding;
    bool has_debts, has_hidden_debts; /* the latter: to an owner that looks tidy */
    uint64_t excused_ns; /* until when sources excuse all fetches; TIME_NEVER: there is none */
};

static uint64_t grace_ns(const struct henge_transfers *transfers) {
    const uint64_t quarter_ns = (KEEP_NS >> transfers->roster.haste) / 4;
    return quarter_ns + hash64_pair(transfers->self->id, 0) % quarter_ns;
}

/* An excuse starts the grace period again. A store with more haste shortens it. */
static uint64_t grace_end_ns(const struct henge_transfers *transfers, bool is_excused,
                             uint64_t before_ns) {
    const uint64_t end_ns = transfers->now_ns + grace_ns(transfers);
    return is_excused ? end_ns : time_earlier(before_ns, end_ns);
}

static bool objects(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return peer != transfers->self && peer_is_paired(peer) && peer->extent == 0 &&
           !peer_is_void(peer);
}

/* Every survey renews the excuse of an untidy peer, but that is not written to a quiet one. */
static void update_excuse(const struct henge_transfers *transfers, struct store_peer *peer) {
    const uint64_t before_ns = peer->was_untidy ? transfers->tidiness.excuses_ns : peer->excuses_ns;
    peer->was_untidy = !peer->marker.is_tidy;
    peer->excuses_ns = grace_end_ns(transfers, peer->was_untidy, before_ns);
}

static struct survey survey_of(struct henge_transfers *transfers) {
    struct survey survey = {.has_objection = quiet_any_lagging(transfers, objects),
                            .excused_ns = TIME_NEVER};
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        const bool is_owed = peer->is_up && peer_is_owed(peer);
        update_excuse(transfers, peer);
        if (peer->source.wanted.count > 0) {
            survey.excused_ns = time_earlier(survey.excused_ns, peer->excuses_ns);
        }
        survey.has_objection |= objects(transfers, peer);
        survey.has_outstanding |= peer_is_outstanding(peer) && !MUTANT(SETTLED_IGNORES_HOLDERS);
        survey.has_debts |= is_owed;
        survey.has_hidden_debts |= is_owed && peer->marker.is_tidy;
    }
    transfers->tidiness.excuses_ns = transfers->now_ns + grace_ns(transfers);
    for (uint32_t i = 0; i < transfers->fetches_max; i++) {
        const struct fetch *fetch = &transfers->fetches.all[i];
        if (fetch->id != 0) {
            const struct store_peer *source = fetch_only_source(transfers, fetch);
            survey.excused_ns =
                time_earlier(survey.excused_ns, source != NULL ? source->excuses_ns : 0);
        }
    }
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

/* Otherwise, a poll is requested for that time. */
static bool has_come(struct henge_transfers *transfers, uint64_t due_ns) {
    if (transfers->now_ns < due_ns) {
        transfers->tidiness.next_ns = time_earlier(transfers->tidiness.next_ns, due_ns);
    }
    return transfers->now_ns >= due_ns && !MUTANT(FETCH_CONCEALED);
}

/* Returns whether a cause of untidiness has to be advertised. */
static bool is_overdue(struct henge_transfers *transfers, bool holds, bool is_excused,
                       uint64_t *due_ns) {
    *due_ns = grace_end_ns(transfers, is_excused, *due_ns);
    return holds && has_come(transfers, *due_ns);
}

/* The causes of untidiness that the marker has to show. */
struct causes {
    bool fetches, debts, outstanding;
};

static struct causes find_causes(struct henge_transfers *transfers, const struct survey *survey) {
    struct tidiness *tidiness = &transfers->tidiness;
    const bool is_fetching = survey->excused_ns != TIME_NEVER;
    const bool is_paused = survey->has_objection;
    tidiness->next_ns = TIME_NEVER;
    /* Silence is safe only if every reader notices a stall in time. */
    if ((KEEP_NS >> transfers->roster.haste) / 2 < STALL_NOTICED_NS) {
        return (struct causes){is_fetching, survey->has_debts, survey->has_outstanding};
    }
    struct causes causes;
    causes.fetches = is_overdue(transfers, is_fetching, is_paused, &tidiness->fetches_ns) &&
                     has_come(transfers, survey->excused_ns);
    causes.debts = is_overdue(transfers, survey->has_hidden_debts,
                              is_paused || !survey->has_hidden_debts, &tidiness->debts_ns);
    causes.outstanding =
        is_overdue(transfers, survey->has_outstanding, is_paused || !survey->has_outstanding,
                   &tidiness->outstanding_ns);
    /* An objection stands while its cause does. Otherwise two stores would rely on each other. */
    causes.outstanding |= survey->has_outstanding && transfers->self->extent == 0;
    return causes;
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
    while (marker->haste < MARKER_HASTE_MAX &&
           KEEP_NS >> marker->haste > transfers->release.keep_ns) {
        marker->haste++;
    }
    marker->extent = extent_of(transfers, stored_digest(transfers));
}

bool tidiness_mark(struct henge_transfers *transfers, struct marker *marker, uint64_t delay_ns) {
    const struct store_peer *self = transfers->self;
    struct tidiness *tidiness = &transfers->tidiness;
    const struct survey survey = survey_of(transfers);
    const struct causes causes = find_causes(transfers, &survey);
    const uint32_t stored = causes.outstanding ? 0 : stored_digest(transfers);
    /* A store that is about to lose ranges stays tidy until it advertises the new digest. */
    const uint32_t advertised =
        self->is_in_ring[HENGE_RING_NEXT] ? marker->digest : marker_digest_of(0);
    const bool is_tidy = stored != 0 && stored == advertised && is_complete(transfers) &&
                         !causes.fetches && !causes.debts;
    /* A store that is untidy anyway remains the excuse of those that fetch from it. */
    const bool is_done = is_tidy && (!survey.has_debts || survey.has_objection);
    tidiness->tidy_ns = is_done ? time_earlier(tidiness->tidy_ns, transfers->now_ns) : TIME_NEVER;
    /* While another store objects, a further fetch would not have to be advertised. */
    const bool is_free = survey.has_objection && marker->digest != self->marker.digest;
    marker->is_tidy =
        is_tidy && (self->marker.is_tidy || is_free ||
                    (is_done && transfers->now_ns - tidiness->tidy_ns >= TIDY_PAUSE_NS + delay_ns));
    marker->extent = marker->is_tidy ? 0 : extent_of(transfers, stored);
    /* A needless objection can wait for the announcement that the store is complete, or tidy. */
    const bool may_wait = self->marker.extent == 0 && (is_done || !is_complete(transfers));
    return marker->is_tidy != self->marker.is_tidy ||
           (marker->extent != self->marker.extent && !may_wait);
}
