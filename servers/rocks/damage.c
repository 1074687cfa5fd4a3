/* damage.c - see damage.h. */
#include "servers/rocks/damage.h"

#include "servers/rocks/scan.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { TRAILER_BYTES = 5 };    /* after each block: its compression type, and its checksum */
enum { WRITES_MAX = 1 << 16 }; /* to blank one extent; two per block, and one per bad page */
/* The search for an edge multiplies its step by GROWTH, and then bisects to within 1/PRECISION. */
enum { GROWTH = 256, PRECISION = 16 };
enum { SALVAGED_BYTES = 16 << 20 }; /* by one batch, plus the rest of a group */
enum { FOLIO_BYTES_MAX = 2 << 20 }; /* the page cache drops only whole ones */

/* --- Errors --- */
static bool number_after(const char **text, const char *label, uint64_t *number_out) {
    const char *found = strstr(*text, label);
    char *end = NULL;
    if (found != NULL) {
        *number_out = strtoull(found + strlen(label), &end, 10);
        *text = end;
    }
    return found != NULL && end != found + strlen(label);
}

/* "block checksum mismatch: stored = 1, computed = 2, type = 4  in D/9.sst offset 0 size 9" */
static bool parse_mismatch(const char *error, struct block *block_out) {
    const char *text = strstr(error, "block checksum mismatch");
    uint64_t stored, computed;
    if (text == NULL || !number_after(&text, " = ", &stored) ||
        !number_after(&text, "computed = ", &computed) || (text = strrchr(text, '/')) == NULL) {
        return false;
    }
    block_out->checksum_error = (uint32_t)(computed - stored);
    return number_after(&text, "/", &block_out->table) &&
           number_after(&text, ".sst offset ", &block_out->offset) &&
           number_after(&text, " size ", &block_out->bytes);
}

/* "IO error: While pread offset 0 len 9: D/9.sst: Input/output error" */
static bool parse_unreadable(const char *error, struct block *block_out, char path_out[PATH_MAX]) {
    const char *text = error, *cause = strrchr(error, ':');
    if (cause == NULL || cause[1] != ' ' || strcmp(cause + 2, strerror(EIO)) != 0 ||
        !number_after(&text, "While pread offset ", &block_out->offset) ||
        !number_after(&text, " len ", &block_out->bytes) || cause < text + 2) {
        return false;
    }
    snprintf(path_out, PATH_MAX, "%.*s", (int)(cause - text - 2), text + 2);
    const char *name = strrchr(path_out, '/');
    return name != NULL && number_after(&name, "/", &block_out->table) && strcmp(name, ".sst") == 0;
}

bool damage_parse(const char *error, struct block *block_out) {
    char path[PATH_MAX];
    *block_out = (struct block){0};
    block_out->is_unreadable = error != NULL && parse_unreadable(error, block_out, path);
    return block_out->is_unreadable || (error != NULL && parse_mismatch(error, block_out));
}

/* --- Reading --- */
struct walk {
    /* Optional. Without it, the walk also reads what range deletions hide, as a compaction does. */
    void (*visit)(void *context, struct slice key, const struct header *header);
    void *context;
    const bool *is_done; /* optional; ends the walk early */
    char space;          /* these two follow the last readable key */
    uint64_t hash;
};

/* Reads from `begin` up to `end`, or only seeks if that is empty. Returns the error, or NULL. */
static char *walk_keys(rocksdb_t *db, struct walk *walk, struct slice begin, struct slice end) {
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    rocksdb_readoptions_set_fill_cache(options, false);
    rocksdb_readoptions_set_ignore_range_deletions(options, walk->visit == NULL);
    if (end.size > 0) {
        rocksdb_readoptions_set_iterate_upper_bound(options, end.bytes, end.size);
    }
    rocksdb_iterator_t *iterator = rocksdb_create_iterator(db, options);
    rocksdb_iter_seek(iterator, begin.bytes, begin.size);
    for (; end.size > 0 && rocksdb_iter_valid(iterator); rocksdb_iter_next(iterator)) {
        const struct slice key = key_at(iterator);
        struct header header;
        if (key.size >= PREFIX_BYTES && header_decode(entry_at(iterator), &header)) {
            walk->space = key.bytes[0];
            walk->hash = hash_of(key);
            if (walk->visit != NULL) {
                walk->visit(walk->context, key, &header);
            }
            if (walk->is_done != NULL && *walk->is_done) {
                break;
            }
        } else if (key.size == strlen(TOTALS_KEY) && memcmp(key.bytes, TOTALS_KEY, key.size) == 0) {
            walk->space = RECORD; /* which may have nothing but deletions up to the damage */
            walk->hash = 0;
        }
    }
    char *error = NULL;
    rocksdb_iter_get_error(iterator, &error);
    rocksdb_iter_destroy(iterator);
    rocksdb_readoptions_destroy(options);
    return error;
}

