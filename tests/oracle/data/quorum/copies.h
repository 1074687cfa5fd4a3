/* tests/oracle/data/quorum/copies.h - what must be readable while members are down. A disk keeps
 * its copy of a key from the moment that it is complete, until it is lost, the ring of any member
 * with a majority gives the key to others, or its member gives it up in one of the ways that
 * docs/internals/disks.md lists under "Restarts and absences". */
#ifndef TESTS_ORACLE_DATA_QUORUM_COPIES_H
#define TESTS_ORACLE_DATA_QUORUM_COPIES_H

#include "tests/oracle/data/member.h"

/* Call this when the cluster has converged. */
void copies_begin_round(void);
/* Updates each key's `kept`. Call it in every tick. */
void copies_track(void);
void copies_forget(const struct member *member);
/* Call this before a member stops. It gives up its provisional copies, or all of them if it leaves,
 * or crashes with a ring that its stalled engine has not saved. */
void copies_stopping(const struct member *member, enum stop stop);
/* Ends all faults, except that the members that are down stay down. Then waits until each store and
 * its node agree on whether they have a majority, and each member that has one can read every key
 * of which a quorum of owners are up and have kept their copies. */
void copies_require_readable(void);

#endif
