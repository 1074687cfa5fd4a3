/* reads.c - see reads.h. */
#include "servers/rocks/reads.h"

#include "servers/frontend/support/log.h"
#include "servers/rocks/damage.h"

#include <stdlib.h>
#include <time.h>

enum { READERS = HELPER_THREADS_MAX, SHARD_READERS_MIN = 4 }; /* of all shards, and of one */
enum { BLOCK_CACHE_TIER = 1 }; /* RocksDB's kBlockCacheTier, which includes the memtables */

/* A lookup that misses is repeated by a reader. So while most of them miss, and the readers do not
 * wait for the disk, the worker tries only a sample of the gets, to notice when that changes. */
enum { SCORE_MAX = 256, SCORE_TO_SKIP = 128, SAMPLED_GETS = 16, QUICK_READ_NS = 50000 };
enum { QUICK_MISS = 1, HIT = -1, SLOW_MISS = -4 };

/* Decodes an entry of the records or the index. Returns false if it is malformed. */
static bool decode(struct slice key, struct slice entry, struct henge_record *record_out) {
    struct header header;
    if (key.size < PREFIX_BYTES || entry.size < sizeof(header)) {
        return false;
    }
    memcpy(&header, entry.bytes, sizeof(header));
    *record_out = (struct henge_record){.hash = hash_of(key),
                                        .version = header.version,
                                        .key = key.bytes + PREFIX_BYTES,
                                        .key_bytes = key.size - PREFIX_BYTES,
                                        .value = entry.bytes + sizeof(header),
                                        .value_bytes = entry.size - sizeof(header),
                                        .is_deleted = header.is_deleted != 0};
    return true;
}

/* --- Errors --- */
bool take_damage(char *error, uint64_t *table_out) {
    struct block block;
    if (!damage_parse(error, &block)) {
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

static void add_to_score(struct reads *reads, int change) {
    const int score = atomic_load_explicit(&reads->cheap_misses, memory_order_relaxed) + change;
    if (score >= 0 && score <= SCORE_MAX) {
        atomic_store_explicit(&reads->cheap_misses, score, memory_order_relaxed);
    }
}

static uint64_t clock_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

static enum henge_status run_missed_get(const struct job *job);

/* Releases the database. On the worker, it hands the job over unless it is quick. */
static enum henge_status look_up(const struct job *job, bool is_worker) {
    struct reads *reads = job->context;
    char *bytes = key_create(RECORD, job->key), *error = NULL;
    const struct slice key = {bytes, PREFIX_BYTES + job->key->key_bytes};
    struct slice entry = {0};
    struct henge_record record;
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
        status = reads_fail(reads, job->call, RECORD, job->key->hash, error);
    } else if (found != NULL && decode(key, entry, &record)) {
        henge_storage_yield(job->call, &record);
    } else if (found != NULL) {
        status = malformed();
    }
    if (found != NULL) {
        rocksdb_pinnableslice_destroy(found);
    }
    database_release(reads->database);
    free(bytes);
    return status;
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
rocksdb_iterator_t *index_open(rocksdb_t *db, uint64_t first, uint64_t last, struct prefix *buffer,
                               rocksdb_readoptions_t **options_out) {
    const struct slice end = prefix_after(INDEX, last, buffer);
    rocksdb_readoptions_t *options = *options_out = rocksdb_readoptions_create();
    rocksdb_readoptions_set_fill_cache(options, false); /* keep the hot blocks in the cache */
    rocksdb_readoptions_set_iterate_upper_bound(options, end.bytes, end.size);
    rocksdb_iterator_t *iterator = rocksdb_create_iterator(db, options);
    rocksdb_iter_seek(iterator, prefix_of(INDEX, first).bytes, PREFIX_BYTES);
    return iterator;
}

/* RocksDB keeps pointers to the bounds, so the caller frees them after the iterator. */
static rocksdb_iterator_t *group_open(rocksdb_t *db, const struct job *job, char *bounds_out[2],
                                      struct prefix *buffer, rocksdb_readoptions_t **options_out) {
    const struct henge_group_range *range = job->range;
    const struct henge_record from = {range->hash, .key = range->from,
                                      .key_bytes = range->from_bytes};
    const struct henge_record until = {range->hash, .key = range->until,
                                       .key_bytes = range->until_bytes};
    bounds_out[0] = key_create(job->space, &from);
    bounds_out[1] = key_create(job->space, &until);
    const struct slice end = until.key_bytes > 0
                                 ? (struct slice){bounds_out[1], PREFIX_BYTES + until.key_bytes}
                                 : prefix_after(job->space, range->hash, buffer);
    rocksdb_readoptions_t *options = *options_out = rocksdb_readoptions_create();
    rocksdb_readoptions_set_iterate_lower_bound(options, bounds_out[0],
                                                PREFIX_BYTES + from.key_bytes);
    rocksdb_readoptions_set_iterate_upper_bound(options, end.bytes, end.size);
    rocksdb_iterator_t *iterator = rocksdb_create_iterator(db, options);
    (range->is_reverse ? rocksdb_iter_seek_to_last : rocksdb_iter_seek_to_first)(iterator);
    return iterator;
}

/* Advances job->first as it goes. */
static enum henge_status yield_all(rocksdb_iterator_t *iterator, struct job *job) {
    const bool is_reverse = job->range != NULL && job->range->is_reverse;
    for (; rocksdb_iter_valid(iterator);
         (is_reverse ? rocksdb_iter_prev : rocksdb_iter_next)(iterator)) {
        struct slice key, entry;
        struct henge_record record;
        key.bytes = rocksdb_iter_key(iterator, &key.size);
        entry.bytes = rocksdb_iter_value(iterator, &entry.size);
        if (!decode(key, entry, &record)) {
            return malformed();
        }
        job->first = record.hash;
        if (!henge_storage_yield(job->call, &record)) {
            break;
        }
    }
    return HENGE_OK;
}

static enum henge_status run_scan(const struct job *job) {
    struct reads *reads = job->context;
    struct job rest = *job;
    struct prefix buffer;
    char *bounds[2] = {NULL, NULL};
    if (!database_acquire(reads->database)) {
        return HENGE_SYSTEM;
    }
    rocksdb_readoptions_t *options;
    rocksdb_iterator_t *iterator =
        job->range != NULL
            ? group_open(reads->database->db, job, bounds, &buffer, &options)
            : index_open(reads->database->db, job->first, job->last, &buffer, &options);
    const enum henge_status status = yield_all(iterator, &rest);
    char *error = NULL;
    rocksdb_iter_get_error(iterator, &error); /* an error looks like the end of the range */
    rocksdb_iter_destroy(iterator);
    rocksdb_readoptions_destroy(options);
    free(bounds[0]);
    free(bounds[1]);
    database_release(reads->database);
    if (error == NULL) {
        return status;
    }
    return take_damage(error, &rest.table) ? run_report(&rest) : status_of(error);
}

void reads_scan(struct reads *reads, struct henge_storage_call *call, uint64_t first,
                uint64_t last) {
    helper_submit(&reads->scanner,
                  (struct job){run_scan, reads, call, first, last, .space = INDEX});
}

/* A client may be waiting for it, so it does not queue behind the scans of background work. */
void reads_scan_group(struct reads *reads, struct henge_storage_call *call,
                      const struct henge_group_range *range) {
    helper_submit(&reads->readers,
                  (struct job){run_scan, reads, call, range->hash, range->hash,
                               .space = range->needs_values ? RECORD : INDEX, .range = range});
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
