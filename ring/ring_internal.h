/* ring/ring_internal.h - the memory layout of a ring, and declarations private to this directory.
 *
 * A lookup reads a single cache line, called a *cell*. The hash is scaled to the number of cells.
 * The integer part selects the cell, and the next 16 bits, the *key*, select the owner within it.
 *
 *     scaled   |<- cell ->|<- 16 bits: key ->|<------------ the rest ------------>|
 *     point    |<------- 48 bits: token ------------------->|<- 16 bits: slot --->|
 *
 *     cell             15 thresholds (padded to 16)  |  16 owners       one cache line
 *     replica line     16 second owners              |  16 third ones   one cache line
 *
 * Each point in the cell contributes a *threshold*: the key of its scaled token. The
 * owner is that of the first threshold at or above the key, and the entry after the last
 * threshold has the owner of the next cell's first point. The points themselves are searched in two
 * cases: if the key equals a threshold, so that the remaining bits decide, or if the cell has more
 * than 15 points and the key falls in the *gap* that holds the excess. The gap is chosen where the
 * points are closest together, so at most one key in 160 falls in it. The replica line has the
 * second and third owners of each of the 16 entries, so three replicas cost one more cache line and
 * no walk.
 *
 * A small ring whose slots are all below 255 is *narrow*. Its cells have 32 *parts*, each with a
 * one-byte threshold and a one-byte owner (struct henge_inline_part). Most parts contain at most
 * one point, so one comparison is enough: keys up to the threshold belong to the part's owner, and
 * the rest to the next part's. Applications that include henge/inline.h also read this layout, so
 * any change to it requires a new HENGE_INLINE_LAYOUT.
 *
 *     hash     |<- cell ->|<- 5 bits: part ->|<- 8 bits: key ->|<------ the rest ------>|
 *     cell             32 times: threshold, owner                       one cache line
 *     replica line     32 times: second owner, third one                one cache line
 *
 * The points are searched if the key equals the threshold or the part has more than one point,
 * which happens in one lookup in 90 to 300.
 *
 * Rejected layouts for large rings: 4-byte parts need four times the memory and miss the cache more
 * often; a popcount bitmap or interpolated thresholds halve the throughput of independent lookups;
 * and three 10-bit owners in one line would limit a ring to 1024 slots.
 *
 * A ring is a single allocation: struct henge_ring, followed by its arrays. Invariant: a ring that
 * another thread can read is never modified. Only build.c, owners.c, points.c, cells.c, change.c,
 * partitioned_build.c and save.c write to the arrays, and only with exclusive access. */
#ifndef RING_RING_INTERNAL_H
#define RING_RING_INTERNAL_H

#include "henge/config.h"
#include "henge/inline.h"
#include "ring/endpoint_lookup.h"
#include "ring/ring.h"
#include "ring/zone_rounds.h"

#define POINT_TOKEN_MASK (~UINT64_C(0xffff))

enum {
    TOKEN_BITS = 48,
    POINT_SLOT_BITS = 16,
    SLOTS_MAX = 0xfffe,             /* slots are 0..0xfffd; the two higher values are sentinels */
    SLOT_SEARCH_POINTS = SLOTS_MAX, /* in place of an owner: the cell is overfull, so search */
    CELLS_MIN = 2,
    CELL_ENTRIES = 16,
    CELL_THRESHOLDS = CELL_ENTRIES - 1,
    CELL_POINTS_MEAN = 11, /* at most; 0.6% of the keys then fall in the gap of an overfull cell */
    /* A small ring has fewer points per cell. That keeps searches rare in a narrow ring, and the
     * cells still fit in the L2 cache. */
    SMALL_POINTS_MEAN = 6,
    SMALL_POINTS_MAX = 16384,
    COMPACT_POINTS_MEAN = 1024, /* the maximum in a compact ring, where most lookups search */
    TABLE_OWNERS = 3,           /* the owners stored in a cell and its replica line */
    CELL_PART_BITS = 5,
    CELL_PARTS = 1 << CELL_PART_BITS,
    PART_WHOLE = 0xff,      /* as a threshold: the part has no point, so it has a single owner */
    PART_SEARCH_POINTS = 0, /* as a threshold: one comparison is not enough, so search */
    PART_KEY_BITS = 8,
    NARROW_SLOTS_MAX = 0xff, /* slots are 0..0xfe; 0xff means no slot */
    RING_ALIGNMENT = 64,
    CHOICE_BITS = 4,
    TOKEN_NUMBER_AT = 8, /* see tokens.c */
    NO_MEMBER = 0xffff,  /* in place of an index */
    OWNER_HASH_BIT = 1   /* set in every owner's hash, so that none is 0 */
};

