/* core/storage/owners_file.h - NAME.owners in data_dir, which holds the list of owners:
 *
 *     # henge owners
 *     hash = 5d1f3c0a9b8e7766
 *     owners = 9a3c51f0...
 *     votes = 9a3c51f0...
 *
 * The last two lines are the parts of membership/state/saved_owners.h in hexadecimal, and `hash` is
 * the XXH3 of all their bytes.
 *
 * A file of 0.7.0 or earlier lacks the last line. Its votes may be in NAME.votes, which has the
 * same three lines, and a hash of the ring that belongs to them after their first 16 bytes.
 *
 * These functions block, and run on application threads. */
#ifndef CORE_STORAGE_OWNERS_FILE_H
#define CORE_STORAGE_OWNERS_FILE_H

#include "core/storage/data_file.h"
#include "membership/state/saved_owners.h"

/* *saved_out is NULL if there is no file, and after a failure: HENGE_CORRUPT if the file is
 * malformed, HENGE_SYSTEM (with errno) if it is unreadable, or HENGE_NO_MEMORY. */
enum henge_status owners_file_read(struct memory *memory, const struct data_file *file,
                                   struct saved_owners **saved_out, bool *has_votes_out);
/* Adds the votes of NAME.votes to *saved, which may be NULL, if they belong to its ring. Fails like
 * owners_file_read, and then leaves *saved unchanged. */
enum henge_status votes_file_read(struct memory *memory, const struct data_file *file,
                                  struct saved_owners **saved);
/* Also deletes NAME.votes. After HENGE_SYSTEM, errno has the cause. */
enum henge_status owners_file_write(struct memory *memory, const struct data_file *file,
                                    const struct saved_owners *saved);

#endif
