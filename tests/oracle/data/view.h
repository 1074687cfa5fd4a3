/* tests/oracle/data/view.h - a running member's view, expressed in the oracle's member indexes. */
#ifndef TESTS_ORACLE_DATA_VIEW_H
#define TESTS_ORACLE_DATA_VIEW_H

#include "tests/oracle/data/world.h"

/* An owner in installed rings that never runs. */
#define ABSENT_NAME "absent"

struct owner_sets {
    member_set current, next;
    member_set alive; /* those of either ring that are ALIVE or SUSPECT */
    bool has_absent;  /* a current owner is not listed in the view */
};

struct statuses {
    member_set alive; /* ALIVE only */
    member_set dead, active;
    enum henge_ring_state own_state;
    uint32_t own_weight;
    uint64_t view_number;
};

uint32_t view_index_of(const char *name);
struct owner_sets view_owners(const struct member *member, uint32_t key);
/* Whether the member is an owner or a pending owner of the key. */
bool view_is_replica(const struct member *member, uint32_t key);
bool view_is_settled(const struct member *member, uint32_t key);
struct statuses view_statuses(const struct member *member);
/* NULL: the view has no member in this slot. */
struct member *view_member(const struct member *member, uint32_t slot);
/* Combines the fingerprints of both rings. */
uint64_t view_rings(const struct member *member);
size_t view_ring_size(const struct member *member);
/* The members of the current ring, whatever their status. */
member_set view_ring_members(const struct member *member);

#endif
