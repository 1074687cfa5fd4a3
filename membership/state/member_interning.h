/* membership/state/member_interning.h - stores what is believed about a member once for all nodes
 * that believe the same.
 *
 *     slots of node A --+
 *     slots of node B --+--> (record, version, status) --> record
 *     a packed snapshot-+
 *
 * Every node knows every other one. Where many run in one process (a runtime, a simulation), a
 * pair of nodes needs only the 4 bytes of an id. An interned member never changes: a node that
 * learns news takes another id. References are counted, and each interned member holds its record.
 * The thread that owns the record store owns these too. */
#ifndef MEMBERSHIP_STATE_MEMBER_INTERNING_H
#define MEMBERSHIP_STATE_MEMBER_INTERNING_H

#include "membership/state/member.h"

/* The ids below MEMBER_ID_FIRST have no record and no references. */
enum { MEMBER_ID_NONE = 0, MEMBER_ID_FORGOTTEN, MEMBER_ID_FIRST };
enum { MEMBER_ID_BITS = 31, MEMBER_ID_MAX = INT32_MAX };

struct interned_member {
    struct member member;
    uint32_t references; /* 0: free */
    uint32_t next;       /* the next of the same record, or the next free one */
};

/* Makes room, so that the next `count` calls of member_intern need no memory. False: no memory. */
bool member_interning_reserve(struct record_store *store, uint32_t count);
/* Returns the id of this member and adds a reference. There must be room for one. */
uint32_t member_intern(struct record_store *store, const struct member *member);
/* Ids without a record are ignored. */
void member_id_release(struct record_store *store, uint32_t id);

static inline void member_id_retain(struct record_store *store, uint32_t id) {
    store->members.all[id].references++;
}

/* Valid until the next member_interning_reserve, and while the id has a reference. */
static inline const struct member *member_of_id(const struct record_store *store, uint32_t id) {
    return &store->members.all[id].member;
}

#endif
