/* totals.c - see totals.h. */
#include "servers/rocks/totals.h"

#include "servers/frontend/support/clock.h"
#include "servers/rocks/scan.h"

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
    const bool is_ok =
        database_load(totals->database, TOTALS_KEY, &stored, sizeof(stored), sizeof(stored.totals));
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
    rocksdb_writebatch_put(batch, TOTALS_KEY, 1, (const char *)&totals->next, sizeof(totals->next));
}

void totals_end_write(struct totals *totals, bool has_succeeded) {
    if (has_succeeded) {
        pthread_mutex_lock(&totals->lock);
        totals->stored = totals->next;
        totals->correction = totals->is_correcting ? (struct stored_totals){0} : totals->correction;
        pthread_mutex_unlock(&totals->lock);
    }
}

/* --- Counting --- */
/* An iterator sees the records and the totals as of the same write, and later writes change both
 * alike. So their difference stays valid. Returns false if the count is incomplete. */
static bool find_correction(const struct database *database, rocksdb_iterator_t *iterator,
                            struct stored_totals *correction_out) {
    struct stored_totals stored;
    struct storage_totals counted = {0};
    struct header header;
    char *error = NULL;
    rocksdb_iter_seek(iterator, TOTALS_KEY, 1);
    if (!rocksdb_iter_valid(iterator) || entry_at(iterator).size != sizeof(stored)) {
        return false;
    }
    memcpy(&stored, entry_at(iterator).bytes, sizeof(stored));
    rocksdb_iter_seek(iterator, prefix_of(INDEX, 0).bytes, PREFIX_BYTES);
    for (struct slice key; (key = key_at(iterator)).size >= PREFIX_BYTES && key.bytes[0] == INDEX;
         rocksdb_iter_next(iterator)) {
        if (database->is_contended || !header_decode(entry_at(iterator), &header)) {
            return false;
        }
        count_record(&counted, key.size - PREFIX_BYTES, &header, 1);
    }
    *correction_out = (struct stored_totals){
        {counted.keys - stored.totals.keys, counted.bytes - stored.totals.bytes}, -stored.losses};
    rocksdb_iter_get_error(iterator, &error); /* a scan will report it */
    const bool is_complete = error == NULL && stored.losses != 0;
    rocksdb_free(error);
    return is_complete;
}

static enum henge_status run_count(const struct job *job) {
    struct totals *totals = job->context;
    const uint64_t start_ns = now_ns();
    if (database_acquire(totals->database)) {
        struct stored_totals correction;
        rocksdb_readoptions_t *options = rocksdb_readoptions_create();
        rocksdb_readoptions_set_fill_cache(options, false);
        rocksdb_iterator_t *iterator = rocksdb_create_iterator(totals->database->db, options);
        if (find_correction(totals->database, iterator, &correction)) {
            pthread_mutex_lock(&totals->lock);
            totals->correction = correction;
            pthread_mutex_unlock(&totals->lock);
        }
        rocksdb_iter_destroy(iterator);
        rocksdb_readoptions_destroy(options);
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
