/* reads.h - the gets and scans of one shard.
 *
 * The worker looks only in RocksDB's memory. A lookup that needs the disk, or would copy a large
 * record, goes to a reader thread, so one slow read delays no other request. */
#ifndef REPLICATION_SERVERS_ROCKS_READS_H
#define REPLICATION_SERVERS_ROCKS_READS_H

#include "replication/servers/rocks/database.h"
#include "replication/servers/rocks/format.h"
#include "replication/servers/rocks/helper.h"

enum { WORKER_BYTES_MAX = 256 << 10 }; /* that the worker copies for one call */
enum { LARGE_HINTS = 1024 };

struct reads {
    struct database *database;
    rocksdb_readoptions_t *anywhere, *in_memory;
    struct helper readers, scanner;
    /* A lookup in a memtable copies the value before it reveals the size, so this direct-mapped
     * table has the hashes of recently written large records. It is only a hint. */
    _Atomic uint64_t large[LARGE_HINTS];
    /* Rises with each miss that a reader serves from the kernel's cache, and falls with hits and
     * slow reads. Updates race, which is harmless. */
    _Atomic int cheap_misses;
    /* Rises with each get that finds a split record, and falls with the others. Likewise. */
    _Atomic int split_gets;
    uint32_t gets; /* only for the worker */
};

/* Call reads_stop even if this fails. */
bool reads_start(struct reads *reads, struct database *database);
void reads_stop(struct reads *reads); /* waits for the reads in flight; ignores a zeroed struct */

void reads_get(struct reads *reads, struct henge_storage_call *call,
               const struct henge_record *wanted);
void reads_scan(struct reads *reads, struct henge_storage_call *call, uint64_t first,
                uint64_t last);
void reads_scan_group(struct reads *reads, struct henge_storage_call *call,
                      const struct henge_group_range *range);
void reads_note_write(struct reads *reads, uint64_t hash, size_t bytes);

/* Returns whether a lookup with the options `in_memory` has missed, and then frees its error. */
bool take_miss(char *error, bool is_found, size_t size);
/* Consumes the error of a lookup. Returns the status of its call, or HANDED_OVER. */
enum henge_status reads_fail(struct reads *reads, struct henge_storage_call *call, char space,
                             uint64_t hash, char *error);
/* Returns true if an error, which may be NULL, is a damaged block, and then logs and frees it. */
bool take_damage(char *error, uint64_t *table_out);
#endif
