/* services/transfers/peer_table.h - what a store knows about each member that owns or holds data,
 * including its own. Unlike a view, the table keeps a missing holder until it returns or is
 * evicted. It belongs to the thread of the store. */
#ifndef SERVICES_TRANSFERS_PEER_TABLE_H
#define SERVICES_TRANSFERS_PEER_TABLE_H

#include "base/map.h"
#include "henge/ring.h"
#include "services/transfers/disk.h"
#include "services/transfers/marker.h"
#include "services/transfers/origin.h"
#include "services/transfers/source.h"

/* A store has gone on without a member (forgetting.c). */
struct forgotten {
    uint64_t generation; /* the member's at that time; 0: there is no mark */
    uint64_t noted_ns;
    uint64_t earlier_ns; /* the age of an inherited mark when it was noted */
    bool had_majority;   /* ever since */
    bool is_question;
};

struct store_peer {
    uint64_t id;    /* hash of the name */
    uint32_t index; /* in the table */
    char name[HENGE_NAME_BYTES];

    /* roster.c: these fields come from the view. */
    uint64_t generation;      /* 0: never seen, as for a name that is only in an installed ring */
    struct marker marker;     /* of the store that pairs with this one; instance 0: none */
    uint32_t instance;        /* the last one that was not 0 in this generation */
    uint32_t lifetime;        /* rises with each new generation or instance */
    uint32_t payload_version; /* of the record that was read last */
    uint64_t seen_ns;         /* when this generation was first seen */
    uint64_t scan;            /* the last scan of a view that listed it */
    uint32_t extent;          /* marker_extent of its last marker, in any generation */
    enum henge_ring_state state;
    bool is_up; /* ALIVE or SUSPECT */
    bool is_suspect;
    bool is_stalled; /* its store has stopped polling */
    bool has_chosen_tokens;
    bool has_other_names;       /* it has stores of this role, but none of this name */
    bool lacks_markers;         /* it is up, and record_lacks_markers */
    bool hides_markers;         /* record_may_hide_markers, so nothing is known about its disk */
    bool is_before_0_9;         /* its release */
    bool is_in_a_store;         /* its marker has an origin, or is closed */
    bool is_foreign;            /* it belongs to another store (origin.h) */
    bool had_store;             /* in any generation */
    bool is_new_name;           /* no disk has been seen to take over under this name */
    bool keeps_data;            /* its last marker lacked is_expendable */
    bool has_disk, has_no_disk; /* according to its last marker; both are false without one */
    bool is_out;                /* evicted, forgotten, or gone after a handoff: it holds nothing */
    bool is_behind;             /* it is in the next ring and does not have all its data for it */

    /* ownership.c: these fields come from the rings, and are indexed by enum henge_ring_which. A
     * digest identifies the set of owned ranges. */
    bool is_in_ring[2];
    uint64_t digest[2], digest_change[2];

    /* peer_table.c: ranges that it does not own, but for which it may have writes that no owner
     * has. */
    struct ranges holds;
    struct store_peer *next_holder; /* see struct peer_table */
    bool is_listed_holder;

    struct source source;

    /* debts.c: the peer's state as an owner. */
    struct ranges debt; /* ranges that it has yet to fetch from this store */
    bool is_owed_all;   /* `debt` must be extended to everything stored here that it owns */
    uint64_t serial;    /* rises with every new debt, which invalidates earlier receipts */
    uint64_t offer_ns, offer_wait_ns; /* when to send the next offer, and the backoff after it */
    uint64_t offer_from;              /* the hash at which that offer starts */
    uint64_t receipt_ns;              /* when it last paid off a debt */

    /* successors.c: the peer as an owner of ranges that this store is to give up. */
    uint64_t review;             /* the last one in which it was such an owner */
    uint64_t unconfirmed_review; /* the last in which its answer was missing */
    struct ranges unasked;       /* a question about these is due */
    struct ranges confirmed;     /* its answers in this round */

    uint64_t given_up_for; /* takeover.c: the generation whose previous disk is given up, or 0 */

