/* membership/detector/probers.c - chooses the members that probe a peer on this node's behalf. */
#include "membership/detector/detector_internal.h"

#include "henge/members.h"

/* A sample of this size all but certainly includes each of three or four zones. */
enum { PROBER_CANDIDATES = 24 };

static uint32_t zone_at(const struct peers *peers, uint32_t slot) {
    return peers_known(peers, peers_at(peers, slot))->zone;
}

/* A prober in the target's zone may have failed with it, and its missing NACK would count against
 * this node. If two zones have lost each other, only a prober in a third one gets an answer. So
 * the probers of a member in another zone come from as many zones as possible, except that one. */
uint32_t probers_choose(struct detector *detector, uint32_t target, uint32_t *slots_out) {
    const struct peers *peers = &detector->peers;
    const uint32_t wanted = detector->settings.indirect, target_zone = zone_at(peers, target);
    if (target_zone == detector->settings.zone || wanted == 0) {
        return peers_sample_alive(peers, &detector->random, target, slots_out, wanted);
    }
    uint32_t candidates[PROBER_CANDIDATES];
    uint32_t left =
        peers_sample_alive(peers, &detector->random, target, candidates, PROBER_CANDIDATES);
    uint32_t count = 0;
    for (; count < wanted && left > 0; count++) {
        const uint32_t start = (uint32_t)random_below(&detector->random, left);
        uint32_t best = 0, best_cost = UINT32_MAX;
        for (uint32_t i = 0; i < left; i++) {
            const uint32_t at = (start + i) % left, zone = zone_at(peers, candidates[at]);
            uint32_t cost =
                zone == target_zone ? 2 * INDIRECT_PROBERS_MAX : zone == detector->settings.zone;
            for (uint32_t j = 0; j < count; j++) {
                cost += zone_at(peers, slots_out[j]) == zone ? 2 : 0;
            }
            if (cost < best_cost) {
                best = at;
                best_cost = cost;
            }
        }
        slots_out[count] = candidates[best];
        candidates[best] = candidates[--left];
    }
    return count;
}

/* Missing NACKs are evidence against this node only if a prober was alive. Random probers may have
 * failed together with the target, so the peer that was in contact last is asked as well. */
uint32_t probers_add_contact(const struct detector *detector, uint32_t target, uint32_t *slots,
                             uint32_t count) {
    const struct profile *profile = detector->settings.profile;
    if (detector->outcomes == 0 || count == 0 || !profile->has_nacks || profile->is_nack_costly) {
        return count;
    }
    const uint32_t contact = detector->contact_slot;
    const struct peer *peer = peers_at(&detector->peers, contact);
    if (peer == NULL || contact == target ||
        peers_known(&detector->peers, peer)->status != HENGE_ALIVE) {
        return count;
    }
    for (uint32_t i = 0; i < count; i++) {
        if (slots[i] == contact) {
            return count;
        }
    }
    const uint32_t last = count < INDIRECT_PROBERS_MAX ? count : count - 1;
    slots[last] = contact;
    return last + 1;
}
