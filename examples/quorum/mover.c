/* mover.c - see mover.h. */
#include "mover.h"

#include <err.h>
#include <stdlib.h>

/* Under the storage policy, a range rarely moves back. A large cluster should keep the default,
 * because tombstones are safe only while gossip takes less time than this. */
enum { KEEP_MS = 5000 };

static void check(enum henge_status status) {
    if (status != HENGE_OK) {
        errx(EXIT_FAILURE, "cannot run the transfers: %s", henge_status_text(status));
    }
}

struct henge_transfers *mover_create_transfers(const struct store *store) {
    const struct henge_transfers_options options = {.size_bytes = sizeof(options),
                                                    .replicas = REPLICAS,
                                                    .fetches_max = FETCHES_MAX,
                                                    .keep_ms = KEEP_MS,
                                                    .is_empty = disk_is_new(&store->disk),
                                                    .is_restored = store->is_restored,
                                                    .has_quorum_writes = true,
                                                    .data_version = disk_data_version(&store->disk),
                                                    .data_id = disk_identify(&store->disk)};
    struct henge_transfers *transfers = NULL;
    const enum henge_status status = henge_transfers_create(store->node, &options, &transfers);
    check(status == HENGE_CONFLICT ? HENGE_OK : status);
    return transfers;
}

/* The cursor is the next hash to read. A page ends with its range at the latest. */
static void scan(struct worker *worker, struct henge_task *task) {
    const uint64_t from = task->cursor[0], end = task->ranges[task->ranges_count - 1].last;
    uint64_t last = end;
    worker->scratch.size = 0;
    for (size_t i = 0; i < task->ranges_count; i++) {
        const struct henge_hash_range range = task->ranges[i];
        if (range.last >= from) {
            const struct span span = {range.first > from ? range.first : from, range.last};
            last = disk_read_page(&worker->disk, span, &worker->scratch);
            break;
        }
    }
    task->page = worker->scratch.bytes;
    task->page_bytes = worker->scratch.size;
    task->cursor[0] = last + 1;
    task->is_finished = last == end;
}

static void carry_out(struct worker *worker, MDB_txn *txn, struct henge_task *task) {
    struct store *store = worker->store;
    switch (task->type) {
    case HENGE_TASK_SCAN:
        scan(worker, task);
        break;
    case HENGE_TASK_MERGE:
        store->copied_records +=
            disk_merge(&store->disk, txn, (struct slice){task->page, task->page_bytes});
        break;
    case HENGE_TASK_DROP:
        for (size_t i = 0; i < task->ranges_count; i++) {
            const struct henge_hash_range range = task->ranges[i];
            disk_erase_span(&store->disk, txn, (struct span){range.first, range.last});
        }
        task->is_finished = true;
        break;
    case HENGE_TASK_DRAINED:
        stop_member(store, DRAINED);
        break;
    }
}

uint64_t mover_run(struct mover *mover, MDB_txn *txn) {
    const struct henge_copier_options options = {.size_bytes = sizeof(options), .is_ordered = true};
    struct henge_task *task;
    uint64_t due_ns;
    if (upgrade_run(mover, txn, &due_ns)) {
        return due_ns;
    }
    if (mover->copier == NULL) {
        check(henge_copier_create(mover->worker->store->transfers, &options, &mover->copier));
        mover->fd = henge_copier_fd(mover->copier);
    }
    const enum henge_status status = henge_copier_next(mover->copier, 0, &task);
    if (status == HENGE_EMPTY) {
        return NEVER;
    }
    check(status);
    carry_out(mover->worker, txn, task);
    return 0;
}

void mover_check_state(struct store *store) {
    const enum henge_transfers_state state = henge_transfers_get_state(store->transfers);
    if (state == HENGE_TRANSFERS_REFUSED) {
        stop_member(store, DISK_REFUSED);
    } else if (state == HENGE_TRANSFERS_COMPLETE && !store->has_been_complete &&
               henge_transfers_sees_majority(store->transfers)) {
        disk_mark_used(&store->disk);
        store->has_been_complete = true;
    }
}

void mover_stop(struct mover *mover) {
    upgrade_stop(mover);
    if (mover->copier != NULL) {
        henge_copier_destroy(mover->copier);
    }
}
