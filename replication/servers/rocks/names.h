/* names.h - lists the keys near a damaged block, from the files themselves.
 *
 * RocksDB's iterators merge all tables, so one bad block hides the keys that intact tables have in
 * its range. Lookups still find those, given their names. Only the sync thread may call these. */
#ifndef REPLICATION_SERVERS_ROCKS_NAMES_H
#define REPLICATION_SERVERS_ROCKS_NAMES_H

#include "replication/servers/rocks/walk.h"

struct name {
    struct slice key; /* as in the index */
    size_t bytes;     /* of its largest entry */
};

/* Sorted by hash, and without duplicates. Free it even after a failure. */
struct names {
    struct name *all;
    size_t count, capacity;
    struct range range;
    bool has_others; /* outside the range */
};

/* Lists every key in the range that has an intact entry, current or not. The WAL must be synced. */
enum henge_status names_in_range(const struct database *database, struct range range,
                                 struct names *names_out);
/* Lists the keys of a damaged block. Returns false if they are unknown, or not all in the range. */
bool names_in_block(const struct database *database, const struct block *block, struct range range,
                    struct names *names_out, struct patch *patch_out);
size_t names_seek(const struct names *names, uint64_t hash); /* the first at or after it */
void names_free(struct names *names);
#endif