static char *walk_range(rocksdb_t *db, struct walk *walk, char space, struct range range) {
    const struct prefix begin = prefix_of(space, range.first);
    struct prefix buffer;
    struct slice end = prefix_after(space, range.last, &buffer);
    if (range.last == UINT64_MAX && walk->visit == NULL) { /* and the entries that follow */
        end = space == INDEX ? (struct slice){TOTALS_KEY, sizeof(TOTALS_KEY)}
                             : (struct slice){OLDER_TOTALS_KEY, sizeof(OLDER_TOTALS_KEY)};
    }
    walk->space = space;
    walk->hash = range.first;
    return is_empty(range) ? NULL
                           : walk_keys(db, walk, (struct slice){begin.bytes, PREFIX_BYTES}, end);
}

static char *seek(rocksdb_t *db, struct slice key) {
    return walk_keys(db, &(struct walk){0}, key, (struct slice){0});
}

static bool can_seek(rocksdb_t *db, char space, uint64_t hash) {
    const struct prefix prefix = prefix_of(space, hash);
    char *error = seek(db, (struct slice){prefix.bytes, PREFIX_BYTES});
    const bool is_ok = error == NULL;
    rocksdb_free(error);
    return is_ok;
}

/* The first and last key of a table. Both are empty if it has been compacted away. */
struct bounds {
    const rocksdb_livefiles_t *tables; /* owns the keys */
    struct slice first, last;
};

static struct bounds bounds_of(rocksdb_t *db, uint64_t table) {
    struct bounds bounds = {.tables = rocksdb_livefiles(db)};
    for (int i = 0; i < rocksdb_livefiles_count(bounds.tables); i++) {
        const char *name = rocksdb_livefiles_name(bounds.tables, i);
        uint64_t number;
        if (number_after(&name, "/", &number) && number == table) {
            bounds.first.bytes =
                rocksdb_livefiles_smallestkey(bounds.tables, i, &bounds.first.size);
            bounds.last.bytes = rocksdb_livefiles_largestkey(bounds.tables, i, &bounds.last.size);
        }
    }
    return bounds;
}

/* Reads from a table's first key to its last. */
static char *read_table(rocksdb_t *db, uint64_t table, struct walk *walk) {
    const struct bounds bounds = bounds_of(db, table);
    const struct slice first = bounds.first;
    char *error = NULL;
    if (first.size > 0) {
        struct buffer end = {0};
        buffer_append(&end, bounds.last.bytes, bounds.last.size);
        buffer_append(&end, "", 1);
        walk->space = first.bytes[0] < RECORD ? INDEX : RECORD;
        walk->hash = first.size >= PREFIX_BYTES ? hash_of(first) : UINT64_MAX;
        error = walk_keys(db, walk, first, (struct slice){buffer_bytes(&end), buffer_size(&end)});
        buffer_free(&end);
    }
    rocksdb_livefiles_destroy(bounds.tables);
    return error;
}

static bool seek_fails_with(rocksdb_t *db, struct slice key, const char *expected) {
    char *error = key.size > 0 ? seek(db, key) : NULL;
    const bool is_same = error != NULL && strcmp(error, expected) == 0;
    rocksdb_free(error);
    return is_same;
}

/* A table starts with its data blocks. The others are read when it is opened, so they fail a seek
 * to any of its keys. A data block fails the seek to the first key whatever its offset, if it is
 * unreadable or those before it have been emptied. */
