/* tests/oracle/data/only.h - the option --only, which limits a run to some faults and checks.
 *
 * A bug that needs a rare fault then shows in a large share of the seeds. So a test that looks for
 * it does not depend on one seed's schedule, which any change in henge can alter. */
#ifndef TESTS_ORACLE_DATA_ONLY_H
#define TESTS_ORACLE_DATA_ONLY_H

/* Adds a name from a table of faults, or a check of an optional mode. Returns false if there is
 * none of this name. */
bool only_add(const char *name);
bool only_is_set(void);
/* Returns whether the name was given or, without --only, `otherwise`. */
bool only_selects(const char *name, bool otherwise);

#endif
