/* membership/state/member_interning.h - interns member state, so that nodes with the same view of a
 * member share one copy.
 *
 *     slots of node A --+
 *     slots of node B --+--> (record, version, status) --> record
 *     a packed snapshot-+
 *
 * Every node knows every other. When many run in one process (a runtime or a simulation), each pair
 * of nodes needs only a 4-byte ID. An interned member is immutable, so a node that applies an
 * update switches to another ID. Interned members are reference-counted, and each retains its
 * record. They belong to the thread that owns the record pool. */
#ifndef MEMBERSHIP_STATE_MEMBER_INTERNING_H
#define MEMBERSHIP_STATE_MEMBER_INTERNING_H

#include "membership/state/member.h"

/* IDs below MEMBER_ID_FIRST have no record and no reference count. */
enum { MEMBER_ID_NONE = 0, MEMBER_ID_FORGOTTEN, MEMBER_ID_FIRST };
enum { MEMBER_ID_BITS = 28, MEMBER_ID_MAX = (1 << MEMBER_ID_BITS) - 1 };

struct interned_member {
    struct member member;
    uint32_t references; /* 0 if free */
    uint32_t next;       /* the next entry with the same record, or the next free one */
};

/* Reserves memory for the next `count` calls to member_intern. Returns false on failure. */
bool member_interning_reserve(struct record_pool *pool, uint32_t count);
/* Returns the ID of this member and adds a reference. An entry must have been reserved. */
uint32_t member_intern(struct record_pool *pool, const struct member *member);
/* IDs without a record are ignored. */
void member_id_release(struct record_pool *pool, uint32_t id);

static inline void member_id_retain(struct record_pool *pool, uint32_t id) {
    pool->members.all[id].references++;
}

/* Valid until the next member_interning_reserve, as long as the ID is referenced. */
static inline const struct member *member_of_id(const struct record_pool *pool, uint32_t id) {
    return &pool->members.all[id].member;
}

#endif
