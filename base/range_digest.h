/* base/range_digest.h - hashes a set of ranges incrementally, as a sum of terms. Any thread. */
#ifndef BASE_RANGE_DIGEST_H
#define BASE_RANGE_DIGEST_H

#include "base/hash.h"

/* The term of the hashes from `first` to `last`, inclusive. The terms of adjacent ranges cancel, so
 * their sum does not depend on how a set is divided. */
static inline uint64_t range_digest_term(uint64_t first, uint64_t last) {
    return hash64_pair(last + 1, last == UINT64_MAX) - hash64_pair(first, 0);
}

#endif
