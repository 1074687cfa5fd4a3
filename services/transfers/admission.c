/* services/transfers/admission.c - asks the witnesses about this store's disk after a restart or an
 * absence, and acts on their findings. disk.h has the states.
 *
 * It takes a majority to admit the disk, and to confirm each range of its claim. One witness that
 * is certain is enough to deny either. */
#include "base/min_max.h"
#include "services/transfers/vote_tally.h"
#include "services/transfers/outgoing.h"

#define ASK_NS (250 * NS_PER_MS)
/* How long a majority waits for the other live witnesses, and then the pause between questions. */
#define STRAGGLERS_NS (1 * NS_PER_S)
#define NOTICE_NS (5 * NS_PER_S)
#define FOUNDERS_NS (10 * NS_PER_S)

static void renew_identity(struct henge_transfers *transfers) {
    disk_renew(&transfers->disk, takeover_identity(transfers), transfers->self->generation);
    witness_resume(transfers);
}

void admission_restart_round(struct henge_transfers *transfers) {
    transfers->admission.round = 0;
}

void admission_doubt(struct henge_transfers *transfers) {
    const struct holdings *holdings = &transfers->holdings;
    admission_restart_round(transfers);
    if (disk_doubt(&transfers->disk, &holdings->complete, &holdings->owns[HENGE_RING_CURRENT])) {
        transfers->admission.ruling = FINDING_NONE;
        transfers->admission.was_away = true;
    } else if (transfers->disk.standing == STANDING_DISCARDING) {
        fetches_cancel_all(transfers);
    }
}

void admission_arrived(struct henge_transfers *transfers) {
    /* Events are carried out in order, so the deletion is durable. */
    if (transfers->disk.standing == STANDING_DISCARDING && !transfers->disk.is_newcomer) {
        renew_identity(transfers);
    } else {
        disk_note_arrival(&transfers->disk);
    }
}

/* Gives up the data of a retired disk. */
static void discard(struct henge_transfers *transfers) {
    holdings_discard(&transfers->holdings);
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        struct store_peer *peer = transfers->peers.all[i];
        debts_cancel(transfers, peer);
        source_forget_offers(&peer->source, &transfers->memory);
        /* The owners know better which former members still hold data. */
        if (!peer->is_up && !peer_is_in_a_ring(peer) && peer->disk.fate < FATE_EVICTED) {
            peer_table_clear_holds(&transfers->peers, peer);
            witness_adopt(transfers, peer, 0);
        }
    }
    schedule_scan(&transfers->schedule);
    disk_begin_discarding(&transfers->disk);
    if (takeover_has_predecessor(transfers)) {
        disk_begin_refill(&transfers->disk,
                          max_of(takeover_identity(transfers), transfers->disk.id + 1));
    }
}

/* --- The check --- */

static void ask(struct henge_transfers *transfers, const struct store_peer *peer) {
    const struct own_disk *disk = &transfers->disk;
    struct message message;
    message_start(&message, transfers, peer, STORE_CHECK);
    message.header.check.round = transfers->admission.round;
    message.header.check.lapses_from = peer->testimony.heard_from;
    message_add(&message, &(struct store_entry){.check = {disk->id, disk->trusted_generation}});
    if (takeover_is_full(transfers)) {
        bytes_put_u8(&message.writer, 1);
    }
    message_flush(&message);
}

static bool is_asking(const struct henge_transfers *transfers) {
    return (disk_is_being_checked(&transfers->disk) && belongs_to_store(transfers)) ||
           takeover_is_full(transfers);
}

static void take_lapses(struct henge_transfers *transfers, struct store_peer *peer,
                        const struct store_header *header, struct bytes_reader *reader) {
    const struct ranges *claim = &transfers->disk.claim;
    struct store_entry entry;
    bool has_memory = true;
    for (uint32_t i = 1; i < header->count && store_entry_get(reader, header->kind, &entry) &&
                         !MUTANT(CLAIM_UNCHECKED);
         i++) {
        has_memory &=
            header->testimony.finding == FINDING_OWNER
                ? disk_deny_claim(&transfers->disk, entry.range)
                : ranges_add_part(&peer->testimony.doubts, &transfers->memory, entry.range, claim);
    }
    if (!has_memory) {
        disk_drop_claim(&transfers->disk);
    }
}

