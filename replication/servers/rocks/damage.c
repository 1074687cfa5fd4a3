/* damage.c - see damage.h. */
#include "replication/servers/rocks/damage.h"

#include <stdlib.h>

enum { WRITES_MAX = 1 << 16 }; /* to blank one extent; two per block, and one per bad page */
/* The search for an edge multiplies its step by GROWTH, and then bisects to within 1/PRECISION. */
enum { GROWTH = 256, PRECISION = 16 };
enum { SALVAGED_BYTES = 16 << 20 }; /* by one batch, plus the rest of a group */

/* --- Locating --- */
struct search {
    rocksdb_t *db;
    enum henge_status status;  /* the result is meaningless unless this is HENGE_OK */
    const struct names *names; /* in the extent that is being covered */
};

/* Consumes the error of a read, which may be NULL. Returns whether it is damage. */
static bool meets_damage(struct search *search, char *error) {
    const bool is_damage = block_parse(error, &(struct block){0}) && !block_is_disk_failing(error);
    if (error != NULL && !is_damage) {
        search->status = log_error(error);
    }
    rocksdb_free(error);
    return is_damage;
}

/* Whether a seek avoids the damage. The disk can fail at any point of a search, which would make
 * the whole shard look damaged, so each error is examined. Any other error ends the search. */
static bool is_outside(struct search *search, char space, uint64_t hash) {
    return search->status != HENGE_OK || !meets_damage(search, walk_seek(search->db, space, hash));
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
    struct search search = {db, .status = walk_expect_data_block(db, error, &block)};
    const struct extent extent = extent_at(&search, walk);
    *extent_out = search.status == HENGE_OK ? extent : *extent_out;
    return search.status;
}

