/* services/transfers/coverage.c - decides whether this store's disk is covered (disk.h). It stops
 * being so when it meets a store without the option. It becomes so, or stops counting as restored,
 * once it has handed off everything to the owners. */
#include "base/log.h"
#include "services/transfers/transfers_internal.h"

void coverage_step(struct henge_transfers *transfers) {
    struct own_disk *disk = &transfers->disk;
    const struct peer_table *peers = &transfers->peers;
    bool is_mixed = false, is_undeclared = false, is_in_debt = false;
    FOR_EACH_BUSY_PEER(peer, peers) {
        is_mixed |= peer != transfers->self && peer_lacks_option(peer);
        is_undeclared |= peer_is_in_a_ring(peer) && peer->disk.is_uncovered && peer->disk.id == 0;
        is_in_debt |= peer_is_in_a_ring(peer) && peer_is_owed(peer);
    }
    const bool was_covered = disk->is_covered;
    const size_t owners = henge_ring_members_count(transfers->rings.of[HENGE_RING_CURRENT]);
    if (is_mixed && disk_is_admitted(&transfers->disk)) {
        disk_uncover(disk);
    } else if ((!disk->is_covered || disk->is_restored) && !disk->is_covering && !is_undeclared) {
        debts_owe_everyone(transfers);
        disk_begin_covering(disk);
    } else if (disk->is_covering && !is_in_debt && owners > transfers->replicas / 2) {
        disk_cover(disk);
    }
    if (disk->is_covered != was_covered) {
        log_write(
            transfers->env->log, HENGE_LOG_INFO, "%s: %s", transfers->self->name,
            disk->is_covered
                ? "its data has been handed off, so the rules for quorum writes now apply to it"
                : "the rules for quorum writes are suspended, because a member runs without them");
    }
}
