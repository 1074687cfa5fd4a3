/* tree.c - the LMDB file, which the event loop reads and checkpoints write.
 *
 * Besides the records (chain.c), each commit stores the store's state, twice: in the form that
 * every version of kv reads, and in a summary with a checksum. The summary names its transaction,
 * so it is void once an earlier version has written to the file. The records are then migrated
 * again.
 *
 * A migration adds 24 bytes to each record, and continues at the next start if it is interrupted. A
 * record that no longer fits its page needs another one, so in the worst case the file doubles. It
 * therefore starts only if five reserves and a quarter of the usable space would remain free, and
 * stops early at four reserves or a fifth. */
#include "replication/servers/kv/tree.h"

#include "base/min_max.h"
#include "replication/servers/frontend/support/log.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { PAGE_BYTES = 4096, FORMAT = 1, NEARLY_FULL_BYTES = 4 * 1024 * 1024 };

struct summary {
    uint64_t checksum; /* of the other fields */
    uint64_t format, transaction;
    uint64_t hole_bytes; /* see struct tree_space */
    struct store_state state;
    struct chain_state chain;
};

struct tree {
    MDB_env *env;
    MDB_dbi database;
    MDB_txn *snapshot;
    struct chain reader; /* of the snapshot */
    struct pages pages;  /* of the snapshot */
    struct tree_space space;
    uint64_t largest_bytes; /* of the recently written values */
    bool is_broken;
    size_t map_bytes;
    char path[HENGE_PATH_BYTES + 16], copy_path[HENGE_PATH_BYTES + 16];
    struct summary summary; /* as last committed; the event loop does not use it during a step */
};

/* A write transaction. */
struct change {
    MDB_txn *transaction;
    struct chain chain;
    struct summary summary;
};

static MDB_val state_key = {1, ""}, summary_key = {2, "\0"}; /* they sort before every position */

static uint64_t checksum_of(const struct summary *summary) {
    return henge_ring_hash(&summary->format, sizeof(*summary) - sizeof(summary->checksum));
}

void tree_decode_summary(MDB_val value, uint64_t *transaction_out, uint64_t *log_seed_out) {
    struct summary summary = {0};
    memcpy(&summary, value.mv_data, min_of(value.mv_size, sizeof(summary)));
    if (summary.checksum == checksum_of(&summary)) {
        *transaction_out = summary.transaction;
        *log_seed_out = summary.state.log_seed;
    }
}

/* --- Reading --- */
/* Finds a key at scan->hash, or without one, continues the scan. */
static const struct record *read_guarded(struct tree *tree, const struct slice *key,
                                         struct tree_scan *scan, struct damage *damage) {
    sigjmp_buf escape;
    if (sigsetjmp(escape, false) != 0) {
        files_escape = NULL;
        tree->is_broken = true;
        return NULL;
    }
    files_escape = &escape;
    const struct record *record =
        key != NULL ? chain_find(&tree->reader, scan->hash, *key, scan->needs_values, damage)
                    : chain_step(&tree->reader, scan, damage);
    files_escape = NULL;
    return record;
}

const struct record *tree_find(struct tree *tree, uint64_t hash, struct slice key, bool needs_value,
                               struct damage *damage) {
    struct tree_scan at = {.hash = hash, .needs_values = needs_value};
    return read_guarded(tree, &key, &at, damage);
}

const struct record *tree_step(struct tree *tree, struct tree_scan *scan, struct damage *damage) {
    return read_guarded(tree, NULL, scan, damage);
}

bool tree_is_broken(const struct tree *tree) {
    return tree->is_broken;
}

void tree_refresh(struct tree *tree) {
    files_are_in_use = true;
    mdb_txn_reset(tree->snapshot);
    files_check(mdb_txn_renew(tree->snapshot));
    files_check(mdb_cursor_renew(tree->snapshot, tree->reader.cursor));
    pages_load(&tree->pages, tree->snapshot, tree->reader.cursor);
    files_are_in_use = false;
    const size_t run =
        1 + (size_t)((tree->largest_bytes + PAGES_HEADER_BYTES) >> tree->pages.shift);
    tree->reader.state = tree->summary.chain;
    tree->space = (struct tree_space){
        .state = tree->summary.state,
        .file_bytes = (uint64_t)tree->pages.count << tree->pages.shift,
        .free_bytes = (uint64_t)tree->pages.free_count << tree->pages.shift,
        .usable_bytes = (uint64_t)(pages_count_runs(&tree->pages, run) * run) << tree->pages.shift,
        .hole_bytes = tree->summary.hole_bytes};
}

