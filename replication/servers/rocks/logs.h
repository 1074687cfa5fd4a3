/* logs.h - tells a torn write from damage in RocksDB's log files, before the database is opened.
 *
 * RocksDB cannot: depending on the recovery mode, it either rejects both, or silently drops
 * everything that follows either. In every mode, it takes a record whose length was flipped to
 * point past the end of the file for an incomplete write. */
#ifndef REPLICATION_SERVERS_ROCKS_LOGS_H
#define REPLICATION_SERVERS_ROCKS_LOGS_H

#include "replication/servers/rocks/raw.h"

enum log_state {              /* in ascending order of severity */
                 LOG_INTACT,  /* except that the last record may be incomplete */
                 LOG_TORN,    /* the first invalid record has a sector that was never written */
                 LOG_DAMAGED, /* it has none, or the file is unreadable */
                 LOG_FLIPPED_LENGTH,
};

/* Returns the worst state of the directory's WALs, or LOG_FLIPPED_LENGTH for a manifest. */
enum log_state logs_inspect(const char *directory);
/* Visits the intact batches of a WAL, also those after damage. Returns false if there is any. */
bool log_read(struct file_image file, struct raw_visitor visitor);
/* The same for the undecoded records of a WAL or a manifest. */
bool log_read_records(struct file_image file, void (*visit)(void *context, struct slice record),
                      void *context);

uint32_t masked_crc(const void *bytes, size_t size); /* CRC-32C, as RocksDB stores it */
#endif
