/* disk.c - see disk.h.
 *
 * An LMDB key is the big-endian hash followed by the key, so the records of a range of the ring are
 * adjacent. An LMDB value is the encoded record. */
#include "disk.h"

#include <endian.h>
#include <err.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/statvfs.h>
#include <time.h>

enum { PAGE_BYTES = 256 * 1024 };

/* The database can grow to this size. LMDB reserves only address space for it. */
#define MAP_BYTES ((size_t)64 << 30)

struct table_key {
    uint64_t hash;
    char key[KEY_BYTES_MAX];
};

static const char *path; /* of the process's only database */

/* LMDB reports a partial write as EIO, but the usual cause is a volume that has just filled up. */
static bool is_volume_full(int error) {
    struct statvfs volume;
    return error == ENOSPC || error == EDQUOT ||
           (error == EIO && statvfs(path, &volume) == 0 &&
            volume.f_bavail * volume.f_frsize < PAGE_BYTES);
}

static const char *explain(int error) {
    if (is_volume_full(error)) {
        return "The disk is full, but the data is intact. Free space or enlarge it, and restart";
    }
    switch (error) {
    case MDB_MAP_FULL:
        return "It is full, but intact. Raise MAP_BYTES in disk.c, and restart";
    case EIO:
    case MDB_CORRUPTED:
    case MDB_PAGE_NOTFOUND:
    case MDB_INVALID:
        return "The disk or the file is damaged. If the other members are up, start with an empty "
               "data_dir, and this one fetches its keys from them";
    case EACCES:
    case EROFS:
        return "Check the directory's owner, and that its volume is mounted for writing";
    default:
        return "Nothing has been erased. Fix the cause, and restart";
    }
}

static void check(int error) {
    if (error != MDB_SUCCESS) {
        errx(EXIT_FAILURE, "cannot use the database in %s (%s). %s", path, mdb_strerror(error),
             explain(error));
    }
}

/* Like `check`, for a lookup that may find nothing. */
static bool is_found(int error) {
    check(error == MDB_NOTFOUND ? MDB_SUCCESS : error);
    return error != MDB_NOTFOUND;
}

/* --- Transactions --- */

static MDB_txn *begin(const struct disk *disk, unsigned flags) {
    MDB_txn *txn;
    check(mdb_txn_begin(disk->env, NULL, flags, &txn));
    return txn;
}

MDB_txn *disk_begin(const struct disk *disk) {
    return begin(disk, 0);
}

void disk_commit(MDB_txn *txn) {
    check(mdb_txn_commit(txn));
}

void disk_open(struct disk *disk, const char *directory, const char *member) {
    path = directory;
    disk->member = member;
    check(mdb_env_create(&disk->env));
    check(mdb_env_set_mapsize(disk->env, MAP_BYTES));
    check(mdb_env_open(disk->env, directory, MDB_NOTLS, 0600));
    check(mdb_env_sync(disk->env, true)); /* a killed process may not have synced its last commit */
    MDB_txn *txn = disk_begin(disk);
    check(mdb_dbi_open(txn, NULL, 0, &disk->table));
    disk_commit(txn);
}

void disk_close(struct disk *disk) {
    mdb_env_close(disk->env);
}

struct disk_reader disk_reader_open(const struct disk *disk) {
    MDB_txn *txn = begin(disk, MDB_RDONLY);
    mdb_txn_reset(txn);
    return (struct disk_reader){disk, txn};
}

void disk_reader_close(struct disk_reader *reader) {
    mdb_txn_abort(reader->txn);
}

/* --- Single records --- */

/* The result points into `space`. */
static MDB_val key_of(const struct record *record, struct table_key *space) {
    space->hash = htobe64(record_hash(record));
    memcpy(space->key, record->key.bytes, record->key.size);
    return (MDB_val){.mv_size = sizeof(space->hash) + record->key.size, .mv_data = space};
}