static bool is_data_block(rocksdb_t *db, const char *error, const struct block *block) {
    const struct bounds bounds = bounds_of(db, block->table);
    const bool is_data = block->offset == 0 || !seek_fails_with(db, bounds.first, error) ||
                         !seek_fails_with(db, bounds.last, error);
    rocksdb_livefiles_destroy(bounds.tables);
    return is_data;
}

/* A disk that has failed as a whole may come back with its data, so that is no damage. The end of
 * the table tells the difference, provided that it is not read from the page cache. */
static bool is_disk_failing(const char *error) {
    char path[PATH_MAX], byte;
    struct stat file;
    if (!parse_unreadable(error, &(struct block){0}, path)) {
        return false;
    }
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return errno != ENOENT; /* compacted */
    }
    bool is_readable = fstat(fd, &file) == 0;
    if (is_readable) {
        const off_t last = file.st_size - 1;
        (void)posix_fadvise(fd, last - last % FOLIO_BYTES_MAX, 0, POSIX_FADV_DONTNEED);
        is_readable = pread(fd, &byte, 1, last) == 1;
    }
    close(fd);
    return !is_readable;
}

/* Consumes the error of a read, and fails unless it is about a data block. */
static enum henge_status expect_data_block(rocksdb_t *db, char *error, struct block *block_out) {
    const bool is_data = damage_parse(error, block_out) && !is_disk_failing(error) &&
                         is_data_block(db, error, block_out);
    const enum henge_status status = is_data ? HENGE_OK : log_error(error);
    rocksdb_free(error);
    return status;
}

/* --- Locating --- */
struct search {
    rocksdb_t *db;
    enum henge_status status; /* the result is meaningless unless this is HENGE_OK */
};

/* Consumes the error of a read, which may be NULL. Returns whether it is damage. */
static bool meets_damage(struct search *search, char *error) {
    const bool is_damage = damage_parse(error, &(struct block){0}) && !is_disk_failing(error);
    if (error != NULL && !is_damage) {
        search->status = log_error(error);
    }
    rocksdb_free(error);
    return is_damage;
}

/* Whether a seek avoids the damage. The disk can fail at any point of a search, which would make
 * the whole shard look damaged, so each error is examined. Any other error ends the search. */
static bool is_outside(struct search *search, char space, uint64_t hash) {
    if (search->status != HENGE_OK) {
        return true;
    }
    const struct prefix prefix = prefix_of(space, hash);
    return !meets_damage(search, seek(search->db, (struct slice){prefix.bytes, PREFIX_BYTES}));
}

/* Returns the distance from `hash` to a successful seek, or `limit` if there is none before it. */
static uint64_t distance_to_edge(struct search *search, char space, uint64_t hash, int direction,
                                 uint64_t limit) {
    uint64_t failing = 0, edge = 0;
    while (edge < limit && !is_outside(search, space, hash + (uint64_t)direction * edge)) {
        failing = edge;
        edge = edge < limit / GROWTH ? edge * GROWTH + 1 : limit;
    }
    while (edge - failing > edge / PRECISION + 1) {
        const uint64_t middle = failing + (edge - failing) / 2;
        *(is_outside(search, space, hash + (uint64_t)direction * middle) ? &edge : &failing) =
            middle;
    }
    return edge;
}

static struct range range_around(struct search *search, char space, uint64_t hash) {
    return (struct range){hash - distance_to_edge(search, space, hash, -1, hash),
                          hash + distance_to_edge(search, space, hash + 1, 1, UINT64_MAX - hash)};
}

/* The walk has failed. */
static struct extent extent_at(struct search *search, const struct walk *walk) {
    const struct range range = range_around(search, walk->space, walk->hash);
    const bool crosses = (walk->space == INDEX ? range.last == UINT64_MAX : range.first == 0) &&
                         !is_outside(search, RECORD, 0) && !is_outside(search, INDEX, UINT64_MAX);
    if (walk->space == INDEX) {
        return (struct extent){range, crosses ? range_around(search, RECORD, 0) : NO_RANGE};
    }
    return (struct extent){crosses ? range_around(search, INDEX, UINT64_MAX) : NO_RANGE, range};
}

