/* membership/state/tombstones.h - what this node remembers about members that are no longer in the
 * table.
 *
 * A tombstone keeps an old message from reviving a dead or departed incarnation. Only an ALIVE with
 * a higher (generation, version) readmits the member. All tombstones have the same retention, so
 * they expire in list order, and the oldest is displaced when the store is full. When a DEAD
 * member's tombstone is dropped, its address is returned to the caller, which keeps it as a former
 * peer. */
#ifndef MEMBERSHIP_STATE_TOMBSTONES_H
#define MEMBERSHIP_STATE_TOMBSTONES_H

#include "base/map.h"
#include "base/memory.h"
#include "membership/state/former_peer.h"
#include "membership/state/update.h"

struct tombstone {
    uint64_t name_hash;
    uint64_t expires_ns;
    struct liveness liveness;
    struct proof proof; /* LEFT: its proof; DEAD: the commitment that a later LEFT must match */
    struct henge_address address; /* family 0 if unknown */
    uint32_t next, previous;      /* links in expiry order; `next` also links free entries */
    uint32_t age_ms; /* how long the member had been dead when the tombstone was added */
    uint8_t is_used;
    /* Learned from a peer's table. It is not forwarded, or it would circulate forever. */
    uint8_t is_second_hand;
};

struct tombstones {
    struct memory *memory;
    struct tombstone *entries;
    struct map by_name;
    uint32_t count;   /* entries in use */
    uint32_t reached; /* high-water mark; later entries are uninitialized */
    uint32_t capacity, max;
    uint32_t oldest, newest, free_first;
    uint64_t retention_ns;
};

bool tombstones_init(struct tombstones *tombstones, struct memory *memory, uint32_t max,
                     uint64_t retention_ns);
void tombstones_deinit(struct tombstones *tombstones);
/* Sets the retention of all tombstones, including existing ones. */
void tombstones_retain(struct tombstones *tombstones, uint64_t retention_ns);
/* The tombstone for this name, or NULL. Valid until the next tombstones_put. */
struct tombstone *tombstones_find(const struct tombstones *tombstones, uint64_t name_hash);
/* Adds or renews a tombstone. If that displaces the tombstone of a DEAD member, *dropped_out
 * receives its address, and otherwise family 0. `dropped_out` must not be NULL. */
void tombstones_put(struct tombstones *tombstones, uint64_t name_hash,
                    const struct liveness *liveness, const struct henge_address *address,
                    bool is_second_hand, uint64_t now_ns, struct former_peer *dropped_out);
/* Sets the proof of a tombstone. tombstones_put keeps it while the generation stays the same. */
void tombstones_prove(struct tombstones *tombstones, uint64_t name_hash, const struct proof *proof);
/* How long ago the tombstone was added, and how long ago its member died. */
uint64_t tombstone_kept_ns(const struct tombstones *tombstones, const struct tombstone *tombstone,
                           uint64_t now_ns);
uint64_t tombstone_age_ns(const struct tombstones *tombstones, const struct tombstone *tombstone,
                          uint64_t now_ns);
/* Sets the age of the death, for a tombstone that has just been added. */
void tombstones_date(struct tombstones *tombstones, uint64_t name_hash, uint32_t age_ms);
/* The tombstone as an update for other nodes. */
struct update tombstone_update(const struct tombstone *tombstone);
void tombstones_remove(struct tombstones *tombstones, uint64_t name_hash);
/* Removes the oldest tombstone if it has expired. Returns false if there is none to remove. */
bool tombstones_expire(struct tombstones *tombstones, uint64_t now_ns,
                       struct former_peer *dropped_out);
uint64_t tombstones_deadline(const struct tombstones *tombstones);

#endif
