/* disk.c - the store of a process with a data directory: an LMDB file and a write-ahead log.
 *
 * An LMDB commit writes a random page for each key, and syncs twice. So one write transaction stays
 * open, and its writes become durable through the log (log.c), in batches: one batch collects
 * writes while the previous one is being synced. A checkpoint commits the transaction when the log
 * is full or too many pages are dirty, and after a change to the state, which the log cannot
 * express.
 *
 * After any failure, the transaction is rebuilt from the log. That discards exactly the writes on
 * which no reply has depended yet (messages.c). */
#include "examples/kv/kv.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <lmdb.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PAGE_BYTES = 4096, DIRTY_PAGES_MAX = 64 * 1024 }; /* bounds the stall of a checkpoint */

/* LMDB limits keys to 511 bytes, and transfers need hash order. So the LMDB key is the hash, plus
 * an index that separates colliding keys, both big-endian. The LMDB value is the whole record. */
struct __attribute__((packed)) position {
    uint64_t hash;
    uint32_t index;
};

struct disk {
    MDB_env *env;
    MDB_txn *transaction;
    MDB_cursor *cursor;
    struct log *log;
    uint64_t puts;               /* in this transaction */
    uint64_t read_only_until_ns; /* after a failure */
    int logged_error;
    char directory[HENGE_PATH_BYTES];
};

static MDB_val state_key = {1, ""}; /* sorts before every position */

#define REJECTION                                                                                  \
    "kv: cannot use the data in %s: %s. Move the contents of the directory aside and restart, "    \
    "and this process refills from the others\n"
#define TRUNCATED "kv.lmdb is truncated or unreadable"

static void reject_files(const struct disk *disk, const char *problem) {
    fprintf(stderr, REJECTION, disk->directory, problem);
    _exit(1);
}

static char bus_error_text[sizeof(REJECTION TRUNCATED) + HENGE_PATH_BYTES];

/* LMDB maps its file, so reading a missing or unreadable page raises SIGBUS. */
static void on_bus_error(int signal_number) {
    (void)signal_number;
    const ssize_t written = write(STDERR_FILENO, bus_error_text, strlen(bus_error_text));
    (void)written;
    _exit(1);
}

/* Exits on errors that leave the store unusable. Returns false for MDB_NOTFOUND. */
static bool check(const struct disk *disk, int error) {
    if (error == MDB_CORRUPTED || error == MDB_INVALID || error == MDB_PAGE_NOTFOUND ||
        error == MDB_INCOMPATIBLE) {
        reject_files(disk, "kv.lmdb is damaged or in another format");
    } else if (error != 0 && error != MDB_NOTFOUND) {
        fprintf(stderr, "kv: cannot use the data in %s: %s\n", disk->directory,
                mdb_strerror(error));
        _exit(1);
    }
    return error == 0;
}

static void begin(struct store *store) {
    struct disk *disk = store->disk;
    MDB_dbi database;
    MDB_val state;
    check(disk, mdb_txn_begin(disk->env, NULL, 0, &disk->transaction));
    check(disk, mdb_dbi_open(disk->transaction, NULL, 0, &database));
    check(disk, mdb_cursor_open(disk->transaction, database, &disk->cursor));
    disk->puts = 0;
    store->state = (struct store_state){0};
    if (check(disk, mdb_get(disk->transaction, database, &state_key, &state))) {
        check(disk, state.mv_size == sizeof(store->state) ? 0 : MDB_INCOMPATIBLE);
        memcpy(&store->state, state.mv_data, sizeof(store->state));
    }
}

/* Moves the cursor to *position or beyond (MDB_SET_RANGE), or to the next record (MDB_NEXT). */
static const struct record *move(struct disk *disk, MDB_cursor_op how, struct position *position) {
    MDB_val key = {sizeof(*position), position};
    MDB_val value;
    if (!check(disk, mdb_cursor_get(disk->cursor, &key, &value, how))) {
        return NULL;
    }
    const struct record *record = record_read(value.mv_data, value.mv_size);
    check(disk, record != NULL && key.mv_size == sizeof(*position) ? 0 : MDB_CORRUPTED);
    memmove(position, key.mv_data, sizeof(*position));
    return record;
}

/* Returns the key's record or NULL, and the position at which it is or belongs. */
static const struct record *find(struct disk *disk, uint64_t hash, struct slice key,
                                 struct position *position_out) {
    struct position at = {.hash = htobe64(hash)};
    *position_out = at;
    for (const struct record *record = move(disk, MDB_SET_RANGE, &at);
         record != NULL && at.hash == position_out->hash; record = move(disk, MDB_NEXT, &at)) {
        if (record_has_key(record, key)) {
            *position_out = at;
            return record;
        }
        position_out->index = htobe32(be32toh(at.index) + 1);
    }
    return NULL;
}

const struct record *disk_find(struct store *store, uint64_t hash, struct slice key) {
    struct position position;
    return find(store->disk, hash, key, &position);
}

