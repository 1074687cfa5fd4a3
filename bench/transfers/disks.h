/* bench/transfers/disks.h - the members' data directories. They are real, and are kept in memory if
 * the host has /dev/shm. They are removed when the program exits. One thread. */
#ifndef BENCH_TRANSFERS_DISKS_H
#define BENCH_TRANSFERS_DISKS_H

#include "henge/config.h"
#include <stdint.h>

/* Creates an empty directory, whose path has not been used before. */
void disk_create(char path_out[HENGE_PATH_BYTES]);
void disk_remove(const char *path);
/* Counts what the library has passed to write(2) for regular files. */
uint64_t disks_bytes_written(void);

#endif
