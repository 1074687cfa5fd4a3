/* disk.c - the store of a process with a data directory: memtables, a write-ahead log and LMDB.
 *
 *     write --> active memtable --(sealed)--> frozen memtable --(checkpoint)--> kv.lmdb
 *           \-> kv.log
 *
 * An LMDB commit writes a random page for each key, and syncs twice. So a write goes to a memtable,
 * and becomes durable through the log, in batches: one batch collects writes while the previous one
 * is being synced. Once the log's segment is large, its memtable is frozen, and a thread writes it
 * to LMDB in hash order, in steps that keep each commit small. A read looks in all three places.
 *
 * Invariant: the log holds every acknowledged change since the seed in kv.lmdb, and only the last
 * step of a checkpoint replaces that seed. Replaying the log over earlier steps is harmless.
 *
 * Even a small checkpoint rewrites most pages of a large tree, so segments grow with the tree.
 * Writes that outrun a checkpoint wait briefly for each of its steps, instead of filling the log
 * and then waiting for all of the rest.
 *
 * If a sync fails, the active memtable is rebuilt from the log. That discards exactly the writes on
 * which no reply has depended yet. A checkpoint that fails is retried, and discards nothing. One
 * that meets a damaged record stops until disk_discard, because it must not hide the damage. */
#include "replication/servers/kv/disk.h"

#include "replication/servers/frontend/support/log.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/random.h>
#include <unistd.h>

enum {
    STEP_NS_MAX = 1000000000, /* writes do not wait for a step that takes longer */
    CHECKPOINT_RETRY_NS = 1000000000,
    BUDGET_NS = 100000000 /* how often it follows the free space */
};

struct disk {
    struct files files;
    struct budget budget;
    uint64_t budget_ns;
    struct table *active, *spare;
    struct table *frozen; /* NULL, or `spare` */
    enum {
        IDLE = 0,
        SEALING,  /* the last batch of the frozen memtable is being synced */
        WRITING,  /* the worker writes it to the tree */
        CLEARING, /* ... and then frees its records */
    } phase;
    struct worker worker;
    struct checkpoint checkpoint;
    struct store_state base; /* at the start of the log's current segment */
    size_t buckets_written;  /* by the completed steps of the checkpoint */
    uint64_t paced_until_ns;
    uint64_t read_only_until_ns; /* after a failed sync */
    uint64_t retry_ns;           /* of a checkpoint that has failed; otherwise 0 */
    struct damage damage; /* that a checkpoint or a replay has found, until it is discarded */
    int logged_error;
    struct buffer scratch;
};

/* --- Reading --- */
static const struct record *find_in_memtables(struct disk *disk, uint64_t hash, struct slice key) {
    const struct record *record = table_find(disk->active, hash, key);
    return record != NULL || disk->frozen == NULL ? record : table_find(disk->frozen, hash, key);
}

struct table *disk_memtable(const struct disk *disk) {
    return disk->active;
}

int disk_wake_fd(const struct disk *disk) {
    return disk->worker.wake_fd;
}

/* Returns whether there is no damage. */
static bool pass_on(struct store *store, const struct damage *damage) {
    if (damage->is_found && store->damage == NULL) {
        files_reject("a record in kv.lmdb is damaged, which only a managed topology can repair");
    } else if (damage->is_found) {
        *store->damage = *damage;
    }
    return !damage->is_found;
}

static bool rebuild_if_broken(struct store *store);

static void check_rebuilt(const struct disk *disk) {
    if (tree_is_broken(disk->files.tree)) {
        files_reject("kv.lmdb is damaged again after it was rebuilt");
    }
}

static const struct record *find(struct store *store, uint64_t hash, struct slice key,
                                 bool needs_value, struct damage *damage) {
    struct disk *disk = store->disk;
    const struct record *record = find_in_memtables(disk, hash, key);
    if (record == NULL) {
        record = tree_find(disk->files.tree, hash, key, needs_value, damage);
        if (record == NULL && rebuild_if_broken(store)) {
            record = tree_find(disk->files.tree, hash, key, needs_value, damage);
            check_rebuilt(disk);
        }
        return record;
    }
    return record_is_control(record, REMOVAL) ? NULL : record;
}

const struct record *disk_find(struct store *store, uint64_t hash, struct slice key,
                               bool needs_value) {
    struct damage damage = {0};
    const struct record *record = find(store, hash, key, needs_value, &damage);
    return pass_on(store, &damage) ? record : NULL;
}

struct scan {
    store_visitor visit;
    void *context;
};

