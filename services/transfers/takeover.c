/* services/transfers/takeover.c - decides when a new disk may speak for the data of its name.
 *
 * A disk without an identity is a *newcomer*. It serves nothing until the witnesses have said
 * whether another disk of this name, its *predecessor*, is still a holder:
 *
 *     there is none              it is accepted
 *     there is, and it is empty  it refills all of its ranges, is recorded, and then takes over
 *     there is, and it has keys  it is refused, because nothing shows how old they are
 *
 * A restored disk is a newcomer too, and is accepted on the operator's word once it has learned
 * which identity it must exceed.
 *
 * Invariant: a newcomer has acknowledged no write, and no fill has counted it as a source. So the
 * predecessor can return at any time before the takeover, and a range that has lost too many of its
 * disks stays incomplete until they return, or an operator gives them up.
 *
 * Without has_quorum_writes there are no identities, and any disk may have the only copy of a
 * write. A newcomer then serves like any member, and takes over once it has all of its ranges.
 * Until then, no range that its predecessor held is filled without a complete source. */
#include "base/log.h"
#include "base/min_max.h"
#include "services/transfers/outgoing.h"

#define GIVE_UP_NS (1 * NS_PER_S)
/* A shorter wait may only be due to an answer that lags behind the gossip. */
#define BLOCKED_NS (2 * NS_PER_S)

/* --- What the witnesses know --- */

void takeover_take_record(struct henge_transfers *transfers, struct disk_record record) {
    struct takeover *takeover = &transfers->takeover;
    const struct own_disk *disk = &transfers->disk;
    /* No witness has a newcomer on record before its refill, so an equal identity is another's. */
    const bool is_unrecorded = disk->is_newcomer && disk_is_being_checked(disk);
    if (record.knows_loss) {
        disk_note_loss(&transfers->disk);
    }
    if (record.id != 0 && (record.id != disk->id || is_unrecorded)) {
        takeover->highest = max_of(takeover->highest, record.id);
        takeover->holder = max_of(takeover->holder, record.is_holder ? record.id : 0);
        takeover->gone = max_of(takeover->gone, record.is_gone ? record.id : 0);
    }
}

/* A newcomer that has kept henge's files is a witness itself: they show that its name has served
 * on another disk. */
static bool remembers_predecessor(const struct henge_transfers *transfers) {
    return transfers->disk.is_newcomer && transfers->disk.trusted_generation != 0;
}

/* A witness that was down may not know that the disk has been evicted or retired. */
bool takeover_has_predecessor(const struct henge_transfers *transfers) {
    const struct takeover *takeover = &transfers->takeover;
    return takeover->holder > takeover->gone ||
           (takeover->highest == 0 && remembers_predecessor(transfers));
}

/* Witnesses order the disks of a name by their identities, so a new one must exceed all that they
 * know, whatever the clock says. The generation only tells apart two disks that have heard the
 * same, and satisfies the witnesses of 0.8.0, which do not say what they know. */
uint64_t takeover_identity(const struct henge_transfers *transfers) {
    return max_of(transfers->takeover.highest + 1, transfers->self->generation);
}

/* Other newcomers know no predecessor, so their answers alone do not show that there is none. */
static bool has_informed_witness(const struct henge_transfers *transfers) {
    bool has_any = transfers->disk.trusted_generation != 0; /* it has kept henge's files */
    for (uint32_t i = 0; !has_any && i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        has_any = peer != transfers->self && peer_is_readable(peer) &&
                  peer->marker.origin == transfers->creation.origin &&
                  (peer->testimony.finding != FINDING_NONE || peer_lacks_option(peer));
    }
    return has_any;
}

