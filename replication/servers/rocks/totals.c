/* totals.c - see totals.h. */
#include "replication/servers/rocks/totals.h"

#include "replication/servers/frontend/support/clock.h"
#include "replication/servers/rocks/block.h"
#include "replication/servers/rocks/scan.h"

enum { REST_FACTOR = 10 }; /* after a count, so that one which keeps failing costs little */

/* The fields wrap around, so either argument may be negative. */
static struct stored_totals sum_of(struct stored_totals one, struct stored_totals other) {
    return (struct stored_totals){
        {one.totals.keys + other.totals.keys, one.totals.bytes + other.totals.bytes},
        one.losses + other.losses};
}

void totals_init(struct totals *totals, struct database *database) {
    *totals = (struct totals){.database = database, .lock = PTHREAD_MUTEX_INITIALIZER};
}

bool totals_load(struct totals *totals) {
    struct stored_totals stored = {0};
    enum henge_status status = database_load(totals->database, TOTALS_KEY, &stored, sizeof(stored));
    totals->is_marked = status == HENGE_OK;
    if (status == HENGE_NOT_FOUND) {
        status = database_load(totals->database, OLDER_TOTALS_KEY, &stored.totals,
                               sizeof(stored.totals));
    }
    const bool is_ok = status == HENGE_OK || status == HENGE_NOT_FOUND;
    pthread_mutex_lock(&totals->lock);
    if (is_ok) {
        totals->stored = stored;
    } else {
        totals->stored.losses++;
    }
    totals->correction = (struct stored_totals){0};
    pthread_mutex_unlock(&totals->lock);
    return is_ok;
}

struct storage_totals totals_get(struct totals *totals) {
    pthread_mutex_lock(&totals->lock);
    const struct stored_totals sum = sum_of(totals->stored, totals->correction);
    pthread_mutex_unlock(&totals->lock);
    return sum.totals;
}

/* --- Writing --- */
void totals_begin_write(struct totals *totals, struct storage_totals change, bool has_loss,
                        rocksdb_writebatch_t *batch) {
    pthread_mutex_lock(&totals->lock);
    totals->next = sum_of(sum_of(totals->stored, totals->correction),
                          (struct stored_totals){change, has_loss});
    totals->is_correcting = totals->correction.losses != 0;
    pthread_mutex_unlock(&totals->lock);
    rocksdb_writebatch_put(batch, TOTALS_KEY, strlen(TOTALS_KEY), (const char *)&totals->next,
                           sizeof(totals->next));
    if (!totals->is_marked) {
        mark_format(batch);
    }
}

void totals_end_write(struct totals *totals, bool has_succeeded) {
    if (has_succeeded) {
        totals->is_marked = true;
        pthread_mutex_lock(&totals->lock);
        totals->stored = totals->next;
        if (totals->is_correcting) {
            totals->correction = (struct stored_totals){0};
        }
        pthread_mutex_unlock(&totals->lock);
    }
}

/* --- Counting --- */
/* Returns false if the count is incomplete. */
static bool count_records(struct totals *totals, rocksdb_readoptions_t *options,
                          struct storage_totals *totals_out) {
    const struct database *database = totals->database;
    struct block block;
    struct prefix buffer;
    struct header header;
    char *error = NULL;
    const struct slice end = prefix_after(INDEX, UINT64_MAX, &buffer);
    rocksdb_readoptions_set_iterate_upper_bound(options, end.bytes, end.size);
    rocksdb_iterator_t *iterator = rocksdb_create_iterator(database->db, options);
    rocksdb_iter_seek(iterator, prefix_of(INDEX, 0).bytes, PREFIX_BYTES);
    while (!database->is_contended && key_at(iterator).size >= PREFIX_BYTES &&
           header_decode(entry_at(iterator), &header)) {
        count_record(totals_out, key_at(iterator).size - PREFIX_BYTES, &header, 1);
        rocksdb_iter_next(iterator);
    }
    rocksdb_iter_get_error(iterator, &error);
    if (block_parse(error, &block)) {
        totals->damaged_table = block.table;
    }
    const bool is_complete = error == NULL && !rocksdb_iter_valid(iterator);
    rocksdb_free(error);
    rocksdb_iter_destroy(iterator);
    return is_complete;
}

/* A snapshot has the records and the totals as of the same write, and later writes change both
 * alike. So their difference stays valid. Returns all zeros if it fails. */
static struct stored_totals find_correction(struct totals *totals) {
    const struct database *database = totals->database;
    struct stored_totals stored = {0};
    struct storage_totals counted = {0};
    char *error = NULL;
    size_t size = 0;
    const rocksdb_snapshot_t *snapshot = rocksdb_create_snapshot(database->db);
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    rocksdb_readoptions_set_snapshot(options, snapshot);
    rocksdb_readoptions_set_fill_cache(options, false);
    char *found = rocksdb_get(database->db, options, TOTALS_KEY, strlen(TOTALS_KEY), &size, &error);
    if (found != NULL && size == sizeof(stored)) {
        memcpy(&stored, found, size);
    }
    const bool is_counted = stored.losses != 0 && count_records(totals, options, &counted);
    rocksdb_free(found);
    rocksdb_free(error);
    rocksdb_readoptions_destroy(options);
    rocksdb_release_snapshot(database->db, snapshot);
    return is_counted ? (struct stored_totals){{counted.keys - stored.totals.keys,
                                                counted.bytes - stored.totals.bytes},
                                               -stored.losses}
                      : (struct stored_totals){0};
}

static enum henge_status run_count(const struct job *job) {
    struct totals *totals = job->context;
    const uint64_t start_ns = now_ns();
    if (database_acquire(totals->database)) {
        const struct stored_totals correction = find_correction(totals);
        pthread_mutex_lock(&totals->lock);
        totals->correction = correction;
        pthread_mutex_unlock(&totals->lock);
        database_release(totals->database);
    }
    const uint64_t end_ns = now_ns();
    pthread_mutex_lock(&totals->lock);
    totals->rested_ns = end_ns + REST_FACTOR * (end_ns - start_ns);
    totals->is_counting = false;
    pthread_mutex_unlock(&totals->lock);
    return HENGE_OK;
}

void totals_count_if_due(struct totals *totals, struct helper *helper) {
    pthread_mutex_lock(&totals->lock);
    const bool is_due = totals->stored.losses != 0 && totals->correction.losses == 0 &&
                        !totals->is_counting && now_ns() >= totals->rested_ns;
    totals->is_counting |= is_due;
    pthread_mutex_unlock(&totals->lock);
    if (is_due) {
        helper_submit(helper, (struct job){.run = run_count, .context = totals});
    }
}