static enum visit skip_removals(void *context, uint64_t hash, const struct record *record) {
    const struct scan *scan = context;
    return record_is_control(record, REMOVAL) ? KEEP : scan->visit(scan->context, hash, record);
}

bool disk_scan(struct store *store, uint64_t first, uint64_t last, bool needs_values,
               store_visitor visit, void *context) {
    struct disk *disk = store->disk;
    struct scan scan = {visit, context};
    struct tree_scan at = {.hash = first, .last = last, .needs_values = needs_values};
    struct damage damage = {0};
    bool has_rest = true; /* the memtables have yet to be scanned from `first` on */
    for (;;) {
        const struct record *record = tree_step(disk->files.tree, &at, &damage);
        if (record == NULL && rebuild_if_broken(store)) {
            at.has_cursor = false;
            record = tree_step(disk->files.tree, &at, &damage);
            check_rebuilt(disk);
        }
        const uint64_t until = record == NULL ? last : at.hash;
        if (!pass_on(store, &damage)) {
            return false;
        }
        if (has_rest && first <= until) {
            if (!table_scan(disk->active, disk->frozen, first, until, skip_removals, &scan)) {
                return false;
            }
            has_rest = until < last;
            first = until + 1;
        }
        if (record == NULL) {
            return true;
        }
        if (find_in_memtables(disk, at.hash, record_key(record)) == NULL &&
            visit(context, at.hash, record) == STOP) {
            return false;
        }
    }
}

/* --- Checkpoints --- */
static void report(struct disk *disk, int error) {
    if (error != disk->logged_error) {
        files_report(error);
        disk->logged_error = error;
    }
}

bool disk_has_io_error(const struct disk *disk) {
    return disk != NULL && disk->logged_error != 0 && !files_are_full(disk->logged_error);
}

static int write_step(void *context) {
    struct disk *disk = context;
    return tree_write(disk->files.tree, &disk->checkpoint);
}

static int clear_spare(void *context) {
    struct disk *disk = context;
    table_clear(disk->spare);
    return 0;
}

static void freeze(struct store *store) {
    struct disk *disk = store->disk;
    disk->frozen = disk->active;
    disk->active = disk->spare;
    disk->spare = disk->frozen;
    disk->checkpoint = (struct checkpoint){.table = disk->frozen, .state = store->state};
    disk->buckets_written = 0;
    disk->paced_until_ns = 0;
    disk->phase = SEALING;
}

/* `seed` is that of the segment that follows the frozen memtable. */
static void begin_checkpoint(struct disk *disk, uint64_t seed) {
    disk->checkpoint.state.log_seed = seed;
    disk->base = disk->checkpoint.state;
    disk->phase = WRITING;
}

/* Takes the result of the worker's job. Returns false if it is still running. */
static bool finish_job(struct disk *disk, bool waits) {
    const bool was_busy = disk->worker.is_busy;
    const int error = worker_finish(&disk->worker, waits);
    if (error == EINPROGRESS || !was_busy) {
        return !was_busy;
    }
    if (error != 0 && disk->checkpoint.damage.is_found) {
        disk->damage = disk->checkpoint.damage;
        disk->retry_ns = UINT64_MAX;
    } else if (error != 0) {
        report(disk, error);
        disk->retry_ns = now_ns() + CHECKPOINT_RETRY_NS;
    } else if (disk->phase == CLEARING) {
        disk->phase = IDLE;
    } else {
        tree_refresh(disk->files.tree);
        disk->buckets_written = disk->checkpoint.bucket;
        disk->paced_until_ns = now_ns() + STEP_NS_MAX;
        disk->retry_ns = 0;
    }
    disk->budget = space_budget(&disk->files);
    return true;
}

static void advance_checkpoint(struct store *store, bool waits) {
    struct disk *disk = store->disk;
    if (!finish_job(disk, waits) || disk->phase != WRITING) {
        return;
    }
    if (disk->checkpoint.bucket == STORE_BUCKETS) {
        disk->frozen = NULL;
        disk->phase = CLEARING;
        worker_start(&disk->worker, clear_spare);
    } else if (disk->retry_ns == 0 || now_ns() >= disk->retry_ns) {
        disk->checkpoint.step_bytes =
            waits ? disk->budget.step_bytes
                  : space_step_bytes(&disk->files, &disk->budget, disk->buckets_written);
        worker_start(&disk->worker, write_step);
    }
}

/* Returns false if it has failed. */
static bool await_checkpoint(struct store *store) {
    while (store->disk->phase >= WRITING && store->disk->retry_ns == 0) {
        advance_checkpoint(store, true);
    }
    return store->disk->phase == IDLE;
}