/* Returns the key's encoded record, which is empty if there is none. */
static struct slice find(const struct disk *disk, MDB_txn *txn, MDB_val key) {
    MDB_val value;
    return is_found(mdb_get(txn, disk->table, &key, &value))
               ? (struct slice){value.mv_data, value.mv_size}
               : (struct slice){0};
}

static struct version version_of(struct slice encoded) {
    struct record record;
    return record_take(&encoded, &record) ? record.version : (struct version){0};
}

void disk_get(struct disk_reader *reader, const struct record *wanted, struct buffer *out) {
    struct table_key space;
    check(mdb_txn_renew(reader->txn));
    buffer_append(out, find(reader->disk, reader->txn, key_of(wanted, &space)));
    mdb_txn_reset(reader->txn);
}

size_t disk_merge(const struct disk *disk, MDB_txn *txn, struct slice records) {
    struct table_key space;
    struct record record;
    size_t stored = 0;
    for (const char *start = records.bytes; record_take(&records, &record); start = records.bytes) {
        MDB_val key = key_of(&record, &space);
        MDB_val value = {.mv_size = (size_t)(records.bytes - start), .mv_data = (void *)start};
        if (version_is_newer(record.version, version_of(find(disk, txn, key)))) {
            check(mdb_put(txn, disk->table, &key, &value, 0));
            stored++;
        }
    }
    return stored;
}

void disk_erase(const struct disk *disk, MDB_txn *txn, struct slice records) {
    struct table_key space;
    struct record record;
    while (record_take(&records, &record)) {
        MDB_val key = key_of(&record, &space);
        const struct slice stored = find(disk, txn, key);
        if (stored.size > 0 && !version_is_newer(version_of(stored), record.version)) {
            check(mdb_del(txn, disk->table, &key, NULL));
        }
    }
}

/* --- Spans --- */

/* Visits the records of a span up to the end of the hash space. */
struct scan {
    MDB_cursor *cursor;
    struct span span;
    bool has_started;
    uint64_t hash; /* of the current record */
    MDB_val value;
};

static struct scan scan_open(const struct disk *disk, MDB_txn *txn, struct span span) {
    struct scan scan = {.span = {span.first, span.first <= span.last ? span.last : UINT64_MAX}};
    check(mdb_cursor_open(txn, disk->table, &scan.cursor));
    return scan;
}

static bool scan_next(struct scan *scan) {
    uint64_t hash = htobe64(scan->span.first);
    MDB_val key = {.mv_size = sizeof(hash), .mv_data = &hash};
    const MDB_cursor_op step = scan->has_started ? MDB_NEXT : MDB_SET_RANGE;
    scan->has_started = true;
    if (!is_found(mdb_cursor_get(scan->cursor, &key, &scan->value, step))) {
        return false;
    }
    memcpy(&hash, key.mv_data, sizeof(hash));
    scan->hash = be64toh(hash);
    return scan->hash <= scan->span.last;
}

uint64_t disk_read_page(struct disk_reader *reader, struct span span, struct buffer *page) {
    check(mdb_txn_renew(reader->txn));
    struct scan scan = scan_open(reader->disk, reader->txn, span);
    page->size = 0;
    while (scan_next(&scan)) {
        buffer_append(page, (struct slice){scan.value.mv_data, scan.value.mv_size});
        if (page->size >= PAGE_BYTES) {
            scan.span.last = scan.hash; /* still include any other keys with this hash */
        }
    }
    mdb_cursor_close(scan.cursor);
    mdb_txn_reset(reader->txn);
    return scan.span.last;
}

void disk_erase_span(const struct disk *disk, MDB_txn *txn, struct span span) {
    for (bool has_more = true; has_more; span.first = 0) {
        struct scan scan = scan_open(disk, txn, span);
        while (scan_next(&scan)) {
            check(mdb_cursor_del(scan.cursor, 0));
        }
        mdb_cursor_close(scan.cursor);
        has_more = scan.span.last != span.last;
    }
}

/* --- The whole database --- */