static_assert(RING_CANDIDATES == 1 << CHOICE_BITS, "a choice fits in four bits");
static_assert((int)SLOT_SEARCH_POINTS != (int)HENGE_NO_SLOT, "the two sentinel slot values differ");

struct ring_cell {
    /* In ascending order, with unused entries at the maximum. Biased by -2^15, because the vector
     * compares are signed. */
    int16_t thresholds[CELL_ENTRIES];
    uint16_t owners[CELL_ENTRIES];
};

struct ring_replica_line {
    uint16_t seconds[CELL_ENTRIES];
    uint16_t thirds[CELL_ENTRIES];
};

/* The replica line of a narrow ring has one of these per part. */
struct part_replicas {
    uint8_t second, third;
};

static_assert(sizeof(struct ring_cell) == RING_ALIGNMENT, "one cache line");
static_assert(sizeof(struct ring_replica_line) == RING_ALIGNMENT, "one cache line");
static_assert(CELL_PARTS * sizeof(struct henge_inline_part) == RING_ALIGNMENT, "one cache line");

/* The first three owners of a hash in preference order, padded with HENGE_NO_SLOT. */
struct first_owners {
    uint16_t slots[TABLE_OWNERS];
};

/* The same without padding, in a form that stays in registers. */
struct three_owners {
    uint32_t first, second, third;
};

struct primary_lookup;
struct ring_moves;

/* The lookup functions for one instruction set, or for narrow rings. All kernels give the same
 * results, and kernel.c selects one. */
struct ring_kernel {
    const char *name;
    uint32_t (*owner)(const struct henge_ring *ring, uint64_t hash);
    /* `count` is in 1..TABLE_OWNERS, and the ring has at least that many members. Returns HENGE_OK,
     * so that the caller can make a tail call. */
    enum henge_status (*route)(const struct henge_ring *ring, uint64_t hash, uint32_t count,
                               struct henge_route *route_out);
    /* A faster `route` for the common count, TABLE_OWNERS. */
    enum henge_status (*route_three)(const struct henge_ring *ring, uint64_t hash,
                                     struct henge_route *route_out);
    void (*owner_many)(const struct henge_ring *ring, const uint64_t *hashes, size_t count,
                       uint16_t *slots_out);
    /* Reads the tables, and returns false if the hash needs a search. NULL with partitions. */
    bool (*find_owners)(const struct henge_ring *ring, uint64_t hash,
                        struct three_owners *owners_out);
    /* See kernel_primary.h. The ring is not empty. */
    uint32_t (*primary)(const struct primary_lookup *lookup, uint64_t hash,
                        uint64_t *since_epoch_out);
    enum henge_status (*admit)(const struct primary_lookup *lookup, uint64_t hash, uint32_t sender,
                               uint64_t epoch);
    /* See kernel_locate.h. The ring is not empty, and `nearby` requires has_three_owners. */
    struct locator first, nearby;
    enum henge_status (*retry_first)(const struct endpoint_lookup *lookup, uint64_t hash,
                                     size_t replicas, struct henge_endpoint *endpoint_out);
    /* See kernel_nearby.h. Unset in the kernels of narrow and partitioned rings. */
    struct locator nearby_by_table;
    /* See kernel_locate_all.h. */
    struct owners_locator all;
    /* See key_hashes.h. The kernels of narrow and partitioned rings lack this, `first.group` and
     * `all.group`, because those of the instruction sets serve any ring (kernel_batch.h). */
    void (*hash_keys)(const struct henge_key *keys, size_t count, uint64_t *hashes_out);
};

