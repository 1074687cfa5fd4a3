/* budget.h - limits the CPU time of scripts and MULTI blocks, which hold up their shard.
 *
 * Each one has a limit. Many of them can be queued, so all those of one loop iteration also have a
 * limit together, after which only short ones still run. Time in which the thread is descheduled
 * does not count. Each thread has its own budget. */
#ifndef SERVERS_FRONTEND_SCRIPTING_BUDGET_H
#define SERVERS_FRONTEND_SCRIPTING_BUDGET_H

void budget_begin_iteration(void);
void budget_begin(void); /* of a script or a block */
/* Returns the error with which it must fail, or NULL. A call costs one read of the clock. */
const char *budget_check(void);
#endif
