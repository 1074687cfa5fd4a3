/* henge/ring.h - maps keys to members by consistent hashing with virtual nodes.
 *
 * Each member has many virtual nodes, or points, whose positions (tokens) lie on a circle of 2^64
 * hash values. A key belongs to the member with the first point at or clockwise from the key's
 * hash. When a member joins or leaves, only the keys adjacent to its points move.
 *
 *     0 ----A----B-------A------C----- 2^64        key k is owned by C, then by A, then by B
 *                           k--->
 *
 * Rings are immutable and may be read from any thread. A ring obtained from a view is valid until
 * the read-side critical section ends (henge/reader.h). One created by henge_ring_build or
 * henge_ring_load is valid until it is destroyed. Lookups are wait-free: they take no locks,
 * allocate nothing, make no system calls and do not write to shared memory.
 *
 * Ownership is always relative to one ring. The rings of different nodes are eventually consistent,
 * so two members can consider themselves the owner of a key at the same time.
 *
 * References: Karger et al., "Consistent Hashing and Random Trees", STOC 1997; for virtual nodes,
 * Stoica et al., "Chord", SIGCOMM 2001. */
#ifndef HENGE_RING_H
#define HENGE_RING_H

#include <henge/members.h>
#include <henge/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

struct henge_ring; /* opaque */

enum { HENGE_ROUTE_OWNERS_MAX = 8, HENGE_NO_SLOT = 0xffff, HENGE_RING_CHOICES_BYTES = 128 };

/* Selects the current ring, or the one that results once all joins and drains have completed. */
enum henge_ring_which { HENGE_RING_CURRENT = 0, HENGE_RING_NEXT };

enum {
    HENGE_OWNER_UP = 1u << 0,          /* was ALIVE, and is not skipped for NOT_SERVING */
    HENGE_OWNER_ZONE_REPEAT = 1u << 1, /* no unused zone was left: shares an earlier owner's zone */
    HENGE_OWNER_LEAVING = 1u << 2,     /* does not own this hash in the next ring */
    /* ALIVE, but not serving (henge/health.h). It is UP only if no live owner is serving. */
    HENGE_OWNER_NOT_SERVING = 1u << 4,
    /* ALIVE, but does not answer this node directly. This does not affect UP, so keep sending it
     * writes, but prefer another owner where one is enough. */
    HENGE_OWNER_UNREACHABLE = 1u << 6
};

struct henge_route_owner {
    uint16_t slot;  /* see henge_members_by_slot */
    uint16_t flags; /* HENGE_OWNER_* */
};

/* A member that owns the hash in the next ring but not in the current one. */
struct henge_route_pending {
    uint16_t slot;
    uint16_t flags;    /* HENGE_OWNER_*, relative to the next ring */
    uint16_t replaces; /* slot of the LEAVING owner that it replaces, or HENGE_NO_SLOT */
};

/* The preference list of one hash. A plain value that may be copied and kept after the section. */
struct henge_route {
    uint64_t ring_fingerprint;
    uint64_t ring_version;
    uint64_t hash;
    uint32_t owners_count;
    uint32_t zones_count;   /* distinct zones among the owners */
    uint32_t pending_count; /* 0 except from henge_view_route during a join or drain */
    struct henge_route_owner owners[HENGE_ROUTE_OWNERS_MAX]; /* in preference order */
    struct henge_route_pending pending[HENGE_ROUTE_OWNERS_MAX];
};

/* --- Lookups --- */

/* Returns the key hash used by all lookups: 64-bit XXH3 with seed 0, which clients in other
 * languages can compute themselves. Any thread. [wait-free] */
HENGE_PUBLIC uint64_t henge_ring_hash(const void *key, size_t key_bytes);

/* Returns true if the application hashes the keys itself, as an installed ring can declare
 * (henge/ring_spec.h). henge_ring_hash would then lead to the wrong owners, so every lookup that
 * takes a key fails. Those that take a hash trust it: if you pass them henge_ring_hash, and might
 * run in such a cluster, check this first. [wait-free] */
