/* reads.c - see reads.h. */
#include "replication/servers/rocks/reads.h"

#include "replication/servers/frontend/support/log.h"
#include "replication/servers/rocks/damage.h"
#include "replication/servers/rocks/scan.h"

#include <stdlib.h>
#include <time.h>

enum { READERS = HELPER_THREADS_MAX, SHARD_READERS_MIN = 4 }; /* of all shards, and of one */
enum { BLOCK_CACHE_TIER = 1 }; /* RocksDB's kBlockCacheTier, which includes the memtables */

/* A lookup that misses is repeated by a reader. So while most of them miss, and the readers do not
 * wait for the disk, the worker tries only a sample of the gets, to notice when that changes. */
enum { SCORE_MAX = 256, SCORE_TO_SKIP = 128, SAMPLED_GETS = 16, QUICK_READ_NS = 50000 };
enum { QUICK_MISS = 1, HIT = -1, SLOW_MISS = -4 };

/* A get begins in the key space in which the recent ones have found their records. If it needs the
 * other one too, a write may have changed the layout in between, so it can go back and forth. */
enum { SPLIT_GETS_MAX = 16, LOOKUPS_MAX = 64 };

/* --- Errors --- */
bool take_damage(char *error, uint64_t *table_out) {
    struct block block;
    if (!block_parse(error, &block)) {
        return false;
    }
    server_log(HENGE_LOG_ERROR, "%s. Check the disk", error);
    rocksdb_free(error);
    *table_out = block.table;
    return true;
}

static enum henge_status run_report(const struct job *job) {
    struct reads *reads = job->context;
    struct range range;
    if (!database_acquire(reads->database)) {
        return HENGE_SYSTEM;
    }
    const enum henge_status status = damage_locate(reads->database->db, job->table, job->space,
                                                   (struct range){job->first, job->last}, &range);
    database_release(reads->database);
    if (status == HENGE_OK) { /* if the block is gone by now, a report gets the call repeated */
        range = is_empty(range) ? (struct range){job->first, job->first} : range;
        henge_storage_damaged(job->call, range.first, range.last);
    }
    return status;
}

/* Locating damage takes many reads. */
enum henge_status reads_fail(struct reads *reads, struct henge_storage_call *call, char space,
                             uint64_t hash, char *error) {
    struct job job = {run_report, reads, call, hash, hash, .space = space};
    return take_damage(error, &job.table) ? helper_submit(&reads->scanner, job) : status_of(error);
}

/* --- Gets --- */
/* RocksDB reports a block that is not cached as an error, but a table that is not open as an empty
 * value. No entry is empty. */
bool take_miss(char *error, bool is_found, size_t size) {
    if (error != NULL && strstr(error, "Result incomplete") == error) {
        rocksdb_free(error);
        return true;
    }
    return is_found && size == 0;
}

void reads_note_write(struct reads *reads, uint64_t hash, size_t bytes) {
    _Atomic uint64_t *hint = &reads->large[hash % LARGE_HINTS];
    if (bytes > WORKER_BYTES_MAX) {
        atomic_store_explicit(hint, hash, memory_order_relaxed);
    } else if (atomic_load_explicit(hint, memory_order_relaxed) == hash) {
        atomic_store_explicit(hint, ~hash, memory_order_relaxed);
    }
}

static void add_within(_Atomic int *score, int change, int most) {
    const int sum = atomic_load_explicit(score, memory_order_relaxed) + change;
    if (sum >= 0 && sum <= most) {
        atomic_store_explicit(score, sum, memory_order_relaxed);
    }
}

static void add_to_score(struct reads *reads, int change) {
    add_within(&reads->cheap_misses, change, SCORE_MAX);
}

static uint64_t clock_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

static enum henge_status run_missed_get(const struct job *job);

/* Returns HENGE_NOT_FOUND if the record has to be looked for in the other key space. On the worker,
 * it hands the job over unless it is quick. */
static enum henge_status look_up_entry(const struct job *job, struct slice key, bool is_worker) {
    struct reads *reads = job->context;
    const char space = key.bytes[0];
    char *error = NULL;
    struct slice entry = {0};
    struct header header;
    enum henge_status status = HENGE_OK;
    rocksdb_pinnableslice_t *found =
        rocksdb_get_pinned(reads->database->db, is_worker ? reads->in_memory : reads->anywhere,
                           key.bytes, key.size, &error);
    if (found != NULL) {
        entry.bytes = rocksdb_pinnableslice_value(found, &entry.size);
    }
    if (is_worker &&
        (take_miss(error, found != NULL, entry.size) || entry.size > WORKER_BYTES_MAX)) {
        status = helper_submit(&reads->readers,
                               (struct job){run_missed_get, reads, job->call, .key = job->key});
    } else if (error != NULL) {
        status = reads_fail(reads, job->call, space, job->key->hash, error);
    } else if (found == NULL) {
        status = space == RECORD ? HENGE_NOT_FOUND : HENGE_OK;
    } else if (!header_decode(entry, &header)) {
        status = malformed();
    } else if (space == INDEX && is_split(&header)) {
        status = HENGE_NOT_FOUND;
    } else {
        const struct henge_record record = record_decode(key, entry, &header);
        henge_storage_yield(job->call, &record);
    }
    if (found != NULL) {
        rocksdb_pinnableslice_destroy(found);
    }
    return status;
}