void admission_testimony(struct henge_transfers *transfers, struct store_peer *peer,
                         const struct store_header *header, struct bytes_reader *reader) {
    struct disk_check *admission = &transfers->admission;
    const uint64_t witnessed = store_testimony_counter(header, *reader);
    const struct disk_record record = store_testimony_record(header, *reader);
    struct store_entry covered;
    if (!is_asking(transfers) || admission->round == 0 ||
        header->testimony.round != admission->round ||
        header->testimony.finding > FINDING_RETIRED || !vote_tally_awaits(transfers, peer) ||
        header->count == 0 || !store_entry_get(reader, header->kind, &covered) ||
        covered.range.first != peer->testimony.heard_from) {
        return;
    }
    disk_counter_take_evidence(transfers, witnessed);
    takeover_take_record(transfers, record);
    enum finding finding = (enum finding)header->testimony.finding;
    if (finding == FINDING_OWNER || finding == FINDING_OWNER_UNSURE) {
        take_lapses(transfers, peer, header, reader);
        finding = FINDING_OWNER;
    }
    if (finding == FINDING_OWNER && covered.range.last < UINT64_MAX) {
        peer->testimony.heard_from = covered.range.last + 1;
        ask(transfers, peer);
        return;
    }
    peer->testimony.finding = finding;
    /* A member without a place may be outdated, so only what it knows for certain counts. */
    if (vote_tally_is_voter(transfers, peer) ||
        (vote_tally_is_unplaced(transfers, peer) && finding >= FINDING_ROLLED_BACK)) {
        admission->ruling = max_of(admission->ruling, finding);
    }
}

/* The rings that it saw while it was checked were unreliable, but it serves under this one. */
static void admit(struct henge_transfers *transfers) {
    disk_admit(&transfers->disk);
    witness_resume(transfers);
    if (transfers->self->is_in_ring[HENGE_RING_CURRENT]) {
        disk_narrow_claim(&transfers->disk, &transfers->holdings.owns[HENGE_RING_CURRENT]);
    }
}

static void refuse(struct henge_transfers *transfers, bool is_superseded) {
    disk_refuse(&transfers->disk, is_superseded);
    if (is_superseded) { /* henge_close must not leave in the other disk's name */
        (void)!henge_node_prepare_restart(transfers->node, 0);
    }
}

static void stop_using_data(struct henge_transfers *transfers) {
    holdings_revoke(&transfers->holdings);
    fetches_cancel_all(transfers);
}

/* Returns whether the ruling is that of a member of another store. */
static bool is_disowned(const struct henge_transfers *transfers) {
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        if (peer->is_foreign && peer->testimony.finding == transfers->admission.ruling) {
            return true;
        }
    }
    return false;
}

/* A joiner can take writes on a minority's side before the majority has heard of it. The owners
 * then collect tombstones without waiting for it. An ordinary restart is no such case once a range
 * has arrived, since its sources have seen the joiner. */
static bool may_have_been_unknown(const struct henge_transfers *transfers) {
    const struct own_disk *disk = &transfers->disk;
    return disk->standing == STANDING_CHECKING && (disk->is_new || transfers->admission.was_away) &&
           !vote_tally_is_voter(transfers, transfers->self) && !disk->is_restored;
}

static void decide_admission(struct henge_transfers *transfers, const struct vote_tally *tally) {
    struct own_disk *disk = &transfers->disk;
    const enum finding ruling = transfers->admission.ruling;
    /* Too few owners cannot delete keys, but the disk's own store may have had more of them. */
    const bool may_have_deleted = transfers->roster.foreign_origin == ORIGIN_NONE ||
                                  can_write(transfers, tally->possible.voters);
    /* A member that has kept its place cannot have been retired. */
    const bool is_forgotten = ruling == FINDING_UNKNOWN && !disk->is_new &&
                              !vote_tally_is_voter(transfers, transfers->self) &&
                              !tally->has_uncovered && may_have_deleted;
    /* A disk that has never been an owner has only copies, so no operator has to decide, unless
     * they are another store's. */
    if ((is_forgotten || (ruling < FINDING_ROLLED_BACK && may_have_been_unknown(transfers))) &&
        !disk->was_owner && transfers->roster.foreign_origin == ORIGIN_NONE) {
        discard(transfers);
    } else if (ruling == FINDING_RETIRED && !MUTANT(RETIRED_DISK_READMITTED)) {
        /* The copies that have replaced it may have been lost since, so it waits for them. */
        if (takeover_may_delete(transfers)) {
            discard(transfers);
        } else if (disk->standing == STANDING_CLAIMING) {
            (void)disk_doubt(disk, &transfers->holdings.complete, &transfers->holdings.owned);
            stop_using_data(transfers);
        }
    } else if (ruling == FINDING_EVICTED || ruling == FINDING_SUPERSEDED || is_forgotten) {
        transfers->admission.refused_by =
            is_disowned(transfers) ? transfers->roster.foreign_origin : 0;
        refuse(transfers, ruling == FINDING_SUPERSEDED);
    } else if (has_gone_back(transfers)) {
        refuse(transfers, true);
    } else if (ruling >= FINDING_RETIRING) {
        renew_identity(transfers);
    } else if (disk->standing == STANDING_CHECKING) {
        admit(transfers);
    }
}

