/* pages.c - the free pages of kv.lmdb.
 *
 * LMDB copies a page to change it, so free pages hold earlier versions of records, with valid
 * checksums. A damaged page number can lead to one of them. */
#include "replication/servers/kv/tree.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { FREE_LIST = 0, META_PAGES = 2 }; /* the database that `mdb_stat -f` reads */

static bool is_free(const struct pages *pages, size_t page) {
    return (pages->is_free[page / 8] >> page % 8 & 1) != 0;
}

/* Each page begins with its number. */
static size_t number_at(uintptr_t page) {
    return *(const size_t *)page; /* NOLINT(performance-no-int-to-ptr) */
}

/* LMDB copies a page by the bounds of its unused middle, and would overrun the heap. */
static bool has_valid_header(const struct pages *pages, size_t number) {
    const struct header {
        size_t number;
        uint16_t unused, flags, lower, upper;
    } *header = (const void *)(pages->map + (number << pages->shift)); /* NOLINT(performance-*) */
    const bool is_known = MDB_VERSION_MAJOR == 0 && MDB_VERSION_MINOR == 9;
    return header->number == number &&
           (!is_known || (header->lower <= header->upper && header->upper >> pages->shift == 0));
}

/* LMDB does not reveal the address of its map, but keys point into it. */
static void find_map(struct pages *pages, MDB_cursor *cursor) {
    const size_t page_bytes = (size_t)1 << pages->shift;
    MDB_val key;
    /* The map is aligned only to the pages of this machine. */
    if (page_bytes <= (size_t)sysconf(_SC_PAGESIZE) &&
        is_found(mdb_cursor_get(cursor, &key, NULL, MDB_FIRST))) {
        const uintptr_t page = (uintptr_t)key.mv_data & ~(page_bytes - 1);
        pages->map = page - number_at(page) * page_bytes;
        files_check(number_at(page) < pages->count && number_at(pages->map) == 0 &&
                            number_at(pages->map + page_bytes) == 1
                        ? 0
                        : MDB_CORRUPTED);
    }
}

/* An entry of the free list is a count, followed by that many page numbers. */
static void add_free(struct pages *pages, const MDB_val *entry) {
    size_t count, page;
    memcpy(&count, entry->mv_data, sizeof(count));
    files_check(count < entry->mv_size / sizeof(page) ? 0 : MDB_CORRUPTED);
    for (size_t i = 1; i <= count; i++) {
        memcpy(&page, (const char *)entry->mv_data + i * sizeof(page), sizeof(page));
        if (page < META_PAGES || page >= pages->count || is_free(pages, page)) {
            files_check(MDB_CORRUPTED);
        }
        pages->is_free[page / 8] |= (uint8_t)(1 << page % 8);
    }
    pages->free_count += count;
}

void pages_load(struct pages *pages, MDB_txn *snapshot, MDB_cursor *cursor) {
    MDB_envinfo info;
    MDB_stat stat;
    MDB_cursor *list;
    MDB_val key, entry;
    files_check(mdb_env_info(mdb_txn_env(snapshot), &info));
    files_check(mdb_env_stat(mdb_txn_env(snapshot), &stat));
    files_check(__builtin_popcount(stat.ms_psize) == 1 &&
                        info.me_last_pgno < info.me_mapsize / stat.ms_psize
                    ? 0
                    : MDB_CORRUPTED);
    free(pages->is_free);
    pages->is_free = allocate(info.me_last_pgno / 8 + 1);
    pages->shift = (unsigned)__builtin_ctz(stat.ms_psize);
    pages->count = info.me_last_pgno + 1;
    pages->free_count = 0;
    files_check(mdb_cursor_open(snapshot, FREE_LIST, &list));
    while (is_found(mdb_cursor_get(list, &key, &entry, MDB_NEXT))) {
        add_free(pages, &entry);
    }
    mdb_cursor_close(list);
    if (pages->map == 0) {
        find_map(pages, cursor);
    }
}

size_t pages_count_runs(const struct pages *pages, size_t length) {
    size_t runs = 0, run = 0;
    if (length == 1) {
        return pages->free_count;
    }
    for (size_t page = 0; page < pages->count; page++) {
        run = is_free(pages, page) ? run + 1 : 0;
        runs += run == length;
        run = run == length ? 0 : run;
        page |= pages->is_free[page / 8] == 0 ? 7 : 0;
    }
    return runs;
}

bool pages_check(const struct pages *pages, const MDB_val *key, const MDB_val *value) {
    const size_t leaf = ((uintptr_t)key->mv_data - pages->map) >> pages->shift;
    const size_t data = ((uintptr_t)value->mv_data - pages->map) >> pages->shift;
    /* The pages that a transaction has changed are outside the map. */
    if (pages->map != 0 &&
        ((leaf < pages->count && (is_free(pages, leaf) || !has_valid_header(pages, leaf))) ||
         (data != leaf && data < pages->count && is_free(pages, data)))) {
        files_check(MDB_CORRUPTED);
    }
    return pages->map == 0 || leaf < pages->count;
}