struct henge_ring {
    struct henge_inline_ring header; /* its layout is 0 unless the ring is narrow */
    const struct ring_kernel *kernel;
    union {
        struct ring_cell *cells;
        struct henge_inline_part *parts; /* in a narrow ring: CELL_PARTS per cell */
    };
    union {
        struct ring_replica_line *replicas;
        struct part_replicas *part_replicas;
    };
    uint16_t *partition_owners; /* by rank, then by partition; NULL unless it has partitions */
    uint32_t partition_shift;   /* hash >> partition_shift is the partition */
    uint32_t partitions;
    uint32_t cells_count;
    uint32_t points_count;
    uint64_t *points;       /* clockwise: token << 16 | slot */
    uint32_t *starts;       /* the index of each cell's first point, plus an end marker */
    uint16_t *zone_of_slot; /* a zone is numbered by its lowest slot */
    const _Atomic uint8_t *up_by_slot; /* NULL if all are up */
    uint32_t members_count;            /* only those that own points */
    uint32_t zones_count;              /* distinct zones among them */
    uint64_t fingerprint;
    uint64_t version;
    struct ring_moves *moves; /* only in the next ring of a view, and may be NULL: see moves.h */
    size_t block_bytes;
    char *names;              /* by slot, NUL-padded to name_bytes; empty if there is no owner */
    uint64_t *hashes;         /* by slot: its member's owner_hash, or 0 if there is no owner */
    uint32_t slots_count;     /* highest slot + 1 */
    uint32_t slots_capacity;  /* spare slots let change.c add members in place */
    uint32_t points_capacity; /* and so do spare points */
    uint16_t name_bytes;      /* the longest name, rounded up; at most HENGE_NAME_BYTES */
    bool is_compact;          /* see struct ring_parameters */
    uint8_t spread_owners;    /* up to TABLE_OWNERS, which in each partition span the most zones */
    uint32_t partition_width; /* owners per partition */
    bool has_even_zones;      /* see struct ring_parameters */
    bool is_imported, has_own_hash;       /* likewise */
    struct zone_rounds rounds;            /* only with has_even_zones */
    struct henge_allocator own_allocator; /* all zero unless the application owns the ring */
};

/* --- allocate.c --- */

static inline bool contains(const uint16_t *items, size_t count, uint16_t item) {
    for (size_t i = 0; i < count; i++) {
        if (items[i] == item) {
            return true;
        }
    }
    return false;
}

/* Allocates an unfilled ring, with some spare capacity. The per-slot tables, members_count and
 * zones_count are zero. Returns NULL if out of memory. */
struct henge_ring *ring_allocate(struct memory *memory, size_t slots_count, size_t points_count,
                                 size_t name_bytes, bool is_compact);
/* The same, with `extra_bytes` at the end of the block that are aligned for uint16_t. */
struct henge_ring *ring_allocate_extended(struct memory *memory, size_t slots_count,
                                          size_t points_count, size_t name_bytes, bool is_compact,
                                          size_t extra_bytes);
/* It depends only on the number of points and the kind of ring, so that equal rings are
 * byte-identical whether they were built or updated. */
size_t cells_count_for(size_t points_count, bool is_compact);
/* True if a ring with slots below `slots_count` is narrow. An empty ring is not, because its
 * lookups must return HENGE_NO_SLOT. */
static inline bool is_narrow_for(size_t slots_count, size_t points_count) {
    return slots_count <= NARROW_SLOTS_MAX && points_count > 0 && points_count <= SMALL_POINTS_MAX;
}

/* --- owners.c: members by slot --- */

/* The desired members of a ring. */
struct ring_members {
    const struct ring_member *all;
    size_t count;
    size_t points_count;
    size_t slots_count;      /* highest slot + 1 */
    uint16_t *index_of_slot; /* into `all`, or NO_MEMBER */
};

/* How a slot's desired member differs from the one in the ring. */
enum slot_change {
    SLOT_UNCHANGED = 0,
    SLOT_POINTS_CHANGED, /* the name and the zone are the same */
    SLOT_OWNER_CHANGED
};

