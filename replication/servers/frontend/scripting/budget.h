/* budget.h - limits the CPU time of scripts and MULTI blocks, which hold up their shard.
 *
 * Each one has a limit, toward which the time that the thread is descheduled does not count.
 * shares.h limits all of them together. Each thread has its own budget. */
#ifndef REPLICATION_SERVERS_FRONTEND_SCRIPTING_BUDGET_H
#define REPLICATION_SERVERS_FRONTEND_SCRIPTING_BUDGET_H

#include <stdint.h>

void budget_begin(void); /* of a script or a block */
/* Returns the error with which it must fail, or NULL. A call costs one read of the clock. */
const char *budget_check(void);
uint64_t budget_end(void); /* returns the nanoseconds that it has used */
#endif