HENGE_PUBLIC bool henge_ring_has_own_hash(const struct henge_ring *ring);

/* Returns the slot of the key's first owner, or HENGE_NO_SLOT if the ring is empty or has its own
 * hash. The owner may be down: check henge_view_is_up, or use henge_ring_owners. [wait-free] */
HENGE_PUBLIC uint32_t henge_ring_owner(const struct henge_ring *ring, const void *key,
                                       size_t key_bytes);
/* Like henge_ring_owner, for a precomputed hash. [wait-free] */
HENGE_PUBLIC uint32_t henge_ring_owner_hash(const struct henge_ring *ring, uint64_t hash);

/* Batch form of henge_ring_owner_hash. It overlaps the cache misses of several lookups, which makes
 * it faster for about a dozen hashes or more. [wait-free] */
HENGE_PUBLIC void henge_ring_owner_many(const struct henge_ring *ring, const uint64_t *hashes,
                                        size_t count, uint16_t *slots_out);

/* Finds the first `count` distinct owners of a hash, in preference order.
 *
 * Placement is zone-aware: each owner is in a different zone as long as the ring has unused zones.
 * Any further owners reuse a zone and are flagged HENGE_OWNER_ZONE_REPEAT. An owner that is down
 * keeps its position but lacks HENGE_OWNER_UP. If the ring has fewer than `count` members, the
 * route is correspondingly shorter.
 *
 * By default, the further owners of a token ring may all be in one zone, so five owners in three
 * zones can be spread 3-1-1. The setting ring.even_zones makes that 2-2-1 (docs/ring.md).
 *
 *   HENGE_INVALID  `count` is 0 or exceeds HENGE_ROUTE_OWNERS_MAX.
 *   HENGE_EMPTY    The ring is empty.
 *
 * Up to three owners are read from a precomputed table. Finding more walks the ring, which takes
 * about ten steps if the zones are of similar size, but about a thousand to reach a fourth zone
 * that holds one member in a thousand. [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_ring_owners(const struct henge_ring *ring,
                                                                  uint64_t hash, size_t count,
                                                                  struct henge_route *route_out);

/* Returns whether the slot is one of the route's owners or pending owners. [wait-free] */
HENGE_PUBLIC bool henge_route_has(const struct henge_route *route, uint32_t slot);

/* Writes the slots of the first `count` members, in the same order as henge_ring_owners, and
 * returns the number written. `count` may exceed HENGE_ROUTE_OWNERS_MAX, which is useful for
 * finding a fallback when all owners are down. The cost grows with `count`, up to one full
 * traversal of the ring. [wait-free] */
HENGE_PUBLIC size_t henge_ring_walk(const struct henge_ring *ring, uint64_t hash, size_t count,
                                    uint16_t *slots_out);

/* Load-balances a request that any of the first `count` owners can serve. Returns the first owner
 * that is up and whose load is below load_max or, failing that, the least loaded owner that is up.
 * Owners with HENGE_OWNER_UNREACHABLE are considered only if no other is up.
 * Returns HENGE_NO_SLOT if no owner is up, or if `count` is 0.
 *
 * The caller measures the loads, and load_by_slot must cover every slot of the ring. A good value
 * for load_max is 1.25 times the mean load, plus 1, since no load is below 0. If members have
 * different weights, divide each load by the member's weight (docs/ring.md). This applies
 * consistent hashing with bounded loads (Mirrokni, Thorup and Zadimoghaddam, SODA 2018) to a single
 * request; ownership does not change.
 *
 * The owners are those of henge_ring_walk, so `count` may exceed HENGE_ROUTE_OWNERS_MAX. The bound
 * holds for a hot key only if it has enough of them, so pass SIZE_MAX if any member can serve any
 * key. The walk stops at the first owner that qualifies, and visits them all if none does. With
 * such a count, it may use 17 KiB of stack. [wait-free] */