/* Returns MDB_KEYEXIST if the store has this version or a newer one. */
static int put(struct store *store, uint64_t hash, const struct record *record) {
    struct position position;
    MDB_val key = {sizeof(position), &position};
    MDB_val value = {record_size(record), (void *)(uintptr_t)record};
    const struct record *old = find(store->disk, hash, record_key(record), &position);
    if (old != NULL && !record_is_newer(record, old)) {
        return MDB_KEYEXIST;
    }
    if (old != NULL) {
        store_count(store, old, -1);
    }
    store_count(store, record, 1);
    store->disk->puts++;
    return mdb_cursor_put(store->disk->cursor, &key, &value, 0);
}

static int remove_at_cursor(struct store *store, const struct record *record) {
    store_count(store, record, -1);
    store->disk->puts++;
    return mdb_cursor_del(store->disk->cursor, 0);
}

static int put_again(void *store, const struct record *record) {
    const uint64_t hash = record_hash(record);
    if (log_is_removal(record)) {
        const struct record *old = disk_find(store, hash, record_key(record));
        return old != NULL ? remove_at_cursor(store, old) : 0;
    }
    const int error = put(store, hash, record);
    return error == MDB_KEYEXIST ? 0 : error;
}

static void replay(struct store *store) {
    const int error = log_replay(store->disk->log, store->state.log_seed, put_again, store);
    if (error == EBADMSG) {
        reject_files(store->disk, "kv.log is damaged, truncated or missing");
    } else if (error == ESTALE) {
        reject_files(store->disk, "kv.log and kv.lmdb do not belong together");
    }
    check(store->disk, error);
}

/* Returns to the durable state. disk->transaction is NULL if LMDB has already aborted it. */
static void roll_back(struct store *store, int error) {
    struct disk *disk = store->disk;
    const uint64_t start_ns = now_ns();
    if (error != disk->logged_error) {
        fprintf(stderr, "kv: cannot write to %s: %s; %s\n", disk->directory, mdb_strerror(error),
                error == MDB_MAP_FULL ? "restart with a higher KV_MAP_MB" : "check the disk space");
        disk->logged_error = error;
    }
    (void)log_finish(disk->log, true);
    mdb_txn_abort(disk->transaction);
    begin(store);
    replay(store);
    store->is_dirty = store->needs_checkpoint = false;
    store->durable_batch = store->open_batch++;
    store->rollbacks++;
    /* Spend at most a tenth of the time on replays, so that reads continue on a full disk. */
    disk->read_only_until_ns = start_ns + 10 * (now_ns() - start_ns);
}

static bool is_writable(struct disk *disk) {
    if (disk->read_only_until_ns != 0 && now_ns() >= disk->read_only_until_ns) {
        disk->read_only_until_ns = 0;
    }
    return disk->read_only_until_ns == 0;
}

/* Takes the result of a change to the key with this hash. */
static bool changed(struct store *store, uint64_t hash, int error) {
    if (error != 0) {
        roll_back(store, error);
        return false;
    }
    store->is_dirty = true;
    store->changed_in[hash % STORE_STRIPES] = store->open_batch;
    return true;
}

/* LMDB does not count them. Each put dirties about one page, until all pages are dirty, and pages
 * are about half full. Large values dirty more, but the size of the log limits those. */
static uint64_t estimate_dirty_pages(const struct store *store) {
    const uint64_t pages = 2 * store->state.bytes / PAGE_BYTES;
    return store->disk->puts < pages ? store->disk->puts : pages;
}

bool disk_put(struct store *store, uint64_t hash, const struct record *record) {
    if (!is_writable(store->disk)) {
        return false;
    }
    const int error = put(store, hash, record);
    if (error == 0 && !store->needs_checkpoint) {
        store->needs_checkpoint =
            estimate_dirty_pages(store) > DIRTY_PAGES_MAX || !log_add(store->disk->log, record);
    }
    return error == MDB_KEYEXIST || changed(store, hash, error);
}

static bool remove_logged(struct store *store, uint64_t hash, const struct record *record) {
    if (!store->needs_checkpoint) {
        store->needs_checkpoint = estimate_dirty_pages(store) > DIRTY_PAGES_MAX ||
                                  !log_add_removal(store->disk->log, record_key(record));
    }
    return changed(store, hash, remove_at_cursor(store, record));
}

bool disk_remove(struct store *store, uint64_t hash, struct slice key) {
    const struct record *record = disk_find(store, hash, key);
    return record == NULL || (is_writable(store->disk) && remove_logged(store, hash, record));
}

bool disk_scan(struct store *store, uint64_t first, uint64_t last, store_visitor visit,
               void *context) {
    struct disk *disk = store->disk;
    struct position at = {.hash = htobe64(first)};
    const struct record *record = move(disk, MDB_SET_RANGE, &at);
    while (record != NULL && be64toh(at.hash) <= last) {
        const enum visit action = visit(context, be64toh(at.hash), record);
        if (action == STOP) {
            return false;
        }
        if (action == REMOVE && !remove_logged(store, be64toh(at.hash), record)) {
            return false;
        }
        record = move(disk, action == REMOVE ? MDB_SET_RANGE : MDB_NEXT, &at);
    }
    return true;
}