const struct tree_space *tree_space(const struct tree *tree) {
    return &tree->space;
}

/* --- Transactions --- */
static void begin(struct tree *tree, struct change *change) {
    files_are_in_use = true;
    change->summary = tree->summary;
    change->chain = (struct chain){
        .pages = &tree->pages, .state = tree->summary.chain, .totals = &change->summary.state};
    files_check(mdb_txn_begin(tree->env, NULL, 0, &change->transaction));
    files_check(mdb_cursor_open(change->transaction, tree->database, &change->chain.cursor));
}

/* New records do not fill the pages evenly. So only half of what records vacate counts, and page
 * splits, which show that the holes are elsewhere, count heavily against it. */
static void count_holes(const struct tree *tree, struct change *change) {
    MDB_stat before, now;
    files_check(mdb_env_stat(tree->env, &before));
    files_check(mdb_stat(change->transaction, tree->database, &now));
    const int64_t merged = (int64_t)before.ms_leaf_pages - (int64_t)now.ms_leaf_pages;
    const int64_t vacated =
        -change->chain.leaf_bytes - (merged > 0 ? merged * 2 / 3 : -merged * 4) * now.ms_psize;
    const int64_t holes = (int64_t)change->summary.hole_bytes +
                          (change->chain.leaf_bytes < 0 ? vacated / 2 : vacated);
    change->summary.hole_bytes = holes > 0 ? (uint64_t)holes : 0;
}

/* LMDB returns EIO for a short write, which is how a disk usually becomes full. */
static int explain_io_error(const struct tree *tree) {
    static const char zeros[PAGE_BYTES];
    struct statvfs volume;
    struct stat file;
    int fd;
    if (mdb_env_get_fd(tree->env, &fd) != 0 || fstatvfs(fd, &volume) != 0 ||
        fstat(fd, &file) != 0) {
        return EIO;
    }
    /* One more page reveals a quota or a limit on the file's size. */
    const ssize_t written = pwrite(fd, zeros, sizeof(zeros), file.st_size);
    const int error = written < 0 ? errno : written < PAGE_BYTES ? ENOSPC : EIO;
    if (ftruncate(fd, file.st_size - file.st_size % PAGE_BYTES) == 0 && files_are_full(error)) {
        return error;
    }
    return (uint64_t)volume.f_bavail * volume.f_frsize < NEARLY_FULL_BYTES ? ENOSPC : EIO;
}

/* Commits the change unless there is an error. */
static int end(struct tree *tree, struct change *change, int error) {
    struct summary *summary = &change->summary;
    MDB_val state = {STATE_BYTES, &summary->state}, value = {sizeof(*summary), summary};
    if (error == 0) {
        count_holes(tree, change);
        summary->format = FORMAT;
        summary->transaction = mdb_txn_id(change->transaction);
        summary->chain = change->chain.state;
        summary->checksum = checksum_of(summary);
    }
    if (error != 0 || (error = mdb_cursor_put(change->chain.cursor, &state_key, &state, 0)) != 0 ||
        (error = mdb_cursor_put(change->chain.cursor, &summary_key, &value, 0)) != 0) {
        mdb_txn_abort(change->transaction);
    } else if ((error = mdb_txn_commit(change->transaction)) == 0) {
        const uint64_t earlier = tree->largest_bytes / 8 * 7, largest = change->chain.largest_bytes;
        tree->largest_bytes = largest > earlier ? largest : earlier;
        tree->summary = *summary;
    }
    files_are_in_use = false;
    files_check(error != CHAIN_DAMAGED && files_are_damaged(error) ? error : 0);
    return error == EIO ? explain_io_error(tree) : error;
}

