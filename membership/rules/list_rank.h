/* membership/rules/list_rank.h - which of two lists of owners prevails. Pure functions.
 *
 * A list that lacks an owner may have dropped it, or may never have known it. Only the lists'
 * history tells which, so every list has a *lineage*: the time at which its cluster began. A node
 * starts a lineage if it has no list, and takes over that of any list that it has merged in full. A
 * list also knows how long ago a majority last confirmed it. */
#ifndef MEMBERSHIP_RULES_LIST_RANK_H
#define MEMBERSHIP_RULES_LIST_RANK_H

#include <stdint.h>

/* These values are sent and stored. */
enum list_kind {
    LIST_BLANK,       /* its node has started without one, and has not met a cluster that has one */
    LIST_UNDATED,     /* saved without its history; the lineage is the latest start that it shows */
    LIST_UNCONFIRMED, /* of a new cluster */
    LIST_CONFIRMED
};

struct list_version {
    uint64_t lineage;      /* in ms since 1970, like all of these */
    uint64_t confirmed_ms; /* only for LIST_CONFIRMED */
    uint64_t forgotten_ms; /* when ring.forget_dead_ms last took an owner off the list, or 0 */
    /* The last time that the list was confirmed again after a break. Other nodes may have been the
     * majority in between, and this list does not descend from theirs. Both are 0 for none. */
    uint64_t break_from_ms, break_until_ms;
    /* Digests of the voters' names at the last confirmation, and at the one before the break. They
     * are 0 if unknown. */
    uint32_t voters, break_voters;
    uint8_t kind;        /* enum list_kind */
    bool is_approximate; /* the lineage is derived from the dates in a file of release 0.6 */
};

/* What two nodes exchange to compare their lists. */
struct list_summary {
    struct list_version version; /* without the times that follow, because clocks may differ */
    uint64_t age_ms;             /* since the confirmation; 0: it is the majority's list now */
    uint32_t break_from_s, break_until_s; /* ago */
    uint32_t forget_dead_ms;
    bool is_fetching; /* its own list is in doubt, so the node wants any other */
    bool is_forming;  /* its votes are guesses */
    bool has_majority;
    /* Digests. */
    uint64_t live;      /* the names of the live owners */
    uint64_t votes;     /* the newcomers and the missing owners */
    uint32_t evictions; /* those that are passed on */
    uint32_t records;   /* dead_owners_digest; only with `keeps_records` */
    bool keeps_records;
};

/* Of a peer's list, relative to this node's. */
enum list_rank {
    RANK_OBSOLETE, /* an earlier version of this node's list */
    RANK_JUNIOR,   /* unrelated, and of a younger or unconfirmed cluster; or a later branch */
    RANK_EQUAL,    /* of the same lineage, and equally current */
    RANK_SENIOR,
    RANK_NEWER
};

/* Nodes that lose their majority together notice it at different times, so confirmations that are
 * at most `margin_ms` apart are equally current. Both nodes reach opposite results. */
enum list_rank list_rank_of(const struct list_summary *peer, const struct list_summary *own,
                            uint64_t margin_ms);

bool list_records_differ(const struct list_summary *left, const struct list_summary *right);
/* Whether the lists have the same owners and votes. */
static inline bool list_owners_match(const struct list_summary *left,
                                     const struct list_summary *right) {
    return left->live == right->live && left->votes == right->votes;
}
/* Whether this node should fetch the peer's list. */
bool list_is_wanted(const struct list_summary *peer, const struct list_summary *own,
                    uint64_t margin_ms);

#endif
