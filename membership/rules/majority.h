/* membership/rules/majority.h - the definition of a majority, and which side of a partition a head
 * count implies. Pure functions. */
#ifndef MEMBERSHIP_RULES_MAJORITY_H
#define MEMBERSHIP_RULES_MAJORITY_H

#include <stdint.h>

static inline bool is_majority(uint32_t part, uint32_t whole) {
    return part > whole / 2;
}

/* A group of members, by their status on this node. */
struct head_count {
    uint32_t alive, suspect, missing;
};

static inline uint32_t head_count_total(struct head_count count) {
    return count.alive + count.suspect + count.missing;
}

/* What a quorum check has found out about a random sample of the group's ALIVE members. This node
 * is part of every sample of a group that it belongs to, and has answered. */
struct sample_count {
    uint32_t answered, silent;
};

/* Exactly half is a minority. The order matters: a lower value is less favorable. */
enum side { SIDE_MINORITY, SIDE_UNCLEAR, SIDE_MAJORITY };

/* How many members of the group this node reaches, if the sample is representative. */
uint32_t reached_estimate(struct head_count count, struct sample_count sample);
/* The side is unclear if only the estimate speaks against a majority, and chance could explain it.
 * An empty group lacks no majority. */
enum side side_of(struct head_count count, struct sample_count sample);

#endif
