/* core/node/live_status.h - what changes too often to be in a view: liveness, last contact and
 * round trips of the members.
 *
 * `state` names the generation that it is about. So the reader of an older view sees whether the
 * state is about the member of that view or about a later one in the same slot (live_status_is_of).
 *
 * `up` is by the slot that rings show (ring_cache.h), all else by the node's own slot, in parts
 * that exist once somebody reads. Relaxed atomics with one writer per field: `up` and `state`
 * belong to the gossip thread, `last_seen` and `rtt` to the detector thread. Any thread reads. The
 * memory is kept as long as the node, so rings and views point into it. */
#ifndef CORE_NODE_LIVE_STATUS_H
#define CORE_NODE_LIVE_STATUS_H

#include "base/memory.h"
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct runtime_clock;

enum { LIVE_STATUS_PART_SLOTS = 256 };

struct live_status_part {
    _Atomic uint64_t state[LIVE_STATUS_PART_SLOTS]; /* see live_status_status and its neighbours */
    _Atomic uint64_t last_seen_ns[LIVE_STATUS_PART_SLOTS]; /* monotonic, 0 = never */
    _Atomic uint32_t rtt_us[LIVE_STATUS_PART_SLOTS];       /* 0 = not measured */
};

struct live_status {
    _Atomic uint8_t *up; /* a bit each (ring/ring.h): ALIVE, at the newest view's address */
    _Atomic(struct live_status_part *) *parts;
    uint32_t slots;                    /* that there may be */
    const struct runtime_clock *clock; /* of last_seen_ns; NULL: the system's monotonic one */

    /* Managed topology. The topology service writes these, which are 0 without one. */
    _Atomic uint64_t ready_epoch; /* synced to disk, names this disk, and no older view is held */
    _Atomic uint64_t run_epoch;   /* the first epoch that records this run of the service */

    /* Gossip thread: the last epoch that a peer held with different contents, or 0. */
    _Atomic uint64_t conflict_epoch;
};

/* The state word: status in 7 bits, this flag, version in 32, the low 24 of the generation. */
#define LIVE_STATUS_FIRM UINT64_C(0x80) /* the suspicion is firm: membership/state/suspicion.h */
static inline uint8_t live_status_status(uint64_t state) {
    return (uint8_t)(state & ~LIVE_STATUS_FIRM);
}
static inline uint32_t live_status_version(uint64_t state) {
    return (uint32_t)(state >> 8);
}
/* Two generations of one name that look alike here are 2^24 ms apart to the millisecond. */
static inline bool live_status_is_of(uint64_t state, uint64_t generation) {
    return state >> 40 == (generation & 0xffffff);
}

/* Nothing is kept, and writing does nothing, before live_status_open and live_status_hold. */
bool live_status_init(struct live_status *live_status, struct memory *memory, uint32_t slots);
void live_status_deinit(struct live_status *live_status, struct memory *memory);
/* Gossip thread. From now on there are readers; false: no memory. */
bool live_status_open(struct live_status *live_status, struct memory *memory);
/* Gossip thread. This slot is kept from now on. False: no memory. */
bool live_status_hold(struct live_status *live_status, struct memory *memory, uint32_t slot);
/* Gossip thread. */
void live_status_set(struct live_status *live_status, uint32_t slot, uint8_t status,
                     uint64_t generation, uint32_t version);
/* Gossip thread. Sets LIVE_STATUS_FIRM until the status or the incarnation changes. */
void live_status_set_firm(struct live_status *live_status, uint32_t slot);
/* Gossip thread. `number`: the slot in rings, or HENGE_NO_SLOT. */
void live_status_up_set(struct live_status *live_status, uint32_t number, bool is_up);
/* Detector thread. rtt_us 0 leaves the measured one. */
void live_status_contact(struct live_status *live_status, uint32_t slot, uint64_t now_ns,
                         uint32_t rtt_us);
/* Detector thread. Two stages (base/prefetch.h) of loading what live_status_contact writes. */
void live_status_contact_prefetch(const struct live_status *live_status, uint32_t slot,
                                  bool is_second_stage);
/* A slot is given to a new member: what the detector wrote about the last one is void. Called by
 * the detector thread when it hears of the peer. */
void live_status_contact_reset(struct live_status *live_status, uint32_t slot);

/* Any thread; zeros where nothing is kept. */
struct live_status_entry {
    uint64_t state;
    uint64_t last_seen_ns;
    uint32_t rtt_us;
};
struct live_status_entry live_status_read(const struct live_status *live_status, uint32_t slot);

#endif
