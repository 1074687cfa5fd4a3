/* tests/oracle/data/tally.h - totals over all seeds, which show what a sweep has exercised. */
#ifndef TESTS_ORACLE_DATA_TALLY_H
#define TESTS_ORACLE_DATA_TALLY_H

/* Call it before forking. Returns false if there is no shared memory. */
bool tally_open(void);
/* Counts one occurrence. Both strings must be static. */
void tally(const char *group, const char *name);
/* Prints one line per group. */
void tally_print(void);

#endif
