/* core/node/detector_updates.h - tracks what the detector has yet to learn from the gossip half.
 *
 * The queue between the two may be full. So instead of storing messages, this marks what has
 * changed, and the latest state is offered until the queue accepts it. No change is lost, even if
 * memory runs out. Marked slots are also kept in a short list. Only a snapshot overflows that list,
 * and then all marks are scanned. Gossip thread only. */
#ifndef CORE_NODE_DETECTOR_UPDATES_H
#define CORE_NODE_DETECTOR_UPDATES_H

#include "base/memory.h"
#include <stdint.h>

enum { DETECTOR_UPDATES_LISTED = 128 };

/* A flush sends the generation first and the checksums last. */
enum detector_update {
    DETECTOR_UPDATE_GENERATION, /* this node's, and whether it must be silent */
    DETECTOR_UPDATE_PEER,
    DETECTOR_UPDATE_NEW_PEER,  /* a different process, so earlier contact says nothing about it */
    DETECTOR_UPDATE_CHECKSUMS, /* of the members, the ring and the cluster-wide settings */
};

/* Returns false if the queue is full. `slot` is that of the peer, or 0. */
typedef bool detector_update_sender(void *context, enum detector_update update, uint32_t slot);

struct detector_updates {
    struct memory *memory;
    uint8_t *marks; /* two bits per slot */
    uint16_t *list;
    uint32_t members_max, list_capacity;
    uint32_t listed, unlisted; /* the numbers of marked slots that are in the list, and not in it */
    bool has_generation;
    bool has_checksums;
    uint64_t fingerprint_sent;
};

/* Returns false if out of memory, after which detector_updates_deinit is still safe. */
bool detector_updates_init(struct detector_updates *updates, struct memory *memory,
                           uint32_t members_max);
void detector_updates_deinit(struct detector_updates *updates);

/* Slot 0 is this node, which is not a peer. */
void detector_updates_peer_changed(struct detector_updates *updates, uint32_t slot,
                                   bool is_new_process);
/* The detector has asked for this peer again. Never allocates. */
void detector_updates_peer_wanted(struct detector_updates *updates, uint32_t slot);

static inline void detector_updates_generation_changed(struct detector_updates *updates) {
    updates->has_generation = true;
}

/* The ring or the cluster-wide settings have changed. */
static inline void detector_updates_checksums_changed(struct detector_updates *updates) {
    updates->has_checksums = true;
}

/* Sends updates until the queue is full. `fingerprint` is that of the member table. Returns false
 * if some remain. */
bool detector_updates_flush(struct detector_updates *updates, uint64_t fingerprint,
                            detector_update_sender *send, void *context);

static inline uint32_t detector_updates_peers_count(const struct detector_updates *updates) {
    return updates->listed + updates->unlisted;
}

/* Asserts that the list and the counts match the marks of a table with this many slots. */
void detector_updates_verify(const struct detector_updates *updates, uint32_t slots);

#endif
