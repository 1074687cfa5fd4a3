/* core/node/views/live_status.h - member state that changes too often to be in a view: liveness,
 * last contact and round-trip time.
 *
 * `state` includes the generation that it describes. The reader of an older view can therefore
 * check whether it describes that view's member or a later one in the same slot
 * (live_status_is_of).
 *
 * `up` is indexed by shown slot (slot_map.h). Everything else is indexed by node-local slot, in
 * chunks that are allocated once the node has readers. All fields are relaxed atomics with a single
 * writer: the gossip thread for `up` and `state`, and the detector thread for `last_seen` and
 * `rtt`. Any thread may read them. The memory lasts as long as the node, so rings and views can
 * point into it. */
#ifndef CORE_NODE_VIEWS_LIVE_STATUS_H
#define CORE_NODE_VIEWS_LIVE_STATUS_H

#include "base/memory.h"
#include "ring/ring.h"
#include <stdatomic.h>
#include <stdint.h>

struct runtime_clock;

enum { LIVE_STATUS_PART_SLOTS = 256, LIVE_STATUS_CONTACT_SLOTS = 16 };

/* Allocated at the first contact with one of these members. A node has about two contacts per
 * period, so in a large cluster that can be hours away. */
struct live_contacts {
    _Atomic uint64_t last_seen_ns[LIVE_STATUS_CONTACT_SLOTS]; /* monotonic, 0 = never */
    _Atomic uint32_t rtt_us[LIVE_STATUS_CONTACT_SLOTS];       /* 0 = not measured */
};

struct live_status_part {
    /* See live_status_status and the functions after it. */
    _Atomic uint64_t state[LIVE_STATUS_PART_SLOTS];
    _Atomic(struct live_contacts *) contacts[LIVE_STATUS_PART_SLOTS / LIVE_STATUS_CONTACT_SLOTS];
};

struct live_status {
    _Atomic uint8_t *up; /* see ring_slot_state; down unless ALIVE at the newest view's address */
    _Atomic(struct live_status_part *) *parts;
    struct memory *memory;             /* for the contacts */
    uint32_t slots;                    /* the maximum number */
    const struct runtime_clock *clock; /* for last_seen_ns; NULL: the system's monotonic clock */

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
/* Two generations of one name collide here only if they are an exact multiple of 2^24 ms apart. */
static inline bool live_status_is_of(uint64_t state, uint64_t generation) {
    return state >> 40 == (generation & 0xffffff);
}

/* Writes have no effect until live_status_open and live_status_hold have allocated the storage. */
bool live_status_init(struct live_status *live_status, struct memory *memory, uint32_t slots);
void live_status_deinit(struct live_status *live_status, struct memory *memory);
/* Gossip thread. Called when the node gets its first reader. Returns false if out of memory. */
bool live_status_open(struct live_status *live_status, struct memory *memory);
/* Gossip thread. Allocates the storage for this slot. Returns false if out of memory. */
bool live_status_hold(struct live_status *live_status, struct memory *memory, uint32_t slot);
/* Gossip thread. */
void live_status_set(struct live_status *live_status, uint32_t slot, uint8_t status,
                     uint64_t generation, uint32_t version);
/* Gossip thread. Sets LIVE_STATUS_FIRM until the status or the incarnation changes. */
void live_status_set_firm(struct live_status *live_status, uint32_t slot);
/* Gossip thread. `number`: the slot in rings, or HENGE_NO_SLOT. */
void live_status_up_set(struct live_status *live_status, uint32_t number, enum slot_state state);
/* Detector thread. An rtt_us of 0 keeps the previous measurement. If out of memory, the contact is
 * not recorded. */
void live_status_contact(struct live_status *live_status, uint32_t slot, uint64_t now_ns,
                         uint32_t rtt_us);
/* Detector thread. Prefetches what live_status_contact writes, in two stages (base/prefetch.h). */
void live_status_contact_prefetch(const struct live_status *live_status, uint32_t slot,
                                  bool is_second_stage);
/* Clears the detector's data when a slot is reassigned. The detector thread calls it when it learns
 * of the new peer. */
void live_status_contact_reset(struct live_status *live_status, uint32_t slot);

/* Any thread. Zero for a slot that has no storage. */
struct live_status_entry {
    uint64_t state;
    uint64_t last_seen_ns;
    uint32_t rtt_us;
};
struct live_status_entry live_status_read(const struct live_status *live_status, uint32_t slot);
/* Any thread. True if this generation of the member is SUSPECT, and the suspicion is firm. */
static inline bool live_status_is_firm(const struct live_status *live_status, uint32_t slot,
                                       uint64_t generation) {
    const uint64_t state = live_status_read(live_status, slot).state;
    return live_status_is_of(state, generation) && (state & LIVE_STATUS_FIRM) != 0;
}

#endif
