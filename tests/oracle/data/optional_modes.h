/* tests/oracle/data/optional_modes.h - what the replication layer adds to the data oracle.
 *
 * The layer defines the table. Without it, no_optional_modes.c defines one that adds nothing. */
#ifndef TESTS_ORACLE_DATA_OPTIONAL_MODES_H
#define TESTS_ORACLE_DATA_OPTIONAL_MODES_H

#include "tests/oracle/data/faults.h"

enum { MODE_OPTIONS_MAX = 8, MODE_FAULT_TABLES_MAX = 2 };

/* Runs one seed, and records what fails in `failures` (trace.h). */
typedef void run_function(void);

struct mode_option {
    const char *name;
    run_function *run;    /* the mode that it selects. NULL: it modifies any optional mode */
    void (*enable)(void); /* may be NULL */
    /* Set if it takes an argument. Returns false if that is invalid. */
    bool (*parse)(const char *argument);
};

/* Any field may be empty. */
struct optional_modes {
    const char *usage;
    struct mode_option options[MODE_OPTIONS_MAX];
    /* For --only. */
    const struct fault *faults[MODE_FAULT_TABLES_MAX];
    const char *const *checks;
    size_t checks_count;

    /* Selects a directed scenario, and returns its mode, or NULL if there is none of this name. */
    run_function *(*direct)(const char *name);
    /* Returns false if the modes' own applications have no mutant of this name. */
    bool (*enable_mutant)(const char *name);
    /* Precedes each seed of an optional mode that has the full choice of random faults. */
    void (*vary_seed)(void);
    /* Follows each step of world.now_ms, before any member runs. */
    void (*begin_tick)(void);
};

extern const struct optional_modes optional_modes;

#endif