enum reception takeover_reception(const struct henge_transfers *transfers) {
    if (transfers->disk.is_restored) {
        return RECEPTION_ACCEPTED;
    }
    if (!takeover_has_predecessor(transfers)) {
        return has_informed_witness(transfers) ? RECEPTION_ACCEPTED : RECEPTION_UNDECIDED;
    }
    if (!transfers->disk.is_covered) {
        return MUTANT(BARE_DISK_ACCEPTED) ? RECEPTION_ACCEPTED : RECEPTION_REFUSED;
    }
    return MUTANT(EMPTY_DISK_SUPERSEDES) ? RECEPTION_ACCEPTED : RECEPTION_REFILLED;
}

/* --- Enough copies --- */

/* Returns how many of a range's owners overlap every write quorum. */
static uint32_t overlap_of(const struct henge_transfers *transfers) {
    return (transfers->replicas + 1) / 2;
}

/* A ring that has shrunk does not lower the number, since older writes had more owners. */
bool takeover_has_enough(const struct henge_transfers *transfers, uint32_t copies) {
    return copies >= overlap_of(transfers);
}

/* Every write is on a quorum of the holders, so all but the predecessor together have it, even if
 * they are incomplete. That ends when another disk is lost, until its ranges have been refilled. */
bool takeover_needs_more(const struct henge_transfers *transfers, uint32_t complete,
                         bool knows_loss) {
    return disk_is_refilling(&transfers->disk) && knows_loss &&
           !takeover_has_enough(transfers, complete) && !MUTANT(LOSS_IGNORED);
}

/* Only an answer shows that it is up. */
static bool is_source(const struct store_peer *peer) {
    return peer_is_readable(peer) && peer->testimony.finding != FINDING_NONE;
}

/* As for a fill, that takes enough complete owners, or else all holders. */
static bool can_refill(struct henge_transfers *transfers, const void *, struct range *piece) {
    struct owner_peers owners = {}, next = {};
    uint32_t copies = 0, sources = 0, missing = 0;
    owners_add(transfers, transfers->rings.of[HENGE_RING_CURRENT], transfers->replicas, piece,
               &owners);
    owners_add(transfers, transfers->rings.of[HENGE_RING_NEXT], transfers->replicas, piece, &next);
    /* Joiners wait for each other, so those that have their data may be waiting for this one. */
    for (uint32_t i = 0; i < next.count; i++) {
        const struct store_peer *peer = next.all[i];
        copies += is_source(peer) && !owners_have(&owners, peer) && !peer->is_behind;
    }
    peer_table_cut(&transfers->peers, piece);
    struct holder_walk walk = holder_walk_of(&transfers->peers, &owners, *piece);
    for (const struct store_peer *peer; (peer = holder_walk_next(&walk)) != nullptr;) {
        if (peer != transfers->self) {
            copies += is_source(peer) && owners_have(&owners, peer) && peer->marker.percent == 100;
            sources += is_source(peer);
            missing += !is_source(peer);
        }
    }
    const bool has_all = missing == 0 && !transfers->disk.knows_loss;
    return takeover_has_enough(transfers, has_all ? sources : copies);
}

bool takeover_may_delete(struct henge_transfers *transfers) {
    return MUTANT(RETIRED_WITHOUT_COPIES) ||
           for_each_piece(transfers, &transfers->holdings.stored, can_refill, nullptr);
}

/* --- Missing disks --- */

/* Running out of memory only delays the report until the next inquiry. */
void takeover_note_inquiry(struct henge_transfers *transfers, struct range range, bool is_blocked) {
    struct takeover *takeover = &transfers->takeover;
    takeover->blocked_ns = takeover->blocked.count > 0 ? takeover->blocked_ns : transfers->now_ns;
    (void)(is_blocked ? ranges_add : ranges_remove)(&takeover->blocked, &transfers->memory, range);
}

bool takeover_lacks_disks(const struct henge_transfers *transfers) {
    const struct takeover *takeover = &transfers->takeover;
    return takeover->blocked.count > 0 && transfers->now_ns - takeover->blocked_ns >= BLOCKED_NS;
}

static void forget_unblocked(struct henge_transfers *transfers) {
    struct ranges *blocked = &transfers->takeover.blocked;
    if (blocked->count > 0) {
        (void)ranges_intersect(blocked, &transfers->memory, &transfers->holdings.owned);
        (void)ranges_subtract(blocked, &transfers->memory, &transfers->holdings.complete);
    }
}

