/* replication/lib/simulation/table.h - the records of an in-memory storage, in order of hash.
 *
 * It has the semantics of henge/storage.h, but no callbacks, so that its owner decides when calls
 * complete and which of them fail. A zeroed table is empty. It belongs to one thread, and aborts if
 * out of memory. */
#ifndef REPLICATION_LIB_SIMULATION_TABLE_H
#define REPLICATION_LIB_SIMULATION_TABLE_H

#include "henge/storage.h"

enum { SIMTABLE_LEVELS = 10 };

struct simtable_row {
    struct henge_record record;
    bool is_marked;              /* for the owner; false in a new row */
    struct simtable_row *next[]; /* next[0] is the following row */
};

struct simtable {
    uint64_t count;
    struct simtable_row *first[SIMTABLE_LEVELS];
};

/* Returns the first row with at least this hash, or NULL. */
struct simtable_row *simtable_seek(struct simtable *table, uint64_t hash);
/* Returns the row with the hash and the key of `key`, or NULL. */
struct simtable_row *simtable_find(struct simtable *table, const struct henge_record *key);
/* Copies the record, unless its key has that version or a newer one. Returns whether it did. */
bool simtable_merge(struct simtable *table, const struct henge_record *record);
/* Erases the record's key, unless it has a newer version. */
void simtable_remove(struct simtable *table, const struct henge_record *record);
/* Erases the rows with first <= hash <= last. */
void simtable_discard(struct simtable *table, uint64_t first, uint64_t last);

#endif