/* --- Damage and space --- */
/* The tree has lost records, which the memtables may or may not have replaced. */
static void count_again(struct store *store) {
    struct disk *disk = store->disk;
    sizes_clear(&store->sizes);
    totals_count(disk->files.tree, &store->state, disk->active, disk->frozen);
    totals_count(disk->files.tree, &disk->checkpoint.state, disk->frozen, NULL);
    totals_count(disk->files.tree, &disk->base, disk->phase == SEALING ? NULL : disk->frozen, NULL);
}

static bool rebuild_if_broken(struct store *store) {
    struct disk *disk = store->disk;
    if (!tree_is_broken(disk->files.tree)) {
        return false;
    }
    finish_job(disk, true);
    tree_rebuild(disk->files.tree, disk->files.directory_fd, disk->budget.step_bytes);
    count_again(store);
    return true;
}

bool disk_is_intact(struct store *store) {
    return pass_on(store, &store->disk->damage);
}

/* The memtables are at least as new as the tree, so this uncovers no earlier version. */
bool disk_discard(struct store *store, uint64_t first, uint64_t last) {
    struct disk *disk = store->disk;
    finish_job(disk, true);
    const int error = tree_discard(disk->files.tree, first, last);
    if (error != 0) {
        report(disk, error);
    } else if (disk->damage.is_found) { /* the checkpoint finds any damage that remains */
        disk->damage.is_found = false;
        disk->retry_ns = 0;
    }
    count_again(store);
    advance_checkpoint(store, false);
    return error == 0;
}

void disk_measure(const struct store *store, struct henge_space *space) {
    space_measure(&store->disk->files, store->state.bytes, space);
}

/* --- Replaying the log --- */
/* Takes over `entry`, which holds the record, or copies the record if that is NULL. */
static void apply(struct store *store, uint64_t hash, const struct record *old,
                  const struct record *record, struct entry *entry) {
    if (record_is_control(record, IDENTITY)) {
        struct store_identity *identity = &store->state.identity;
        const struct slice value = record_value(record);
        if (value.size != IDENTITY_BYTES || record->key_size > sizeof(identity->words)) {
            files_reject("kv.log has an identity record of the wrong size");
        }
        *identity = (struct store_identity){0};
        memcpy(identity, value.bytes, value.size);
        memcpy(identity->words, record->bytes, record->key_size);
        return;
    }
    totals_replace(store, hash, old, record);
    space_note(&store->disk->files, record);
    if (entry != NULL) {
        table_link(store->disk->active, entry);
    } else {
        files_check(table_put(store->disk->active, hash, record) ? 0 : ENOMEM);
    }
}

static void apply_again(void *context, const struct record *record) {
    struct store *store = context;
    const uint64_t hash = store_hash(store, record_key(record));
    struct damage damage = {0};
    const struct record *old = find(store, hash, record_key(record), true, &damage);
    /* The log has the latest version of its keys, so the damage can be reported later. */
    store->disk->damage = damage.is_found ? damage : store->disk->damage;
    if (record->time == 0 || old == NULL || record_is_newer(record, old)) {
        apply(store, hash, old, record, NULL);
    }
}

/* Returns to the durable state. */
static void roll_back(struct store *store, int error) {
    struct disk *disk = store->disk;
    const uint64_t start_ns = now_ns();
    report(disk, error);
    if (disk->phase == SEALING) {
        table_clear(disk->frozen);
        disk->frozen = NULL;
        disk->phase = IDLE;
    }
    table_clear(disk->active);
    sizes_clear(&store->sizes);
    store->state = disk->base;
    files_check_log(log_replay(disk->files.log, apply_again, store));
    store->is_dirty = false;
    store->open_batch++;
    store->rollbacks++;
    /* Spend at most a tenth of the time on replays, so that reads continue on a full disk. */
    disk->read_only_until_ns = start_ns + 10 * (now_ns() - start_ns);
}

/* --- Syncs --- */
bool disk_finish_sync(struct store *store, bool waits) {
    struct disk *disk = store->disk;
    const int error = log_finish(disk->files.log, waits);
    if (error == EINPROGRESS) {
        return false;
    }
    if (error != 0) {
        roll_back(store, error);
    } else if (disk->phase == SEALING) {
        begin_checkpoint(disk, log_seed(disk->files.log));
        advance_checkpoint(store, false);
    }
    store->durable_batch = store->open_batch - 1;
    return true;
}