/* Adds the piece to the complete ranges, if enough witnesses vouch for it. */
static bool confirm(struct henge_transfers *transfers, const void *context, struct range *piece) {
    const struct vote_tally *tally = context;
    const struct votes votes = vote_tally_votes_for(transfers, tally, piece);
    const bool is_owned = ranges_cut(&transfers->holdings.owns[HENGE_RING_CURRENT], piece);
    if (ranges_cut(&transfers->holdings.complete, piece) || !is_owned ||
        !vote_tally_is_carried(transfers, tally, votes)) {
        return true;
    }
    fetches_cancel_fills(transfers, &(const struct ranges){.all = piece, .count = 1});
    return holdings_confirm(&transfers->holdings, *piece);
}

/* Without enough witnesses, the claim stands until more return or the ranges have been refilled. */
static void decide_claim(struct henge_transfers *transfers, const struct vote_tally *tally) {
    struct own_disk *disk = &transfers->disk;
    const struct holdings *holdings = &transfers->holdings;
    const bool has_place = transfers->self->is_in_ring[HENGE_RING_CURRENT];
    if (transfers->admission.ruling == FINDING_ROLLED_BACK || tally->has_uncovered ||
        !disk->is_covered) {
        disk_drop_claim(disk);
    } else if (vote_tally_is_carried(transfers, tally, tally->vouched)) {
        holdings_trust_content(&transfers->holdings);
    }
    if (has_place && vote_tally_is_carried(transfers, tally, tally->vouched)) {
        (void)for_each_piece(transfers, &disk->claim, confirm, tally); /* or at the next poll */
    }
    if (ranges_include(&holdings->complete, &disk->claim) ||
        (has_place && ranges_include(&holdings->complete, &holdings->owned))) {
        disk_trust(disk, transfers->self->generation);
    }
}

static void begin_round(struct henge_transfers *transfers) {
    struct disk_check *admission = &transfers->admission;
    if (admission->ruling < FINDING_ROLLED_BACK) {
        admission->ruling = FINDING_NONE; /* its witness may no longer be an owner */
    }
    admission->round = clock_advance(transfers);
    admission->round_ns = admission->ask_ns = admission->majority_ns = transfers->now_ns;
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        transfers->peers.all[i]->testimony.finding = FINDING_NONE;
        transfers->peers.all[i]->testimony.heard_from = 0;
        ranges_clear(&transfers->peers.all[i]->testimony.doubts, &transfers->memory);
    }
}

static void ask_witnesses(struct henge_transfers *transfers, bool is_late) {
    const struct peer_table *peers = &transfers->peers;
    /* The start varies, so that silent witnesses cannot fill the queue every time. */
    const uint64_t start = hash64_pair(transfers->disk.id, transfers->now_ns) % peers->count;
    for (uint32_t i = 0; i < peers->count && transfers->outgoing.count < OUTGOING_MAX; i++) {
        const struct store_peer *peer = peers->all[(start + i) % peers->count];
        if (vote_tally_awaits(transfers, peer)) {
            ask(transfers, peer);
        }
    }
    transfers->admission.ask_ns = transfers->now_ns + (is_late ? STRAGGLERS_NS : ASK_NS);
}

static void decide_reception(struct henge_transfers *transfers) {
    switch (takeover_reception(transfers)) {
    case RECEPTION_UNDECIDED:
        break;
    case RECEPTION_ACCEPTED:
        takeover_finish(transfers, !takeover_has_predecessor(transfers));
        break;
    case RECEPTION_REFILLED:
        disk_begin_refill(&transfers->disk, takeover_identity(transfers));
        break;
    case RECEPTION_REFUSED:
        refuse(transfers, true);
        break;
    }
}

/* Every majority for the predecessor must include a witness that has recorded this disk. If there
 * is no other voter, all of the members that are joining stand in. */
static bool is_recorded(const struct henge_transfers *transfers, const struct vote_tally *tally) {
    const bool is_voter = vote_tally_is_voter(transfers, transfers->self);
    const uint32_t voters = tally->possible.voters + tally->missing;
    if (is_voter && voters == 1) {
        return tally->possible.live > 1 && tally->answered.live == tally->possible.live;
    }
    return 2 * (tally->answered.voters - is_voter) >= voters;
}

