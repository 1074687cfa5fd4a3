/* mover.h - moves data when the ring changes. henge's copier (henge/copier.h) decides what to copy
 * and sends it, and the mover scans, merges and drops the records. It is part of the writer. */
#ifndef EXAMPLES_QUORUM_MOVER_H
#define EXAMPLES_QUORUM_MOVER_H

#include "rpc.h"

struct mover {
    struct worker *worker;
    struct henge_copier *copier;
    int fd;                  /* to wait for */
    struct upgrade *upgrade; /* see upgrade.c */
};

/* Returns NULL if henge has refused the disk. */
struct henge_transfers *mover_create_transfers(const struct store *store);

/* Carries out one task. Commit before the next call, and make that by the time that it returns. */
uint64_t mover_run(struct mover *mover, MDB_txn *txn);

/* Notices that the disk has become complete, or has been refused. Call it outside a transaction. */
void mover_check_state(struct store *store);

void mover_stop(struct mover *mover);

/* upgrade.c. It takes the copier's place while a member lacks this key in its metadata. */
#define HAS_COPIER "copier"
bool upgrade_run(struct mover *mover, MDB_txn *txn, uint64_t *due_ns_out);
void upgrade_stop(struct mover *mover);

#endif