/* --- Writing --- */
/* Writes whole hashes until they have dirtied about step_bytes, and advances the checkpoint. */
static int write_entries(struct chain *chain, struct checkpoint *next) {
    for (; next->bucket < STORE_BUCKETS; next->hash = (uint64_t)++next->bucket << STORE_SHIFT) {
        table_prefetch_ahead(next->table, next->bucket);
        const bool is_empty = next->table->buckets[next->bucket] == NULL;
        for (const struct entry *entry = is_empty ? NULL : table_seek(next->table, next->hash);
             entry != NULL; entry = table_next(next->table, entry)) {
            /* A step that ended before a relinked record would make the next one copy it again. */
            const uint64_t deferred =
                entry->hash < chain->relinked_hash ? chain->relinked_bytes : 0;
            const bool ends_step =
                entry->hash != next->hash && chain->written_bytes - deferred >= next->step_bytes;
            next->hash = entry->hash;
            const int error =
                ends_step ? 0 : chain_write(chain, entry->hash, entry_record(entry), &next->damage);
            if (ends_step || error != 0) {
                return error;
            }
        }
    }
    return 0;
}

int tree_write(struct tree *tree, struct checkpoint *checkpoint) {
    struct change change;
    struct checkpoint next = {.table = checkpoint->table,
                              .bucket = checkpoint->bucket,
                              .hash = checkpoint->hash,
                              .step_bytes = checkpoint->step_bytes};
    begin(tree, &change);
    int error = write_entries(&change.chain, &next);
    if (next.bucket == STORE_BUCKETS) {
        change.summary.state.log_seed = checkpoint->state.log_seed;
        change.summary.state.identity = checkpoint->state.identity;
    }
    if ((error = end(tree, &change, error)) == 0) {
        checkpoint->bucket = next.bucket;
        checkpoint->hash = next.hash;
    }
    checkpoint->damage = next.damage;
    return error;
}

int tree_discard(struct tree *tree, uint64_t first, uint64_t last) {
    struct change change;
    begin(tree, &change);
    const int error = end(tree, &change, chain_discard(&change.chain, first, last));
    if (error == 0) {
        tree_refresh(tree);
    }
    return error;
}

/* --- Migration --- */
/* henge warns below 3 reserves, and rejects puts below one
 * (docs/replication/operating.md#a-full-disk). The file never shrinks, so a migration must stay
 * well above that. */
enum {
    RESERVE_SHARE = 20,
    RESERVE_BYTES_MAX = 512 * 1024 * 1024,
    PLANNED_RESERVES = 5,  /* that the estimate must leave */
    REQUIRED_RESERVES = 4, /* before each step, in case the estimate is wrong */
    VALUE_COPIES = 4,      /* of the largest value, which space.c does not report as free */
    STEPS_PER_RESERVE = 8  /* a step allocates up to three times what it writes */
};

struct allowance {
    uint64_t bytes, step_bytes;
    uint64_t value_bytes; /* a larger value might not fit, because free pages can be scattered */
    int error;            /* names the limit: the volume or the map */
};

static uint64_t excess(uint64_t bytes, uint64_t limit) {
    return bytes > limit ? bytes - limit : 0;
}

/* Unlike space.c, this does not count the log's blocks, which only a checkpoint releases. */
static struct allowance allowance_of(const struct tree *tree, const struct store *store,
                                     uint64_t reserves) {
    const struct tree_space *space = &tree->space;
    uint64_t capacity = tree->map_bytes, unallocated = excess(capacity, space->file_bytes);
    int error = MDB_MAP_FULL;
    struct statvfs volume;
    if (statvfs(tree->path, &volume) == 0 && volume.f_blocks > 0) {
        const uint64_t available = (uint64_t)volume.f_bavail * volume.f_frsize;
        capacity = min_of(capacity, (uint64_t)volume.f_blocks * volume.f_frsize);
        error = available < unallocated ? ENOSPC : error;
        unallocated = min_of(unallocated, available);
    }
    const uint64_t reserve = min_of(capacity / RESERVE_SHARE, (uint64_t)RESERVE_BYTES_MAX);
    const uint64_t kept =
        reserves * max_of(reserve, (space->file_bytes + unallocated) / RESERVE_SHARE);
    const uint64_t pending = 2 * excess(store->state.bytes, space->state.bytes); /* in the log */
    return (struct allowance){.bytes = excess(unallocated + space->usable_bytes, kept + pending),
                              .step_bytes = reserve / STEPS_PER_RESERVE,
                              .value_bytes = excess(unallocated, reserve),
                              .error = error};
}

static int check_growth(struct allowance allowance, uint64_t bytes, uint64_t largest_bytes) {
    return bytes + VALUE_COPIES * largest_bytes < allowance.bytes &&
                   largest_bytes < allowance.value_bytes
               ? 0
               : allowance.error;
}