bool member_name_fits(const char *name);
/* Counts points and slots. Returns HENGE_INVALID if a slot is out of range or there are too many
 * points. */
enum henge_status members_measure(const struct ring_member *all, size_t count,
                                  struct ring_members *members_out);
/* Fills index_of_slot. Returns HENGE_INVALID if two members share a slot. */
enum henge_status members_index(struct ring_members *members);
/* Fills the per-slot tables of a new ring with the hash, name and zone of each owner. */
enum henge_status owners_fill(struct memory *memory, struct henge_ring *ring,
                              const struct ring_members *members);
/* Updates the tables for the slots in `changed`. On entry each is SLOT_OWNER_CHANGED in
 * change_of_slot, and those that keep their name and zone become SLOT_POINTS_CHANGED. */
void owners_update(struct henge_ring *ring, const struct ring_members *members,
                   const uint16_t *changed, size_t changed_count, uint8_t *change_of_slot);

/* --- tokens.c: from a member to its points --- */

/* The hash input for one member's tokens. */
struct token_text {
    uint64_t seed;
    size_t size;
    uint8_t bytes[TOKEN_NUMBER_AT + sizeof(uint32_t) + HENGE_NAME_BYTES];
};

struct token_text token_text_of(const uint8_t salt[16], const char *name);
uint64_t token_of(struct token_text *text, uint32_t vnode, uint32_t choice);
/* Returns a virtual node's choice from an array of `bytes` bytes, or 0 beyond its end. */
uint32_t choice_at(const uint8_t *choices, size_t bytes, uint32_t vnode);
/* Returns one of member->tokens. */
uint64_t member_listed_token(const struct ring_member *member, uint32_t index);
/* Writes the member's points in virtual node order. member_points gives their number. */
void member_points_fill(const struct ring_parameters *parameters, const struct ring_member *member,
                        uint64_t *points);

/* Overrides the tokens in tests. `fill` writes `count` tokens below 2^48. */
struct token_source {
    const void *context;
    void (*fill)(const void *context, const struct ring_member *member, uint64_t *tokens_out,
                 size_t count);
};

/* --- points.c: the sorted array of points --- */

/* A stable sort by token. `scratch` has `count` words. */
void points_sort(uint64_t *points, uint64_t *scratch, size_t count);
/* Orders equal tokens by owner name, after points_sort. Returns false if two owners share a
 * name. */
bool points_order_ties(const struct henge_ring *ring, uint64_t *points, size_t count);
/* Finds the `count` points whose slots are not SLOT_UNCHANGED, in ascending order. If there are at
 * most POINTS_FIND_SLOTS such slots, `slots` lists them, which speeds up the search. */
enum { POINTS_FIND_SLOTS = 4 };
void points_find(const struct henge_ring *ring, const uint8_t *change_of_slot,
                 const uint64_t *slots, size_t slots_count, uint32_t *indexes_out, size_t count);
/* Removes the points at these ascending indexes, and marks their cells in `marks`. */
void points_remove(struct henge_ring *ring, const uint32_t *indexes, size_t count, uint64_t *marks);
/* Inserts sorted points, for which the ring must have capacity, and marks their cells. `scratch`
 * has `count` words. Returns false, and changes nothing, if another member with the same name has a
 * point with the same token. */
bool points_insert(struct henge_ring *ring, const uint64_t *points, size_t count, uint32_t *scratch,
                   uint64_t *marks);

/* --- cells.c: the cache lines that lookups read --- */

/* `marks` has one bit per cell. */
static inline void cell_mark(uint64_t *marks, size_t cell) {
    marks[cell / 64] |= UINT64_C(1) << (cell % 64);
}
/* The points of an overfull cell that get no threshold, by their position in the cell. */
struct gap {
    size_t first, end;
};
/* Returns the run of a cell's excess points that covers the smallest arc, because keys in it need a
 * search. The first point always has a threshold. The run is empty if all points fit. */
