/* membership/detector/path_targets.c - orders the periodic probes so that they soon come across a
 * broken path. See paths.h.
 *
 * In a random order, one node in forty misses one of three zones for nine periods, and a router
 * among many rarely probes an owner. So the zones take turns, and a router never probes two routers
 * in a row. Every peer is still probed in every round. */
#include "membership/detector/detector_internal.h"

#include "base/min_max.h"

enum { LOOKAHEAD = 12 };

static const struct detector_peer *known_at(const struct peers *peers, uint32_t slot) {
    return peers_known(peers, peers_at(peers, slot));
}

static bool is_recent(const struct path_targets *targets, uint32_t zone) {
    return zone == targets->zones[0] || zone == targets->zones[1];
}

/* Returns the next peer of the round, or trades it for an upcoming one from another zone. */
static uint32_t next_in_round(struct detector *detector) {
    const struct path_targets *targets = &detector->paths.targets;
    struct rotation *round = &detector->peers.probed;
    const uint32_t slot = rotation_next(round, &detector->random);
    const struct detector_peer *next = known_at(&detector->peers, slot);
    if (!next->is_path_tracked || !is_recent(targets, next->zone)) {
        return slot;
    }
    const uint32_t end = min_of(round->cursor + LOOKAHEAD, round->count);
    for (uint32_t i = round->cursor; i < end; i++) {
        const struct detector_peer *other = known_at(&detector->peers, round->slots[i]);
        if (other->is_path_tracked && !is_recent(targets, other->zone)) {
            return rotation_trade(round, i);
        }
    }
    return slot;
}

uint32_t path_targets_next(struct detector *detector) {
    struct path_targets *targets = &detector->paths.targets;
    uint32_t slot = targets->was_untracked ? path_sweep_next_tracked(detector) : ROTATION_NONE;
    if (slot == ROTATION_NONE) {
        slot = next_in_round(detector);
    }
    const struct detector_peer *known = known_at(&detector->peers, slot);
    targets->was_untracked = !known->is_path_tracked;
    if (known->is_path_tracked && known->zone != targets->zones[0]) {
        targets->zones[1] = targets->zones[0];
        targets->zones[0] = known->zone;
    }
    return slot;
}