HENGE_PUBLIC uint32_t henge_ring_pick(const struct henge_ring *ring, uint64_t hash, size_t count,
                                      const uint32_t *load_by_slot, uint32_t load_max);

/* The exported name of henge_ring_check_fingerprint, for bindings. Despite its name, it does not
 * fence anything. [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_fence(const struct henge_ring *ring,
                                                            uint64_t fingerprint, uint64_t hash,
                                                            uint32_t *owner_out);

/* Detects stale routing by comparing the sender's ring fingerprint with this ring's. Returns
 * HENGE_OK if they match and HENGE_STALE if they differ, without indicating which ring is newer.
 *
 * In both cases, *owner_out is set to the first owner of the hash in this ring, or HENGE_NO_SLOT.
 * Do not redirect the sender there: a member that is down keeps its place until the ring changes,
 * so the request would bounce to a dead member. Serve the request if henge_view_locate
 * (henge/routing.h) chooses the local member, and otherwise redirect the sender to the member that
 * it chooses. Redirect only once, because members can disagree about who is up.
 *
 * This is not a lock, a lease or a fencing token, and it does not provide mutual exclusion.
 * HENGE_OK means only that the sender and the receiver have the same ring. During a partition, or
 * while a change propagates, other nodes can agree on a different ring, so two members can both
 * pass this check as the owner of one key. For exclusive ownership, use a managed topology
 * (henge/primary.h). [wait-free] */
static inline HENGE_MUST_CHECK enum henge_status
henge_ring_check_fingerprint(const struct henge_ring *ring, uint64_t fingerprint, uint64_t hash,
                             uint32_t *owner_out) {
    return henge_fence(ring, fingerprint, hash, owner_out);
}

/* Returns true if `slot` is the first owner of the hash in this ring. [wait-free] */
HENGE_PUBLIC bool henge_ring_is_mine(const struct henge_ring *ring, uint64_t hash, uint32_t slot);

/* --- Ring properties --- */

/* Returns a hash of all inputs that determine ownership: the salt, ring.even_zones, and each
 * member's name, vnodes, weight, token choices, zone, region, role and ring state. Nodes with the
 * same ring have the same fingerprint, so it can be sent with requests and checked with
 * henge_ring_check_fingerprint. It changes when a member starts to drain, even though no keys move
 * yet. [wait-free] */
HENGE_PUBLIC uint64_t henge_ring_fingerprint(const struct henge_ring *ring);
/* Returns this ring's position in the sequence of rings published by the local node. Versions are
 * not comparable between nodes. [wait-free] */
HENGE_PUBLIC uint64_t henge_ring_version(const struct henge_ring *ring);
/* Returns the number of members that own keys. In a current ring, these are the ACTIVE and DRAINING
 * members with a nonzero weight. [wait-free] */
HENGE_PUBLIC size_t henge_ring_members_count(const struct henge_ring *ring);
/* Returns the number of virtual nodes, which is also the number of ranges. [wait-free] */
HENGE_PUBLIC size_t henge_ring_points_count(const struct henge_ring *ring);
/* Returns the number of partitions, or 0 if the ring places keys by tokens. A managed topology
 * (henge/topology.h) or an installed table (henge/ring_spec.h) can have partitions. Their number is
 * a power of two, and a hash belongs to the partition that its top bits select.
 *
 * All functions in this file work on such a ring. Each run of adjacent partitions with the same
 * owners counts as one range and one point. Owners beyond the topology's number of replicas are
 * those of the following ranges, regardless of their zones, whereas an installed table has none
 * beyond those that it lists. [wait-free] */
HENGE_PUBLIC uint32_t henge_ring_partitions(const struct henge_ring *ring);

