/* services/transfers/witness.c - remembers the other members' disks, and testifies about them.
 *
 * A member that is down cannot see that it loses a range and regains it, and its name and the ring
 * look the same afterwards. So every store records such *lapses* for the others. Members serve only
 * with a majority, so a majority has seen each ring under which writes were acknowledged, and every
 * other majority includes one of these witnesses. */
#include "base/min_max.h"
#include "services/transfers/outgoing.h"

/* A member that stays ALIVE for this long has seen the ring, or has learned of its absence. */
#define WATCHED_NS (30 * NS_PER_S)

enum { ENTRY_BYTES = 16, OVERHEAD_BYTES = 48 /* the header, the counter and the record */ };

static bool is_watching(const struct store_peer *peer) {
    return peer_is_paired(peer) && !peer->is_suspect && peer->marker.disk == peer->disk.id &&
           peer->marker.standing == STANDING_TRUSTED;
}

/* In a minority, everyone seems to be down. */
static bool is_known_dead(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return !peer->is_up && sees_majority(transfers) && transfers->disk.standing == STANDING_TRUSTED;
}

bool witness_move(struct henge_transfers *transfers, struct store_peer *peer, struct range range,
                  bool is_loss) {
    /* A store that is being checked has only just started or returned, so its rings are unreliable.
     * Otherwise a loss always counts, because the member may have crashed a moment ago. */
    if (!peer_disk_is_holder(peer) || transfers->disk.standing == STANDING_CHECKING ||
        (!is_loss && is_watching(peer))) {
        return true;
    }
    peer_table_touch(&transfers->peers, peer);
    peer->disk.watching_ns = transfers->now_ns;
    peer->disk.saw_lapses = peer->is_up && (peer->disk.saw_lapses || peer->disk.lapsed.count == 0);
    peer->disk.is_updated &= !is_loss;
    peer->disk.missed_lapses |= is_known_dead(transfers, peer);
    return ranges_add(&peer->disk.lapsed, &transfers->memory, range);
}

static bool note_loss(struct henge_transfers *transfers, const void *holder, struct range *piece) {
    struct owner_peers owners = {.count = 0};
    struct store_peer *peer =
        peer_table_find(&transfers->peers, ((const struct store_peer *)holder)->id);
    owners_add(transfers, transfers->rings.of[HENGE_RING_CURRENT], transfers->replicas, piece,
               &owners);
    return owners_have(&owners, peer) || witness_move(transfers, peer, *piece, true);
}

void witness_resume(struct henge_transfers *transfers) {
    for (struct store_peer *peer = transfers->peers.holders; peer != NULL;
         peer = peer->next_holder) {
        if (!for_each_piece(transfers, &peer->holds, note_loss, peer)) {
            witness_abstain(transfers, peer);
        }
    }
}

void witness_abstain(struct henge_transfers *transfers, struct store_peer *peer) {
    peer_table_touch(&transfers->peers, peer);
    ranges_clear(&peer->disk.lapsed, &transfers->memory);
    peer->disk.generation = 0;
    peer->disk.missed_lapses = false;
    peer->disk.watching_ns = transfers->now_ns;
    schedule_save(&transfers->schedule);
}

void witness_adopt(struct henge_transfers *transfers, struct store_peer *peer, uint64_t disk) {
    peer->disk.id = disk;
    peer->disk.counter = peer->disk.retired = 0;
    peer->disk.fate = FATE_HOLDER;
    peer->disk.is_restored = false;
    witness_abstain(transfers, peer);
}

/* A restored disk may have writes that no refill brings, and an evicted one stays refused. */
void witness_takeover(struct henge_transfers *transfers, struct store_peer *peer, uint64_t disk) {
    if (peer->is_foreign || disk <= peer->disk.id) {
        return;
    }
    const bool retires = peer_disk_is_holder(peer) && !peer->disk.is_restored;
    const uint64_t retired = retires ? peer->disk.id : 0;
    witness_adopt(transfers, peer, disk);
    peer->disk.retired = retired;
}

void witness_counter(struct store_peer *peer, uint64_t disk, uint64_t value) {
    if (disk != 0 && disk == peer->disk.id) {
        peer->disk.counter = max_of(peer->disk.counter, value);
    }
}

