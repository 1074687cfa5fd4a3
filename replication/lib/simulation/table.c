/* replication/lib/simulation/table.c - see table.h. It is a skip list (Pugh, CACM 1990). */
#include "replication/lib/simulation/table.h"
#include "base/assert.h"
#include "base/hash.h"
#include <stdlib.h>
#include <string.h>

/* On each level, the link that leads to the first row with at least some hash. */
struct path {
    struct simtable_row **links[SIMTABLE_LEVELS];
};

static struct path path_to(struct simtable *table, uint64_t hash) {
    struct path path;
    struct simtable_row **links = table->first;
    for (size_t level = SIMTABLE_LEVELS; level-- > 0;) {
        while (links[level] != NULL && links[level]->record.hash < hash) {
            links = links[level]->next;
        }
        path.links[level] = &links[level];
    }
    return path;
}

/* A quarter of the rows of one level are also on the next. */
static size_t levels_of(uint64_t hash) {
    const uint64_t bits = hash64_pair(hash, 0) | UINT64_C(1) << (2 * SIMTABLE_LEVELS - 1);
    return 1 + (size_t)__builtin_ctzll(bits) / 2;
}

struct simtable_row *simtable_seek(struct simtable *table, uint64_t hash) {
    return *path_to(table, hash).links[0];
}

struct simtable_row *simtable_find(struct simtable *table, const struct henge_record *key) {
    struct simtable_row *row = simtable_seek(table, key->hash);
    for (; row != NULL && row->record.hash == key->hash; row = row->next[0]) {
        if (row->record.key_bytes == key->key_bytes &&
            (key->key_bytes == 0 || memcmp(row->record.key, key->key, key->key_bytes) == 0)) {
            return row;
        }
    }
    return NULL;
}

static void erase(struct simtable *table, struct simtable_row *row) {
    const struct path path = path_to(table, row->record.hash);
    for (size_t level = levels_of(row->record.hash); level-- > 0;) {
        struct simtable_row **link = path.links[level];
        while (*link != row) { /* other keys may have the same hash */
            link = &(*link)->next[level];
        }
        *link = row->next[level];
    }
    table->count--;
    free(row);
}

static uint8_t *copy(uint8_t *to, const void *from, size_t bytes) {
    return bytes != 0 ? memcpy(to, from, bytes) : to;
}

bool simtable_merge(struct simtable *table, const struct henge_record *record) {
    struct simtable_row *old = simtable_find(table, record);
    if (old != NULL && !henge_record_version_is_newer(record->version, old->record.version)) {
        return false;
    }
    const size_t levels = levels_of(record->hash);
    struct simtable_row *row = malloc(sizeof(*row) + levels * sizeof(struct simtable_row *) +
                                      record->key_bytes + record->value_bytes);
    ASSERT(row != NULL);
    uint8_t *bytes = (uint8_t *)&row->next[levels];
    row->record = *record;
    row->record.key = copy(bytes, record->key, record->key_bytes);
    row->record.value = copy(bytes + record->key_bytes, record->value, record->value_bytes);
    row->is_marked = false;
    const struct path path = path_to(table, record->hash);
    for (size_t level = 0; level < levels; level++) {
        row->next[level] = *path.links[level];
        *path.links[level] = row;
    }
    table->count++;
    if (old != NULL) {
        erase(table, old);
    }
    return true;
}

void simtable_remove(struct simtable *table, const struct henge_record *record) {
    struct simtable_row *row = simtable_find(table, record);
    if (row != NULL && !henge_record_version_is_newer(row->record.version, record->version)) {
        erase(table, row);
    }
}

void simtable_discard(struct simtable *table, uint64_t first, uint64_t last) {
    struct simtable_row *row;
    while ((row = simtable_seek(table, first)) != NULL && row->record.hash <= last) {
        erase(table, row);
    }
}
