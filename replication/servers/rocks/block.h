/* block.h - a damaged block of a table: how RocksDB's errors name it, and how to empty it in place.
 *
 * These functions work on the table's file and not through RocksDB, so any thread may call them. */
#ifndef REPLICATION_SERVERS_ROCKS_BLOCK_H
#define REPLICATION_SERVERS_ROCKS_BLOCK_H

#include "replication/servers/rocks/database.h"
#include "replication/servers/rocks/raw.h"

/* A block that has failed its checksum, or cannot be read. */
struct block {
    uint64_t table, offset, bytes;
    bool is_unreadable;      /* then `offset` is where the read has failed, anywhere in the block */
    uint32_t checksum_error; /* the computed checksum minus the stored one */
};

/* Returns false if this error of RocksDB, which may be NULL, is about anything else. */
bool block_parse(const char *error, struct block *block_out);

/* Whether the error is about an unreadable block on a disk that has failed as a whole. Such a disk
 * may come back with its data, so that is no damage. */
bool block_is_disk_failing(const char *error);

/* Whether the table's properties place the error's corrupt block among the data. It is slow. */
bool block_is_in_data(const char *error);

/* Takes the block one step towards being valid and empty. The error of the next read describes it
 * for the next step. An unreadable page is replaced first, then the contents, then the checksum.
 * A range deletion must cover the block, because a lookup in an empty one can crash RocksDB. */
enum henge_status block_blank(const char *directory, const struct block *block);
enum henge_status block_patch(const char *directory, struct patch patch);
#endif