/* Commits the transaction with the next seed, which atomically empties the log. */
static int checkpoint(struct store *store) {
    struct disk *disk = store->disk;
    MDB_val state = {sizeof(store->state), &store->state};
    store->state.log_seed++;
    int error = mdb_cursor_put(disk->cursor, &state_key, &state, 0);
    if (error == 0) {
        error = mdb_txn_commit(disk->transaction);
        disk->transaction = NULL;
    }
    if (error == 0) {
        begin(store);
    }
    return error;
}

bool disk_finish_sync(struct store *store, bool waits) {
    const int error = log_finish(store->disk->log, waits);
    if (error == EINPROGRESS) {
        return false;
    }
    if (error != 0) {
        roll_back(store, error);
    }
    store->durable_batch = store->open_batch - 1;
    return true;
}

void disk_start_sync(struct store *store) {
    struct disk *disk = store->disk;
    if (store->needs_checkpoint) {
        const int error = checkpoint(store);
        if (error != 0) {
            roll_back(store, error);
            return;
        }
        check(disk, log_restart(disk->log, store->state.log_seed));
        store->durable_batch = store->open_batch;
    } else {
        log_sync(disk->log);
    }
    store->open_batch++;
    store->is_dirty = store->needs_checkpoint = false;
}

/* Leaves files that older versions of kv can open too. */
void disk_close(struct store *store) {
    if (log_has_removals(store->disk->log)) {
        store_save_state(store);
        store_commit(store, true);
    }
}

/* A valid file can end before its last page, because LMDB does not write pages that it has freed
 * again. So if the file is short, read the end of every record, which faults if one is missing. */
static void check_length(const struct disk *disk, const char *path) {
    MDB_envinfo info;
    MDB_stat tree;
    struct stat file;
    check(disk, mdb_env_info(disk->env, &info));
    check(disk, mdb_env_stat(disk->env, &tree));
    check(disk, stat(path, &file) == 0 ? 0 : errno);
    if ((size_t)file.st_size / tree.ms_psize > info.me_last_pgno) {
        return;
    }
    if ((size_t)file.st_size % tree.ms_psize != 0) {
        reject_files(disk, TRUNCATED);
    }
    MDB_val key, value;
    for (MDB_cursor_op how = MDB_FIRST;
         check(disk, mdb_cursor_get(disk->cursor, &key, &value, how)); how = MDB_NEXT) {
        if (value.mv_size > 0) {
            (void)((const volatile char *)value.mv_data)[value.mv_size - 1];
        }
    }
}

/* The log comes first, so that kv.lmdb never has a state without one. */
static void create(struct store *store, int directory_fd) {
    struct disk *disk = store->disk;
    if (!log_is_unused(disk->log)) {
        reject_files(disk, "kv.lmdb is empty or missing, although kv.log has been used");
    }
    check(disk, getentropy(&store->state.log_seed, sizeof(uint64_t)) == 0 ? 0 : errno);
    check(disk, log_restart(disk->log, store->state.log_seed));
    check(disk, fsync(directory_fd) == 0 ? 0 : errno);
    check(disk, checkpoint(store));
}

int disk_open(struct store *store, const char *directory, size_t map_bytes) {
    struct disk *disk = store->disk = allocate(sizeof(*disk));
    char path[HENGE_PATH_BYTES + 16];
    int wake_fd = -1;
    snprintf(disk->directory, sizeof(disk->directory), "%s", directory);
    /* The lock on the directory lasts until the process exits, and replaces LMDB's lock file. */
    const int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || flock(fd, LOCK_EX | LOCK_NB) != 0) {
        fprintf(stderr, "kv: cannot use the data directory %s: %s\n", directory,
                errno == EWOULDBLOCK ? "another process is using it" : strerror(errno));
        _exit(1);
    }
    snprintf(path, sizeof(path), "%s/kv.lmdb", directory);
    snprintf(bus_error_text, sizeof(bus_error_text), REJECTION, disk->directory, TRUNCATED);
    check(disk, signal(SIGBUS, on_bus_error) != SIG_ERR ? 0 : errno);
    check(disk, mdb_env_create(&disk->env));
    check(disk, mdb_env_set_mapsize(disk->env, map_bytes));
    check(disk, mdb_env_open(disk->env, path, MDB_NOSUBDIR | MDB_NOLOCK, 0600));
    begin(store);
    check_length(disk, path);
    snprintf(path, sizeof(path), "%s/kv.log", directory);
    disk->log = log_open(path, &wake_fd);
    check(disk, disk->log != NULL ? 0 : errno);
    if (store->state.log_seed == 0) {
        create(store, fd);
    }
    replay(store);
    store->open_batch = 1;
    return wake_fd;
}
