/* writer.c - the only thread that changes the disk.
 *
 * Each transaction has all changes that have arrived during the previous one, so they share one
 * sync. This is called group commit. The thread also polls the transfers, so if the disk hangs,
 * the polls stop, and henge no longer counts on this copy. */
#include "mover.h"

static void apply(const struct disk *disk, MDB_txn *txn, struct change *change) {
    const struct slice records = {change->records, change->size};
    if (change->kind == MERGE) {
        change->stored = disk_merge(disk, txn, records);
    } else {
        disk_erase(disk, txn, records);
    }
}

/* Consecutive changes of one sender are posted together, so that it wakes up once for them. */
static void hand_back(struct changes *group) {
    struct changes batch = {0};
    struct change *change;
    while ((change = changes_take(group)) != NULL) {
        henge_view_unpin(change->view);
        changes_add(&batch, change);
        if (group->first == NULL || group->first->sender != change->sender) {
            mailbox_post(change->sender, &batch);
        }
    }
}

/* A DELETE must spare the writes that are accepted after it was taken. So the events are taken
 * inside the transaction, ahead of the writes. */
static void commit_group(struct worker *worker, struct mover *mover) {
    const struct disk *disk = &worker->store->disk;
    struct changes group = {0};

    MDB_txn *txn = disk_begin(disk);
    mover_take_events(mover, txn);
    mover_take_page(mover, txn);
    mailbox_collect(&worker->mailbox, &group);
    for (struct change *change = group.first; change != NULL; change = change->next) {
        apply(disk, txn, change);
    }
    disk_commit(txn);
    hand_back(&group);
}

void writer_run(struct worker *worker) {
    struct store *store = worker->store;
    struct mover mover = {.worker = worker};
    while (!store->is_closing || worker->rounds > 0) {
        const uint64_t poll_ns = mover_poll(&mover);
        commit_group(worker, &mover);
        const uint64_t fetch_ns = mover_continue(&mover);
        rpc_wait(worker, henge_transfers_fd(store->transfers),
                 fetch_ns < poll_ns ? fetch_ns : poll_ns);
    }
}
