/* table.c - a hash table of records that can be scanned in hash order. It is the whole store of a
 * process without a data directory, and otherwise serves as a memtable.
 *
 * The keys of one hash tag share the top bits of their hashes, and so a few buckets. A chain that
 * grows long is therefore replaced by a branch, which divides it by the next bits of the hash
 * (Heinz, Zobel and Williams, "Burst Tries", ACM TOIS 2002). */
#include "replication/servers/kv/kv.h"

#include <stdlib.h>
#include <string.h>

enum { CHAIN_MAX = 16, BRANCH_BITS = 4, FANOUT = 1 << BRANCH_BITS };
enum { AHEAD_BUCKETS = 16, SCAN_AHEAD_BUCKETS = 32, LINE_BYTES = 64, PREFETCH_LINES = 6 };

struct branch {
    struct entry header; /* must be first; its `next` points to itself */
    struct entry *children[FANOUT];
};

static struct branch *as_branch(struct entry *entry) {
    return entry != NULL && entry->next == entry ? (struct branch *)entry : NULL;
}

/* Returns the head of a hash's chain. Its entries differ only in the low *bits_out bits. */
static struct entry **chain_of(struct table *table, uint64_t hash, unsigned *bits_out) {
    struct entry **link = &table->buckets[hash >> STORE_SHIFT];
    *bits_out = STORE_SHIFT;
    for (struct branch *branch; (branch = as_branch(*link)) != NULL;) {
        *bits_out -= BRANCH_BITS;
        link = &branch->children[(hash >> *bits_out) % FANOUT];
    }
    return link;
}

/* Returns the link that points to the key's entry, or the one at which it belongs. */
static struct entry **find(struct table *table, uint64_t hash, struct slice key) {
    unsigned bits;
    struct entry **link = chain_of(table, hash, &bits);
    while (*link != NULL && ((*link)->hash < hash || ((*link)->hash == hash &&
                                                      !record_has_key(entry_record(*link), key)))) {
        link = &(*link)->next;
    }
    return link;
}

/* Without memory for a branch, the chain just stays long. */
static void split_if_long(struct table *table, uint64_t hash) {
    unsigned bits, length = 0;
    struct entry **head = chain_of(table, hash, &bits);
    for (const struct entry *entry = *head; entry != NULL; entry = entry->next) {
        length++;
    }
    struct branch *branch = length > CHAIN_MAX && bits > 0 ? calloc(1, sizeof(*branch)) : NULL;
    if (branch == NULL) {
        return;
    }
    struct entry *rest = *head;
    for (size_t i = 0; i < FANOUT; i++) {
        struct entry **link = &branch->children[i];
        for (; rest != NULL && (rest->hash >> (bits - BRANCH_BITS)) % FANOUT == i; rest = *link) {
            *link = rest;
            link = &rest->next;
        }
        *link = NULL;
    }
    *head = branch->header.next = &branch->header;
}