/* Takes the error of the walk, which may be NULL. */
static enum henge_status first_extent(rocksdb_t *db, const struct walk *walk, char *error,
                                      struct extent *extent_out) {
    struct block block;
    *extent_out = (struct extent){NO_RANGE, NO_RANGE};
    if (error == NULL) {
        return HENGE_OK;
    }
    struct search search = {db, expect_data_block(db, error, &block)};
    const struct extent extent = extent_at(&search, walk);
    *extent_out = search.status == HENGE_OK ? extent : *extent_out;
    return search.status;
}

enum henge_status damage_locate(rocksdb_t *db, uint64_t table, char space, struct range near,
                                struct range *range_out) {
    struct walk walk = {0};
    struct extent extent;
    char *error = walk_range(db, &walk, space, near);
    error = error != NULL ? error : read_table(db, table, &walk);
    const enum henge_status status = first_extent(db, &walk, error, &extent);
    *range_out = is_empty(extent.records) ? extent.index
                 : is_empty(extent.index) ? extent.records
                                          : (struct range){0, UINT64_MAX};
    return status;
}

/* --- Healing --- */
/* Whether no corrupt block is partly inside the extent. */
static bool is_enclosed(rocksdb_t *db, struct extent extent) {
    const struct range index = extent.index, records = extent.records;
    const bool crosses = !is_empty(index) && !is_empty(records);
    if (crosses && (index.last != UINT64_MAX || records.first != 0)) {
        return false;
    }
    const bool has_start = is_empty(index)
                               ? can_seek(db, RECORD, records.first) ||
                                     (records.first == 0 && can_seek(db, INDEX, UINT64_MAX))
                               : index.first == 0 || can_seek(db, INDEX, index.first);
    if (is_empty(records)) {
        return has_start && can_seek(db, index.last < UINT64_MAX ? INDEX : RECORD, index.last + 1);
    }
    return has_start && (records.last == UINT64_MAX || can_seek(db, RECORD, records.last + 1));
}

static struct range intersection_of(struct range one, struct range other) {
    return (struct range){one.first > other.first ? one.first : other.first,
                          one.last < other.last ? one.last : other.last};
}

enum henge_status damage_find(rocksdb_t *db, struct range range, struct extent *extent_out) {
    static const char spaces[] = {RECORD, INDEX};
    for (size_t i = 0; i < sizeof(spaces); i++) {
        struct walk walk = {0};
        char *error = walk_range(db, &walk, spaces[i], range);
        if (error == NULL) {
            continue;
        }
        const enum henge_status status = first_extent(db, &walk, error, extent_out);
        if (status != HENGE_OK) {
            return status;
        }
        extent_out->index = intersection_of(extent_out->index, range);
        extent_out->records = intersection_of(extent_out->records, range);
        /* Otherwise the next read that fails reports a range that fits. */
        if (!is_extent_empty(*extent_out) && is_enclosed(db, *extent_out)) {
            return HENGE_OK;
        }
    }
    *extent_out = (struct extent){NO_RANGE, NO_RANGE};
    return HENGE_OK;
}

static void delete_range(rocksdb_writebatch_t *batch, char space, struct range range) {
    const struct prefix begin = prefix_of(space, range.first);
    struct prefix buffer;
    const struct slice end = prefix_after(space, range.last, &buffer);
    if (!is_empty(range)) {
        rocksdb_writebatch_delete_range(batch, begin.bytes, PREFIX_BYTES, end.bytes, end.size);
    }
}

/* `key` is from the other key space. */
static void put_in(char space, rocksdb_writebatch_t *batch, struct slice key, struct slice entry) {
    const char *const parts[] = {&space, key.bytes + 1};
    const size_t sizes[] = {1, key.size - 1};
    rocksdb_writebatch_putv(batch, 2, parts, sizes, 1, &entry.bytes, &entry.size);
}

static void index_record(void *batch, struct slice key, const struct header *header) {
    put_in(INDEX, batch, key, (struct slice){(const char *)header, sizeof(*header)});
}

