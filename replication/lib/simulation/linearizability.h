/* replication/lib/simulation/linearizability.h - checks that the operations on one key are
 * linearizable.
 *
 * The key is a register that starts out absent. Values are numbers that the caller assigns, so
 * their size does not matter. An operation is described by the value that it found, as far as its
 * result tells, and the value that it left:
 *
 *     get -> 7           finds 7,             leaves VALUE_UNCHANGED
 *     put 8              finds VALUE_ANY,     leaves 8
 *     delete -> existed  finds VALUE_PRESENT, leaves VALUE_ABSENT
 *
 * The problem is NP-complete, but such histories are cheap to check, even with many overlapping
 * operations, if each value is written only once. A history with arbitrary updates supplies a
 * function instead, and must have only a few operations that overlap or are in doubt.
 * Any thread. */
#ifndef REPLICATION_LIB_SIMULATION_LINEARIZABILITY_H
#define REPLICATION_LIB_SIMULATION_LINEARIZABILITY_H

#include <stdint.h>

#define VALUE_ABSENT UINT32_C(0)
#define VALUE_ANY UINT32_MAX
#define VALUE_PRESENT (UINT32_MAX - 1) /* some value, which no operation finds by its number */
#define VALUE_UNCHANGED (UINT32_MAX - 2)
/* As `ended`: the operation may take effect at any time after it began, or never. */
#define ENDED_IN_DOUBT UINT64_MAX

struct register_operation {
    uint64_t begun, ended; /* distinct positions in one order of all events */
    uint32_t finds, leaves;
    /* 1 + the index of an earlier operation of the same client that is not in doubt, and that this
     * one must follow although they overlap. 0: none. */
    uint32_t after;
};

struct register_history {
    const struct register_operation *operations; /* in order of `begun` */
    uint32_t count;
    /* Optional, and replaces `finds` and `leaves`. Applies an operation to *value, and returns
     * false if it would have had another result. */
    bool (*execute)(void *context, uint32_t index, uint32_t *value);
    void *context;
};

struct linearizability {
    enum { LINEARIZABLE, NOT_LINEARIZABLE, TOO_COMPLEX_TO_CHECK } result;
    /* After a failure: the operation that the search never got past, and the value in one valid
     * order of the earlier operations. */
    uint32_t operation, value;
};

/* Aborts if out of memory. */
struct linearizability linearizability_check(const struct register_history *history);

#endif
