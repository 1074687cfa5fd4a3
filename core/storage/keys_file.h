/* core/storage/keys_file.h - NAME.keys in data_dir, which only its owner can read:
 *
 *     # henge keys: secret
 *     0300000000000000...
 *
 * The hexadecimal line contains the set (key_set.h), 16 bytes that identify the key that was
 * configured when the file was written, and a u64 hash of both. These functions block, and run on
 * application threads. */
#ifndef CORE_STORAGE_KEYS_FILE_H
#define CORE_STORAGE_KEYS_FILE_H

#include "base/log.h"
#include "core/storage/key_set.h"
#include "henge/config.h"

/* The caller provides the label in `set`. Returns HENGE_STALE if a key outside the set has been
 * configured since, which takes precedence. Other results are as for data_file_read. */
enum henge_status keys_file_read(const char *directory, const char *name,
                                 const struct seal_key *configured, struct key_set *set);
enum henge_status keys_file_write(const char *directory, const char *name,
                                  const struct seal_key *configured, const struct key_set *set);

/* If other users can reach the file or a leftover copy of it (henge/secrets.h), as after a restore
 * that lost the modes, gives it mode 600 and logs a warning. Returns false if that fails. */
bool keys_file_protect(const struct henge_config *config, const struct henge_log *log,
                       char *reason_out, size_t reason_bytes);

#endif
