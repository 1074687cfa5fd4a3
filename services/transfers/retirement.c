/* services/transfers/retirement.c - retires the disk of a removed member, once every acknowledged
 * write that it has is on a majority of the key's new owners.
 *
 * Such a write is also on another owner of the last ring that contained the member. That owner owes
 * the range to each new one, and offers it only when it has stopped accepting the old ring's
 * writes. And a new owner becomes complete only from a quorum, since the removed member is still a
 * holder. So the refill is proven when every owner, under the same ring, is complete and has no
 * debts. Markers cannot show that, because they may be old, so one store asks all of them. */
#include "base/log.h"
#include "base/min_max.h"
#include "services/transfers/outgoing.h"

#define ASK_NS (1 * NS_PER_S)
/* Each candidate gets this long at a time, so that one cannot hold up the others. */
#define TURN_NS (8 * NS_PER_S)
/* Stores begin this far apart, so that few of them have to ask. */
#define STAGGER_NS (500 * NS_PER_MS)

/* Returns whether a refill from the other owners can replace its disk. */
static bool is_replaceable(const struct store_peer *peer) {
    return !peer->is_up && !peer->disk.is_uncovered &&
           (!peer->disk.is_restored || peer->disk.fate == FATE_EVICTED);
}

static bool is_candidate(const struct store_peer *peer) {
    return peer_disk_is_covered(peer) && is_replaceable(peer) && !peer_is_in_a_ring(peer) &&
           (peer->disk.fate < FATE_EVICTED || !peer->is_out);
}

static uint64_t rings_of(const struct henge_transfers *transfers) {
    return hash64_pair(henge_ring_fingerprint(transfers->rings.of[HENGE_RING_CURRENT]),
                       henge_ring_fingerprint(transfers->rings.of[HENGE_RING_NEXT]));
}

/* Returns whether this store has done its part for all members that have left the ring so far. */
static bool has_refilled(const struct henge_transfers *transfers) {
    if (MUTANT(RETIRED_BEFORE_REFILL)) {
        return true;
    }
    /* With fewer owners than replicas, a majority of them may lack a write. */
    bool is_done =
        transfers->disk.standing == STANDING_TRUSTED && transfers->disk.is_covered &&
        transfers->release.is_quiesced && transfers->progress.may_fetch &&
        sees_majority(transfers) &&
        henge_ring_members_count(transfers->rings.of[HENGE_RING_CURRENT]) >= transfers->replicas &&
        holdings_have_next(&transfers->holdings);
    for (uint32_t i = 0; is_done && i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        is_done = peer_is_steady(peer) && !(peer_is_in_a_ring(peer) && peer_is_owed(peer));
    }
    return is_done;
}

/* `round` is that of the retirement which the message confirms, or 0. */
static void send_fate(struct henge_transfers *transfers, const struct store_peer *to,
                      uint64_t member, uint64_t disk, enum disk_fate fate, uint64_t round) {
    struct message message;
    message_start(&message, transfers, to, STORE_FATE);
    message.header.fate.fate = fate;
    message.header.fate.confirmed_round = round;
    message_add(&message, &(struct store_entry){.disk = {member, disk}});
    message_flush(&message);
}

void retirement_share(struct henge_transfers *transfers, const struct store_peer *to,
                      const struct store_peer *member) {
    if (peer_disk_is_covered(member)) {
        send_fate(transfers, to, member->id, member->disk.id, member->disk.fate, 0);
    }
}

/* Merges what another store knows about a covered disk. */
static void learn(struct henge_transfers *transfers, struct store_peer *member, uint64_t disk,
                  enum disk_fate fate) {
    if (disk > member->disk.id && !member->is_up && !member->disk.is_uncovered) {
        witness_adopt(transfers, member, disk);
    }
    if (disk == member->disk.id) {
        witness_fate(transfers, member, fate);
    }
}

void retirement_answer(struct henge_transfers *transfers, const struct store_peer *asker,
                       const struct store_header *header, const struct store_entry *entry) {
    struct store_peer *member = peer_table_find(&transfers->peers, entry->disk.member);
    const uint64_t disk = entry->disk.id;
    if (member == transfers->self || disk == 0) {
        return;
    }
    const bool confirms = header->refilled.rings == rings_of(transfers) &&
                          has_refilled(transfers) && (member == NULL || is_replaceable(member));
    if (member != NULL) {
        learn(transfers, member, disk, confirms ? FATE_RETIRING : FATE_HOLDER);
    }
    if (member != NULL && member->disk.id > disk) {
        retirement_share(transfers, asker, member);
    } else if (confirms) {
        const enum disk_fate fate = member != NULL ? member->disk.fate : FATE_HOLDER;
        send_fate(transfers, asker, entry->disk.member, disk, fate, header->refilled.round);
    }
}

void retirement_take_fate(struct henge_transfers *transfers, struct store_peer *sender,
                          const struct store_header *header, const struct store_entry *entry) {
    struct store_peer *member = peer_table_find(&transfers->peers, entry->disk.member);
    const uint64_t disk = entry->disk.id;
    if (member == NULL || disk == 0 || header->fate.fate > FATE_RETIRED) {
        return;
    }
    if (member != transfers->self) {
        learn(transfers, member, disk, (enum disk_fate)header->fate.fate);
        if (header->fate.confirmed_round != 0 &&
            header->fate.confirmed_round == transfers->retirement.round) {
            sender->confirmed_round = header->fate.confirmed_round;
        }
    } else if ((disk > transfers->disk.id ||
                (disk == transfers->disk.id && header->fate.fate != FATE_HOLDER)) &&
               sender->is_in_ring[HENGE_RING_CURRENT] && transfers->disk.is_covered &&
               transfers->disk.standing == STANDING_TRUSTED) {
        /* The member has been away, or replaced, without knowing it. */
        schedule_add(&transfers->schedule, CHORE_DOUBT_DISK);
        schedule_wake(&transfers->schedule);
    }
}

