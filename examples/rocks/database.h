/* database.h - opens, syncs and reopens one shard's RocksDB database, and explains its errors.
 *
 * After a failed write or compaction, RocksDB accepts writes again only once it has been reopened.
 * The shard's sync thread does that, so all other threads hold the lock while they use `db`. */
#ifndef EXAMPLES_ROCKS_DATABASE_H
#define EXAMPLES_ROCKS_DATABASE_H

#include <henge/status.h>
#include <pthread.h>
#include <rocksdb/c.h>
#include <stdatomic.h>
#include <stdbool.h>

/* A compaction merges one table with about ten of the next level. */
enum { COMPACTION_TABLES = 12, MEMTABLES = 3 };

struct database {
    rocksdb_t *db;         /* may be NULL if is_read_only */
    bool is_read_only;     /* the last reopen has failed */
    atomic_bool is_paused; /* no compaction may start */
    pthread_rwlock_t lock;
    atomic_bool is_contended; /* a manual compaction is cancelled, so that it releases the lock */
    char *directory;
    uint32_t shards;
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
bool database_open(struct database *database, const char *directory, uint32_t shards);
void database_close(struct database *database);
uint32_t database_open_files_max(uint32_t shards);

/* Takes the lock for reading. Returns false, without the lock, if there is no database. */
bool database_acquire(struct database *database);
void database_release(struct database *database);

/* Only the sync thread may call the following. */
enum henge_status database_sync(struct database *database);
/* Rewrites all that it recovers from the WAL, so later syncs are reliable even if one has failed.
 * Compactions stay paused until database_resume. */
enum henge_status database_reopen(struct database *database);
void database_resume(struct database *database);
/* Waits for the reads that are in progress. */
void database_await_readers(struct database *database);
#endif