void witness_fate(struct henge_transfers *transfers, struct store_peer *peer, enum disk_fate fate) {
    if (peer_disk_is_covered(peer) && fate > peer->disk.fate) {
        if (fate == FATE_EVICTED) {
            disk_note_loss(&transfers->disk);
        }
        peer->disk.fate = fate;
        witness_abstain(transfers, peer);
        schedule_add(&transfers->schedule, CHORE_REPLAN);
    }
}

void witness_restore(struct henge_transfers *transfers, struct store_peer *peer,
                     const struct peer_disk *saved) {
    ranges_clear(&peer->disk.lapsed, &transfers->memory);
    peer->disk = *saved;
}

void witness_removal(struct henge_transfers *transfers, struct store_peer *peer, bool is_in_view) {
    const bool is_informed =
        transfers->disk.standing == STANDING_TRUSTED && sees_majority(transfers);
    const bool is_removed = transfers->disk.id != 0 && !peer->is_up && !peer_is_in_a_ring(peer) &&
                            (peer->disk.is_removed || is_in_view || is_informed);
    if (is_removed != peer->disk.is_removed) {
        peer->disk.is_removed = is_removed;
        schedule_save_soon(&transfers->schedule, transfers->now_ns);
    }
}

static void forgive(struct henge_transfers *transfers, struct store_peer *peer) {
    ranges_clear(&peer->disk.lapsed, &transfers->memory);
    schedule_save_soon(&transfers->schedule, transfers->now_ns);
    if (peer->disk.generation != peer->generation) {
        schedule_save(&transfers->schedule);
    }
    peer->disk.generation = peer->generation;
    peer->disk.checks = peer->marker.checks;
    peer->disk.missed_lapses = false;
}

void witness_marker(struct henge_transfers *transfers, struct store_peer *peer,
                    bool is_new_record) {
    const struct marker *marker = &peer->marker;
    struct peer_disk *disk = &peer->disk;
    /* Outside a store, it cannot tell whether the marker is left over from another one. */
    if (transfers->disk.id == 0 || marker->instance == 0 || peer->is_foreign ||
        !belongs_to_store(transfers)) {
        return;
    }
    /* A disk that has not been accepted does not replace the one that the cluster has used. */
    if (marker->disk != 0 && marker->standing < STANDING_CLAIMING && marker->disk != disk->id) {
        return;
    }
    /* Members that never knew its successor have accepted it, so either disk may lack writes. */
    if (peer_is_superseded(peer)) {
        witness_abstain(transfers, peer);
        return;
    }
    if (marker->disk != disk->id) {
        if (!peer->is_up && marker->disk < disk->id) {
            return; /* the record of an earlier process */
        }
        witness_adopt(transfers, peer, marker->disk);
    }
    if (disk->is_uncovered == marker->is_covered) {
        disk->is_uncovered = !marker->is_covered;
        witness_abstain(transfers, peer);
    }
    if (disk->is_restored != marker->is_restored) {
        disk->is_restored = marker->is_restored;
        schedule_save(&transfers->schedule);
    }
    if (disk->is_uncovered && peer->is_up) {
        disk->fate = FATE_HOLDER;
    }
    disk->is_updated |= is_new_record;
    /* It has completed a check, which took account of the lapses so far. */
    if (disk->id != 0 && is_watching(peer) &&
        (disk->generation != peer->generation || disk->checks != marker->checks)) {
        forgive(transfers, peer);
    }
}

/* Returns whether it has been up throughout, and has since reported that it has its ranges. */
static bool has_caught_up(const struct store_peer *peer) {
    return peer->disk.saw_lapses && peer->disk.is_updated &&
           peer->marker.digest == peer_digest(peer);
}

