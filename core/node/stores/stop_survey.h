/* core/node/stores/stop_survey.h - the input of stop_decision.c: who owns each range of a view, and
 * which of those owners are up, serving and complete. It borrows from the view.
 *
 * A *layout* is a pair of rings with a number of replicas. The markers say which layouts the stores
 * use. A marker's digest identifies the ranges that its store has, so comparing it with this view's
 * ring also detects a claim that was made for another ring. */
#ifndef CORE_NODE_STORES_STOP_SURVEY_H
#define CORE_NODE_STORES_STOP_SURVEY_H

#include "core/node/stores/store_rings.h"
#include "membership/rules/majority.h"

enum { RINGS = 2, LAYOUTS_MAX = VIEW_RINGS_MAX * HENGE_ROUTE_OWNERS_MAX };

/* An owner that is down, and still counts toward the majority. */
struct absent_owner {
    uint64_t role_hash; /* hash64_text; 0: unknown, so it counts in every role */
};

/* What the deciding node knows besides its view. */
struct stop_facts {
    const char *doubt;            /* why the view may be wrong or outdated, as a clause; or NULL */
    uint32_t replicas;            /* of the rings on which no store runs */
    struct head_count electorate; /* membership_head_count */
    const struct absent_owner *absent;
    uint32_t absent_count;
    /* Returns whether this generation of the member has been heard from since the question was
     * asked. A view takes a while to show a crash or a restart. */
    bool (*has_answered)(const void *context, const struct record *record);
    const void *context;
};

struct candidate {
    const char *name;            /* NULL: the slot is not in use */
    const struct record *record; /* NULL: only a ring still names it */
    const char *problem;         /* why it does not count toward some quorum, or NULL */
    bool is_live;                /* ALIVE or SUSPECT */
    bool is_alive, is_present;   /* ALIVE; and it has answered */
    bool is_usable;              /* present, serving and polling */
    bool is_owner;               /* in a layout */
    /* By ring: a bit for each enum henge_ring_which in which it counts toward quorums. */
    uint8_t complete[VIEW_RINGS_MAX];

    /* These are for the decision. */
    bool is_named, is_stopping;
    bool is_needed; /* some quorum cannot spare it */
};

struct layout {
    int ring; /* see store_rings.h */
    uint32_t replicas;
    const struct henge_ring *rings[RINGS];
    uint16_t *owners[RINGS]; /* `replicas` for each range, padded with HENGE_NO_SLOT */
    uint32_t *digests;       /* by slot and ring: the low bits of the sum of its ranges' terms */
};

/* The stores of one pair of rings. */
struct ring_use {
    bool has_stores;
    uint32_t stores;   /* the most that one member has */
    uint32_t replicas; /* a bit for each number that a marker names */
    uint32_t missing;  /* the most holders outside the rings that one store finds down */
};

struct stop_survey {
    const struct henge_view *view;
    const struct stop_facts *facts;
    struct memory *memory;
    struct candidate *members; /* by shown slot */
    uint32_t slots;
    struct ring_use uses[VIEW_RINGS_MAX];
    struct layout layouts[LAYOUTS_MAX];
    uint32_t layouts_count;
};

/* Returns false if out of memory. Call stop_survey_release in either case. */
bool stop_survey_take(struct stop_survey *survey, const struct henge_view *view,
                      const struct stop_facts *facts, struct memory *memory);
void stop_survey_release(struct stop_survey *survey);

/* Like henge_ring_range_at, but returns false for an empty range. */
bool filled_range_at(const struct henge_ring *ring, size_t index, struct henge_ring_range *range);

#endif
