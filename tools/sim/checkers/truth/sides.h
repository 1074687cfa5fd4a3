/* tools/sim/checkers/truth/sides.h - which hosts really are in the majority, and which in a
 * minority.
 *
 * Nodes do not agree on the list of owners at every moment: a new owner is admitted, or a missing
 * one replaced, at some time within a few periods. Such an owner is "maybe listed". A side is the
 * majority or a minority only if it is so whichever way those owners are counted, and is otherwise
 * neither. One thread. */
#ifndef TOOLS_SIM_CHECKERS_TRUTH_SIDES_H
#define TOOLS_SIM_CHECKERS_TRUTH_SIDES_H

#include "tools/sim/checkers/truth/cuts.h"

enum listing { UNLISTED, MAYBE_LISTED, SURELY_LISTED };
enum place { PLACE_NEITHER, PLACE_MAJORITY, PLACE_MINORITY };

struct side_host {
    enum listing listing;
    bool is_owner;
    bool is_running;
    bool is_newcomer;  /* it has run as an owner, but no majority need have confirmed it yet */
    bool has_list;     /* its process has joined one that had the list of owners */
    bool is_evicted;   /* its process, which may not know yet */
    bool has_departed; /* the majority knows that it has left or was evicted */
    uint64_t list_ns;  /* when its process got the list */
    /* A process that starts or restarts counts for its side until then, even without the list. */
    uint64_t grace_ns;
    /* After a partition, sides take a while to find each other. It adds to no majority until
     * then. */
    uint64_t contact_ns;

    enum place place;
    uint64_t place_ns; /* since when */
};

struct true_sides {
    uint32_t count;
    struct side_host *hosts;
    struct cuts cuts;
    uint64_t notice_ns; /* in which nodes must notice a change of the sides or of the list */
    bool has_grown;     /* so a missing owner may have been replaced */

    uint32_t owners;  /* listed, or maybe listed */
    bool is_leaky;    /* the majority has a two-way link to a host outside it */
    uint64_t lost_ns; /* when there last was no majority */
};

/* Updates each host's place and listing. O(hosts). */
void sides_update(struct true_sides *sides, uint64_t now_ns);

#endif
