/* services/transfers/admission.c - asks the witnesses about this store's disk after a restart or an
 * absence, and acts on their findings. disk.h has the states.
 *
 * It takes a majority to admit the disk, and to confirm each range of its claim. One witness that
 * is certain is enough to deny either. */
#include "base/min_max.h"
#include "services/transfers/ballot.h"
#include "services/transfers/outgoing.h"

#define ASK_NS (250 * NS_PER_MS)
/* How long a majority waits for the other live witnesses, and then the pause between questions. */
#define STRAGGLERS_NS (1 * NS_PER_S)
#define NOTICE_NS (5 * NS_PER_S)

static void set_standing(struct henge_transfers *transfers, enum standing standing) {
    struct own_disk *disk = &transfers->disk;
    disk->standing = standing;
    if (standing == STANDING_TRUSTED) {
        disk->trusted_generation = transfers->self->generation;
        disk->checks++;
    }
    if (standing != STANDING_CHECKING && standing != STANDING_CLAIMING) {
        ranges_clear(&disk->claim, &transfers->memory);
    }
    transfers->must_publish = transfers->must_replan = true;
    transfers->save_ns = transfers->idle_until_ns = 0;
}

/* What the witnesses know about the previous identity no longer applies. */
static void renew_identity(struct henge_transfers *transfers) {
    struct own_disk *disk = &transfers->disk;
    disk->id = max_of(disk->id + 1, transfers->self->generation);
    disk->is_new = disk->standing == STANDING_DISCARDING; /* any other still has old keys */
    disk->was_owner &= !disk->is_new;
    set_standing(transfers, STANDING_TRUSTED);
    witness_resume(transfers);
}

void admission_doubt(struct henge_transfers *transfers) {
    struct own_disk *disk = &transfers->disk;
    if (!disk->is_covered || !disk_is_admitted(transfers)) {
        disk->round = 0;
        /* What it had fetched before the absence is now as old as what it has deleted. */
        if (disk->standing == STANDING_DISCARDING) {
            disk->must_delete = true;
            fetches_cancel_all(transfers);
        }
        return;
    }
    if (!ranges_unite(&disk->claim, &transfers->memory, &transfers->had) ||
        !ranges_intersect(&disk->claim, &transfers->memory, &transfers->owns[HENGE_RING_CURRENT])) {
        ranges_clear(&disk->claim, &transfers->memory);
    }
    disk->round = 0;
    disk->ruling = FINDING_NONE;
    set_standing(transfers, STANDING_CHECKING);
}

void admission_arrived(struct henge_transfers *transfers) {
    /* Events are carried out in order, so the deletion is durable. */
    if (transfers->disk.standing == STANDING_DISCARDING) {
        renew_identity(transfers);
    } else if (transfers->disk.is_new) {
        transfers->disk.is_new = false;
        transfers->save_ns = 0;
    }
}

/* Gives up the data of a retired disk. */
static void discard(struct henge_transfers *transfers) {
    struct memory *memory = &transfers->memory;
    /* Shrinks the set, so a failure only repeats a part of the DELETE. */
    (void)ranges_intersect(&transfers->stored, memory, &transfers->owned);
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        struct store_peer *peer = transfers->peers.all[i];
        ranges_clear(&peer->debt, memory);
        peer_forget_offers(peer, memory);
        /* The owners know better which former members still hold data. */
        if (!peer->is_up && !peer_is_in_a_ring(peer) && peer->disk.fate < FATE_EVICTED) {
            ranges_clear(&peer->holds, memory);
            witness_adopt(transfers, peer, 0);
        }
    }
    transfers->is_content_restored = false;
    transfers->disk.must_delete = true;
    transfers->view_number = 0;
    set_standing(transfers, STANDING_DISCARDING);
}

/* --- The check --- */

static bool is_asking(const struct henge_transfers *transfers) {
    const struct own_disk *disk = &transfers->disk;
    return disk->standing == STANDING_CHECKING || disk->standing == STANDING_CLAIMING;
}

static void ask(struct henge_transfers *transfers, const struct store_peer *peer) {
    const struct own_disk *disk = &transfers->disk;
    struct message message;
    message_start(&message, transfers, peer, STORE_CHECK);
    message.header.round = disk->round;
    message.header.serial = peer->disk.heard_from;
    message_add_range(&message, (struct range){disk->id, disk->trusted_generation});
    message_flush(&message);
}

static void take_lapses(struct henge_transfers *transfers, struct store_peer *peer,
                        const struct store_header *header, struct bytes_reader *reader) {
    struct ranges *claim = &transfers->disk.claim;
    struct store_entry entry;
    bool has_memory = true;
    for (uint32_t i = 1; i < header->count && store_entry_get(reader, header->kind, &entry) &&
                         !MUTANT(CLAIM_UNCHECKED);
         i++) {
        has_memory &=
            header->serial == FINDING_OWNER
                ? ranges_remove(claim, &transfers->memory, entry.range)
                : ranges_add_part(&peer->disk.doubts, &transfers->memory, entry.range, claim);
    }
    if (!has_memory) {
        ranges_clear(claim, &transfers->memory);
    }
}

