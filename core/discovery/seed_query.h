/* core/discovery/seed_query.h - the inputs and diagnostics of one attempt to resolve a seed. It is
 * owned by the thread that resolves the seed. */
#ifndef CORE_DISCOVERY_SEED_QUERY_H
#define CORE_DISCOVERY_SEED_QUERY_H

#include <stdint.h>

enum { SEED_PROBLEM_BYTES = 256 };

struct seed_query {
    uint8_t family; /* the only one that the node can send to, or 0 for both */

    /* Inputs that only SRV seeds use. */
    uint32_t attempt;      /* selects the targets if there are too many to resolve them all */
    uint64_t known_digest; /* if the records still have this digest, no target is resolved */

    /* Outputs. */
    uint64_t digest;                  /* of the SRV records in any order; 0 if there are none */
    uint32_t problems;                /* there may be some even if addresses were found */
    char problem[SEED_PROBLEM_BYTES]; /* the first one, or "" */
};

/* Counts a problem, and keeps its description if it is the first. */
void seed_query_problem(struct seed_query *query, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static inline bool seed_query_is_unchanged(const struct seed_query *query) {
    return query->digest != 0 && query->digest == query->known_digest;
}

#endif
