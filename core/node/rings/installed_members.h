/* core/node/rings/installed_members.h - the members of rings that do not follow the membership,
 * because the application has installed them (henge/installed_ring.h), or a topology record has.
 *
 * A name keeps its shown slot for as long as any ring contains it, whether or not such a member
 * exists. Gossip thread only. */
#ifndef CORE_NODE_RINGS_INSTALLED_MEMBERS_H
#define CORE_NODE_RINGS_INSTALLED_MEMBERS_H

#include "core/node/rings/ring_cache.h"
#include "membership/membership.h"

struct installed_members {
    /* Holds a reference to one of these two, whose bytes contain the members' strings. */
    struct installed_ring *ring;
    struct topology_blob *blob;
    uint64_t version;
    uint32_t references; /* each node, shared_ring and view_topology */
    uint32_t count;
    struct ring_member *members; /* by name */
    /* Only for a managed topology, where a member is in each ring in which it has a weight. */
    uint16_t *next_weights;
    uint64_t rings_hash;
    struct ring_partitions partitions[2]; /* by enum henge_ring_which; a count of 0 means tokens */
    /* Only for an installed ring: see ring/spec.h. */
    const char *table_role; /* the one role of all owners in its tables, or NULL */
    bool is_imported, has_own_hash;
};

/* Decodes an installed ring, and returns one reference. An empty list yields HENGE_OK and NULL. */
enum henge_status installed_members_create(struct ring_cache *cache, struct installed_ring *ring,
                                           struct installed_members **installed_out);

/* NULL is ignored by these two. */
static inline struct installed_members *
installed_members_retain(struct installed_members *installed) {
    if (installed != NULL) {
        installed->references++;
    }
    return installed;
}
void installed_members_release(struct ring_cache *cache, struct installed_members *installed);
/* Frees one that holds no slots. */
void installed_members_free(struct ring_cache *cache, struct installed_members *installed);

static inline bool installed_member_is_owner(const struct ring_member *member) {
    return member->weight != 0 && ring_has_state(HENGE_RING_CURRENT, member->ring_state);
}

/* Returns whether the member with this name owns keys in the current ring. O(log members). */
bool installed_members_has_owner(const struct installed_members *installed, const char *name);

/* Returns the table of one of the two rings of `role`, or NULL if that has tokens. An installed
 * table is also that of a role which all of its owners have, and the rings of other roles are
 * empty. Under a managed topology, the rings of roles keep their tokens. */
const struct ring_partitions *installed_members_table(const struct installed_members *installed,
                                                      enum henge_ring_which which,
                                                      const char *role);

/* Returns the member at `index` as it appears in one of the two rings of `role`, or of all roles if
 * that is NULL. Returns false if it is not in that ring. */
bool installed_members_get(const struct installed_members *installed, uint32_t index,
                           enum henge_ring_which which, const char *role,
                           struct ring_member *member_out);

#endif
