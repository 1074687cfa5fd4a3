/* membership/detector/peers.h - the detector's peer list, indexed by slot and by name hash, and its
 * probe order.
 *
 * The detector thread owns the list, and gossip populates it through detector_peer_set. A
 * simulation of ten thousand nodes holds 10^8 peers, so each takes only 4 bytes plus 4 bytes of
 * indexes. The state supplied by gossip is shared between detectors (peer_interning.h). The arrays
 * grow by an eighth at a time, for slots 0..peers_max. The 4 bytes for a round-trip time are
 * allocated at its first measurement, which can be hours away in a large cluster because a node
 * probes one peer per period. */
#ifndef MEMBERSHIP_DETECTOR_PEERS_H
#define MEMBERSHIP_DETECTOR_PEERS_H

#include "base/names.h"
#include "base/random.h"
#include "membership/detector/detector_types.h"
#include "membership/detector/peer_interning.h"
#include "membership/detector/timeouts.h"
#include <stddef.h>
#include <stdint.h>

/* SWIM's shuffled round-robin order (DSN 2002, section 4.3).
 *
 *      slots:   [ already visited | still to visit ]
 *                                 ^cursor           ^count
 *
 * Every slot is visited once per round, and the order is reshuffled between rounds, so at most 2N -
 * 2 other visits separate two visits to a slot. A new slot gets a random position. Insertion and
 * removal never move another slot across the cursor, so none is skipped or visited twice. Removal
 * is a linear search.
 *
 * The caller provides the memory. Slots must be below 65535. */
struct rotation {
    uint16_t *slots; /* must be large enough for all insertions */
    uint32_t count;
    uint32_t cursor;
};

#define ROTATION_NONE UINT32_MAX

/* The slot must not be in this rotation. */
void rotation_insert(struct rotation *rotation, struct random *random, uint32_t slot);
/* The slot must be in this rotation. */
void rotation_remove(struct rotation *rotation, uint32_t slot);
/* The next slot to visit, or ROTATION_NONE if the rotation is empty. */
uint32_t rotation_next(struct rotation *rotation, struct random *random);
/* Visits the slot at this later position instead of the one that rotation_next has just returned,
 * which takes its place. */
uint32_t rotation_trade(struct rotation *rotation, uint32_t position);

/* Slots are 16 bits wide, and the highest value means "none". henge/config.h allows 65534
 * members. */
enum { PEER_SLOTS_MAX = NAME_INDEX_NONE };

struct peer {
    uint32_t identity; /* see peers_known; IDENTITY_NONE if the slot is unused */
};

static_assert(sizeof(struct peer) == 4, "this size dominates the simulator's memory use");

enum { RTT_GROUP_SLOTS = 8 };

/* The round-trip times of adjacent slots. */
struct rtt_group {
    struct rtt of_slot[RTT_GROUP_SLOTS];
};

struct peers {
    struct peer *by_slot;
    uint32_t capacity; /* slots allocated */
    uint32_t capacity_max;
    uint32_t expected; /* slots to preallocate, or 0 if unknown; set after peers_init */
    uint32_t dead_capacity;
    struct rotation probed, dead; /* ALIVE and SUSPECT; DEAD */
    uint16_t *group_numbers;      /* by slot / RTT_GROUP_SLOTS: 1 + the index in `groups`, or 0 */
    struct rtt_group *groups;
    uint32_t groups_count, groups_capacity;
    struct name_index by_name;
    struct peer_interning *peer_interning;
    struct memory *memory;
};

void peers_init(struct peers *peers, struct peer_interning *peer_interning, struct memory *memory,
                uint32_t peers_max);
void peers_deinit(struct peers *peers);

/* Adds or updates the peer in this slot. Returns false if the slot is out of range or allocation
 * fails, leaving the slot unchanged, or empty if it had a different name. */
bool peers_set(struct peers *peers, struct random *random, uint32_t slot,
               const struct detector_peer *known);
void peers_remove(struct peers *peers, uint32_t slot);
void peers_clear(struct peers *peers);

/* True for ALIVE and SUSPECT. */
bool peers_is_probed(uint8_t status);
/* The peer in this slot, or NULL. Valid until the next peers_set. */
static inline struct peer *peers_at(const struct peers *peers, uint32_t slot) {
    const bool is_used = slot < peers->capacity && peers->by_slot[slot].identity != IDENTITY_NONE;
    return is_used ? &peers->by_slot[slot] : NULL;
}
struct peer *peers_find(const struct peers *peers, uint64_t name_hash);
uint32_t peers_slot(const struct peers *peers, const struct peer *peer);
/* Runs one of three prefetch stages for the peer with this name hash, or for the next probe target
 * if it is 0. Returns its likely slot, or ROTATION_NONE. */
uint32_t peers_prefetch(const struct peers *peers, uint64_t name_hash, uint32_t stage);

/* The peer's state as supplied by gossip. Valid until the next peers_set on any detector that
 * shares the store. */
static inline const struct detector_peer *peers_known(const struct peers *peers,
                                                      const struct peer *peer) {
    return &peers->peer_interning->all[peer->identity].known;
}
uint64_t peers_generation(const struct peers *peers, const struct peer *peer);
/* Zero if the peer has not been measured at its current address. */
struct rtt peers_rtt(const struct peers *peers, const struct peer *peer);
/* If allocation fails, the peer remains unmeasured. */
void peers_rtt_set(struct peers *peers, const struct peer *peer, struct rtt rtt);
bool peers_is_at(const struct peers *peers, const struct peer *peer,
                 const struct henge_address *address);

/* Picks up to `want` distinct ALIVE peers other than `except`, uniformly at random, and returns
 * fewer only if no more exist. Takes O(want) while most peers are ALIVE, and O(peers) at worst. */
uint32_t peers_sample_alive(const struct peers *peers, struct random *random, uint32_t except,
                            uint32_t *slots_out, uint32_t want);

#endif
