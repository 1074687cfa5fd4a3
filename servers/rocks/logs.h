/* logs.h - tells a torn write from damage in RocksDB's log files, before the database is opened.
 *
 * RocksDB cannot: depending on the recovery mode, it either rejects both, or silently drops
 * everything that follows either. In every mode, it takes a record whose length was flipped to
 * point past the end of the file for an incomplete write. */
#ifndef SERVERS_ROCKS_LOGS_H
#define SERVERS_ROCKS_LOGS_H

enum log_state {              /* in ascending order of severity */
                 LOG_INTACT,  /* except that the last record may be incomplete */
                 LOG_TORN,    /* the first invalid record has a sector that was never written */
                 LOG_DAMAGED, /* it has none, or the file is unreadable */
                 LOG_FLIPPED_LENGTH,
};

/* Returns the worst state of the directory's WALs, or LOG_FLIPPED_LENGTH for a manifest. */
enum log_state logs_inspect(const char *directory);
#endif