/* Releases the database. */
static enum henge_status look_up(const struct job *job, bool is_worker) {
    struct reads *reads = job->context;
    const bool expects_split =
        atomic_load_explicit(&reads->split_gets, memory_order_relaxed) > SPLIT_GETS_MAX / 2;
    char *bytes = key_create(expects_split ? RECORD : INDEX, job->key);
    const struct slice key = {bytes, PREFIX_BYTES + job->key->key_bytes};
    enum henge_status status = look_up_entry(job, key, is_worker);
    for (int i = 1; status == HENGE_NOT_FOUND && i < LOOKUPS_MAX; i++) {
        bytes[0] = bytes[0] == INDEX ? RECORD : INDEX;
        status = look_up_entry(job, key, is_worker);
    }
    if (status == HENGE_OK) {
        add_within(&reads->split_gets, bytes[0] == RECORD ? 1 : -1, SPLIT_GETS_MAX);
    }
    database_release(reads->database);
    free(bytes);
    return status == HENGE_NOT_FOUND ? malformed() : status;
}

static enum henge_status run_get(const struct job *job) {
    const struct reads *reads = job->context;
    return database_acquire(reads->database) ? look_up(job, false) : HENGE_SYSTEM;
}

static enum henge_status run_missed_get(const struct job *job) {
    const uint64_t start_ns = clock_ns();
    const enum henge_status status = run_get(job);
    add_to_score(job->context, clock_ns() - start_ns < QUICK_READ_NS ? QUICK_MISS : SLOW_MISS);
    return status;
}

/* Idle readers would have to be woken, which costs more than a lookup in vain. */
static bool is_worth_trying(struct reads *reads) {
    return atomic_load_explicit(&reads->cheap_misses, memory_order_relaxed) < SCORE_TO_SKIP ||
           ++reads->gets % SAMPLED_GETS == 0 || !helper_has_backlog(&reads->readers);
}

void reads_get(struct reads *reads, struct henge_storage_call *call,
               const struct henge_record *wanted) {
    const struct job job = {run_get, reads, call, .key = wanted};
    const uint64_t hint =
        atomic_load_explicit(&reads->large[wanted->hash % LARGE_HINTS], memory_order_relaxed);
    const bool is_large = hint == wanted->hash || wanted->key_bytes > WORKER_BYTES_MAX;
    if (is_large || !is_worth_trying(reads) || !database_try_acquire(reads->database)) {
        helper_submit(&reads->readers, job);
        return;
    }
    const enum henge_status status = look_up(&job, true);
    add_to_score(reads, status == HANDED_OVER ? 0 : HIT);
    complete_call(call, status);
}

/* --- Scans --- */
static enum henge_status run_scan(const struct job *job) {
    struct reads *reads = job->context;
    struct job rest = *job;
    char *error = NULL;
    if (!database_acquire(reads->database)) {
        return HENGE_SYSTEM;
    }
    const enum henge_status status = scan_yield_all(reads->database->db, &rest, &error);
    database_release(reads->database);
    if (error == NULL) {
        return status;
    }
    return take_damage(error, &rest.table) ? run_report(&rest) : status_of(error);
}

void reads_scan(struct reads *reads, struct henge_storage_call *call, uint64_t first,
                uint64_t last) {
    helper_submit(&reads->scanner, (struct job){run_scan, reads, call, first, .last = last});
}

/* A client may be waiting for it, so it does not queue behind the scans of background work. */
void reads_scan_group(struct reads *reads, struct henge_storage_call *call,
                      const struct henge_group_range *range) {
    helper_submit(&reads->readers,
                  (struct job){run_scan, reads, call, range->hash, range->hash, .range = range});
}

/* --- Starting --- */
bool reads_start(struct reads *reads, struct database *database) {
    reads->database = database;
    reads->anywhere = rocksdb_readoptions_create();
    reads->in_memory = rocksdb_readoptions_create();
    rocksdb_readoptions_set_read_tier(reads->in_memory, BLOCK_CACHE_TIER);
    for (uint64_t i = 0; i < LARGE_HINTS; i++) {
        reads->large[i] = ~i; /* which belongs in another slot */
    }
    const bool is_started =
        helper_start(&reads->scanner, "rocks-scan", 1) &&
        helper_start(&reads->readers, "rocks-read",
                     database_share(READERS, database->sizing.shards, SHARD_READERS_MIN));
    helper_defer_wakeups(&reads->readers);
    return is_started;
}

void reads_stop(struct reads *reads) {
    helper_stop(&reads->readers); /* first, because they submit to the scanner */
    helper_stop(&reads->scanner);
    if (reads->database != NULL) {
        rocksdb_readoptions_destroy(reads->in_memory);
        rocksdb_readoptions_destroy(reads->anywhere);
    }
}