/* --- The takeover --- */

static bool has_all_ranges(const struct henge_transfers *transfers) {
    const struct holdings *holdings = &transfers->holdings;
    return transfers->progress.may_fetch && holdings->owned.count > 0 &&
           ranges_include(&holdings->complete, &holdings->owned);
}

bool takeover_is_full(const struct henge_transfers *transfers) {
    return disk_is_refilling(&transfers->disk) && has_all_ranges(transfers);
}

void takeover_finish(struct henge_transfers *transfers, bool is_refilled) {
    struct own_disk *disk = &transfers->disk;
    /* Without the option it has no identity, and after a refill, the one that is on record. */
    const bool keeps_identity = disk->id == 0 || (disk_is_refilling(disk) && is_refilled);
    disk_take_over(disk, keeps_identity ? 0 : takeover_identity(transfers),
                   transfers->self->generation);
    if (!is_refilled) {
        disk_note_loss(disk);
    }
    transfers->takeover.holder = 0;
    ranges_clear(&transfers->takeover.blocked, &transfers->memory);
    if (disk->id != 0) {
        witness_resume(transfers);
    }
}

void takeover_deinit(struct henge_transfers *transfers) {
    ranges_clear(&transfers->takeover.blocked, &transfers->memory);
}

/* --- The operator's word --- */

static bool can_be_given_up(const struct own_disk *disk) {
    return disk_is_refilling(disk) || disk_is_unfilled(disk);
}

void takeover_give_up(struct henge_transfers *transfers, struct store_peer *peer) {
    if (peer == transfers->self) {
        transfers->takeover.is_given_up = can_be_given_up(&transfers->disk);
    } else if (peer != nullptr) {
        peer_table_touch(&transfers->peers, peer);
        peer->given_up_for = peer->generation;
        transfers->takeover.give_up_ns = 0;
    }
    schedule_wake(&transfers->schedule);
}

/* The word is repeated until the member has taken over. It does not outlast a restart, which may be
 * on another disk. */
static void pass_on_word(struct henge_transfers *transfers) {
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        if (peer->given_up_for != peer->generation ||
            !(peer_is_refilling(peer) || peer_is_unfilled(peer))) {
            peer->given_up_for = 0;
            continue;
        }
        struct message message;
        message_start(&message, transfers, peer, STORE_GIVE_UP);
        message_add(&message, &(struct store_entry){.disk = {peer->id, peer->marker.disk}});
        message_flush(&message);
    }
}

static void obey_word(struct henge_transfers *transfers) {
    transfers->takeover.is_given_up = false;
    if (can_be_given_up(&transfers->disk)) {
        log_write(transfers->env->log, HENGE_LOG_WARN,
                  "%s: its previous disk has been given up, with the writes that no other disk "
                  "has. Its ranges are refilled from the copies that remain",
                  transfers->self->name);
        takeover_finish(transfers, false);
    }
}

void takeover_step(struct henge_transfers *transfers) {
    struct takeover *takeover = &transfers->takeover;
    forget_unblocked(transfers);
    if (takeover->give_up_ns <= transfers->now_ns) {
        takeover->give_up_ns = transfers->now_ns + GIVE_UP_NS;
        pass_on_word(transfers);
    }
    if (takeover->is_given_up && !transfers->disk.must_delete) {
        obey_word(transfers);
    }
    if (disk_is_unfilled(&transfers->disk) && has_all_ranges(transfers)) {
        takeover_finish(transfers, true);
    }
}

enum henge_status henge_node_give_up_disks(struct henge_node *node, const char *const *names,
                                           size_t count) {
    struct store_call call = {
        .operation = STORE_GIVE_UP_DISKS, .given_up = names, .given_up_count = count};
    struct control control = {.kind = CONTROL_STORE, .store = &call};
    return node_call(node, &control);
}
