/* core/storage/installed_file.h - NAME.installed in data_dir, which holds the last installed ring
 * (henge/installed_ring.h):
 *
 *     # henge installed ring
 *     version = 17
 *     hash = 5d1f3c0a9b8e7766
 *     members = 0103000000...
 *
 * `members` is the encoding of ring/member_list.h in hexadecimal, and `hash` is the XXH3 of its
 * bytes. A released ring is saved too, as an empty list. These functions block, and run on
 * application threads. */
#ifndef CORE_STORAGE_INSTALLED_FILE_H
#define CORE_STORAGE_INSTALLED_FILE_H

#include "core/storage/data_file.h"
#include "membership/state/installed_ring.h"

/* Returns one reference, or NULL if there is no file. Fails with HENGE_CORRUPT if the file is
 * malformed, with HENGE_SYSTEM (and sets errno) if it is unreadable, or with HENGE_NO_MEMORY. */
enum henge_status installed_file_read(struct memory *memory, const char *directory,
                                      const char *name, struct installed_ring **ring_out);
/* After HENGE_SYSTEM, errno has the cause. */
enum henge_status installed_file_write(struct memory *memory, const char *directory,
                                       const char *name, const struct installed_ring *ring);

#endif
