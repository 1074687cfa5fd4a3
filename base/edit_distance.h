/* base/edit_distance.h - the similarity of two words, for "did you mean" suggestions. Header-only,
 * because the executables also use it and cannot link the library's internal functions. */
#ifndef BASE_EDIT_DISTANCE_H
#define BASE_EDIT_DISTANCE_H

#include "base/min_max.h"
#include <stdint.h>
#include <string.h>

enum { EDIT_DISTANCE_BYTES_MAX = 47 };

/* The number of insertions, deletions, substitutions and adjacent transpositions that transform `a`
 * into `b`: the optimal string alignment distance (Damerau, 1964). Returns UINT32_MAX if a word is
 * longer than EDIT_DISTANCE_BYTES_MAX. */
static inline unsigned edit_distance(const char *a, const char *b) {
    /* edits[i][j] is the distance between the first i bytes of `a` and the first j of `b`. */
    unsigned edits[EDIT_DISTANCE_BYTES_MAX + 1][EDIT_DISTANCE_BYTES_MAX + 1];
    const size_t a_bytes = strlen(a), b_bytes = strlen(b);
    if (a_bytes > EDIT_DISTANCE_BYTES_MAX || b_bytes > EDIT_DISTANCE_BYTES_MAX) {
        return UINT32_MAX;
    }
    for (size_t i = 0; i <= a_bytes; i++) {
        for (size_t j = 0; j <= b_bytes; j++) {
            if (i == 0 || j == 0) {
                edits[i][j] = (unsigned)(i + j);
                continue;
            }
            edits[i][j] = min_of(min_of(edits[i - 1][j], edits[i][j - 1]) + 1,
                                 edits[i - 1][j - 1] + (a[i - 1] != b[j - 1]));
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1]) {
                edits[i][j] = min_of(edits[i][j], edits[i - 2][j - 2] + 1);
            }
        }
    }
    return edits[a_bytes][b_bytes];
}

#endif
