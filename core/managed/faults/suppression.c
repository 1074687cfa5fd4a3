/* core/managed/faults/suppression.c - limits how many members report the same fault.
 *
 * All members may lose the same peer at the same moment. Each waits for a time whose distribution
 * doubles the number of reporters per step, so that the first few reports suppress the rest
 * (Nonnenmacher and Biersack, "Scalable Feedback for Large Groups"). */
#include "base/hash.h"
#include "core/managed/faults/observations.h"

uint64_t suppression_ns(const struct henge_node *node, const struct record *peer,
                        uint64_t step_ns) {
    const struct membership *membership = node->gossip->membership;
    const uint64_t hash =
        hash64_pair(membership_member(membership, 0)->record->name_hash, peer->name_hash);
    uint64_t delay_ns = 0;
    for (uint64_t rank = hash % membership_slots(membership) / 8; rank > 0; rank /= 2) {
        delay_ns += step_ns;
    }
    return delay_ns;
}

bool has_enough_reporters(const struct henge_node *node, const struct record *peer,
                          bool (*names)(const struct fault_report *, uint32_t peer_id)) {
    const struct membership *membership = node->gossip->membership;
    uint32_t count = 0;
    for (uint32_t slot = 1; slot < membership_slots(membership) && count < FAULT_REPORTERS_MAX;
         slot++) {
        const struct member *member = membership_member(membership, slot);
        if (member->record != NULL && member->status < HENGE_DEAD) {
            const struct fault_report report = fault_report_of(member->record);
            count += names(&report, fault_peer_id(peer->name_hash));
        }
    }
    return count == FAULT_REPORTERS_MAX;
}