void admission_testimony(struct henge_transfers *transfers, struct store_peer *peer,
                         const struct store_header *header, struct bytes_reader *reader) {
    struct own_disk *disk = &transfers->disk;
    struct store_entry covered;
    if (!is_asking(transfers) || disk->round == 0 || header->round != disk->round ||
        header->serial > FINDING_RETIRED || !ballot_awaits(transfers, peer) || header->count == 0 ||
        !store_entry_get(reader, header->kind, &covered) ||
        covered.range.first != peer->disk.heard_from) {
        return;
    }
    enum finding finding = (enum finding)header->serial;
    if (finding == FINDING_OWNER || finding == FINDING_OWNER_UNSURE) {
        take_lapses(transfers, peer, header, reader);
        finding = FINDING_OWNER;
    }
    if (finding == FINDING_OWNER && covered.range.last < UINT64_MAX) {
        peer->disk.heard_from = covered.range.last + 1;
        ask(transfers, peer);
        return;
    }
    peer->disk.finding = finding;
    if (ballot_is_voter(transfers, peer)) {
        disk->ruling = max_of(disk->ruling, finding);
    }
}

/* The rings that it saw while it was checked were unreliable, but it serves under this one. */
static void admit(struct henge_transfers *transfers) {
    struct own_disk *disk = &transfers->disk;
    set_standing(transfers, STANDING_CLAIMING);
    witness_resume(transfers);
    if (transfers->self->is_in_ring[HENGE_RING_CURRENT] &&
        !ranges_intersect(&disk->claim, &transfers->memory, &transfers->owns[HENGE_RING_CURRENT])) {
        ranges_clear(&disk->claim, &transfers->memory);
    }
}

static void decide_admission(struct henge_transfers *transfers, const struct ballot *ballot) {
    struct own_disk *disk = &transfers->disk;
    /* A member that has kept its place cannot have been retired, and too few owners cannot have
     * deleted any keys. */
    const bool is_forgotten = disk->ruling == FINDING_UNKNOWN && !disk->is_new &&
                              !ballot_is_voter(transfers, transfers->self) &&
                              !ballot->has_uncovered &&
                              can_write(transfers, ballot->possible.voters);
    /* A disk that has never been an owner has only copies, so no operator has to decide. */
    if ((disk->ruling == FINDING_RETIRED && !MUTANT(RETIRED_DISK_READMITTED)) ||
        (is_forgotten && !disk->was_owner)) {
        discard(transfers);
    } else if (disk->ruling == FINDING_EVICTED || disk->ruling == FINDING_SUPERSEDED ||
               is_forgotten) {
        disk->is_superseded = disk->ruling == FINDING_SUPERSEDED;
        if (disk->is_superseded) { /* henge_close must not leave in the other disk's name */
            (void)!henge_node_prepare_restart(transfers->node, 0);
        }
        set_standing(transfers, STANDING_REFUSED);
    } else if (disk->ruling >= FINDING_RETIRING) {
        renew_identity(transfers);
    } else if (disk->standing == STANDING_CHECKING) {
        admit(transfers);
    }
}

/* Adds the piece to the complete ranges, if enough witnesses vouch for it. */
static bool confirm(struct henge_transfers *transfers, const void *context, struct range *piece) {
    const struct ballot *ballot = context;
    const struct votes votes = ballot_votes_for(transfers, ballot, piece);
    const bool is_owned = ranges_cut(&transfers->owns[HENGE_RING_CURRENT], piece);
    if (ranges_cut(&transfers->had, piece) || !is_owned ||
        !ballot_is_carried(transfers, ballot, votes)) {
        return true;
    }
    fetches_cancel_fills(transfers, &(const struct ranges){.all = piece, .count = 1});
    transfers->must_publish = transfers->must_replan = transfers->has_new_debts = true;
    return ranges_remove(&transfers->stalled, &transfers->memory, *piece) &&
           ranges_add(&transfers->had, &transfers->memory, *piece);
}