enum henge_status damage_locate(rocksdb_t *db, uint64_t table, char space, struct range near,
                                struct range *range_out) {
    struct walk walk = {0};
    struct extent extent;
    char *error = walk_range(db, &walk, space, near);
    error = error != NULL ? error : walk_table(db, table, &walk);
    const enum henge_status status = first_extent(db, &walk, error, &extent);
    *range_out = extent_hashes(extent);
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
                               ? walk_can_seek(db, RECORD, records.first) ||
                                     (records.first == 0 && walk_can_seek(db, INDEX, UINT64_MAX))
                               : index.first == 0 || walk_can_seek(db, INDEX, index.first);
    if (is_empty(records)) {
        return has_start &&
               walk_can_seek(db, index.last < UINT64_MAX ? INDEX : RECORD, index.last + 1);
    }
    return has_start && (records.last == UINT64_MAX || walk_can_seek(db, RECORD, records.last + 1));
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

/* `key` may be from either key space. */
static void put_in(char space, rocksdb_writebatch_t *batch, struct slice key, struct slice entry) {
    const char *const parts[] = {&space, key.bytes + 1};
    const size_t sizes[] = {1, key.size - 1};
    rocksdb_writebatch_putv(batch, 2, parts, sizes, 1, &entry.bytes, &entry.size);
}

static void index_record(void *batch, struct slice key, const struct header *header) {
    put_in(INDEX, batch, key, (struct slice){(const char *)header, sizeof(*header)});
}

static void delete_in(char space, rocksdb_writebatch_t *batch, struct slice key) {
    const char *const parts[] = {&space, key.bytes + 1};
    const size_t sizes[] = {1, key.size - 1};
    rocksdb_writebatch_deletev(batch, 2, parts, sizes);
}

struct lookup {
    struct slice entry; /* has no bytes if it is absent or damaged */
    struct header header;
    bool is_damaged;
};

/* The filters let a lookup skip the damaged table, unless that may have the key. */
static struct lookup look_up(struct search *search, char space, struct slice key) {
    struct lookup found = {0};
    if (search->status != HENGE_OK) {
        return found;
    }
    char *name = memcpy(allocate(key.size), key.bytes, key.size), *error = NULL;
    name[0] = space;
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    rocksdb_readoptions_set_fill_cache(options, false);
    found.entry.bytes = rocksdb_get(search->db, options, name, key.size, &found.entry.size, &error);
    found.is_damaged = meets_damage(search, error);
    if (found.entry.bytes != NULL && !header_decode(found.entry, &found.header)) {
        search->status = malformed();
    }
    rocksdb_readoptions_destroy(options);
    free(name);
    return found;
}

static void lookup_free(struct lookup found) {
    rocksdb_free((void *)found.entry.bytes);
}

static bool is_inline(struct lookup index) {
    return index.entry.bytes != NULL && !is_split(&index.header);
}

/* Writes back the inline or the split records of a range that the batch has deleted. */
static void write_back(struct search *search, char space, struct range range,
                       rocksdb_writebatch_t *batch) {
    const struct names *names = search->names;
    for (size_t i = names_seek(names, range.first);
         i < names->count && hash_of(names->all[i].key) <= range.last; i++) {
        const struct slice key = names->all[i].key;
        const struct lookup found = look_up(search, space, key);
        if (space == INDEX && is_inline(found)) {
            put_in(INDEX, batch, key, found.entry);
        } else if (space == RECORD && found.entry.bytes != NULL) {
            put_in(RECORD, batch, key, found.entry);
            index_record(batch, key, &found.header);
        }
        lookup_free(found);
    }
}

/* Replaces both key spaces from where damage has stopped a walk to the end of that damage, which it
 * returns. Entries that a range deletion hides may lie in between. */
static uint64_t replace_both(struct search *search, const struct walk *walk, uint64_t limit,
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
    write_back(search, INDEX, range, batch);
    write_back(search, RECORD, range, batch);
    return range.last;
}

static struct range range_after(struct range range, uint64_t hash) {
    return hash < range.last ? (struct range){hash + 1, range.last} : NO_RANGE;
}

/* It takes one batch, so that no split record is ever without its header. */
static void rebuild_index(struct search *search, struct range range, rocksdb_writebatch_t *batch) {
    struct walk walk = {.visit = index_record, .context = batch};
    delete_range(batch, INDEX, range);
    write_back(search, INDEX, range, batch);
    while (search->status == HENGE_OK &&
           meets_damage(search, walk_range(search->db, &walk, RECORD, range))) {
        range = range_after(range, replace_both(search, &walk, range.last, batch));
    }
}

struct salvage {
    struct search *search;
    rocksdb_writebatch_t *batch;
    struct loss *loss;
};

static void ignore_record(void *context, struct slice key, const struct header *header) {
    (void)context;
    (void)key;
    (void)header;
}

static void salvage_record(void *context, struct slice key, const struct header *header) {
    const struct salvage *salvage = context;
    if (!is_split(header) || salvage->search->status != HENGE_OK) {
        return;
    }
    const struct lookup record = look_up(salvage->search, RECORD, key);
    if (record.entry.bytes != NULL) {
        put_in(RECORD, salvage->batch, key, record.entry);
    } else {
        rocksdb_writebatch_delete(salvage->batch, key.bytes, key.size);
        count_record(&salvage->loss->change, key.size - PREFIX_BYTES, header, -1);
    }
    lookup_free(record);
}

/* Returns the last hash that it has covered. */
static uint64_t salvage_records(struct search *search, struct range range,
                                rocksdb_writebatch_t *batch, struct loss *loss) {
    struct salvage salvage = {search, batch, .loss = loss};
    struct walk walk = {.visit = ignore_record};
    const bool is_damaged = meets_damage(search, walk_range(search->db, &walk, INDEX, range));
    if (is_damaged && walk.hash == range.first) {
        loss->is_counted = false;
        return replace_both(search, &walk, range.last, batch);
    }
    range.last = is_damaged ? walk.hash - 1 : range.last;
    walk = (struct walk){.visit = salvage_record, .context = &salvage};
    delete_range(batch, RECORD, range);
    const enum henge_status status = status_of(walk_range(search->db, &walk, INDEX, range));
    search->status = status != HENGE_OK ? status : search->status;
    return range.last;
}

/* Returns the start of the range that fits into one batch. */
static struct range first_part(const struct names *names, struct range range) {
    size_t i = names_seek(names, range.first);
    for (size_t bytes = 0; i < names->count && bytes < SALVAGED_BYTES; i++) {
        bytes += names->all[i].bytes;
    }
    return i < names->count
               ? intersection_of(range, (struct range){0, hash_of(names->all[i - 1].key)})
               : range;
}

enum henge_status damage_cover(rocksdb_t *db, const struct names *names, struct extent *extent,
                               rocksdb_writebatch_t *batch, struct loss *loss_out) {
    struct search search = {db, HENGE_OK, names};
    *loss_out = (struct loss){.is_counted = !is_empty(extent->records)};
    if (!is_empty(extent->records)) {
        extent->records = range_after(
            extent->records,
            salvage_records(&search, first_part(names, extent->records), batch, loss_out));
    } else {
        const struct range part = first_part(names, extent->index);
        rebuild_index(&search, part, batch);
        extent->index = range_after(extent->index, part.last);
    }
    return search.status;
}

/* Drops the index from the extent once that is readable. */
static char *walk_extent(rocksdb_t *db, struct walk *walk, struct extent *extent) {
    char *error = walk_range(db, walk, INDEX, extent->index);
    if (error == NULL) {
        extent->index = NO_RANGE;
        error = walk_range(db, walk, RECORD, extent->records);
    }
    return error;
}

/* A lookup that succeeds has found a later entry than the block's. */
static void cover_key(struct search *search, struct slice key, rocksdb_writebatch_t *batch) {
    const struct lookup index = look_up(search, INDEX, key), record = look_up(search, RECORD, key);
    if (index.is_damaged && record.entry.bytes != NULL) {
        index_record(batch, key, &record.header);
    } else if (index.entry.bytes == NULL || (record.is_damaged && !is_inline(index))) {
        delete_in(INDEX, batch, key);
    }
    if (record.entry.bytes == NULL) {
        delete_in(RECORD, batch, key);
    }
    lookup_free(index);
    lookup_free(record);
}

enum henge_status damage_cover_block(const struct database *database, struct extent extent,
                                     rocksdb_writebatch_t *batch, struct patch *patch_out) {
    const struct range hashes = extent_hashes(extent);
    struct names names = {0};
    struct block block;
    char *error = walk_extent(database->db, &(struct walk){0}, &extent);
    const bool is_known =
        block_parse(error, &block) && names_in_block(database, &block, hashes, &names, patch_out);
    struct search search = {database->db, is_known ? HENGE_OK : HENGE_NOT_FOUND, &names};
    for (size_t i = 0; is_known && i < names.count; i++) {
        cover_key(&search, names.all[i].key, batch);
    }
    rocksdb_free(error);
    names_free(&names);
    return search.status;
}

enum henge_status damage_blank(const struct database *database, struct extent extent) {
    struct extent left = extent;
    enum henge_status status = HENGE_OK;
    uint64_t table = 0; /* of the last block */
    for (int i = 0; i < WRITES_MAX && status == HENGE_OK; i++) {
        struct walk walk = {0};
        struct block block = {0};
        char *error = walk_extent(database->db, &walk, &left);
        if (error == NULL) {
            return HENGE_OK;
        }
        /* A table's metadata is intact if a data block of it was found before. */
        if (block_parse(error, &block) && block.table == table && !block.is_unreadable) {
            rocksdb_free(error);
        } else {
            status = walk_expect_data_block(database->db, error, &block);
        }
        table = block.table;
        /* Further damage has appeared at an edge, and the batch may not cover this block. */
        if (status == HENGE_OK && !is_enclosed(database->db, extent)) {
            return HENGE_OK;
        }
        status = status == HENGE_OK ? block_blank(database->directory, &block) : status;
        (walk.space == INDEX ? &left.index : &left.records)->first = walk.hash;
    }
    return status != HENGE_OK ? status : log_error("Corruption: a table has too many bad blocks");
}