/* Erases both key spaces from where damage has stopped a walk to the end of that damage, which it
 * returns. Entries that a range deletion hides may lie in between. */
static uint64_t erase_both(struct search *search, const struct walk *walk, uint64_t limit,
                           rocksdb_writebatch_t *batch) {
    struct walk hidden = {0};
    struct range range = {walk->hash, limit};
    const uint64_t last =
        meets_damage(search, walk_range(search->db, &hidden, walk->space, range)) &&
                hidden.space == walk->space
            ? range_around(search, hidden.space, hidden.hash).last
            : walk->hash;
    range.last = last < limit ? last : limit;
    delete_range(batch, INDEX, range);
    delete_range(batch, RECORD, range);
    return range.last;
}

static struct range range_after(struct range range, uint64_t hash) {
    return hash < range.last ? (struct range){hash + 1, range.last} : NO_RANGE;
}

/* It takes one batch, so that no split record is ever without its header. */
static void rebuild_index(struct search *search, struct range range, rocksdb_writebatch_t *batch) {
    struct walk walk = {.visit = index_record, .context = batch};
    delete_range(batch, INDEX, range);
    while (search->status == HENGE_OK &&
           meets_damage(search, walk_range(search->db, &walk, RECORD, range))) {
        range = range_after(range, erase_both(search, &walk, range.last, batch));
    }
}

struct salvage {
    struct search *search;
    rocksdb_writebatch_t *batch;
    struct loss *loss;
    uint64_t bytes;
    bool is_full;
};

static void measure_record(void *context, struct slice key, const struct header *header) {
    struct salvage *salvage = context;
    salvage->bytes += is_split(header) ? key.size + sizeof(*header) + header->value_bytes : 0;
    salvage->is_full = salvage->bytes >= SALVAGED_BYTES;
}

/* The filters let a lookup skip the damaged table, unless that has the key. */
static void salvage_record(void *context, struct slice key, const struct header *header) {
    const struct salvage *salvage = context;
    if (!is_split(header) || salvage->search->status != HENGE_OK) {
        return;
    }
    char *name = memcpy(allocate(key.size), key.bytes, key.size), *error = NULL;
    size_t size = 0;
    name[0] = RECORD;
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    rocksdb_readoptions_set_fill_cache(options, false);
    char *found = rocksdb_get(salvage->search->db, options, name, key.size, &size, &error);
    if (!meets_damage(salvage->search, error) && found != NULL) {
        put_in(RECORD, salvage->batch, key, (struct slice){found, size});
    } else {
        rocksdb_writebatch_delete(salvage->batch, key.bytes, key.size);
        count_record(&salvage->loss->change, key.size - PREFIX_BYTES, header, -1);
    }
    rocksdb_free(found);
    rocksdb_readoptions_destroy(options);
    free(name);
}

/* Returns the last hash that it has covered. */
static uint64_t salvage_records(struct search *search, struct range range,
                                rocksdb_writebatch_t *batch, struct loss *loss) {
    struct salvage salvage = {search, batch, .loss = loss};
    struct walk walk = {measure_record, &salvage, .is_done = &salvage.is_full};
    const bool is_damaged = meets_damage(search, walk_range(search->db, &walk, INDEX, range));
    if (is_damaged && walk.hash == range.first) {
        loss->is_counted = false;
        return erase_both(search, &walk, range.last, batch);
    }
    range.last = is_damaged ? walk.hash - 1 : salvage.is_full ? walk.hash : range.last;
    walk = (struct walk){.visit = salvage_record, .context = &salvage};
    delete_range(batch, RECORD, range);
    const enum henge_status status = status_of(walk_range(search->db, &walk, INDEX, range));
    search->status = status != HENGE_OK ? status : search->status;
    return range.last;
}

enum henge_status damage_cover(rocksdb_t *db, struct extent *extent, rocksdb_writebatch_t *batch,
                               struct loss *loss_out) {
    struct search search = {db, HENGE_OK};
    *loss_out = (struct loss){.is_counted = !is_empty(extent->records)};
    if (!is_empty(extent->records)) {
        extent->records = range_after(extent->records,
                                      salvage_records(&search, extent->records, batch, loss_out));
    } else {
        rebuild_index(&search, extent->index, batch);
        extent->index = NO_RANGE;
    }
    return search.status;
}