/* Without enough witnesses, the claim stands until more return or the ranges have been refilled. */
static void decide_claim(struct henge_transfers *transfers, const struct ballot *ballot) {
    struct own_disk *disk = &transfers->disk;
    struct memory *memory = &transfers->memory;
    struct range open;
    const bool has_place = transfers->self->is_in_ring[HENGE_RING_CURRENT];
    if (disk->ruling == FINDING_ROLLED_BACK || ballot->has_uncovered || !disk->is_covered) {
        ranges_clear(&disk->claim, memory);
    }
    if (has_place && ballot_is_carried(transfers, ballot, ballot->vouched)) {
        (void)for_each_piece(transfers, &disk->claim, confirm, ballot); /* or at the next poll */
    }
    if (!ranges_find_difference(&disk->claim, &transfers->had, 0, &open) ||
        (has_place && !ranges_find_difference(&transfers->owned, &transfers->had, 0, &open))) {
        set_standing(transfers, STANDING_TRUSTED);
    }
}

static void begin_round(struct henge_transfers *transfers) {
    if (transfers->disk.ruling < FINDING_ROLLED_BACK) {
        transfers->disk.ruling = FINDING_NONE; /* its witness may no longer be an owner */
    }
    transfers->disk.round = ++transfers->clock;
    transfers->disk.round_ns = transfers->disk.ask_ns = transfers->disk.majority_ns =
        transfers->now_ns;
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        transfers->peers.all[i]->disk.finding = FINDING_NONE;
        transfers->peers.all[i]->disk.heard_from = 0;
        ranges_clear(&transfers->peers.all[i]->disk.doubts, &transfers->memory);
    }
}

static void ask_witnesses(struct henge_transfers *transfers, bool is_late) {
    struct own_disk *disk = &transfers->disk;
    const struct peer_table *peers = &transfers->peers;
    /* The start varies, so that silent witnesses cannot fill the queue every time. */
    const uint64_t start = hash64_pair(disk->id, transfers->now_ns) % peers->count;
    for (uint32_t i = 0; i < peers->count && transfers->outgoing.count < OUTGOING_MAX; i++) {
        const struct store_peer *peer = peers->all[(start + i) % peers->count];
        if (ballot_awaits(transfers, peer)) {
            ask(transfers, peer);
        }
    }
    disk->ask_ns = transfers->now_ns + (is_late ? STRAGGLERS_NS : ASK_NS);
}

static uint64_t check(struct henge_transfers *transfers) {
    struct own_disk *disk = &transfers->disk;
    if (disk->round == 0) {
        begin_round(transfers);
    }
    disk->majority_ns = sees_majority(transfers) ? disk->majority_ns : transfers->now_ns;
    const struct ballot ballot = ballot_count(transfers);
    const bool is_late = transfers->now_ns - disk->round_ns >= STRAGGLERS_NS;
    /* Outdated members can give each other a place, until the majority's notice takes it away. */
    const bool is_suspicious = !disk->is_new &&
                               is_majority(ballot.unaware, ballot.possible.voters) &&
                               transfers->now_ns - disk->round_ns < NOTICE_NS;
    if (!transfers->is_pending && !is_suspicious && ballot_has_quorum(transfers, &ballot) &&
        (ballot.awaited == 0 || is_late)) {
        decide_admission(transfers, &ballot);
        if (disk->standing == STANDING_CLAIMING) {
            decide_claim(transfers, &ballot);
        }
    }
    if (!disk_is_admitted(transfers) && !is_asking(transfers)) {
        ranges_clear(&transfers->had, &transfers->memory);
        fetches_cancel_all(transfers);
    }
    if (is_asking(transfers) && disk->ask_ns <= transfers->now_ns) {
        ask_witnesses(transfers, is_late && disk->standing == STANDING_CLAIMING);
    }
    return is_asking(transfers) ? disk->ask_ns : TIME_NEVER;
}

/* A member that is alone and joining is in its own ring only for lack of another. */
static void note_ownership(struct henge_transfers *transfers) {
    const struct store_peer *self = transfers->self;
    if (!transfers->disk.was_owner && self->is_in_ring[HENGE_RING_CURRENT] &&
        (self->state != HENGE_RING_JOINING || transfers->has_had_peers)) {
        transfers->disk.was_owner = true;
        transfers->save_ns = 0;
    }
}

/* By joining, a refused member has undone its eviction: it is an owner of the next ring again, and
 * would stay one when it exits. So it leaves, once its marker says that it holds nothing. */
static void withdraw(struct henge_transfers *transfers) {
    if (transfers->disk.left_ns == 0 && transfers->self->marker.is_clear) {
        const enum henge_status status = henge_node_leave(transfers->node, 0);
        transfers->disk.left_ns =
            status == HENGE_OK || status == HENGE_TIMEOUT ? transfers->now_ns : 0;
    }
    transfers->must_publish = true;
}

uint64_t admission_step(struct henge_transfers *transfers) {
    if (disk_is_withdrawing(transfers)) {
        withdraw(transfers);
        return transfers->now_ns + ASK_NS;
    }
    coverage_step(transfers);
    note_ownership(transfers);
    return is_asking(transfers) ? check(transfers) : TIME_NEVER;
}