struct gap gap_find(const uint64_t *points, size_t count, size_t cell, size_t cells_count);
/* Indexes the points by cell. cells_fill includes it. */
void starts_fill(struct henge_ring *ring);
/* Fills all cells and replica lines of a ring whose points and owners are complete. */
void cells_fill(struct henge_ring *ring);
/* Refills the marked cells, and any before them whose owners are affected. */
void cells_refill(struct henge_ring *ring, uint64_t *marks, const uint8_t *change_of_slot);
/* The owners at the point `index`, derived from the next cell. With fewer than three zones, only
 * the first owner in each is valid. */
struct first_owners cell_owners_at(const struct henge_ring *ring, size_t index);
/* The slow paths for a hash whose key selects this entry of a wide cell, but equals the threshold
 * or falls in the gap. `count` is as for a kernel's `route`. */
uint32_t cell_search_owner(const struct henge_ring *ring, uint64_t hash, size_t entry);
enum henge_status cell_search_route(const struct henge_ring *ring, uint64_t hash, uint32_t count,
                                    struct henge_route *route_out, size_t entry);

/* --- lookup.c, replicas.c: exact searches that bypass the cells --- */

/* Returns the index of the first point at or after the hash, or 0 if there is none. */
size_t ring_point_index(const struct henge_ring *ring, uint64_t hash);
uint32_t ring_exact_owner(const struct henge_ring *ring, uint64_t hash);
/* The owners of the hashes at the point `index`. */
struct first_owners ring_exact_owners(const struct henge_ring *ring, size_t index);
enum henge_status ring_exact_route(const struct henge_ring *ring, uint64_t hash, uint32_t count,
                                   struct henge_route *route_out);
/* Writes up to `count` owners at the point `index`, and returns their number. The caller has
 * already written the first `known`, which are in distinct zones. */
uint32_t ring_walk_from(const struct henge_ring *ring, size_t index, uint32_t count, uint32_t known,
                        uint16_t *slots_out);
/* Fills in the route with the owners that a walk has found. */
enum henge_status ring_route_of_slots(const struct henge_ring *ring, uint64_t hash,
                                      const uint16_t *slots, uint32_t found,
                                      struct henge_route *route_out);

/* --- even_zones.c: token rings that spread owners evenly over the zones --- */

/* Counts the members of any ring. O(slots). */
struct zone_rounds ring_zone_rounds(const struct henge_ring *ring);
/* Selects the order of owners. Call it last whenever a ring is built or changed. */
void even_zones_set(struct henge_ring *ring, bool has_even_zones);
/* As ring_walk_from. The ring has at least `count` members. */
void even_zones_walk(const struct henge_ring *ring, size_t index, uint32_t count, uint32_t known,
                     uint16_t *slots_out);

/* --- partitioned.c, partitioned_build.c: rings with a table of partitions --- */

/* As ring_allocate. */
struct henge_ring *partitioned_allocate(struct memory *memory, const struct ring_partitions *table,
                                        size_t slots_count, size_t name_bytes);
/* Completes a ring whose per-slot tables have exactly the members that own a partition. */
void partitioned_fill(struct henge_ring *ring, const struct ring_partitions *table);
/* As henge_ring_walk. */
size_t partitioned_walk(const struct henge_ring *ring, uint64_t hash, size_t count,
                        uint16_t *slots_out);

/* --- kernel.c --- */

/* Returns the fastest kernel that this processor supports, for rings that are not narrow. */
const struct ring_kernel *ring_kernel_best(void);
/* For narrow rings. */
extern const struct ring_kernel kernel_narrow;
extern const struct ring_kernel kernel_partitioned;
/* Takes "plain", "sse2", "avx2" or "neon". Returns NULL if this processor does not support it. */
const struct ring_kernel *ring_kernel_of_name(const char *name);

/* --- standalone.c: rings owned by the application --- */

/* The caller's struct may be smaller or larger than the library's. size_bytes of the first member
 * gives its size, which is also the array stride. */
struct henge_ring_member ring_caller_member(const struct henge_ring_member *members, size_t index);
/* Returns why the member at `index` is invalid, or NULL. */
const char *ring_caller_member_problem(const struct henge_ring_member *members, size_t index);
/* Copies the caller's parameters, which may be NULL. Returns false if they are invalid. */
bool ring_caller_parameters(const struct henge_ring_parameters *parameters,
                            struct henge_ring_parameters *own_out);
