/* membership/state/precedence.h - decides which of two claims about a member takes precedence.
 *
 *     liveness   generation, then version, then status: ALIVE < SUSPECT < DEAD < removed < LEFT
 *     payload    generation, then payload version, then bytes
 *
 * A claim consists of these two parts. A merge takes the maximum of each, so it is commutative,
 * associative and idempotent, and nodes that receive the same claims in any order reach the same
 * state. These functions are pure; merge.c applies them to the table. */
#ifndef MEMBERSHIP_STATE_PRECEDENCE_H
#define MEMBERSHIP_STATE_PRECEDENCE_H

#include "membership/state/update.h"
#include <stdint.h>

struct payload_key {
    uint64_t generation;
    uint32_t payload_version;
    const uint8_t *encoded; /* breaks ties between equal versions: the greater bytes win */
    uint16_t encoded_bytes;
};

/* The key points into the record. */
struct payload_key payload_key_of(const struct record *record);

struct member_state {
    struct liveness liveness;
    struct payload_key payload; /* payload.encoded is NULL if there is none */
};

/* Returns a value below, equal to or above 0, like memcmp. */
int liveness_compare(const struct liveness *left, const struct liveness *right);
int payload_compare(const struct payload_key *left, const struct payload_key *right);

/* The result of merging `received` into `held`. */
struct member_state member_state_merge(const struct member_state *held,
                                       const struct member_state *received);
/* True if the state may enter the table. ALIVE and SUSPECT require the payload of their generation;
 * DEAD and LEFT do not. */
bool member_state_is_admissible(const struct member_state *member_state);

#endif
