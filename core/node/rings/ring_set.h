/* core/node/rings/ring_set.h - the rings that a node's next view will show: a current and a next
 * ring of all members, and such a pair for each role. views/publication.h decides when to rebuild
 * them. While no member is joining or draining, the two rings of a pair are the same object.
 *
 * The version increases by one whenever the current ring of all members is replaced. A node without
 * readers builds no rings, but its version and fingerprint advance as if it did. Gossip thread
 * only. */
#ifndef CORE_NODE_RINGS_RING_SET_H
#define CORE_NODE_RINGS_RING_SET_H

#include "core/node/rings/ring_content.h"
#include "core/node/rings/shared_ring.h"
#include "henge/config.h"
#include "henge/reader.h"

/* The outcome of the last rebuild. */
enum ring_set_state {
    RINGS_COMPLETE,
    /* A ring would exceed ring.points_max, so its predecessor is kept, and views do not reflect
     * joins or drains. If it has no predecessor, it is empty. */
    RINGS_REFUSED,
    /* Memory ran out after only some rings were replaced. No view may show this mixture. */
    RINGS_TORN,
    RINGS_TORN_AND_REFUSED,
};

struct ring_roles {
    char names[HENGE_RING_ROLES_MAX][HENGE_LABEL_BYTES];
    struct role_rings rings[HENGE_RING_ROLES_MAX];
    size_t count;
};

struct ring_set {
    struct memory *memory;
    struct ring_cache *cache;
    struct shared_ring *current, *next; /* NULL while the node has no readers */
    struct ring_roles *roles;           /* NULL: none */
    enum ring_set_state state;
    bool has_only_joiners;      /* one of the current rings consists of JOINING members */
    uint64_t live_hashes;       /* the sum of the ring hashes of the other live members */
    struct live_sums live_sums; /* maintained only while there are no rings */

    /* The identity of the current ring, whether or not it was built. */
    uint64_t version; /* 0 before the first */
    uint64_t fingerprint;
    uint64_t installed_version; /* 0: it follows the membership */
    struct owners_digest owners;
    bool has_same_owners; /* as the previous version */
};

/* `roles` is a comma-separated list, or NULL. Returns false if out of memory, after which
 * ring_set_deinit is still safe. */
bool ring_set_init(struct ring_set *set, struct memory *memory, struct ring_cache *cache,
                   const char *roles);
void ring_set_deinit(struct ring_set *set);

/* `record` is the member's record after the change. */
static inline void ring_set_member_changed(struct ring_set *set, const struct member_change *change,
                                           struct record *record) {
    set->live_hashes += live_hashes_change(change, record);
    if (set->current == NULL) {
        live_sums_member_changed(&set->live_sums, change, record);
    }
}

/* Replaces the rings that differ from the source. Every member must have a shown slot. Returns
 * false if out of memory, in which case the version may still have advanced. */
bool ring_set_rebuild(struct ring_set *set, const struct ring_source *source);
/* For a node without readers: updates only the identity of the current ring. */
void ring_set_advance(struct ring_set *set, const struct ring_source *source);
/* Releases the rings and keeps the identity, after a node has failed to publish its first view. */
void ring_set_clear(struct ring_set *set);

/* Returns whether any of the rings has a member in this slot. */
bool ring_set_has_slot(const struct ring_set *set, uint32_t shown_slot);

static inline size_t ring_set_roles_count(const struct ring_set *set) {
    return set->roles != NULL ? set->roles->count : 0;
}

static inline bool ring_set_is_refused(const struct ring_set *set) {
    return set->state == RINGS_REFUSED || set->state == RINGS_TORN_AND_REFUSED;
}

static inline bool ring_set_is_torn(const struct ring_set *set) {
    return set->state == RINGS_TORN || set->state == RINGS_TORN_AND_REFUSED;
}

/* Identifies the live members for the budget of ring_cache.h, in constant time. It ignores their
 * metadata, on which the nodes of a store seldom agree while its ring changes. */
uint64_t ring_set_members_fingerprint(const struct ring_set *set, const struct table *table);

/* Asserts that the rings match the identity and, unless the set is torn, each other. */
void ring_set_verify(const struct ring_set *set);

#endif
