/* services/transfers/store_files.h - names and reads the files of a store in data_dir:
 *
 *     NAME.store-ID           the state file: state_log.h and state_format.h
 *     NAME.store-ID.rings     whether that has every ring: core/storage/ring_tally.h
 *     NAME.store-ID.counter   with has_quorum_writes: disk_counter.c
 *     NAME.store-ID.previous  and .replaced: the files of an earlier database (database.c)
 *     NAME.store-ID.own-hash  with has_own_hash: key_hash.c
 *     stores.lock             shared by the stores of one node: directory.c
 *
 * ID is eight hexadecimal digits, a hash of the store's role and name. Any thread. */
#ifndef SERVICES_TRANSFERS_STORE_FILES_H
#define SERVICES_TRANSFERS_STORE_FILES_H

#include "base/bytes.h"
#include "core/storage/data_file.h"
#include "services/transfers/state.h"

enum { STORE_SUFFIX_BYTES = sizeof("store-01234567.previous") };

/* The extension is "" for the state file. The result points to `suffix`. */
struct data_file store_file_named(const struct henge_config *config, uint32_t role_id,
                                  uint32_t name_id, const char *extension,
                                  char suffix[STORE_SUFFIX_BYTES]);
struct data_file store_file_of(const struct henge_transfers *transfers, const char *extension,
                               char suffix[STORE_SUFFIX_BYTES]);
/* Returns the length of NAME if this is the name of a state file, and otherwise 0. */
size_t store_file_owner_bytes(const char *file_name);

struct file_content {
    uint8_t *bytes;
    size_t size, capacity;
};

/* Release the content even after a failure. Fails with HENGE_NOT_FOUND, HENGE_SYSTEM or
 * HENGE_NO_MEMORY. */
enum henge_status store_file_read(struct memory *memory, const struct data_file *file,
                                  struct file_content *content_out);
void store_file_release(struct memory *memory, const struct file_content *content);
/* Returns whether the content ends with its checksum. The reader covers the rest. */
bool store_file_verify(const struct file_content *content, struct bytes_reader *reader_out);

#endif
