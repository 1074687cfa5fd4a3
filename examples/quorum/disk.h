/* disk.h - this member's records, in LMDB. It knows nothing about the cluster.
 *
 * Any thread may read, and never waits for the writer. A change is durable when its transaction has
 * been committed, and readers never see it earlier. Any storage error exits the process, which the
 * other members handle as a crash. */
#ifndef EXAMPLES_QUORUM_DISK_H
#define EXAMPLES_QUORUM_DISK_H

#include "record.h"

#include <lmdb.h>

struct disk {
    MDB_env *env;
    MDB_dbi table;
    const char *member; /* the name of the member that has it open */
};

/* For one thread. Each read sees the latest commit. */
struct disk_reader {
    const struct disk *disk;
    MDB_txn *txn; /* reused, because beginning a new one takes a lock */
};

/* The hashes from `first` to `last`, inclusive. It wraps around zero if first > last. */
struct span {
    uint64_t first, last;
};

void disk_open(struct disk *disk, const char *directory, const char *member);
void disk_close(struct disk *disk);

/* A database is new until it has a record or has been marked as used. The mark distinguishes a
 * member that happens to have no keys from one that has lost them. */
bool disk_is_new(const struct disk *disk);

/* Returns whether another member was the last to use it. */
bool disk_is_foreign(const struct disk *disk);

/* Returns the random ID of the database. The first call chooses and commits it. */
uint64_t disk_identify(const struct disk *disk);

/* Returns a number that is lower in an older copy of the database: see disk_advance. */
uint64_t disk_data_version(const struct disk *disk);

/* Returns the number of records, including tombstones. */
size_t disk_count(const struct disk *disk);

/* --- Reading --- */

struct disk_reader disk_reader_open(const struct disk *disk);
void disk_reader_close(struct disk_reader *reader);

/* Appends the record that has the key of `wanted`, if there is one. */
void disk_get(struct disk_reader *reader, const struct record *wanted, struct buffer *out);

/* Replaces the contents of `page` with the first records of the span, in hash order, and returns
 * the last hash that the page covers. Equal records result in equal pages on all members. */
uint64_t disk_read_page(struct disk_reader *reader, struct span span, struct buffer *page);

/* --- Writing --- */

/* A commit syncs the disk, unless the transaction has changed nothing. */
MDB_txn *disk_begin(const struct disk *disk);
void disk_commit(MDB_txn *txn);

/* Stores each of the records unless its key has the same or a newer version, so it is harmless if
 * they arrive twice or out of order. Returns how many it has stored. */
size_t disk_merge(const struct disk *disk, MDB_txn *txn, struct slice records);

/* Erases each of the records unless its key has been written since. */
void disk_erase(const struct disk *disk, MDB_txn *txn, struct slice records);

void disk_erase_span(const struct disk *disk, MDB_txn *txn, struct span span);

/* Raises the data version, which also marks the database as used. Returns the new version. */
uint64_t disk_advance(const struct disk *disk, MDB_txn *txn);

/* Commits the mark in a separate transaction. */
void disk_mark_used(const struct disk *disk);

#endif
