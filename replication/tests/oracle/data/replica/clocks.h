/* replication/tests/oracle/data/replica/clocks.h - the wall clocks of the seeds that use expiry.
 *
 * In half of those seeds, one member's clock is wrong and all others are right. It jumps either way
 * by up to three weeks, whether the member is running or down. No key may then expire more than
 * five seconds early, as docs/replication/expiry.md promises: half of that is allowed when a
 * lifetime begins, and half when it ends. In the other seeds, all clocks jump by seconds, and no
 * key may expire before some clock has passed its time. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_CLOCKS_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_CLOCKS_H

#include "tests/oracle/data/world.h"

/* Call this in the seeds that use expiry, unless they are directed. */
void clocks_choose(void);
void clocks_tick(void);
/* Returns whether the seed has one wrong clock. */
bool clocks_have_outlier(void);
/* Returns whether other faults may change this member's clock. */
bool clocks_may_change(const struct member *member);
/* Ends the jumps. A member whose clock was the wrong one restarts with the right time. */
void clocks_correct(void);

/* These bound the time by which a key may expire now, and from which a lifetime may be counted. */
uint64_t clocks_latest_ms(void);
uint64_t clocks_earliest_ms(void);

#endif
