/* history.h - decides whether a shard's disk still has what a receipt has promised.
 *
 * A *receipt* names a moment in the life of a disk: a run, and a serial that this run has synced.
 * The serial alone would not do, because a restored disk reaches the same serials again. So the
 * disk keeps the last receipt of each run, much like PostgreSQL's timeline history:
 *
 *     run 1 --7--8--9--10      a co-owner holds (1, 10)
 *                \
 *     run 2       9--10--11    restored from 8, so its history is (1, 8), (2, 11)
 *
 * Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_RULES_HISTORY_H
#define REPLICATION_LIB_REPLICA_RULES_HISTORY_H

#include "base/bytes.h"

enum { HISTORY_RUNS = 64, RECEIPT_BYTES = 32 };

/* A zeroed receipt promises nothing. */
struct receipt {
    uint64_t history;     /* its ID */
    uint64_t number, run; /* the run's position in that history, and its random ID */
    uint64_t serial;
};

struct disk_history {
    uint64_t id, count;
    struct history_run {
        uint64_t run, serial;
    } runs[HISTORY_RUNS]; /* the latest, by their numbers modulo the size */
};

/* Returns the receipt, which may be given out once the history has been saved. */
struct receipt history_extend(struct disk_history *history, uint64_t run, uint64_t serial);
/* Takes the serial that the storage has at the start. Returns true if that has shortened the
 * history, which means that the storage was rolled back without its data_dir. */
bool history_truncate(struct disk_history *history, uint64_t serial);
/* A receipt of another history, or of a run that is no longer listed, proves no loss. */
bool history_lacks(const struct disk_history *history, struct receipt receipt);

void receipt_put(struct bytes_writer *writer, struct receipt receipt);
struct receipt receipt_get(struct bytes_reader *reader);

#endif