/* A disk that has refilled its ranges serves only once it has been recorded. */
static uint64_t get_recorded(struct henge_transfers *transfers) {
    struct own_disk *disk = &transfers->disk;
    struct disk_check *admission = &transfers->admission;
    if (transfers->takeover.highest > disk->id) { /* another disk has run since its check */
        disk_begin_refill(disk, takeover_identity(transfers));
        admission_restart_round(transfers);
    }
    if (admission->round == 0) {
        begin_round(transfers);
    }
    const struct vote_tally tally = vote_tally_count(transfers);
    const bool is_late = transfers->now_ns - admission->round_ns >= STRAGGLERS_NS;
    if ((is_recorded(transfers, &tally) && (tally.awaited == 0 || is_late)) ||
        MUTANT(TAKEOVER_UNRECORDED)) {
        takeover_finish(transfers, true);
        return TIME_NEVER;
    }
    if (admission->ask_ns <= transfers->now_ns) {
        ask_witnesses(transfers, is_late);
    }
    return admission->ask_ns;
}

static uint64_t check(struct henge_transfers *transfers) {
    const struct own_disk *disk = &transfers->disk;
    struct disk_check *admission = &transfers->admission;
    if (admission->round == 0) {
        begin_round(transfers);
    }
    admission->majority_ns = sees_majority(transfers) ? admission->majority_ns : transfers->now_ns;
    const struct vote_tally tally = vote_tally_count(transfers);
    const bool is_late = transfers->now_ns - admission->round_ns >= STRAGGLERS_NS;
    /* Outdated members can give each other a place, until the majority's notice takes it away. */
    const bool is_suspicious = !disk->is_new && is_majority(tally.unaware, tally.possible.voters) &&
                               transfers->now_ns - admission->round_ns < NOTICE_NS;
    if (!transfers->roster.is_pending && !is_suspicious &&
        vote_tally_has_quorum(transfers, &tally) && (tally.awaited == 0 || is_late)) {
        if (disk->is_newcomer) {
            decide_reception(transfers);
        } else {
            decide_admission(transfers, &tally);
        }
        if (disk->standing == STANDING_CLAIMING) {
            decide_claim(transfers, &tally);
        }
    }
    if (!disk_is_admitted(disk) && !disk_is_being_checked(disk)) {
        stop_using_data(transfers);
    }
    if (disk_is_being_checked(disk) && admission->ask_ns <= transfers->now_ns) {
        ask_witnesses(transfers, is_late && disk->standing == STANDING_CLAIMING);
    }
    return disk_is_being_checked(disk) ? admission->ask_ns : TIME_NEVER;
}

bool admission_awaits_founders(const struct henge_transfers *transfers) {
    if (transfers->disk.id == 0 || transfers->self->state != HENGE_RING_JOINING ||
        transfers->now_ns - transfers->admission.round_ns >= FOUNDERS_NS) {
        return false;
    }
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        if (vote_tally_is_entering(transfers, peer)) {
            return true;
        }
    }
    return false;
}

/* Outside a store, no write has relied on the member, even if it is in a ring. */
static void note_ownership(struct henge_transfers *transfers) {
    if (transfers->self->is_in_ring[HENGE_RING_CURRENT] && belongs_to_store(transfers)) {
        disk_note_ownership(&transfers->disk);
    }
}

/* By joining, a refused member has undone its eviction: it is an owner of the next ring again, and
 * would stay one when it exits. So it leaves, once its marker says that it holds nothing. */
static void withdraw(struct henge_transfers *transfers) {
    if (transfers->admission.left_ns == 0 && transfers->self->marker.is_clear) {
        const enum henge_status status = henge_node_leave(transfers->node, 0);
        transfers->admission.left_ns =
            status == HENGE_OK || status == HENGE_TIMEOUT ? transfers->now_ns : 0;
    }
    schedule_add(&transfers->schedule, CHORE_PUBLISH);
}

uint64_t admission_step(struct henge_transfers *transfers) {
    if (disk_is_withdrawing(&transfers->disk)) {
        withdraw(transfers);
        return transfers->now_ns + ASK_NS;
    }
    /* The only witness may have been down during the check. */
    if (has_gone_back(transfers) && disk_is_admitted(&transfers->disk)) {
        refuse(transfers, true);
        stop_using_data(transfers);
    }
    if (!transfers->disk.is_newcomer) {
        coverage_step(transfers);
        note_ownership(transfers);
    }
    if (!is_asking(transfers)) {
        admission_restart_round(transfers);
        return TIME_NEVER;
    }
    return takeover_is_full(transfers) ? get_recorded(transfers) : check(transfers);
}
