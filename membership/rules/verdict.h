/* verdict.h - what it means for a member that another one has considered it dead. Pure functions.
 *
 * After a partition each side has declared the other one dead, so the report alone says nothing.
 * The reporter also states whether it had a majority, and the member knows its own side:
 *
 *     Own side     The reporter had a majority    It had none, or does not say
 *     Minority     Outvoted                       Absent
 *     Unclear      Absent                         Absent
 *     Majority     Absent                         Present
 *
 * In the last two rows, a reporter's majority is in dispute, and either party may be wrong. A
 * member that has not noticed any fault has no grounds for a dispute, so it is outvoted there too.
 *
 * Neither party needs to know who else was on which side, so the sides may overlap. */
#ifndef MEMBERSHIP_RULES_VERDICT_H
#define MEMBERSHIP_RULES_VERDICT_H

#include "membership/rules/majority.h"

enum verdict {
    VERDICT_PRESENT, /* it has missed nothing */
    /* It may have missed writes, but stays in the ring. Every member could get this verdict, and if
     * they all left, no member would own any range. */
    VERDICT_ABSENT,
    VERDICT_OUTVOTED /* the same, but the cluster went on without it: see flap_damping.h */
};

/* The members of the other side return one by one, so a minority has become a majority before the
 * last of them is back. It has to remember where it was. Times are 0 for never. */
struct side_history {
    enum side current;
    uint64_t lacked_majority_ns;       /* the last time, for any reason */
    uint64_t healed_ns[SIDE_MAJORITY]; /* the last time that a partition ended on each side */
};

/* The least favorable side on which this node has been since that time. A majority that was lost
 * only because some of its members restarted does not count against it. */
enum side side_since(const struct side_history *history, uint64_t since_ns);
/* Whether this node may tell others that it has had a majority since that time. */
bool has_had_majority_since(const struct side_history *history, uint64_t since_ns);

enum verdict verdict_of(enum side own_side, bool reporter_had_majority, bool was_unnoticed);

#endif