void witness_step(struct henge_transfers *transfers) {
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        const bool is_dead = is_known_dead(transfers, peer);
        peer->disk.saw_lapses &= !is_dead;
        /* Even if it saw the loss, as by leaving, it cannot catch up outside the ring. */
        if (is_dead && !peer->is_in_ring[HENGE_RING_CURRENT] && peer->disk.lapsed.count > 0 &&
            !peer->disk.missed_lapses && !MUTANT(LEAVER_OUTVOTES_WITNESS)) {
            peer->disk.missed_lapses = true;
            schedule_save_soon(&transfers->schedule, transfers->now_ns);
        }
        if (peer->disk.id == 0 || !is_watching(peer)) {
            peer->disk.watching_ns = transfers->now_ns;
        } else if ((peer->disk.lapsed.count > 0 || peer->disk.generation != peer->generation) &&
                   (has_caught_up(peer) ||
                    transfers->now_ns - peer->disk.watching_ns >= WATCHED_NS)) {
            forgive(transfers, peer);
        }
    }
}

static enum finding finding_of(const struct henge_transfers *transfers,
                               const struct store_peer *peer, uint64_t id,
                               uint64_t trusted_generation) {
    static const enum finding by_fate[] = {[FATE_RETIRING] = FINDING_RETIRING,
                                           [FATE_EVICTED] = FINDING_EVICTED,
                                           [FATE_RETIRED] = FINDING_RETIRED};
    const struct peer_disk *disk = &peer->disk;
    /* An empty disk neither vouches nor objects. */
    if (transfers->disk.is_newcomer) {
        return FINDING_EMPTY;
    }
    /* The disks of two stores cannot be compared, and only a store that is running may object. */
    if (peer->is_foreign) {
        const enum finding objection = disk->id != 0 ? FINDING_SUPERSEDED : FINDING_UNKNOWN;
        return transfers->self->marker.digest != 0 ? objection : FINDING_EMPTY;
    }
    if (disk->id > id) {
        return disk->retired == id ? FINDING_RETIRED : FINDING_SUPERSEDED;
    }
    if (disk->id < id) {
        return transfers->holdings.complete.count + transfers->disk.claim.count > 0
                   ? FINDING_UNKNOWN
                   : FINDING_EMPTY;
    }
    if (disk->is_uncovered) {
        return FINDING_KNOWN;
    }
    if (disk->fate != FATE_HOLDER) {
        return by_fate[disk->fate];
    }
    if (disk->generation == 0 || !transfers->disk.is_covered) {
        return FINDING_KNOWN;
    }
    if (disk->generation > trusted_generation) {
        return FINDING_ROLLED_BACK;
    }
    return disk->missed_lapses && disk->generation == trusted_generation ? FINDING_OWNER
                                                                         : FINDING_OWNER_UNSURE;
}

void witness_testify(struct henge_transfers *transfers, const struct store_peer *peer,
                     const struct store_header *header, const struct store_entry *entry) {
    const struct ranges *lapsed = &peer->disk.lapsed;
    const uint64_t from = header->check.lapses_from;
    const size_t bytes =
        min_of(store_datagram_bytes_max(transfers->node), (size_t)STORE_MESSAGE_BYTES_MAX);
    const uint32_t capacity = (uint32_t)((bytes - OVERHEAD_BYTES) / ENTRY_BYTES - 1);
    const uint32_t first = ranges_search(lapsed, from);
    const uint32_t end = min_of(lapsed->count, first + capacity);
    struct message reply;
    message_start(&reply, transfers, peer, STORE_TESTIMONY);
    reply.header.testimony.round = header->check.round;
    reply.header.testimony.finding =
        finding_of(transfers, peer, entry->check.disk, entry->check.trusted_generation);
    message_add_range(
        &reply, (struct range){from, end < lapsed->count ? lapsed->all[end - 1].last : UINT64_MAX});
    for (uint32_t i = first; i < end; i++) {
        message_add_range(&reply, lapsed->all[i]);
    }
    bytes_put_u64(&reply.writer, entry->check.disk == peer->disk.id ? peer->disk.counter : 0);
    bytes_put_u64(&reply.writer, peer->is_foreign ? 0 : peer->disk.id);
    const bool knows_loss = transfers->disk.knows_loss && !peer->is_foreign;
    bytes_put_u8(&reply.writer, (peer_disk_is_holder(peer) ? RECORD_HOLDER : 0) |
                                    (peer->disk.fate >= FATE_EVICTED ? RECORD_GONE : 0) |
                                    (knows_loss ? RECORD_KNOWS_LOSS : 0));
    message_flush(&reply);
}