/* Each step is a commit, and the next start skips the records that are done. */
int tree_migrate(struct tree *tree, const struct store *store, const struct budget *budget) {
    if (tree->summary.chain.is_linked) {
        return 0;
    }
    const struct allowance planned = allowance_of(tree, store, PLANNED_RESERVES);
    const size_t step_bytes = (size_t)min_of(budget->step_bytes, planned.step_bytes);
    struct migration migration = {.store = store};
    files_are_in_use = true;
    const struct growth growth = chain_estimate(&tree->reader, planned.bytes);
    files_are_in_use = false;
    int error = check_growth(planned, growth.bytes, growth.largest_bytes);
    while (error == 0 && !tree->summary.chain.is_linked &&
           (error = check_growth(allowance_of(tree, store, REQUIRED_RESERVES), 0,
                                 growth.largest_bytes)) == 0) {
        MDB_stat stat;
        struct change change;
        MDB_val value;
        begin(tree, &change);
        files_check(mdb_stat(change.transaction, tree->database, &stat));
        const size_t others =
            1 + (size_t)is_found(mdb_get(change.transaction, tree->database, &summary_key, &value));
        error = chain_migrate(&change.chain, &migration, step_bytes);
        /* Links must not vouch for the absence of a record that is only hidden. */
        if (change.chain.state.is_linked && migration.records + others != stat.ms_entries) {
            error = MDB_CORRUPTED;
        }
        if ((error = end(tree, &change, error)) == 0) {
            tree_refresh(tree);
        }
    }
    return error;
}

/* --- Opening --- */
/* A valid file can end before its last page, because LMDB does not write pages that it has freed
 * again. So if the file is short, read the end of every record, which faults if one is missing. */
static void check_length(const struct tree *tree, const char *path) {
    const size_t page_bytes = (size_t)1 << tree->pages.shift;
    struct stat file;
    files_check(stat(path, &file) == 0 ? 0 : errno);
    if ((size_t)file.st_size / page_bytes >= tree->pages.count) {
        return;
    }
    if (tree->pages.count / 2 > (size_t)file.st_size / page_bytes + tree->pages.free_count ||
        (size_t)file.st_size % page_bytes != 0) {
        files_reject(TRUNCATED);
    }
    MDB_val key, value;
    for (MDB_cursor_op how = MDB_FIRST;
         is_found(mdb_cursor_get(tree->reader.cursor, &key, &value, how)); how = MDB_NEXT) {
        if (value.mv_size > 0) {
            (void)((const volatile char *)value.mv_data)[value.mv_size - 1];
        }
    }
}

/* Returns false if the key is missing, or its value is shorter. */
static bool read_value(struct tree *tree, MDB_val key, void *value_out, size_t size) {
    MDB_val value;
    if (!is_found(mdb_cursor_get(tree->reader.cursor, &key, &value, MDB_SET_KEY))) {
        return false;
    }
    pages_check(&tree->pages, &key, &value);
    files_check(value.mv_size <= size ? 0 : MDB_INCOMPATIBLE);
    memcpy(value_out, value.mv_data, value.mv_size);
    return value.mv_size == size;
}

static void read_summary(struct tree *tree) {
    struct summary summary;
    MDB_stat stat;
    unsigned flags;
    files_check(mdb_dbi_flags(tree->snapshot, tree->database, &flags));
    files_check(mdb_stat(tree->snapshot, tree->database, &stat));
    if (flags != 0 ||
        (!read_value(tree, state_key, &tree->summary.state, STATE_BYTES) && stat.ms_entries > 0)) {
        files_check(MDB_CORRUPTED);
    }
    tree->summary.chain.is_linked = tree->summary.state.log_seed == 0; /* a new file */
    if (read_value(tree, summary_key, &summary, sizeof(summary)) &&
        summary.checksum == checksum_of(&summary) &&
        summary.transaction == mdb_txn_id(tree->snapshot)) {
        files_check(summary.format == FORMAT ? 0 : MDB_INCOMPATIBLE);
        tree->summary = summary;
    }
}

/* Has the order of LMDB's default, but is faster, which offsets much of the verification. */
static int compare(const MDB_val *a, const MDB_val *b) {
    const struct position *left = a->mv_data, *right = b->mv_data;
    if (a->mv_size == sizeof(*left) && b->mv_size == sizeof(*right) && left->hash != right->hash) {
        return be64toh(left->hash) < be64toh(right->hash) ? -1 : 1;
    }
    const int order = memcmp(left, right, a->mv_size < b->mv_size ? a->mv_size : b->mv_size);
    return order != 0 ? order : (a->mv_size > b->mv_size) - (a->mv_size < b->mv_size);
}

