/* tree.c - the LMDB file, which the event loop reads and checkpoints write. */
#include "examples/kv/disk.h"

#include <endian.h>
#include <errno.h>
#include <lmdb.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PAGE_BYTES = 4096 };

/* LMDB limits keys to 511 bytes, and transfers need hash order. So the LMDB key is the hash, plus
 * an index that separates colliding keys, both big-endian. The LMDB value is the whole record. */
struct __attribute__((packed)) position {
    uint64_t hash;
    uint32_t index;
};

struct tree {
    MDB_env *env;
    MDB_dbi database;
    MDB_txn *snapshot;
    MDB_cursor *cursor;       /* of the snapshot */
    struct store_state state; /* as last committed; only tree_write uses it */
};

static MDB_val state_key = {1, ""}; /* sorts before every position */

/* --- Errors --- */
#define REJECTION                                                                                  \
    "kv: cannot use the data in %s: %s. Move the contents of the directory aside and restart, "    \
    "and this process refills from the others\n"
#define TRUNCATED "kv.lmdb is truncated or unreadable"

static char data_directory[HENGE_PATH_BYTES];
static char bus_error_text[sizeof(REJECTION TRUNCATED) + HENGE_PATH_BYTES];

void files_reject(const char *problem) {
    fprintf(stderr, REJECTION, data_directory, problem);
    _exit(1);
}

/* LMDB maps its file, so reading a missing or unreadable page raises SIGBUS. */
static void on_bus_error(int signal_number) {
    (void)signal_number;
    const ssize_t written = write(STDERR_FILENO, bus_error_text, strlen(bus_error_text));
    (void)written;
    _exit(1);
}

void files_check(int error) {
    if (error == MDB_CORRUPTED || error == MDB_INVALID || error == MDB_PAGE_NOTFOUND ||
        error == MDB_INCOMPATIBLE) {
        files_reject("kv.lmdb is damaged or in another format");
    } else if (error != 0) {
        fprintf(stderr, "kv: cannot use the data in %s: %s\n", data_directory, mdb_strerror(error));
        _exit(1);
    }
}

bool files_are_full(int error) {
    return error == ENOSPC || error == EDQUOT || error == EFBIG || error == MDB_MAP_FULL;
}

void files_report(int error) {
    fprintf(stderr, "kv: cannot write to %s: %s; %s\n", data_directory, mdb_strerror(error),
            error == MDB_MAP_FULL   ? "restart with a higher KV_MAP_MB"
            : files_are_full(error) ? "check the disk space"
                                    : "check the disk");
}

static bool is_found(int error) {
    files_check(error == MDB_NOTFOUND ? 0 : error);
    return error == 0;
}

/* --- Reading --- */
/* Moves the cursor to *position or beyond (MDB_SET_RANGE), or to the next record (MDB_NEXT). */
static const struct record *move(MDB_cursor *cursor, MDB_cursor_op how, struct position *position) {
    MDB_val key = {sizeof(*position), position};
    MDB_val value;
    if (!is_found(mdb_cursor_get(cursor, &key, &value, how))) {
        return NULL;
    }
    const struct record *record = record_read(value.mv_data, value.mv_size);
    files_check(record != NULL && key.mv_size == sizeof(*position) ? 0 : MDB_CORRUPTED);
    memmove(position, key.mv_data, sizeof(*position));
    return record;
}

/* Returns the key's record or NULL, and the position at which it is or belongs. */
static const struct record *find(MDB_cursor *cursor, uint64_t hash, struct slice key,
                                 struct position *position_out) {
    struct position at = {.hash = htobe64(hash)};
    *position_out = at;
    for (const struct record *record = move(cursor, MDB_SET_RANGE, &at);
         record != NULL && at.hash == position_out->hash; record = move(cursor, MDB_NEXT, &at)) {
        if (record_has_key(record, key)) {
            *position_out = at;
            return record;
        }
        position_out->index = htobe32(be32toh(at.index) + 1);
    }
    return NULL;
}

const struct record *tree_find(struct tree *tree, uint64_t hash, struct slice key) {
    struct position position;
    return find(tree->cursor, hash, key, &position);
}

static const struct record *move_by_hash(struct tree *tree, MDB_cursor_op how, uint64_t *hash) {
    struct position at = {.hash = htobe64(*hash)};
    const struct record *record = move(tree->cursor, how, &at);
    *hash = be64toh(at.hash);
    return record;
}

const struct record *tree_seek(struct tree *tree, uint64_t *hash) {
    return move_by_hash(tree, MDB_SET_RANGE, hash);
}

const struct record *tree_next(struct tree *tree, uint64_t *hash) {
    return move_by_hash(tree, MDB_NEXT, hash);
}

void tree_refresh(struct tree *tree) {
    mdb_txn_reset(tree->snapshot);
    files_check(mdb_txn_renew(tree->snapshot));
    files_check(mdb_cursor_renew(tree->snapshot, tree->cursor));
}