    /* These fields are used with is_expendable. forgetting.c writes all but the last. */
    struct forgotten forgotten;
    uint64_t missed_ns;    /* since when it is suspected or down; 0: it is not */
    uint64_t accounted_ns; /* since when the following holds */
    bool is_accounted_for; /* this process has seen it up or in a ring, since the last mark */
    struct {
        uint64_t due_ns;
        uint32_t lifetime; /* to which the last one was sent */
    } notice;              /* reunion.c */

    /* These fields are used with has_quorum_writes. */
    struct peer_disk disk;
    struct testimony testimony;
    uint64_t confirmed_round; /* retirement.c: the last attempt that it has confirmed */
    struct {
        uint64_t since_ns; /* TIME_NEVER: it is not */
        uint32_t lifetime;
    } ready; /* settled.c */
};

enum { PEERS_PER_WORD = 64 };

/* A bit for each index (quiet.c). */
struct peer_bits {
    uint64_t busy;    /* clear only for a quiet peer */
    uint64_t lagging; /* among those that are not busy */
};

struct peer_table {
    struct memory *memory;
    struct store_peer **all;
    uint32_t count, capacity;
    struct map by_id;
    struct store_peer *holders; /* a list that includes every peer whose `holds` is not empty */
    struct peer_bits *bits;
    uint32_t bits_capacity;
};

struct peer_table peer_table_of(struct memory *memory);
void peer_table_deinit(struct peer_table *peers);
struct store_peer *peer_table_find(const struct peer_table *peers, uint64_t id);
/* Finds the member, or adds it. Returns NULL if out of memory. */
struct store_peer *peer_table_get(struct peer_table *peers, const char *name);
/* The last peer takes the index of the removed one. */
void peer_table_remove(struct peer_table *peers, uint32_t index);

/* Makes the peer busy, as a new one is. Call this with any change that may end its being quiet. */
void peer_table_touch(struct peer_table *peers, const struct store_peer *peer);
void peer_table_touch_all(struct peer_table *peers);
/* The peer is quiet. */
void peer_table_rest(struct peer_table *peers, const struct store_peer *peer, bool is_lagging);
static inline bool peer_table_is_busy(const struct peer_table *peers, uint32_t index) {
    return (peers->bits[index / PEERS_PER_WORD].busy >> index % PEERS_PER_WORD & 1) != 0;
}
/* Returns the first busy peer from this index on, or NULL. */
struct store_peer *peer_table_busy_from(const struct peer_table *peers, uint32_t index);
/* The same for the lagging peers that are not busy. */
struct store_peer *peer_table_lagging_from(const struct peer_table *peers, uint32_t index);
bool peer_table_has_missing(const struct peer_table *peers);

/* The body may touch or rest any peer, but must remove none. */
#define FOR_EACH_BUSY_PEER(peer, peers)                                                            \
    for (struct store_peer *peer = peer_table_busy_from(peers, 0); (peer) != NULL;                 \
         (peer) = peer_table_busy_from(peers, (peer)->index + 1))

/* Adds the range to `holds`, and the peer to the list of holders. Returns false if out of
 * memory. */
bool peer_table_add_holds(struct peer_table *peers, struct store_peer *peer, struct range range);
/* The peer has handed off the range, or has nothing in it. Returns false if out of memory. */
bool peer_table_remove_holds(struct peer_table *peers, struct store_peer *peer, struct range range);
void peer_table_clear_holds(struct peer_table *peers, struct store_peer *peer);
/* Takes the peers that hold nothing off the list of holders. */
void peer_table_prune_holders(struct peer_table *peers);
/* Shortens the range until all of its hashes have the same holders. */
void peer_table_cut(const struct peer_table *peers, struct range *range);

enum { OWNERS_MAX = 2 * HENGE_ROUTE_OWNERS_MAX };

struct owner_peers {
    struct store_peer *all[OWNERS_MAX];
    uint32_t count;
};

bool owners_have(const struct owner_peers *owners, const struct store_peer *peer);

/* Visits the members that may hold data in a range: first its owners, then the others. */
struct holder_walk {
    const struct owner_peers *owners;
    struct range range;
    uint32_t index;
    const struct store_peer *listed;
};

struct holder_walk holder_walk_of(const struct peer_table *peers, const struct owner_peers *owners,
                                  struct range range);
