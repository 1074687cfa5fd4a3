/* core/storage/stores_file.h - NAME.stores in data_dir, which holds the stores that the node's
 * cluster runs (membership/state/store_ids.h):
 *
 *     # henge stores
 *     restorable = yes
 *     copy = no
 *     store = 5d1f3c0a 6b47f3a19c2e
 *
 * Each store has a line, with its key and its origin in hexadecimal. These functions block, and run
 * on application threads. */
#ifndef CORE_STORAGE_STORES_FILE_H
#define CORE_STORAGE_STORES_FILE_H

#include "core/storage/data_file.h"
#include "membership/state/store_ids.h"

/* A missing file has no stores. So does a malformed one, for which it returns HENGE_CORRUPT. */
enum henge_status stores_file_read(const struct data_file *file, struct store_ids *ids_out);
/* After HENGE_SYSTEM, errno has the cause. */
enum henge_status stores_file_write(const struct data_file *file, const struct store_ids *ids);
bool stores_files_are_equal(const struct store_ids *one, const struct store_ids *other);

#endif
