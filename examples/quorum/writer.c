/* writer.c - the only thread that changes the disk.
 *
 * Each transaction has all changes that have arrived during the previous one, so they share one
 * sync. This is called group commit. The thread also runs the mover, so if the disk hangs,
 * that stops, and henge no longer counts on this copy. */
#include "mover.h"

enum { ADVANCE_INTERVAL_MS = 1000 };

/* The last transaction that has raised the data version, and when the next one may. */
struct advance {
    size_t txn_id;
    uint64_t due_ns;
};

/* The data version lets henge refuse a backup that is put in place of the database. Raising it in
 * every commit would write more pages, so it follows the changes within about a second. */
static void commit(struct store *store, MDB_txn *txn, struct advance *advance) {
    const bool has_changed = mdb_txn_id(txn) != advance->txn_id + 1; /* empty commits use no ID */
    const uint64_t now_ns = monotonic_ns();
    uint64_t version = 0;
    if (has_changed && now_ns >= advance->due_ns) {
        *advance = (struct advance){mdb_txn_id(txn), now_ns + ADVANCE_INTERVAL_MS * NS_PER_MS};
        version = disk_advance(&store->disk, txn);
    }
    disk_commit(txn);
    henge_transfers_committed(store->transfers, version); /* which keeps the highest */
}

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

/* A drop must spare the writes that are accepted after it was handed out. So the mover works inside
 * the transaction, ahead of the writes. Returns when it has more to do. */
static uint64_t commit_group(struct worker *worker, struct mover *mover, struct advance *advance) {
    const struct disk *disk = &worker->store->disk;
    struct changes group = {0};

    MDB_txn *txn = disk_begin(disk);
    const uint64_t due_ns = mover_run(mover, txn);
    mailbox_collect(&worker->mailbox, &group);
    for (struct change *change = group.first; change != NULL; change = change->next) {
        apply(disk, txn, change);
    }
    commit(worker->store, txn, advance);
    hand_back(&group);
    return due_ns;
}

void writer_run(struct worker *worker) {
    struct store *store = worker->store;
    struct mover mover = {.worker = worker};
    struct advance advance = {0};
    while (!store->is_closing) {
        const uint64_t due_ns = commit_group(worker, &mover, &advance);
        mover_check_state(store);
        rpc_wait(worker, mover.fd, due_ns);
    }
    mover_stop(&mover);
    advance.due_ns = 0; /* the last changes get a version too */
    commit(store, disk_begin(&store->disk), &advance);
}
