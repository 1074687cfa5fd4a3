/* tables.h - reads a table without RocksDB, which rejects all of it if its metadata is damaged.
 *
 * A block is recognized by its structure and its checksum alone, so damage affects no other block.
 * If one bit of a block has flipped, the checksum also reveals which, and thus which keys the block
 * had. Heavier damage passes for that at most once in 32,000 times, so its values are never used:
 * its entries are visited as deletions. Any thread. */
#ifndef REPLICATION_SERVERS_ROCKS_TABLES_H
#define REPLICATION_SERVERS_ROCKS_TABLES_H

#include "replication/servers/rocks/raw.h"

/* Returns false if entries may be missing. */
bool table_read(struct file_image file, struct raw_visitor visitor);
/* Returns where the data blocks end, or 0 if that is unknown. */
uint64_t table_data_bytes(struct file_image file);
/* Visits one damaged block, and sets the patch's offset and byte. Returns false if its keys are
 * unknown. */
bool table_read_flipped(struct file_image file, size_t offset, size_t size,
                        struct raw_visitor visitor, struct patch *patch);
#endif