static void on_assertion(MDB_env *env, const char *text) {
    (void)env;
    (void)text;
    files_check(MDB_CORRUPTED);
}

static void open_environment(struct tree *tree, const char *path, size_t map_bytes) {
    files_check(mdb_env_create(&tree->env));
    files_check(mdb_env_set_assert(tree->env, on_assertion));
    files_check(mdb_env_set_mapsize(tree->env, map_bytes));
    const int error = mdb_env_open(tree->env, path, MDB_NOSUBDIR | MDB_NOLOCK, 0600);
    /* If the configured size can be mapped, then the one in the file's header is absurd. */
    files_check(error == ENOMEM && mmap(NULL, map_bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1,
                                        0) != MAP_FAILED
                    ? MDB_CORRUPTED
                    : error);
    /* The previous process may have been killed before its last commit was synced. */
    files_check(mdb_env_sync(tree->env, true));
}

static void open_file(struct tree *tree, const char *path, size_t map_bytes) {
    files_are_in_use = true;
    open_environment(tree, path, map_bytes);
    files_check(mdb_txn_begin(tree->env, NULL, MDB_RDONLY, &tree->snapshot));
    files_check(mdb_dbi_open(tree->snapshot, NULL, 0, &tree->database));
    files_check(mdb_set_compare(tree->snapshot, tree->database, compare));
    files_check(mdb_cursor_open(tree->snapshot, tree->database, &tree->reader.cursor));
    tree->reader.pages = &tree->pages;
    pages_load(&tree->pages, tree->snapshot, tree->reader.cursor);
    check_length(tree, path);
    read_summary(tree);
    tree_refresh(tree);
}

static void close_file(struct tree *tree) {
    mdb_cursor_close(tree->reader.cursor);
    mdb_txn_abort(tree->snapshot);
    mdb_env_close(tree->env);
    free(tree->pages.is_free);
}

struct tree *tree_open(const char *directory, size_t map_bytes, struct store_state *state_out) {
    struct tree *tree = allocate(sizeof(*tree));
    tree->map_bytes = map_bytes;
    snprintf(tree->path, sizeof(tree->path), "%s/kv.lmdb", directory);
    snprintf(tree->copy_path, sizeof(tree->copy_path), "%s/kv.lmdb.new", directory);
    (void)unlink(tree->copy_path); /* of an interrupted rebuild */
    open_file(tree, tree->path, map_bytes);
    *state_out = tree->summary.state;
    return tree;
}

/* --- Rebuilding --- */
static int copy_records(struct tree *copy, struct chain *from, size_t step_bytes) {
    int error = 0;
    for (bool has_more = true; has_more && error == 0;) {
        struct change change;
        begin(copy, &change);
        for (bool continues = false;
             has_more && error == 0 && change.chain.written_bytes < step_bytes; continues = true) {
            has_more = salvage_next(from, change.chain.state.end, continues);
            error = chain_append(&change.chain, from);
        }
        error = end(copy, &change, error);
    }
    return error;
}

void tree_rebuild(struct tree *tree, int directory_fd, size_t step_bytes) {
    struct tree copy = {0};
    /* Without links, nothing would show which records are missing. */
    files_check(tree->summary.chain.is_linked ? 0 : MDB_CORRUPTED);
    server_log(HENGE_LOG_WARN, "the structure of %s is damaged; rebuilding the file", tree->path);
    open_file(&copy, tree->copy_path, tree->map_bytes);
    copy.summary.state.log_seed = tree->summary.state.log_seed;
    copy.summary.state.identity = tree->summary.state.identity;
    const int error = copy_records(&copy, &tree->reader, step_bytes);
    close_file(&copy);
    if (error != 0) {
        (void)unlink(tree->copy_path);
        files_report(error);
        files_check(MDB_CORRUPTED);
    }
    close_file(tree);
    files_check(rename(tree->copy_path, tree->path) == 0 && fsync(directory_fd) == 0 ? 0 : errno);
    tree->pages = (struct pages){0};
    tree->is_broken = false;
    open_file(tree, tree->path, tree->map_bytes);
}
