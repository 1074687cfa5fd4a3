/* core/storage/owners_file.h - the two files in data_dir that hold the list of owners. NAME.owners
 * has the ring of the storage policy, and NAME.votes the votes and the lineage:
 *
 *     # henge owners
 *     hash = 5d1f3c0a9b8e7766
 *     owners = 9a3c51f0...
 *
 * `owners` is that part of membership/state/saved_owners.h in hexadecimal, and `hash` is the XXH3
 * of its bytes. These functions block, and run on application threads. */
#ifndef CORE_STORAGE_OWNERS_FILE_H
#define CORE_STORAGE_OWNERS_FILE_H

#include "core/storage/data_file.h"
#include "membership/state/saved_owners.h"

enum owners_part { OWNERS_PART_RING, OWNERS_PART_VOTES };

/* Appends the file's part to *saved, which starts as NULL and stays so if there is no file. Read
 * the ring first. Fails with HENGE_CORRUPT if the file is malformed, with HENGE_SYSTEM (and sets
 * errno) if it is unreadable, or with HENGE_NO_MEMORY. *saved is then unchanged. */
enum henge_status owners_file_read(struct memory *memory, const struct data_file *file,
                                   enum owners_part part, struct saved_owners **saved);
/* An empty part creates no file. After HENGE_SYSTEM, errno has the cause. */
enum henge_status owners_file_write(struct memory *memory, const struct data_file *file,
                                    enum owners_part part, const struct saved_owners *saved);

#endif