struct ring_parameters ring_parameters_of(const struct henge_ring_parameters *own);
/* Keeps the members of the current or next ring at the start of the array, and returns their
 * number. */
size_t ring_members_select(enum henge_ring_which which, struct ring_member *members, size_t count);

/* --- Inline utilities --- */

static inline uint64_t point_token(uint64_t point) {
    return point >> POINT_SLOT_BITS;
}

static inline uint32_t point_slot(uint64_t point) {
    return (uint32_t)(point & ~POINT_TOKEN_MASK);
}

/* A point owns all 2^16 hashes whose upper 48 bits are its token, so its range ends at the last of
 * them. */
static inline uint64_t last_hash_of(uint64_t token) {
    return token << POINT_SLOT_BITS | ~POINT_TOKEN_MASK;
}

/* The slot must be below slots_count. */
static inline char *ring_name(const struct henge_ring *ring, uint32_t slot) {
    return ring->names + (size_t)slot * ring->name_bytes;
}

/* Returns the most owners that a hash can have. */
static inline uint32_t ring_owners_max(const struct henge_ring *ring) {
    return ring->is_imported && ring->partitions != 0 ? ring->partition_width : ring->members_count;
}

/* Sets what a ring takes from its parameters. Call it last whenever one is built or changed. */
static inline void ring_adopt_parameters(struct henge_ring *ring,
                                         const struct ring_parameters *parameters) {
    ring->up_by_slot = parameters->up_by_slot;
    ring->version = parameters->version;
    ring->is_imported = parameters->is_imported;
    ring->has_own_hash = parameters->has_own_hash;
    even_zones_set(ring, parameters->has_even_zones);
}

/* Returns how many of `slots` are in the same zone as `slot`. */
static inline uint32_t ring_count_in_zone(const struct henge_ring *ring, const uint16_t *slots,
                                          uint32_t count, uint32_t slot) {
    uint32_t found = 0;
    for (uint32_t i = 0; i < count; i++) {
        found += ring->zone_of_slot[slots[i]] == ring->zone_of_slot[slot];
    }
    return found;
}

/* True if this many owners are in the order of even_zones.c, and that can make a difference. */
static inline bool ring_needs_even_walk(const struct henge_ring *ring, uint32_t count) {
    return count > TABLE_OWNERS && count > ring->zones_count + 1 && ring->has_even_zones;
}

struct cell_position {
    size_t cell;
    int16_t key; /* biased by -2^15, like the thresholds */
};

/* Scales the upper half of a hash or point to the number of cells, which keeps their order. The
 * integer part is the cell, and the first 16 bits of the fraction are the key. */
static inline struct cell_position cell_position(uint64_t cells_count, uint64_t word) {
    const uint64_t scaled = (word >> 32) * cells_count;
    return (struct cell_position){.cell = scaled >> 32,
                                  .key = (int16_t)(uint16_t)((scaled >> 16) ^ 0x8000)};
}

static inline size_t ring_cell_index(const struct henge_ring *ring, uint64_t word) {
    return cell_position(ring->cells_count, word).cell;
}

static inline int16_t ring_key(const struct henge_ring *ring, uint64_t word) {
    return cell_position(ring->cells_count, word).key;
}

static inline bool ring_is_narrow(const struct henge_ring *ring) {
    return ring->header.layout == HENGE_INLINE_LAYOUT;
}

/* The index of the part of a hash or point. */
static inline size_t ring_part_index(const struct henge_ring *ring, uint64_t word) {
    return word >> (ring->header.shift + PART_KEY_BITS);
}

/* Fills in everything but the owners. The ring must have at least `count` members. */
static inline void ring_route_begin(const struct henge_ring *ring, uint64_t hash, uint32_t count,
                                    struct henge_route *route_out) {
    route_out->ring_fingerprint = ring->fingerprint;
    route_out->ring_version = ring->version;
    route_out->hash = hash;
    route_out->owners_count = count;
    route_out->zones_count = count < ring->zones_count ? count : ring->zones_count;
    route_out->pending_count = 0;
}