/* Returns the fraction of the hash space (0..1) whose first owner is the slot. O(points). */
HENGE_PUBLIC double henge_ring_ownership(const struct henge_ring *ring, uint32_t slot);

/* henge_ring_range_at returns the range at `index`: `slot` is the first owner of the hashes in
 * (after, until]. Ranges are sorted by `until`, and range 0 wraps around the end of the hash space.
 * Adjacent ranges may have the same owner.
 *
 * If after == until, range 0 covers the whole circle, whereas any other range is empty because two
 * virtual nodes share a token. Returns HENGE_NOT_FOUND unless `index` is below
 * henge_ring_points_count. [wait-free] */
struct henge_ring_range {
    uint64_t after;
    uint64_t until;
    uint32_t slot;
};
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_ring_range_at(const struct henge_ring *ring, size_t index,
                    struct henge_ring_range *range_out);
/* Returns the index of the range that contains the hash, or SIZE_MAX if the ring is empty. A store
 * can use it to name files or locks, but indexes shift when the ring changes. Routes omit the index
 * because it requires a search that lookups otherwise avoid. [wait-free] */
HENGE_PUBLIC size_t henge_ring_range_of(const struct henge_ring *ring, uint64_t hash);

/* --- Standalone rings, built without a cluster (docs/ring.md, examples/plan.c) --- */

struct henge_allocator; /* henge/runtime.h */

/* An input to henge_ring_build. The strings need only be valid during the call. */
struct henge_ring_member {
    size_t size_bytes; /* sizeof(struct henge_ring_member), set in every element */
    const char *name;  /* 1..63 bytes, unique */
    const char *zone;  /* NULL is equivalent to "" */
    const char *region;
    const char *role;
    uint16_t vnodes; /* virtual nodes at weight 1 */
    uint16_t weight; /* the member has vnodes * weight points; 0 owns nothing */
    enum henge_ring_state ring_state;
    /* Selects one of 16 candidate tokens for each virtual node, using 4 bits per virtual node and
     * starting with the low nibble of the first byte. Virtual nodes beyond the end of the array use
     * their first candidate. */
    const uint8_t *choices;
    size_t choices_bytes; /* 0..HENGE_RING_CHOICES_BYTES */
};

/* Converts a member of a view into an input for henge_ring_build, for example to compute which keys
 * a planned change would move. The strings belong to the view, so call this inside a section. A
 * view's ring is built from the ALIVE and SUSPECT members, plus any other member for which
 * henge_ring_name returns a name in that ring. [wait-free] */
#define henge_ring_member_of(member, member_out)                                                   \
    henge_ring_member_of_sized((member), sizeof(struct henge_ring_member), (member_out))
/* Called by the macro above, which passes the size of the caller's struct. */
HENGE_PUBLIC void henge_ring_member_of_sized(const struct henge_member *member, size_t size_bytes,
                                             struct henge_ring_member *member_out);

struct henge_ring_parameters {
    size_t size_bytes;
    uint8_t salt[16];                        /* the cluster's ring_salt; zero if it has no key */
    enum henge_ring_which which;             /* build the current or the next ring */
    uint64_t version;                        /* returned by henge_ring_version */
    const struct henge_allocator *allocator; /* copied; NULL uses malloc */
    uint64_t even_zones;                     /* nonzero if the cluster sets ring.even_zones */
};