/* The space that deletions free is not available until a checkpoint, so it counts like the log. */
static bool needs_checkpoint(const struct store *store) {
    const struct disk *disk = store->disk;
    const size_t logged = log_bytes(disk->files.log);
    const uint64_t freed = disk->base.bytes - store->state.bytes;
    const uint64_t bytes = (int64_t)freed > (int64_t)logged ? freed : logged;
    return disk->phase == IDLE && bytes >= disk->budget.segment_bytes &&
           (bytes >= store->state.bytes / 2 || bytes >= disk->budget.limit_bytes / 8 * 7);
}

void disk_start_sync(struct store *store) {
    struct disk *disk = store->disk;
    if (now_ns() >= disk->budget_ns) {
        disk->budget = space_budget(&disk->files);
        disk->budget_ns = now_ns() + BUDGET_NS;
    }
    const bool seals = needs_checkpoint(store);
    if (seals) {
        freeze(store);
    }
    log_sync(disk->files.log, seals, disk->budget.limit_bytes);
    store->open_batch++;
    store->is_dirty = false;
}

static bool is_writable(struct disk *disk) {
    if (disk->read_only_until_ns != 0 && now_ns() >= disk->read_only_until_ns) {
        disk->read_only_until_ns = 0;
    }
    return disk->read_only_until_ns == 0;
}

void disk_poll(struct store *store) {
    const bool is_synced = disk_finish_sync(store, false);
    advance_checkpoint(store, false);
    /* A full member receives no more writes that would start it. */
    if (is_synced && needs_checkpoint(store) && is_writable(store->disk)) {
        disk_start_sync(store);
    }
}

/* --- Writing --- */
static bool has_space(const struct disk *disk, size_t bytes) {
    return log_bytes(disk->files.log) < disk->budget.limit_bytes &&
           log_has_space(disk->files.log, bytes);
}

static bool is_log_full(struct store *store, size_t bytes) {
    struct disk *disk = store->disk;
    if (has_space(disk, bytes) || !is_writable(disk) || disk->retry_ns != 0) {
        return false;
    }
    if (disk_finish_sync(store, false) && disk->phase == IDLE && !has_space(disk, bytes)) {
        disk_start_sync(store); /* which seals the segment */
    }
    return !has_space(disk, bytes);
}

bool disk_must_wait(struct store *store, size_t bytes) {
    const struct disk *disk = store->disk;
    return (disk->phase == WRITING &&
            log_bytes(disk->files.log) > space_earned_bytes(&disk->budget, disk->buckets_written) &&
            now_ns() < disk->paced_until_ns) ||
           is_log_full(store, bytes);
}

/* Sets *entry, which is as in apply, to NULL if it takes it over. `old` is as in disk_replace, or
 * NULL. */
static bool write_record(struct store *store, uint64_t hash, const struct record *record,
                         const struct record *old, struct entry **entry) {
    struct disk *disk = store->disk;
    const size_t size = record_size(record);
    const uint64_t rollbacks = store->rollbacks;
    while (is_log_full(store, size)) {
        disk_finish_sync(store, true);
        await_checkpoint(store);
    }
    const bool has_key = !record_is_control(record, IDENTITY);
    struct damage damage = {0};
    /* A large value is verified by the checkpoint that overwrites it, or below if it stays. */
    if (has_key && (old == NULL || store->rollbacks != rollbacks)) {
        old = find(store, hash, record_key(record), false, &damage);
    }
    if (has_key && !(pass_on(store, &damage) && disk_is_intact(store))) {
        return false;
    }
    if (record->time != 0 && old != NULL && !record_is_newer(record, old)) {
        return (!record_is_large(old) || store_find(store, hash, record_key(record)) != NULL) &&
               store->rollbacks == rollbacks;
    }
    /* While a checkpoint fails, the store must not grow, but reads and deletions have to work. */
    const bool grows = record->value_size != NO_VALUE && (old == NULL || size > record_size(old));
    if (!is_writable(disk) || !log_has_space(disk->files.log, size) ||
        (disk->retry_ns != 0 && record->time != 0 && (grows || !has_space(disk, size)))) {
        return false;
    }
    if (old != NULL && record_is_large(old)) {
        log_retire(disk->files.log, table_take(disk->active, hash, record_key(record)));
    }
    (*entry != NULL ? log_refer : log_add)(disk->files.log, record);
    apply(store, hash, old, record, *entry);
    *entry = NULL;
    store->is_dirty = true;
    store->changed_in[hash % STORE_STRIPES] = store->open_batch;
    return true;
}

bool disk_write(struct store *store, uint64_t hash, const struct record *record) {
    return write_record(store, hash, record, NULL, &(struct entry *){NULL});
}