/* --- Asking --- */

static struct store_peer *choose_candidate(const struct henge_transfers *transfers) {
    struct store_peer *chosen = NULL;
    const uint64_t turn = transfers->now_ns / TURN_NS;
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        if (is_candidate(peer) &&
            (chosen == NULL || hash64_pair(peer->id, turn) < hash64_pair(chosen->id, turn))) {
            chosen = peer;
        }
    }
    return chosen;
}

static bool is_owner(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return peer != transfers->self && peer_is_in_a_ring(peer);
}

static void retire(struct henge_transfers *transfers, struct store_peer *member) {
    if (member->disk.fate != FATE_EVICTED) {
        witness_fate(transfers, member, FATE_RETIRED);
    }
    roster_mark_out(transfers, member);
    log_write(transfers->env->log, HENGE_LOG_INFO,
              "%s: %s is no longer a holder, because its ranges have been refilled from a quorum",
              transfers->self->name, member->name);
    transfers->retirement.unnotified = transfers->peers.count;
}

/* Reports the retirement to as many owners as the queue allows. Stores that miss this ask for it,
 * or retire the disk themselves. */
static void notify_owners(struct henge_transfers *transfers) {
    struct retirement *attempt = &transfers->retirement;
    const struct store_peer *member = peer_table_find(&transfers->peers, attempt->member);
    const bool is_out = member != NULL && member->is_out;
    struct message message;
    attempt->unnotified = is_out ? min_of(attempt->unnotified, transfers->peers.count) : 0;
    while (attempt->unnotified > 0 && transfers->outgoing.count < OUTGOING_MAX) {
        const struct store_peer *peer = transfers->peers.all[--attempt->unnotified];
        if (is_owner(transfers, peer) && peer_is_paired(peer)) {
            retirement_share(transfers, peer, member);
            message_start(&message, transfers, peer, STORE_OUT);
            message_add(&message,
                        &(struct store_entry){.member = {member->id, member->generation}});
            message_flush(&message);
        }
    }
}

/* Asks the owners that have not confirmed, if that is due. Returns how many there are. */
static uint32_t ask_owners(struct henge_transfers *transfers, bool is_due) {
    const struct retirement *attempt = &transfers->retirement;
    struct message message;
    uint32_t awaited = 0;
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        if (!is_owner(transfers, peer) || peer->confirmed_round == attempt->round) {
            continue;
        }
        awaited++;
        if (is_due && peer_is_paired(peer) && transfers->outgoing.count < OUTGOING_MAX) {
            message_start(&message, transfers, peer, STORE_REFILLED);
            message.header.refilled.rings = attempt->rings;
            message.header.refilled.round = attempt->round;
            message_add(&message, &(struct store_entry){.disk = {attempt->member, attempt->disk}});
            message_flush(&message);
        }
    }
    return awaited;
}

/* Returns whether this store has done its part, and the markers say that the other owners have. */
static bool seems_refilled(const struct henge_transfers *transfers) {
    bool has_all = has_refilled(transfers);
    for (uint32_t i = 0; has_all && i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        has_all = !is_owner(transfers, peer) || MUTANT(RETIRED_BEFORE_REFILL) ||
                  (!peer->is_behind && peer->marker.is_covered);
    }
    return has_all;
}

/* A member may have returned without a check, or passed one that this store had no part in. */
static void notify_returned(struct henge_transfers *transfers) {
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        const bool is_outdated = peer_is_superseded(peer) || (peer->marker.disk == peer->disk.id &&
                                                              peer->disk.fate != FATE_HOLDER);
        if (is_outdated && peer_is_paired(peer) && peer->marker.standing == STANDING_TRUSTED) {
            retirement_share(transfers, peer, peer);
        }
    }
}

void retirement_abandon(struct henge_transfers *transfers) {
    transfers->retirement.round = 0;
}

void retirement_step(struct henge_transfers *transfers) {
    struct retirement *attempt = &transfers->retirement;
    const bool is_due = attempt->ask_ns <= transfers->now_ns;
    if (is_due) {
        attempt->ask_ns = transfers->now_ns + ASK_NS;
        notify_returned(transfers);
    }
    if (transfers->disk.knows_loss && seems_refilled(transfers)) {
        disk_forget_loss(&transfers->disk);
    }
    if (attempt->unnotified > 0) {
        notify_owners(transfers);
        return;
    }
    struct store_peer *member = choose_candidate(transfers);
    if (member == NULL || !peer_is_in_a_ring(transfers->self) || !seems_refilled(transfers)) {
        attempt->round = 0;
        attempt->ready_ns = transfers->now_ns;
        return;
    }
    const size_t owners = henge_ring_members_count(transfers->rings.of[HENGE_RING_NEXT]);
    if (transfers->now_ns - attempt->ready_ns < transfers->self->id % owners * STAGGER_NS) {
        return;
    }
    if (attempt->round == 0 || attempt->member != member->id || attempt->disk != member->disk.id ||
        attempt->rings != rings_of(transfers)) {
        attempt->member = member->id;
        attempt->disk = member->disk.id;
        attempt->rings = rings_of(transfers);
        attempt->round = clock_advance(transfers);
    }
    if (ask_owners(transfers, is_due) == 0) {
        retire(transfers, member);
        notify_owners(transfers);
    }
}
