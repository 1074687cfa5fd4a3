/* manifest.h - finds the tables that compactions have replaced, without opening the database.
 *
 * A table counts as obsolete only if an intact record says so. Damage to a manifest therefore never
 * hides a live table. Any thread. */
#ifndef SERVERS_ROCKS_MANIFEST_H
#define SERVERS_ROCKS_MANIFEST_H

#include "servers/rocks/raw.h"

/* Starts out as all zeros. */
struct table_set {
    struct buffer numbers;
};

void manifest_find_obsolete(struct file_image file, struct table_set *obsolete);
bool table_set_has(const struct table_set *set, uint64_t number);
#endif