bool disk_replace(struct store *store, uint64_t hash, const struct record *record,
                  const struct record *old) {
    return record->time != 0 && write_record(store, hash, record, old, &(struct entry *){NULL});
}

bool disk_adopt(struct store *store, struct entry *entry) {
    const struct record *record = entry_record(entry);
    const bool is_ok = record->time != 0 && write_record(store, entry->hash, record, NULL, &entry);
    free(entry);
    return is_ok;
}

static bool write_control(struct store *store, enum control control, uint64_t hash,
                          struct slice key, struct slice value) {
    struct buffer *scratch = &store->disk->scratch;
    record_append(scratch, 0, control, key, value);
    const bool is_ok = disk_write(store, hash, record_in_buffer(scratch));
    buffer_take(scratch, buffer_size(scratch));
    return is_ok;
}

bool disk_remove(struct store *store, uint64_t hash, struct slice key) {
    return write_control(store, REMOVAL, hash, key, (struct slice){0});
}

bool disk_save(struct store *store, const struct store_identity *identity) {
    return write_control(store, IDENTITY, 0,
                         (struct slice){(const char *)identity->words, sizeof(identity->words)},
                         (struct slice){(const char *)identity, IDENTITY_BYTES});
}

/* --- Opening and closing --- */
/* Writes everything to the tree, and leaves it to the caller to restart the log with `seed`. */
static bool checkpoint_all(struct store *store, uint64_t seed) {
    freeze(store);
    begin_checkpoint(store->disk, seed);
    return await_checkpoint(store);
}

void disk_close(struct store *store) {
    struct disk *disk = store->disk;
    store_commit(store, true);
    disk_finish_sync(store, true);
    const uint64_t seed = log_seed(disk->files.log) + 1;
    if (await_checkpoint(store) && !log_is_basic(disk->files.log) && checkpoint_all(store, seed)) {
        files_check(log_restart(disk->files.log, seed));
    }
}

/* The log comes first, so that kv.lmdb never has a state without one. */
static void create(struct store *store, int directory_fd) {
    struct disk *disk = store->disk;
    uint64_t *seed = &store->state.log_seed;
    if (!log_is_unused(disk->files.log)) {
        files_reject("kv.lmdb is empty or missing, although kv.log has been used");
    }
    store->state.identity.uses_slots = store->slot_hash != NULL;
    files_check(getentropy(seed, sizeof(*seed)) == 0 ? 0 : errno);
    files_check(log_restart(disk->files.log, *seed));
    files_check(fsync(directory_fd) == 0 ? 0 : errno);
    files_check(checkpoint_all(store, *seed) ? 0 : disk->logged_error);
}

static void recover(struct store *store) {
    struct disk *disk = store->disk;
    disk->base = store->state;
    files_check_log(log_recover(disk->files.log, store->state.log_seed, apply_again, store));
    if (log_seed(disk->files.log) != store->state.log_seed) { /* a checkpoint was interrupted */
        freeze(store);
        begin_checkpoint(disk, log_seed(disk->files.log));
        files_check_log(log_replay(disk->files.log, apply_again, store));
    }
}

int disk_open(struct store *store, const char *directory, size_t map_bytes) {
    struct disk *disk = store->disk = allocate(sizeof(*disk));
    char path[HENGE_PATH_BYTES + 16];
    const int fd = files_open(directory);
    disk->files = (struct files){.directory_fd = fd, .map_bytes = map_bytes};
    disk->active = &store->tables[0];
    disk->spare = &store->tables[1];
    disk->files.tree = tree_open(directory, map_bytes, &store->state);
    const int wake_fd = eventfd(0, EFD_CLOEXEC);
    files_check(wake_fd >= 0 ? worker_open(&disk->worker, disk, wake_fd) : errno);
    snprintf(path, sizeof(path), "%s/kv.log", directory);
    disk->files.log = log_open(path, wake_fd);
    files_check(disk->files.log != NULL ? 0 : errno);
    disk->budget = space_budget(&disk->files);
    if (store->state.log_seed == 0) {
        create(store, fd);
    }
    files_check_hash(store);
    recover(store);
    const int error = tree_migrate(disk->files.tree, store, &disk->budget);
    if (error != 0) {
        report(disk, error);
        server_log(
            HENGE_LOG_WARN,
            "could not add checksums to the records of an earlier version, so damage to them would go unnoticed. The next start tries again");
    }
    space_scan(&disk->files);
    store->open_batch = 1;
    return wake_fd;
}
