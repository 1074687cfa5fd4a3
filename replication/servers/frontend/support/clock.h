/* clock.h - the time, in nanoseconds. Any thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_SUPPORT_CLOCK_H
#define REPLICATION_SERVERS_FRONTEND_SUPPORT_CLOCK_H

#include <stdint.h>

uint64_t now_ns(void);        /* on CLOCK_MONOTONIC */
uint64_t wall_ns(void);       /* since the Unix epoch */
uint64_t thread_cpu_ns(void); /* that the calling thread has used */

#endif