/* --- Writing --- */
static int write_record(MDB_cursor *cursor, uint64_t hash, const struct record *record,
                        struct store_state *state) {
    struct position position;
    MDB_val key = {sizeof(position), &position};
    MDB_val value = {record_size(record), (void *)(uintptr_t)record};
    const struct record *old = find(cursor, hash, record_key(record), &position);
    const bool removes = record_is_control(record, REMOVAL);
    store_count(state, old, -1);
    store_count(state, removes ? NULL : record, 1);
    if (removes) {
        return old != NULL ? mdb_cursor_del(cursor, 0) : 0;
    }
    return mdb_cursor_put(cursor, &key, &value, 0);
}

/* Writes whole buckets until they have dirtied about step_bytes, and advances *bucket. */
static int write_buckets(MDB_cursor *cursor, const struct checkpoint *checkpoint, size_t *bucket,
                         struct store_state *state) {
    /* A record dirties a page, unless it shares one with its predecessor. Pages are half full. */
    const uint64_t tree_bytes = 2 * state->bytes;
    const size_t start = *bucket;
    uint64_t bytes = 0, pages_bytes = 0;
    int error = 0;
    for (; error == 0 && *bucket < STORE_BUCKETS; ++*bucket) {
        const uint64_t range_bytes = tree_bytes / STORE_BUCKETS * (*bucket - start);
        if (bytes + (pages_bytes < range_bytes ? pages_bytes : range_bytes) >=
            checkpoint->step_bytes) {
            break;
        }
        for (const struct entry *entry =
                 table_seek(checkpoint->table, (uint64_t)*bucket << STORE_SHIFT);
             entry != NULL && error == 0; entry = table_next(checkpoint->table, entry)) {
            error = write_record(cursor, entry->hash, entry_record(entry), state);
            bytes += record_size(entry_record(entry));
            pages_bytes += PAGE_BYTES;
        }
    }
    return error;
}

int tree_write(struct tree *tree, struct checkpoint *checkpoint) {
    struct store_state state = tree->state;
    size_t bucket = checkpoint->bucket;
    MDB_txn *transaction;
    MDB_cursor *cursor;
    files_check(mdb_txn_begin(tree->env, NULL, 0, &transaction));
    files_check(mdb_cursor_open(transaction, tree->database, &cursor));
    int error = write_buckets(cursor, checkpoint, &bucket, &state);
    if (bucket == STORE_BUCKETS) {
        state.log_seed = checkpoint->state.log_seed;
        state.identity = checkpoint->state.identity;
    }
    if (error != 0 ||
        (error = mdb_cursor_put(cursor, &state_key, &(MDB_val){sizeof(state), &state}, 0)) != 0) {
        mdb_txn_abort(transaction);
    } else if ((error = mdb_txn_commit(transaction)) == 0) {
        tree->state = state;
        checkpoint->bucket = bucket;
    }
    return error;
}

/* --- Opening --- */
/* A valid file can end before its last page, because LMDB does not write pages that it has freed
 * again. So if the file is short, read the end of every record, which faults if one is missing. */
static void check_length(const struct tree *tree, const char *path) {
    MDB_envinfo info;
    MDB_stat pages;
    struct stat file;
    files_check(mdb_env_info(tree->env, &info));
    files_check(mdb_env_stat(tree->env, &pages));
    files_check(stat(path, &file) == 0 ? 0 : errno);
    if ((size_t)file.st_size / pages.ms_psize > info.me_last_pgno) {
        return;
    }
    if ((size_t)file.st_size % pages.ms_psize != 0) {
        files_reject(TRUNCATED);
    }
    MDB_val key, value;
    for (MDB_cursor_op how = MDB_FIRST; is_found(mdb_cursor_get(tree->cursor, &key, &value, how));
         how = MDB_NEXT) {
        if (value.mv_size > 0) {
            (void)((const volatile char *)value.mv_data)[value.mv_size - 1];
        }
    }
}

struct tree *tree_open(const char *directory, size_t map_bytes, struct store_state *state_out) {
    struct tree *tree = allocate(sizeof(*tree));
    char path[HENGE_PATH_BYTES + 16];
    MDB_val state;
    snprintf(data_directory, sizeof(data_directory), "%s", directory);
    snprintf(path, sizeof(path), "%s/kv.lmdb", directory);
    snprintf(bus_error_text, sizeof(bus_error_text), REJECTION, data_directory, TRUNCATED);
    files_check(signal(SIGBUS, on_bus_error) != SIG_ERR ? 0 : errno);
    files_check(mdb_env_create(&tree->env));
    files_check(mdb_env_set_mapsize(tree->env, map_bytes));
    files_check(mdb_env_open(tree->env, path, MDB_NOSUBDIR | MDB_NOLOCK, 0600));
    /* The previous process may have been killed before its last commit was synced. */
    files_check(mdb_env_sync(tree->env, true));
    files_check(mdb_txn_begin(tree->env, NULL, MDB_RDONLY, &tree->snapshot));
    files_check(mdb_dbi_open(tree->snapshot, NULL, 0, &tree->database));
    files_check(mdb_cursor_open(tree->snapshot, tree->database, &tree->cursor));
    if (is_found(mdb_get(tree->snapshot, tree->database, &state_key, &state))) {
        files_check(state.mv_size == sizeof(tree->state) ? 0 : MDB_INCOMPATIBLE);
        memcpy(&tree->state, state.mv_data, sizeof(tree->state));
    }
    check_length(tree, path);
    *state_out = tree->state;
    return tree;
}
