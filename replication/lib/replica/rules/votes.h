/* votes.h - decides whether the owners that have answered include one with each committed write
 * (rule 10 of replication/tests/model/recovery/README.md). These are pure functions.
 *
 * Any two majorities share an owner, but that may be one whose storage is unverified
 * (continuity.h) and has lost the write. The write is then still on another owner. So an unverified
 * answer counts only once all other owners have answered too, except for those that cannot.
 *
 * That exception keeps keys available to clients, at the risk of superseding the write. Background
 * work can wait instead, so it needs votes that are *conclusive*. */
#ifndef REPLICATION_LIB_REPLICA_RULES_VOTES_H
#define REPLICATION_LIB_REPLICA_RULES_VOTES_H

#include <stdint.h>

/* Each set has a bit for each owner. */
struct votes {
    uint32_t needed; /* a number of owners that overlaps every majority */
    uint32_t cast, unverified;
    uint32_t available; /* the owners that are running, and can be expected to answer */
};

/* Returns whether there are enough votes without the unverified ones. */
static inline bool votes_are_verified(struct votes votes) {
    return (uint32_t)__builtin_popcount(votes.cast & ~votes.unverified) >= votes.needed;
}

static inline bool votes_suffice(struct votes votes) {
    return votes_are_verified(votes) || ((uint32_t)__builtin_popcount(votes.cast) >= votes.needed &&
                                         (votes.available & ~votes.cast) == 0);
}

/* `holders` are the owners that have a disk. */
static inline bool votes_are_conclusive(struct votes votes, uint32_t holders) {
    votes.available = holders;
    return votes_suffice(votes);
}

#endif
