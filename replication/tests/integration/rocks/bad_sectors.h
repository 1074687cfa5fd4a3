/* bad_sectors.h - makes pages of a file unreadable, by replacing pread and pwrite in this process.
 *
 * They behave as in Linux's page cache. A read stops short of a bad page, or fails with EIO if it
 * begins in one. A write heals a bad page if it covers all of it, and otherwise fails too. */
#ifndef REPLICATION_TESTS_INTEGRATION_ROCKS_BAD_SECTORS_H
#define REPLICATION_TESTS_INTEGRATION_ROCKS_BAD_SECTORS_H

#include <stddef.h>

/* Spoils the pages that have these bytes. Returns false if that would be too many. */
bool bad_sectors_add(const char *path, size_t offset, size_t bytes);
/* Once this many more transfers have hit a bad page, all fail, as in a controller reset. */
void bad_sectors_fail_disk_after(unsigned errors);
void bad_sectors_clear(void);

#endif
