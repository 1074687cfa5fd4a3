/* A member table and the objects that derive rings and views from it. There is no node, so nothing
 * is published or released until a test says so. */
#ifndef TESTS_UNIT_NODE_PARTS_H
#define TESTS_UNIT_NODE_PARTS_H

#include "core/node/views/slot_quarantine.h"
#include "membership/state/table.h"

enum { MEMBERS_MAX = 256, MEMBER_POINTS = 10, LIVE_VIEWS_MAX = 4, READERS = 8 };

struct parts {
    struct memory memory;
    struct view_pools pools;
    struct epoch_domain *epochs;
    struct epoch_reader *readers[READERS];
    struct membership *membership;
    struct live_status live_status;
    struct view_counters counters;
    struct ring_source source; /* its now_ns is the clock */

    struct slot_map slots;
    struct ring_set rings; /* including those of the role "data", which every member has */
    struct view_changes changes;
    struct view_set views;
    struct slot_quarantine quarantine;
};
extern struct parts parts;

/* The table contains only "a". There are no rings or views yet. */
void parts_init(void);
/* Verifies the objects, and checks that they free all their memory. */
void parts_deinit(void);

/* Each of these applies a new generation of the member, and returns its local slot. */
uint32_t add_member(const char *name);
uint32_t set_member(const char *name, enum henge_member_status status, uint8_t ring_state);
/* Declares the member dead, and advances the clock until it is forgotten. */
void forget_member(const char *name);

void assign_slots(void);
/* These two assign slots first. They return false or NULL if out of memory. */
bool rebuild_rings(void);
struct henge_view *build_view(void);
struct henge_view *publish_members(void);
struct henge_view *publish_with_ring(void);

/* Enters a read-side critical section, which holds the current view. */
const struct henge_view *begin_section(uint32_t reader);
void end_section(uint32_t reader);

#endif
