/* database.h - opens, syncs and reopens one shard's RocksDB database, and explains its errors.
 *
 * After a failed write or compaction, RocksDB accepts writes again only once it has been reopened.
 * The shard's sync thread does that, so all other threads hold the lock while they use `db`. */
#ifndef REPLICATION_SERVERS_ROCKS_DATABASE_H
#define REPLICATION_SERVERS_ROCKS_DATABASE_H

#include "replication/servers/frontend/support/sizes.h"

#include <henge/status.h>
#include <pthread.h>
#include <rocksdb/c.h>
#include <stdatomic.h>

/* A compaction merges one table with about ten of the next level. */
enum { COMPACTION_TABLES = 12, BASE_LEVEL_TABLES = 4, MEMTABLES = 3 };

/* The memory of a process, which is divided among its shards. */
enum { CACHE_MB = 256, MEMTABLE_MB = 64 }; /* the defaults */

struct sizing {
    uint32_t shards;
    uint32_t cache_mb;
    uint32_t memtable_mb; /* of each of the MEMTABLES */
    uint32_t sizes_mb;
};

#define DEFAULT_SIZING ((struct sizing){1, CACHE_MB, MEMTABLE_MB, SIZES_MB})

struct database {
    rocksdb_t *db;         /* may be NULL if is_read_only */
    bool is_read_only;     /* the last reopen has failed */
    atomic_bool is_paused; /* no compaction may start */
    pthread_rwlock_t lock;
    atomic_bool is_contended; /* a manual compaction is cancelled, so that it releases the lock */
    char *directory;
    struct sizing sizing;
    uint64_t memtable_bytes, table_bytes; /* smaller on a small disk */
    int synced_fd;
};

/* Logs an error with its remedy. */
enum henge_status log_error(const char *error);
/* The same for an error of RocksDB, which may be NULL, and is freed. */
enum henge_status status_of(char *error);
/* The same for an entry that cannot be decoded. */
enum henge_status malformed(void);

/* Call database_close even if this fails. */
bool database_open(struct database *database, const char *directory, struct sizing sizing);
void database_close(struct database *database);
rocksdb_options_t *database_options(const struct database *database, char **error);
uint32_t database_open_files_max(uint32_t shards);
uint32_t database_share(uint32_t total, uint32_t shards, uint32_t least); /* of one shard */

/* Takes the lock for reading. Returns false, without the lock, if there is no database. */
bool database_acquire(struct database *database);
bool database_try_acquire(struct database *database); /* also false if it would have to wait */
void database_release(struct database *database);

/* Reads an entry of exactly this size. Returns HENGE_NOT_FOUND if the key is absent. The caller
 * keeps the database open. */
enum henge_status database_load(const struct database *database, const char *key, void *out,
                                size_t bytes);

/* Only the sync thread may call the following. */
enum henge_status database_sync(struct database *database);
/* Returns how much can be written after a sync before RocksDB does I/O on the writing thread. */
int64_t database_buffer_bytes(const struct database *database);
/* Rewrites all that it recovers from the WAL, so later syncs are reliable even if one has failed.
 * Compactions stay paused until database_resume. */
enum henge_status database_reopen(struct database *database);
void database_resume(struct database *database);
/* Waits for the reads that are in progress. */
void database_await_readers(struct database *database);
#endif