/* Frees the deepest branch on a hash's path if it has no children. Returns whether it did. */
static bool prune(struct table *table, uint64_t hash) {
    static const struct entry *const none[FANOUT];
    struct entry **link = &table->buckets[hash >> STORE_SHIFT];
    unsigned bits = STORE_SHIFT;
    for (struct branch *branch; (branch = as_branch(*link)) != NULL;) {
        if (memcmp(branch->children, none, sizeof(none)) == 0) {
            free(branch);
            *link = NULL;
            return true;
        }
        bits -= BRANCH_BITS;
        link = &branch->children[(hash >> bits) % FANOUT];
    }
    return false;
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

/* `link` is the result of find. */
static void link_entry(struct table *table, struct entry **link, struct entry *entry) {
    const bool exists = *link != NULL && (*link)->hash == entry->hash;
    if (exists) {
        unlink_entry(link);
    }
    entry->next = *link;
    *link = entry;
    if (!exists) {
        split_if_long(table, entry->hash);
    }
}

bool table_put(struct table *table, uint64_t hash, const struct record *record) {
    const size_t size = record_size(record);
    struct entry **link = find(table, hash, record_key(record));
    struct entry *entry = *link;
    if (entry == NULL || entry->hash != hash || record_size(entry_record(entry)) != size) {
        if ((entry = malloc(sizeof(*entry) + size)) == NULL) {
            return false;
        }
        entry->hash = hash;
        link_entry(table, link, entry);
    }
    memcpy(entry + 1, record, size);
    return true;
}

void table_link(struct table *table, struct entry *entry) {
    link_entry(table, find(table, entry->hash, record_key(entry_record(entry))), entry);
}

struct entry *table_take(struct table *table, uint64_t hash, struct slice key) {
    struct entry **link = find(table, hash, key);
    struct entry *entry = *link;
    if (entry == NULL || entry->hash != hash) {
        return NULL;
    }
    *link = entry->next;
    while (prune(table, hash)) {
    }
    return entry;
}

void table_remove(struct table *table, uint64_t hash, struct slice key) {
    free(table_take(table, hash, key));
}

/* The depth of the recursion is at most STORE_SHIFT / BRANCH_BITS. */
static void clear(struct entry **link) {
    struct branch *branch = as_branch(*link);
    if (branch != NULL) {
        for (size_t i = 0; i < FANOUT; i++) {
            clear(&branch->children[i]);
        }
        free(branch);
        *link = NULL;
    }
    while (*link != NULL) {
        unlink_entry(link);
    }
}

static void prefetch_entry(const struct entry *entry) {
    for (size_t i = 0; entry != NULL && i < PREFETCH_LINES; i++) {
        prefetch((const char *)entry + i * LINE_BYTES);
    }
}

/* The first entry of a bucket has arrived by the time that it is needed to find the second. */
void table_prefetch_ahead(const struct table *table, size_t bucket) {
    if (bucket + AHEAD_BUCKETS < STORE_BUCKETS) {
        const struct entry *first = table->buckets[bucket + AHEAD_BUCKETS / 2];
        prefetch_entry(table->buckets[bucket + AHEAD_BUCKETS]);
        prefetch_entry(first != NULL ? first->next : NULL);
    }
}

void table_prefetch(const struct table *table, uint64_t hash) {
    prefetch_entry(table->buckets[hash >> STORE_SHIFT]);
}

void table_clear(struct table *table) {
    for (size_t i = 0; i < STORE_BUCKETS; i++) {
        if (i + AHEAD_BUCKETS < STORE_BUCKETS && table->buckets[i + AHEAD_BUCKETS] != NULL) {
            prefetch(table->buckets[i + AHEAD_BUCKETS]);
        }
        if (table->buckets[i] != NULL) {
            clear(&table->buckets[i]);
        }
    }
}

const struct entry *table_seek(struct table *table, uint64_t hash) {
    for (const uint64_t bucket = hash >> STORE_SHIFT; hash >> STORE_SHIFT == bucket;) {
        unsigned bits;
        const struct entry *entry = *chain_of(table, hash, &bits);
        while (entry != NULL && entry->hash < hash) {
            entry = entry->next;
        }
        if (entry != NULL) {
            return entry;
        }
        hash = ((hash >> bits) + 1) << bits;
    }
    return NULL;
}

const struct entry *table_next(struct table *table, const struct entry *entry) {
    const uint64_t bucket = entry->hash >> STORE_SHIFT;
    return entry->next == NULL && as_branch(table->buckets[bucket]) != NULL &&
                   (entry->hash + 1) >> STORE_SHIFT == bucket
               ? table_seek(table, entry->hash + 1)
               : entry->next;
}

bool table_scan(struct table *table, struct table *older, uint64_t first, uint64_t last,
                store_visitor visit, void *context) {
    for (uint64_t i = first >> STORE_SHIFT; i <= last >> STORE_SHIFT; i++) {
        /* Entries are scattered in memory, so a scan would otherwise wait for each one. */
        const uint64_t ahead = i + SCAN_AHEAD_BUCKETS;
        if (ahead <= last >> STORE_SHIFT && table->buckets[ahead] != NULL) {
            prefetch(table->buckets[ahead]);
            prefetch((const char *)table->buckets[ahead] + LINE_BYTES);
        }
        const uint64_t from = i == first >> STORE_SHIFT ? first : i << STORE_SHIFT;
        const struct entry *own = table->buckets[i] != NULL ? table_seek(table, from) : NULL;
        const struct entry *old =
            older != NULL && older->buckets[i] != NULL ? table_seek(older, from) : NULL;
        while (own != NULL || old != NULL) {
            const bool is_own = old == NULL || (own != NULL && own->hash <= old->hash);
            const struct entry *entry = is_own ? own : old;
            const struct record *record = entry_record(entry);
            if (entry->hash > last) {
                return true;
            }
            *(is_own ? &own : &old) = table_next(is_own ? table : older, entry);
            if ((is_own || table_find(table, entry->hash, record_key(record)) == NULL) &&
                visit(context, entry->hash, record) == STOP) {
                return false;
            }
        }
    }
    return true;
}