/* Builds the ring that a node with these members in its view would have. Each member's slot is its
 * index in the array; the order has no other effect. All members are considered up. If `parameters`
 * is NULL, the current ring is built without a salt, using malloc. Free the ring with
 * henge_ring_destroy.
 *
 * Returns HENGE_INVALID for an unknown size_bytes, ring state or `which`; a missing, overlong or
 * duplicate name; missing or overlong choices; or more than 65534 members or 2^24 points. May also
 * return HENGE_NO_MEMORY. Any thread. [may block: allocates] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_ring_build(const struct henge_ring_parameters *parameters,
                 const struct henge_ring_member *members, size_t count,
                 struct henge_ring **ring_out);

/* Chooses the tokens of members[index] so as to balance the ring, as a joining node does with 16
 * candidates (ring.token_choices). Use it to preview a join, or to balance an installed ring. The
 * other members keep their tokens, and so do the member's first `kept` virtual nodes: pass 0 for a
 * new member, and its former vnodes * weight when raising its weight.
 *
 * `choices_out` receives the member's `choices`, and may be its current array. Fails like
 * henge_ring_build, and with HENGE_INVALID if `index` is out of range. Any thread.
 * [may block: allocates] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_ring_choose_tokens(const struct henge_ring_parameters *parameters,
                         const struct henge_ring_member *members, size_t count, size_t index,
                         uint32_t kept, uint8_t choices_out[HENGE_RING_CHOICES_BYTES]);

/* Frees a ring created by henge_ring_build or henge_ring_load. Does nothing for NULL or for a ring
 * that belongs to a view. [may block] */
HENGE_PUBLIC void henge_ring_destroy(struct henge_ring *ring);

/* --- Member names and ranges, for any ring --- */

/* Returns the name of the member in a slot, or NULL if it owns no keys. The ring owns the string.
 * [wait-free] */
HENGE_PUBLIC const char *henge_ring_name(const struct henge_ring *ring, uint32_t slot);

/* Returns a number below HENGE_NO_SLOT that is equal for members that this ring places in the same
 * zone, or HENGE_NO_SLOT if the slot owns no keys. It is meaningful only within this ring.
 * [wait-free] */
HENGE_PUBLIC uint32_t henge_ring_zone_number(const struct henge_ring *ring, uint32_t slot);

/* Returns the slot of the member with this name, or HENGE_NO_SLOT if it owns no keys. O(slots).
 * [wait-free] */
HENGE_PUBLIC uint32_t henge_ring_slot_of(const struct henge_ring *ring, const char *name);

/* Finds the ranges whose first owner is the slot. Writes at most `room` indexes in ascending
 * order, and returns the total number of such ranges. O(points). [wait-free] */
HENGE_PUBLIC size_t henge_ring_ranges_of(const struct henge_ring *ring, uint32_t slot,
                                         uint32_t *ranges_out, size_t room);

/* --- Differences between two rings --- */

/* A range of hashes, (after, until], whose owners differ between two rings. after == until denotes
 * the whole circle. old_slots refer to the old ring and new_slots to the new ring. */
struct henge_ring_move {
    uint64_t after;
    uint64_t until;
    /* The ranges (henge_ring_range_at) that the move overlaps in each ring: first index, last index
     * and count. Indexes wrap around to 0. A move that covers the whole circle overlaps all ranges,
     * and its last range equals its first. For an empty ring, the indexes are HENGE_NO_RANGE and
     * the count is 0. */
    uint32_t old_first, old_last, old_ranges;
    uint32_t new_first, new_last, new_ranges;
    uint32_t old_count, new_count; /* number of owners; the slots are in preference order */
    uint32_t lost;                 /* bit i: old_slots[i] is not an owner in the new ring */
    uint32_t gained;               /* bit i: new_slots[i] was not an owner in the old ring */
    uint16_t old_slots[HENGE_ROUTE_OWNERS_MAX];
    uint16_t new_slots[HENGE_ROUTE_OWNERS_MAX];
};
#define HENGE_NO_RANGE UINT32_MAX

/* Totals over all moves. */
struct henge_ring_diff_sum {
    uint64_t moves;
    double share;  /* fraction of the hash space whose preference list changes, 0..1 */
    double copies; /* data to transfer, as a multiple of one full copy of all keys */
};

