/* table.c - a hash table of records that can be scanned in hash order. It is the whole store of a
 * process without a data directory, and otherwise serves as a memtable. */
#include "examples/kv/kv.h"

#include <stdlib.h>
#include <string.h>

/* Returns the link that points to the key's entry, or the one at which it belongs. */
static struct entry **find(struct table *table, uint64_t hash, struct slice key) {
    struct entry **link = &table->buckets[hash >> STORE_SHIFT];
    while (*link != NULL && ((*link)->hash < hash || ((*link)->hash == hash &&
                                                      !record_has_key(entry_record(*link), key)))) {
        link = &(*link)->next;
    }
    return link;
}

static void unlink_entry(struct entry **link) {
    struct entry *entry = *link;
    *link = entry->next;
    free(entry);
}

const struct record *table_find(struct table *table, uint64_t hash, struct slice key) {
    const struct entry *entry = *find(table, hash, key);
    return entry != NULL && entry->hash == hash ? entry_record(entry) : NULL;
}

bool table_put(struct table *table, uint64_t hash, const struct record *record) {
    const size_t size = record_size(record);
    struct entry **link = find(table, hash, record_key(record));
    const bool exists = *link != NULL && (*link)->hash == hash;
    if (!exists || record_size(entry_record(*link)) != size) {
        struct entry *entry = malloc(sizeof(*entry) + size);
        if (entry == NULL) {
            return false;
        }
        if (exists) {
            unlink_entry(link);
        }
        *entry = (struct entry){.next = *link, .hash = hash};
        *link = entry;
    }
    memcpy(*link + 1, record, size);
    return true;
}

void table_remove(struct table *table, uint64_t hash, struct slice key) {
    struct entry **link = find(table, hash, key);
    if (*link != NULL && (*link)->hash == hash) {
        unlink_entry(link);
    }
}

void table_clear(struct table *table) {
    for (size_t i = 0; i < STORE_BUCKETS; i++) {
        while (table->buckets[i] != NULL) {
            unlink_entry(&table->buckets[i]);
        }
    }
}

bool table_scan(struct table *table, const struct table *older, uint64_t first, uint64_t last,
                store_visitor visit, void *context) {
    for (size_t i = first >> STORE_SHIFT; i <= last >> STORE_SHIFT; i++) {
        const struct entry *own = table->buckets[i];
        const struct entry *old = older != NULL ? older->buckets[i] : NULL;
        while (own != NULL || old != NULL) {
            const bool is_own = old == NULL || (own != NULL && own->hash <= old->hash);
            const struct entry *entry = is_own ? own : old;
            const struct record *record = entry_record(entry);
            *(is_own ? &own : &old) = entry->next;
            if (entry->hash >= first && entry->hash <= last &&
                (is_own || table_find(table, entry->hash, record_key(record)) == NULL) &&
                visit(context, entry->hash, record) == STOP) {
                return false;
            }
        }
    }
    return true;
}
