/* core/storage/owners_file.h - NAME.owners in data_dir, which holds the other owners of a ring with
 * the storage policy:
 *
 *     # henge owners
 *     hash = 5d1f3c0a9b8e7766
 *     owners = 9a3c51f0...
 *
 * `owners` is the encoding of membership/state/saved_owners.h in hexadecimal, and `hash` is the
 * XXH3 of its bytes. These functions block, and run on application threads. */
#ifndef CORE_STORAGE_OWNERS_FILE_H
#define CORE_STORAGE_OWNERS_FILE_H

#include "core/storage/data_file.h"
#include "membership/state/saved_owners.h"

/* Returns NULL in *saved_out if there is no file. Fails with HENGE_CORRUPT if the file is
 * malformed, with HENGE_SYSTEM (and sets errno) if it is unreadable, or with HENGE_NO_MEMORY. */
enum henge_status owners_file_read(struct memory *memory, const struct data_file *file,
                                   struct saved_owners **saved_out);
/* After HENGE_SYSTEM, errno has the cause. */
enum henge_status owners_file_write(struct memory *memory, const struct data_file *file,
                                    const struct saved_owners *saved);

#endif