/* Returns NULL at the end. */
const struct store_peer *holder_walk_next(struct holder_walk *walk);

static inline bool peer_is_in_a_ring(const struct store_peer *peer) {
    return peer->is_in_ring[HENGE_RING_CURRENT] || peer->is_in_ring[HENGE_RING_NEXT];
}

/* Returns the digest that its marker will have once it has all of its next ranges. Never 0. */
static inline uint32_t peer_digest(const struct store_peer *peer) {
    return marker_digest_of(peer->digest[HENGE_RING_NEXT]);
}

/* Returns whether messages can be exchanged with its store. */
static inline bool peer_is_paired(const struct store_peer *peer) {
    return peer->is_up && peer->marker.instance != 0;
}

/* Returns whether it has the same ranges in both rings. */
static inline bool peer_is_steady(const struct store_peer *peer) {
    return peer->digest[HENGE_RING_CURRENT] == peer->digest[HENGE_RING_NEXT];
}

/* Returns whether it is up, and runs a store without has_quorum_writes. */
static inline bool peer_lacks_option(const struct store_peer *peer) {
    return peer_is_paired(peer) && peer->marker.disk == 0;
}

static inline bool peer_disk_is_covered(const struct store_peer *peer) {
    return peer->disk.id != 0 && !peer->disk.is_uncovered;
}

static inline bool peer_disk_is_holder(const struct store_peer *peer) {
    return peer_disk_is_covered(peer) && peer->disk.fate < FATE_EVICTED;
}

/* Returns whether it runs on a disk that has stopped being a holder, so that it counts as empty.
 * A disk that is refilling says nothing about its predecessor, which counts as down. */
static inline bool peer_is_void(const struct store_peer *peer) {
    const struct marker *marker = &peer->marker;
    if (!peer->is_up || marker->disk == 0 || marker_is_refilling(marker)) {
        return false;
    }
    return marker->standing == STANDING_DISCARDING ||
           (marker->disk == peer->disk.id && peer->disk.fate >= FATE_EVICTED);
}

static inline bool peer_is_refilling(const struct store_peer *peer) {
    return peer->is_up && marker_is_refilling(&peer->marker);
}

static inline bool peer_is_unfilled(const struct store_peer *peer) {
    return peer->is_up && marker_is_unfilled(&peer->marker);
}

/* Without has_quorum_writes: returns whether this store has known a disk of the peer that had data,
 * and does not see that one running. */
static inline bool peer_lacks_known_disk(const struct store_peer *peer) {
    return peer->had_store && !peer->is_new_name && !peer->is_out &&
           (!peer_is_paired(peer) || peer_is_unfilled(peer));
}

/* Returns whether it runs on a disk that is older than the one on record. */
static inline bool peer_is_superseded(const struct store_peer *peer) {
    return peer_disk_is_covered(peer) && peer->marker.is_covered &&
           peer->marker.disk < peer->disk.id;
}

static inline bool peer_is_marked(const struct store_peer *peer) {
    return peer->forgotten.generation != 0;
}

/* Returns whether it can be a source. A holder that cannot is treated as if it were down. */
static inline bool peer_is_readable(const struct store_peer *peer) {
    return peer->is_up && !peer->is_foreign && !peer->hides_markers && !peer_is_void(peer) &&
           !peer_is_superseded(peer) && !peer_is_marked(peer) &&
           (peer->marker.disk == 0 || peer->marker.standing >= STANDING_CLAIMING);
}

/* Returns whether it is down and may hold data. */
static inline bool peer_is_missing(const struct store_peer *peer) {
    return !peer->is_up && !peer->is_out && (peer_is_in_a_ring(peer) || peer->holds.count > 0);
}

/* Returns whether it is outside the ring and down, and its disk may yet be read. */
static inline bool peer_is_outstanding(const struct store_peer *peer) {
    return !peer->is_up && !peer_is_in_a_ring(peer) &&
           (peer_is_missing(peer) || peer_disk_is_holder(peer));
}

static inline bool peer_is_owed(const struct store_peer *peer) {
    return peer->debt.count > 0 || (peer->is_owed_all && peer_is_in_a_ring(peer));
}

#endif
