/* manifest.h - finds the tables that compactions have replaced, without opening the database.
 *
 * A table counts as obsolete only if an intact record says so. Damage to a manifest therefore never
 * hides a live table. Any thread. */
#ifndef REPLICATION_SERVERS_ROCKS_MANIFEST_H
#define REPLICATION_SERVERS_ROCKS_MANIFEST_H

#include "replication/servers/rocks/raw.h"

/* Starts out as all zeros. */
struct table_set {
    struct buffer numbers;
};

/* Finds none if a compaction's output is missing from `directory` or truncated, as in a copy of a
 * running member, because its inputs may then have the only copy of a record. */
void manifest_find_obsolete(struct file_image file, int directory, struct table_set *obsolete);
bool table_set_has(const struct table_set *set, uint64_t number);
#endif
