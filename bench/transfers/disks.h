/* bench/transfers/disks.h - measures the writes to the members' data directories. One thread. */
#ifndef BENCH_TRANSFERS_DISKS_H
#define BENCH_TRANSFERS_DISKS_H

#include <stdint.h>

/* Counts what the library has passed to write(2) for regular files. */
uint64_t disks_bytes_written(void);

#endif