/* A block of zeros is uncompressed and has no entries. The first call writes the zeros, and the
 * second their checksum, which RocksDB has computed by then, whatever the table's algorithm. */
static bool rewrite_block(int fd, const struct block *block) {
    const size_t size = block->bytes + TRAILER_BYTES, checked = block->bytes + 1;
    char *bytes = allocate(size);
    uint32_t checksum;
    bool is_ok = pread(fd, bytes, size, (off_t)block->offset) == (ssize_t)size;
    if (bytes[0] == 0 && memcmp(bytes, bytes + 1, checked - 1) == 0) {
        memcpy(&checksum, bytes + checked, sizeof(checksum));
        checksum = htole32(le32toh(checksum) + block->checksum_error);
        memcpy(bytes + checked, &checksum, sizeof(checksum));
    } else {
        memset(bytes, 0, size);
    }
    is_ok = is_ok && pwrite(fd, bytes, size, (off_t)block->offset) == (ssize_t)size &&
            fdatasync(fd) == 0;
    free(bytes);
    return is_ok;
}

/* Overwrites the first unreadable page from the failed read on. It must be written whole, or the
 * kernel would have to read it first. The other blocks in it then fail their checksums. */
static bool rewrite_page(int fd, const struct block *block) {
    const size_t size = (size_t)sysconf(_SC_PAGESIZE);
    const uint64_t end = block->offset + block->bytes;
    char *zeros = allocate(size), byte;
    uint64_t at = block->offset - block->offset % size;
    while (at < end && pread(fd, &byte, 1, (off_t)at) >= 0) {
        at += size;
    }
    const bool is_ok =
        at >= end ||
        (errno == EIO && pwrite(fd, zeros, size, (off_t)at) == (ssize_t)size && fdatasync(fd) == 0);
    free(zeros);
    return is_ok;
}

static enum henge_status blank_block(const char *directory, const struct block *block) {
    char path[PATH_MAX], text[PATH_MAX + 128];
    snprintf(path, sizeof(path), "%s/%06" PRIu64 ".sst", directory, block->table);
    const int fd = open(path, O_RDWR | O_CLOEXEC);
    const bool is_ok = fd >= 0 ? (block->is_unreadable ? rewrite_page : rewrite_block)(fd, block)
                               : errno == ENOENT; /* compacted */
    snprintf(text, sizeof(text), "cannot overwrite a damaged block of %s: %s", path,
             strerror(errno));
    if (fd >= 0) {
        close(fd);
    }
    return is_ok ? HENGE_OK : log_error(text);
}

enum henge_status damage_blank(const struct database *database, struct extent extent) {
    struct extent left = extent;
    enum henge_status status = HENGE_OK;
    uint64_t table = 0; /* of the last block */
    for (int i = 0; i < WRITES_MAX && status == HENGE_OK; i++) {
        struct walk walk = {0};
        struct block block = {0};
        char *error = walk_range(database->db, &walk, INDEX, left.index);
        if (error == NULL) {
            left.index = NO_RANGE;
            error = walk_range(database->db, &walk, RECORD, left.records);
        }
        if (error == NULL) {
            return HENGE_OK;
        }
        /* A table's metadata is intact if a data block of it was found before. */
        if (damage_parse(error, &block) && block.table == table && !block.is_unreadable) {
            rocksdb_free(error);
        } else {
            status = expect_data_block(database->db, error, &block);
        }
        table = block.table;
        /* Further damage has appeared at an edge, and the batch may not cover this block. */
        if (status == HENGE_OK && !is_enclosed(database->db, extent)) {
            return HENGE_OK;
        }
        status = status == HENGE_OK ? blank_block(database->directory, &block) : status;
        (walk.space == INDEX ? &left.index : &left.records)->first = walk.hash;
    }
    return status != HENGE_OK ? status : log_error("Corruption: a table has too many bad blocks");
}
