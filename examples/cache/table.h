/* table.h - a hash table. Any thread may use it, and it knows nothing about a cluster.
 *
 * Callers pass each key's hash, which can be from any good function. */
#ifndef EXAMPLES_CACHE_TABLE_H
#define EXAMPLES_CACHE_TABLE_H

#include "record.h"

/* A tombstone is kept for at least this long, unless memory is short. */
enum { TOMBSTONE_S = 30 };

/* Beyond this size, the table evicts keys at random. It lasts as long as the process. */
struct table *table_create(size_t bytes_max);

/* Executes a GET, or a WRITE, whose version it sets. The caller frees the result. */
struct record *table_execute(struct table *table, uint64_t hash, struct record *request);

/* Stores a record that another table has versioned, unless it is outdated. Without `may_add`, it
 * can only replace an older one. */
void table_merge(struct table *table, uint64_t hash, const struct record *record, bool may_add);

/* Returns false to have the record erased. It must not call the table. */
typedef bool table_visitor(void *context, uint64_t hash, const struct record *record);

/* Visits a few records, and advances the cursor, which starts at 0. Returns false at the end. The
 * table may change between calls: a key that is there throughout is visited exactly once. */
bool table_scan(struct table *table, uint64_t *cursor, table_visitor *visit, void *context);

/* Returns the number of records, including tombstones. */
size_t table_records(struct table *table);

#endif
