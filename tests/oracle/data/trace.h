/* tests/oracle/data/trace.h - the trace that --verbose prints, and the report of failures. */
#ifndef TESTS_ORACLE_DATA_TRACE_H
#define TESTS_ORACLE_DATA_TRACE_H

#include "tests/oracle/data/world.h"

enum failure {
    FAILURE_LOST,          /* the last copy of an acknowledged write was deleted */
    FAILURE_INCOMPLETE,    /* henge_transfers_has is true, but settled writes are missing */
    FAILURE_SOURCES,       /* a FETCH has no sources, although a holder is dead */
    FAILURE_API,           /* a rule of transfers.h or topology.h is broken */
    FAILURE_STALE,         /* quorum: a read misses an acknowledged write */
    FAILURE_REVIVED,       /* quorum: a read returns a deleted write */
    FAILURE_MAJORITIES,    /* quorum: only one of a node and its store has a majority */
    FAILURE_REREPLICATION, /* a dead member's ranges are not restored without it */
    FAILURE_MEMBERSHIP,    /* the views do not converge */
    FAILURE_STUCK,         /* a join, drain or fetch does not finish */
    FAILURE_MISSING,       /* an owner never gets an acknowledged write */
    FAILURE_SURPLUS,       /* a member keeps writes that it does not own */
    FAILURE_FETCHES,       /* there are too many fetches, or they do not stop */
    FAILURE_HISTORY,       /* managed: the operations are not linearizable */
    FAILURE_FENCING,       /* managed: a member acts under a token that must be rejected */
    FAILURE_EPOCHS,        /* managed: an epoch is uncommitted, ambiguous or goes backwards */
    FAILURE_TOKENS,        /* managed: since_epoch breaks a rule of primary.h */
    FAILURE_MOVED,         /* managed: data moves needlessly */
    FAILURE_OUTCOME,       /* replica: an outcome is late, wrong or a needless failure */
    FAILURE_UNAVAILABLE,   /* managed, quorum: a fault that persists keeps keys unavailable */
    FAILURE_THROUGHPUT,    /* replica: it does not return after a fault */
    FAILURE_MEMORY,        /* replica: it exceeds the limit, or is not released */
    FAILURE_UNLISTED,      /* replica: an unsettled record is neither listed nor in the gap */
    FAILURE_PRECONDITION,  /* a directed scenario has missed the situation that it tests */
    FAILURE_ABORTED,       /* the process crashed or hung */
    FAILURE_COUNT
};

struct trace_options {
    bool is_verbose, is_debug;
    uint32_t key; /* only this key's writes and transfers are traced; KEYS_MAX: all transfers */
};

extern struct trace_options tracing;
extern uint32_t failures; /* bit i: failure i has occurred */
extern const char *const failure_names[FAILURE_COUNT];

struct text {
    char chars[TEXT_BYTES];
};

#define PRINTF_LIKE(index) __attribute__((format(printf, index, (index) + 1)))

/* `member` may be NULL. */
PRINTF_LIKE(2) void trace(const struct member *member, const char *format, ...);
PRINTF_LIKE(4)
void trace_range(const struct member *member, uint64_t after, uint64_t until, const char *format,
                 ...);
/* Prints the member's view if it differs from the last one printed. */
void trace_view(struct member *member);

/* Prints the first failure of each kind. The run continues. */
PRINTF_LIKE(2) void fail(enum failure failure, const char *format, ...);
/* The same, followed by the members that store the first of these writes. */
PRINTF_LIKE(4)
void fail_writes(enum failure failure, uint32_t key, write_set writes, const char *format, ...);
/* Aborts unless the call succeeded. */
void require(enum henge_status status, const char *call);

PRINTF_LIKE(2) void text_append(struct text *text, const char *format, ...);
struct text text_of_set(member_set set);

#endif