/* Lists the moves between two rings in clockwise order, assuming `count` owners per key (1 compares
 * only first owners). Members are matched by name.
 *
 * Adjacent ranges with the same old and new owners are merged into one move. If only the order of
 * the owners changes, `lost` and `gained` are 0. At most `room` moves are written to moves_out, but
 * the sum always covers all of them. Either output may be NULL.
 *
 *   HENGE_FULL     moves_out is not NULL, and there are more than `room` moves.
 *   HENGE_INVALID  `count` is 0 or exceeds HENGE_ROUTE_OWNERS_MAX.
 *
 * It compares the points of both rings, but derives owners only near those that differ, so a small
 * change is fast. That does not apply if just one ring is from henge_ring_load or from a follower.
 * For rings of a view, call it inside a section. [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_ring_diff(const struct henge_ring *old_ring, const struct henge_ring *new_ring, size_t count,
                struct henge_ring_move *moves_out, size_t room,
                struct henge_ring_diff_sum *sum_out);

/* Iterator form of henge_ring_diff, which needs no array:
 *
 *     struct henge_ring_diff_cursor cursor;
 *     struct henge_ring_move move;
 *     if (henge_ring_diff_begin(old_ring, new_ring, 3, &cursor) == HENGE_OK) {
 *         while (henge_ring_diff_next(&cursor, &move) == HENGE_OK) { ... }
 *     }
 *
 * Both rings must outlive the cursor. The fields of these two structs are private to the
 * library. */
struct henge_ring_diff_side {
    const struct henge_ring *ring;
    uint32_t index;       /* index of the next point */
    uint32_t count;       /* number of owners of the hashes before that point */
    uint32_t zones_count; /* number of leading owners that are in distinct zones */
    uint32_t places[HENGE_ROUTE_OWNERS_MAX]; /* the index of each owner's first point */
    uint16_t slots[HENGE_ROUTE_OWNERS_MAX];
};
struct henge_ring_diff_cursor {
    struct henge_ring_diff_side sides[2]; /* old, new */
    uint32_t count;
    uint64_t at;   /* the token that the walk has reached */
    uint64_t left; /* tokens remaining on the circle */
};
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_ring_diff_begin(const struct henge_ring *old_ring, const struct henge_ring *new_ring,
                      size_t count, struct henge_ring_diff_cursor *cursor_out);
/* Returns the next move, or HENGE_NOT_FOUND after the last one. [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_ring_diff_next(struct henge_ring_diff_cursor *cursor, struct henge_ring_move *move_out);

/* --- Serialization (the format is specified in docs/internals/file-formats.md) --- */

/* Returns the size of the serialized ring. O(slots). For a ring of a view, call it inside a
 * section. */
HENGE_PUBLIC size_t henge_ring_saved_bytes(const struct henge_ring *ring);
/* Serializes the ring. The encoding is canonical: equal rings produce identical bytes on every
 * node, regardless of their slots and versions. `allocator` provides a small amount of scratch
 * memory for the call, and may be NULL to use malloc.
 *
 * Returns HENGE_FULL if `room` is less than henge_ring_saved_bytes, and may also return
 * HENGE_NO_MEMORY. O(points). For a ring of a view, call it inside a section.
 * [may block: allocates] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_ring_save(const struct henge_ring *ring, const struct henge_allocator *allocator,
                void *bytes_out, size_t room);

/* Deserializes a ring, which has the same owners, names and fingerprint as the original. Slots are
 * assigned in name order, and the version is 0. Free the ring with henge_ring_destroy.
 *
 * Untrusted input is safe to pass, and the call allocates at most about twenty times `size`.
 *
 *   HENGE_CORRUPT      The data is not valid output of henge_ring_save.
 *   HENGE_UNSUPPORTED  The data uses a newer format.
 *
 * May also return HENGE_NO_MEMORY. [may block: allocates] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_ring_load(const struct henge_allocator *allocator, const void *bytes, size_t size,
                struct henge_ring **ring_out);

#ifdef __cplusplus
}
#endif
#endif
