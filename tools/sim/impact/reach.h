/* tools/sim/impact/reach.h - which members can really reach each other, and which always could.
 *
 * A side is a set of working members that are connected by two-way links, directly or through each
 * other. A member that is not working is on no side. The majority is the side with more than half
 * of the running owners, or of all running members if there are no owners. An owner that starts
 * later counts only once it has been in the majority, so a minority cannot grow into one. A member
 * is healthy if it has been in the majority ever since it first ran. One thread. */
#ifndef TOOLS_SIM_IMPACT_REACH_H
#define TOOLS_SIM_IMPACT_REACH_H

#include <stdint.h>

#define REACH_NONE UINT32_MAX

enum reach_state {
    REACH_DOWN,     /* not running, or it has left */
    REACH_SILENT,   /* running, but paused or deaf */
    REACH_IMPAIRED, /* running, but overloaded or losing packets */
    REACH_WORKING
};

/* Pairs of members. Each scope includes the ones before it. */
enum reach_scope {
    SCOPE_MAJORITY,  /* both are healthy */
    SCOPE_SAME_SIDE, /* they have never been separated */
    SCOPE_REACHABLE, /* they are on the same side now */
    SCOPES
};

/* The current faults, from the program that injects them. */
struct reach_truth {
    const void *context;
    enum reach_state (*state)(const void *context, uint32_t member);
    bool (*is_owner)(const void *context, uint32_t member);
    bool (*delivers)(const void *context, uint32_t from, uint32_t to);
};

struct reach_member {
    enum reach_state state;
    bool is_owner;
    bool has_run;
    bool is_admitted; /* it ran from the start, or has been in the majority */
    uint32_t side_owners;
    uint64_t history; /* 0 while it is healthy, and then a hash of the sides that it was on */
    /* The lowest member that it is paired with in each scope, possibly itself, or REACH_NONE. */
    uint32_t group[SCOPES];
};

struct reach {
    uint32_t count;
    uint32_t majority; /* a side, or REACH_NONE */
    uint32_t owners;   /* that count toward the majority */
    uint64_t changes;
    struct reach_member *members;
    uint32_t *scratch;
};

/* All members are down at first. Returns false if out of memory; reach_deinit is then safe. */
bool reach_init(struct reach *reach, uint32_t count);
void reach_deinit(struct reach *reach);
/* Makes `next` the successor of `last`, and returns whether any state or side differs. O(members)
 * without a partition, and at most quadratic. */
bool reach_advance(const struct reach *last, const struct reach_truth *truth, struct reach *next);

static inline uint32_t reach_side(const struct reach *reach, uint32_t member) {
    return reach->members[member].group[SCOPE_REACHABLE];
}

static inline bool reach_in_majority(const struct reach *reach, uint32_t member) {
    return reach->majority != REACH_NONE && reach_side(reach, member) == reach->majority;
}

/* Returns the narrowest scope that has the pair, or SCOPES. A member may be paired with itself. */
static inline uint32_t reach_scope_of(const struct reach *reach, uint32_t one, uint32_t other) {
    const uint32_t *ones = reach->members[one].group;
    const uint32_t *others = reach->members[other].group;
    uint32_t scope = 0;
    while (scope < SCOPES && (ones[scope] == REACH_NONE || ones[scope] != others[scope])) {
        scope++;
    }
    return scope;
}

static inline bool reach_is_healthy(const struct reach *reach, uint32_t member) {
    return reach->members[member].group[SCOPE_MAJORITY] != REACH_NONE;
}

#endif
