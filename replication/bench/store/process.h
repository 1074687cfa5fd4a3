/* replication/bench/store/process.h - the real process that hosts the simulation: its limits, its
 * temporary directory, and how it exits early. */
#ifndef REPLICATION_BENCH_STORE_PROCESS_H
#define REPLICATION_BENCH_STORE_PROCESS_H

#include "replication/bench/store/options.h"
#include <stddef.h>

/* Exits with an explanation if this machine cannot run that many members. */
void process_begin(const struct options *options, uint32_t members_max);
/* A temporary directory, which is removed at exit. */
const char *process_directory(void);
void process_empty_directory(void);
/* Exits if SIGINT, SIGTERM, SIGHUP or SIGPIPE has arrived. */
void process_check_signals(void);
uint64_t process_resident_bytes(void);
void process_tune_malloc(bool is_starting_member);

/* These exit with code 1. The second does so only if it is out of memory, and zeroes the memory. */
[[noreturn, gnu::format(printf, 1, 2)]] void process_fail(const char *format, ...);
void *process_allocate(size_t count, size_t item_bytes);

#endif
