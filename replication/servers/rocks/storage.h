/* storage.h - one shard's records in a RocksDB database, as a struct henge_storage.
 *
 * The shard's thread runs the callbacks. Those that would block, or copy much data, complete on
 * helper threads, which belong to this storage alone. */
#ifndef REPLICATION_SERVERS_ROCKS_STORAGE_H
#define REPLICATION_SERVERS_ROCKS_STORAGE_H

#include "replication/servers/rocks/format.h"
#include "replication/servers/rocks/space.h"

/* Opens or creates the database, which gets 1/shards of the memory and descriptors. On failure,
 * prints the cause and the remedy, and returns false. The other functions take
 * storage_out->context. */
bool storage_open(const char *directory, struct sizing sizing, struct henge_storage *storage_out);
const char *storage_directory(void *context);
void storage_close(void *context);                   /* waits for the calls in flight */
struct storage_totals storage_totals(void *context); /* any thread */
uint32_t storage_descriptors(uint32_t shards);       /* how many each storage may need */
/* See space_measure. It also reclaims the space of deleted keys, and corrects the totals after
 * damage, so call it regularly. */
void storage_measure(void *context, uint64_t free_bytes, struct usage *total);
#endif