/* It is shorter than a hash, so it sorts before every record. Its value is the big-endian data
 * version, followed by the member's name. LMDB's transaction ID would not do as the version,
 * because a compacting copy resets it. */
static MDB_val used_mark = {.mv_size = 1, .mv_data = ""};

/* It too sorts before every record. Its value is the big-endian ID of the database. */
static MDB_val id_key = {.mv_size = 2, .mv_data = "\0"};

static bool has_entry(const struct disk *disk, MDB_txn *txn, MDB_val key) {
    return find(disk, txn, key).size > 0;
}

static size_t count_records(const struct disk *disk, MDB_txn *txn) {
    MDB_stat stat;
    check(mdb_stat(txn, disk->table, &stat));
    return stat.ms_entries - has_entry(disk, txn, used_mark) - has_entry(disk, txn, id_key);
}

size_t disk_count(const struct disk *disk) {
    MDB_txn *txn = begin(disk, MDB_RDONLY);
    const size_t count = count_records(disk, txn);
    mdb_txn_abort(txn);
    return count;
}

bool disk_is_new(const struct disk *disk) {
    MDB_txn *txn = begin(disk, MDB_RDONLY);
    const bool is_new = count_records(disk, txn) == 0 && !has_entry(disk, txn, used_mark);
    mdb_txn_abort(txn);
    return is_new;
}

uint64_t disk_identify(const struct disk *disk) {
    MDB_txn *txn = disk_begin(disk);
    const struct slice stored = find(disk, txn, id_key);
    uint64_t id = 0;
    if (stored.size == sizeof(id)) {
        memcpy(&id, stored.bytes, sizeof(id));
    }
    while (id == 0) {
        check(getentropy(&id, sizeof(id)) == 0 ? MDB_SUCCESS : errno);
        check(mdb_put(txn, disk->table, &id_key, &(MDB_val){sizeof(id), &id}, 0));
    }
    disk_commit(txn);
    return be64toh(id);
}

bool disk_is_foreign(const struct disk *disk) {
    MDB_txn *txn = begin(disk, MDB_RDONLY);
    const struct slice mark = find(disk, txn, used_mark);
    const size_t start = sizeof(uint64_t), size = strlen(disk->member);
    const bool is_foreign =
        mark.size > start && (mark.size != start + size ||
                              memcmp((const char *)mark.bytes + start, disk->member, size) != 0);
    mdb_txn_abort(txn);
    return is_foreign;
}

/* A database without a version counts as older than any that has one. */
static uint64_t read_data_version(const struct disk *disk, MDB_txn *txn) {
    const struct slice mark = find(disk, txn, used_mark);
    uint64_t version = htobe64(1);
    if (mark.size >= sizeof(version)) {
        memcpy(&version, mark.bytes, sizeof(version));
    }
    return be64toh(version);
}

uint64_t disk_data_version(const struct disk *disk) {
    MDB_txn *txn = begin(disk, MDB_RDONLY);
    const uint64_t version = read_data_version(disk, txn);
    mdb_txn_abort(txn);
    return version;
}

/* The version grows whatever the clock says. Following the clock also puts a restored database
 * ahead of the backups that were made after it. */
uint64_t disk_advance(const struct disk *disk, MDB_txn *txn) {
    const uint64_t previous = read_data_version(disk, txn);
    const uint64_t now_ms = (uint64_t)time(NULL) * 1000;
    const uint64_t version = now_ms > previous ? now_ms : previous + 1;
    const uint64_t encoded = htobe64(version);
    MDB_val value = {.mv_size = sizeof(encoded) + strlen(disk->member)};
    check(mdb_put(txn, disk->table, &used_mark, &value, MDB_RESERVE));
    memcpy(value.mv_data, &encoded, sizeof(encoded));
    memcpy((char *)value.mv_data + sizeof(encoded), disk->member, value.mv_size - sizeof(encoded));
    return version;
}

void disk_mark_used(const struct disk *disk) {
    MDB_txn *txn = disk_begin(disk);
    disk_advance(disk, txn);
    disk_commit(txn);
}
