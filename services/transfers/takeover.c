/* services/transfers/takeover.c - decides when a new disk may speak for the data of its name.
 *
 * A disk without an identity is a *newcomer*. It serves nothing until the witnesses have said
 * whether another disk of this name, its *predecessor*, is still a holder:
 *
 *     there is none              it is accepted
 *     there is, and it is empty  it refills all of its ranges, is recorded, and then takes over
 *     there is, and it has keys  it is refused, because nothing shows how old they are
 *
 * Invariant: a newcomer has acknowledged no write, and no fill has counted it as a source. So the
 * predecessor can return at any time before the takeover, and a range that has lost too many of its
 * disks stays incomplete until they return, or an operator gives them up. */
#include "base/log.h"
#include "base/min_max.h"
#include "services/transfers/outgoing.h"

#define GIVE_UP_NS (1 * NS_PER_S)

/* --- What the witnesses know --- */

void takeover_take_record(struct henge_transfers *transfers, struct disk_record record) {
    struct takeover *takeover = &transfers->takeover;
    if (record.id != 0 && record.id != transfers->disk.id) {
        takeover->highest = max_of(takeover->highest, record.id);
        takeover->has_predecessor |= record.is_holder;
    }
}

/* Witnesses order the disks of a name by their identities, so a new one must exceed all that they
 * know, whatever the clock says. */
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
    if (!transfers->takeover.has_predecessor) {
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

/* Only an answer shows that it is up. */
static bool is_source(const struct store_peer *peer) {
    return peer_is_readable(peer) && peer->testimony.finding != FINDING_NONE;
}

/* As for a fill, that takes enough complete owners, or else all holders. */
static bool can_refill(struct henge_transfers *transfers, const void *, struct range *piece) {
    struct owner_peers owners = {};
    uint32_t copies = 0, sources = 0, missing = 0;
    owners_add(transfers, transfers->rings.of[HENGE_RING_CURRENT], transfers->replicas, piece,
               &owners);
    peer_table_cut(&transfers->peers, piece);
    struct holder_walk walk = holder_walk_of(&transfers->peers, &owners, *piece);
    for (const struct store_peer *peer; (peer = holder_walk_next(&walk)) != nullptr;) {
        if (peer != transfers->self) {
            copies += is_source(peer) && owners_have(&owners, peer) && peer->marker.percent == 100;
            sources += is_source(peer);
            missing += !is_source(peer);
        }
    }
    return takeover_has_enough(transfers, missing == 0 ? sources : copies);
}

bool takeover_may_delete(struct henge_transfers *transfers) {
    return MUTANT(RETIRED_WITHOUT_COPIES) ||
           for_each_piece(transfers, &transfers->holdings.stored, can_refill, nullptr);
}

static bool keeps_disks(struct henge_transfers *transfers, const void *, struct range *piece) {
    struct owner_peers owners = {};
    uint32_t remaining = 0;
    owners_add(transfers, transfers->rings.of[HENGE_RING_CURRENT], transfers->replicas, piece,
               &owners);
    for (uint32_t i = 0; i < owners.count; i++) {
        remaining += !peer_is_refilling(owners.all[i]);
    }
    return remaining == owners.count ||
           (remaining > 0 && remaining >= min_of(overlap_of(transfers), owners.count - 1));
}

bool takeover_lacks_disks(struct henge_transfers *transfers) {
    const struct store_peer *blocker =
        peer_table_find(&transfers->peers, transfers->inquiries.blocker);
    if (disk_is_refilling(&transfers->disk) && blocker != nullptr && blocker->is_up &&
        blocker->marker.is_newcomer && transfers->holdings.stalled.count > 0) {
        return true;
    }
    bool has_any = false;
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        has_any |= peer_is_refilling(peer);
    }
    return has_any && !for_each_piece(transfers, &transfers->holdings.owned, keeps_disks, nullptr);
}

/* --- The refill --- */

void takeover_note_fill(struct henge_transfers *transfers, const struct plan *plan) {
    transfers->takeover.is_unproven |= !plan->has_enough_copies && !MUTANT(ANY_REFILL_RETIRES);
}

void takeover_end(struct henge_transfers *transfers) {
    transfers->takeover.has_predecessor = transfers->takeover.is_unproven = false;
}

void takeover_start_over(struct henge_transfers *transfers) {
    transfers->takeover.is_unproven = false;
}

bool takeover_is_full(const struct henge_transfers *transfers) {
    const struct holdings *holdings = &transfers->holdings;
    return disk_is_refilling(&transfers->disk) && transfers->progress.may_fetch &&
           holdings->owned.count > 0 && ranges_include(&holdings->complete, &holdings->owned);
}

/* --- The operator's word --- */

void takeover_give_up(struct henge_transfers *transfers, struct store_peer *peer) {
    if (peer == transfers->self) {
        transfers->takeover.is_given_up = disk_is_refilling(&transfers->disk);
    } else if (peer != nullptr && peer_is_refilling(peer)) {
        peer_table_touch(&transfers->peers, peer);
        peer->given_up_for = peer->marker.disk;
        transfers->takeover.give_up_ns = 0;
    }
    schedule_wake(&transfers->schedule);
}

/* The word is repeated until the member's marker shows that it has taken over. */
static void pass_on_word(struct henge_transfers *transfers) {
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        if (peer_is_refilling(peer) && peer->given_up_for == peer->marker.disk) {
            struct message message;
            message_start(&message, transfers, peer, STORE_GIVE_UP);
            message_add(&message, &(struct store_entry){.disk = {peer->id, peer->marker.disk}});
            message_flush(&message);
        }
    }
}

bool takeover_step(struct henge_transfers *transfers) {
    struct takeover *takeover = &transfers->takeover;
    if (takeover->give_up_ns <= transfers->now_ns) {
        takeover->give_up_ns = transfers->now_ns + GIVE_UP_NS;
        pass_on_word(transfers);
    }
    if (!takeover->is_given_up || transfers->disk.must_delete) {
        return false;
    }
    takeover->is_given_up = false;
    if (!disk_is_refilling(&transfers->disk)) {
        return false;
    }
    log_write(transfers->env->log, HENGE_LOG_WARN,
              "%s: its previous disk has been given up, with the writes that only missing disks "
              "have. Its ranges are refilled from the copies that remain",
              transfers->self->name);
    return true;
}

enum henge_status henge_node_give_up_disks(struct henge_node *node, const char *const *names,
                                           size_t count) {
    struct store_call call = {
        .operation = STORE_GIVE_UP_DISKS, .given_up = names, .given_up_count = count};
    struct control control = {.kind = CONTROL_STORE, .store = &call};
    return node_call(node, &control);
}