/* Returns the slot's state. Volatile, because the compiler would otherwise merge the stores of slot
 * and flags, making the slot wait for the flags. */
static inline unsigned ring_put_owner(const _Atomic uint8_t *up_by_slot, uint32_t slot,
                                      bool is_repeat, struct henge_route_owner *owner_out) {
    *(volatile uint16_t *)&owner_out->slot = (uint16_t)slot;
    const unsigned state = up_by_slot != NULL
                               ? ring_slot_state(up_by_slot, slot) & RING_SLOT_FLAGS_MASK
                               : SLOT_SERVING;
    owner_out->flags = (uint16_t)((is_repeat ? HENGE_OWNER_ZONE_REPEAT : 0) + state);
    return state;
}

/* Marks the owners that are not serving as up. Returns HENGE_OK, to allow a tail call. */
enum henge_status ring_route_fall_back(struct henge_route *route);

/* `states` is the union of the owners' states. If no live owner is serving, none is skipped. */
static inline enum henge_status ring_route_end(struct henge_route *route, unsigned states) {
    return __builtin_expect((states & SLOT_SERVING) == 0, 0) ? ring_route_fall_back(route)
                                                             : HENGE_OK;
}

/* Fills in a route of up to TABLE_OWNERS owners. */
static inline enum henge_status ring_put_route(const struct henge_ring *ring, uint64_t hash,
                                               uint32_t count, struct first_owners owners,
                                               struct henge_route *route_out) {
    const _Atomic uint8_t *up_by_slot = ring->up_by_slot;
    const uint32_t zones = ring->zones_count;
    ring_route_begin(ring, hash, count, route_out);
    unsigned states = ring_put_owner(up_by_slot, owners.slots[0], false, &route_out->owners[0]);
    if (count > 1) {
        states |= ring_put_owner(up_by_slot, owners.slots[1], zones < 2, &route_out->owners[1]);
    }
    if (count > 2) {
        states |= ring_put_owner(up_by_slot, owners.slots[2], zones < 3, &route_out->owners[2]);
    }
    return ring_route_end(route_out, states);
}

static inline const char *member_token_name(const struct ring_member *member) {
    const char *token_name = member->token_name;
    return token_name != NULL && token_name[0] != '\0' ? token_name : member->name;
}

static inline uint64_t member_hash(const struct ring_member *member) {
    return member->hash != 0 ? member->hash : ring_member_hash(member);
}

/* The hash that a ring stores for each owner, to detect later changes to the member. Diffs rely on
 * equal hashes meaning the same name and zone, also in loaded rings (save.c). */
static inline uint64_t owner_hash(const struct ring_member *member) {
    return member_hash(member) | OWNER_HASH_BIT;
}

/* The number of points that the member has in the current ring. */
static inline uint32_t member_points(const struct ring_member *member) {
    bool owns =
        member->ring_state == HENGE_RING_ACTIVE || member->ring_state == HENGE_RING_DRAINING;
    return owns ? (uint32_t)member->vnodes * member->weight : 0;
}

/* Returns the desired owner of this slot's points, or NULL. */
static inline const struct ring_member *owner_of_slot(const struct ring_members *members,
                                                      size_t slot) {
    const uint16_t index = members->index_of_slot[slot];
    const struct ring_member *member = index == NO_MEMBER ? NULL : &members->all[index];
    return member != NULL && member_points(member) > 0 ? member : NULL;
}

/* diff.c: like henge_ring_diff_next, but also returns ranges whose owners stay the same, and does
 * not set `gained` and `lost`. Returns false after the last one. */
bool ring_diff_next_group(struct henge_ring_diff_cursor *cursor, struct henge_ring_move *group_out);
/* Like ring_diff_next_group, but may skip ranges whose owners and their zones stay the same. */
bool ring_diff_next_candidate(struct henge_ring_diff_cursor *cursor,
                              struct henge_ring_move *group_out);
/* Advances by at most cursor->left tokens, to a token of either ring. */
void ring_diff_skip(struct henge_ring_diff_cursor *cursor, uint64_t tokens);

#endif
