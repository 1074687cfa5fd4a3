/* mover.c - see mover.h. */
#include "mover.h"

#include <err.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

enum { RETRY_MS = 100 };
/* Under the storage policy, a range rarely moves back. A large cluster should keep the default,
 * because tombstones are safe only while gossip takes less time than this. */
enum { KEEP_MS = 5000 };

struct henge_transfers *mover_create_transfers(const struct store *store) {
    const struct henge_transfers_options options = {.size_bytes = sizeof(options),
                                                    .replicas = REPLICAS,
                                                    .fetches_max = 1,
                                                    .keep_ms = KEEP_MS,
                                                    .is_empty = disk_is_new(&store->disk),
                                                    .is_restored = store->is_restored,
                                                    .has_quorum_writes = true,
                                                    .data_version = disk_data_version(&store->disk),
                                                    .data_id = disk_identify(&store->disk)};
    struct henge_transfers *transfers;
    const enum henge_status status = henge_transfers_create(store->node, &options, &transfers);
    if (status == HENGE_CONFLICT) {
        return NULL;
    }
    if (status != HENGE_OK) {
        errx(EXIT_FAILURE, "cannot start the transfers: %s", henge_status_text(status));
    }
    return transfers;
}

/* --- Events --- */

static struct span span_of(const struct henge_transfer_event *event) {
    return (struct span){event->after + 1, event->until};
}

static void stop_member(struct store *store, enum ending ending) {
    store->ending = ending;
    store->is_stopping = true;
    kill(getpid(), SIGTERM); /* wakes the main thread */
}

uint64_t mover_poll(struct mover *mover) {
    struct store *store = mover->worker->store;
    uint64_t due_ns;
    const enum henge_status status =
        henge_transfers_poll(store->transfers, monotonic_ns(), &due_ns);
    if (status != HENGE_OK) {
        errx(EXIT_FAILURE, "cannot poll the transfers: %s", henge_status_text(status));
    }
    if (henge_transfers_get_state(store->transfers) == HENGE_TRANSFERS_REFUSED) {
        stop_member(store, DISK_REFUSED);
    }
    return due_ns;
}

/* A page that arrives late could land after a DELETE, so it must be ignored. */
static void cancel_fetch(struct mover *mover) {
    if (mover->stage == AWAITS_PAGE) {
        rpc_close(mover->round);
    }
    mover->stage = NO_FETCH;
}

void mover_take_events(struct mover *mover, MDB_txn *txn) {
    struct store *store = mover->worker->store;
    struct henge_transfer_event event;
    while (henge_transfers_next(store->transfers, &event) == HENGE_OK) {
        switch (event.type) {
        case HENGE_TRANSFER_FETCH:
            henge_fetch_begin(&mover->fetch, &event);
            mover->stage = NEEDS_SOURCE;
            mover->retry_ns = 0;
            break;
        case HENGE_TRANSFER_CANCELLED:
            if (event.id == mover->fetch.event.id) {
                cancel_fetch(mover);
            }
            break;
        case HENGE_TRANSFER_DELETE:
            disk_erase_span(&store->disk, txn, span_of(&event));
            break;
        case HENGE_TRANSFER_DRAINED:
            stop_member(store, DRAINED);
            break;
        }
    }
}

/* --- Fetching --- */

static void merge_page(struct mover *mover, MDB_txn *txn, const struct response *response) {
    struct store *store = mover->worker->store;
    store->copied_records += disk_merge(&store->disk, txn, response->records);
    mover->is_complete &= response->reply.is_complete != 0;
    if (pull_advance(&mover->pull, &response->reply)) {
        mover->stage = NEEDS_PAGE;
    } else {
        henge_fetch_source_read(&mover->fetch, mover->is_complete);
    }
}

void mover_take_page(struct mover *mover, MDB_txn *txn) {
    struct henge_message_event event;
    struct response response;
    while (henge_messenger_next(mover->worker->messenger, &event) == HENGE_OK) {
        if (event.type == HENGE_REQUEST_ENDED && rpc_receive(&event, &response) != NULL) {
            rpc_close(mover->round);
            mover->stage = NEEDS_SOURCE;
            if (response.has_reply) {
                merge_page(mover, txn, &response);
            }
        }
    }
}

/* All pages are durable by now, so henge may report the arrival if it has had enough sources. */
static void choose_source(struct mover *mover) {
    struct pull pull = {.request = {.kind = FETCH, .span = span_of(&mover->fetch.event)}};
    switch (henge_fetch_next(&mover->fetch, mover->worker->store->transfers, &pull.slot)) {
    case HENGE_OK:
        mover->pull = pull;
        mover->is_complete = true;
        mover->stage = NEEDS_PAGE;
        break;
    case HENGE_BUSY:
        mover->retry_ns = monotonic_ns() + RETRY_MS * NS_PER_MS;
        break;
    default: /* it has arrived, or has been cancelled */
        mover->stage = NO_FETCH;
    }
}

static void ask_for_page(struct mover *mover) {
    struct worker *worker = mover->worker;
    const struct henge_view *view;
    henge_reader_begin(worker->reader, &view);
    mover->pull.request.rings = henge_view_rings_fingerprint(view, NULL);
    henge_reader_end(worker->reader);

    mover->round = pull_ask(worker, &mover->pull);
    mover->stage = AWAITS_PAGE;
    if (mover->round->outstanding == 0) {
        rpc_close(mover->round);
        mover->stage = NEEDS_SOURCE;
    }
}

static void mark_if_complete(struct store *store) {
    if (!store->has_been_complete &&
        henge_transfers_get_state(store->transfers) == HENGE_TRANSFERS_COMPLETE &&
        henge_transfers_sees_majority(store->transfers)) {
        disk_mark_used(&store->disk);
        store->has_been_complete = true;
    }
}

uint64_t mover_continue(struct mover *mover) {
    mark_if_complete(mover->worker->store);
    if (mover->stage == NO_FETCH || mover->worker->store->is_stopping) {
        return NEVER;
    }
    if (mover->stage == NEEDS_SOURCE && monotonic_ns() >= mover->retry_ns) {
        choose_source(mover);
    }
    if (mover->stage == NEEDS_PAGE) {
        ask_for_page(mover);
    }
    /* Unless the fetch has paused, retry_ns has passed: an arrival calls for another poll. */
    return mover->stage == AWAITS_PAGE ? NEVER : mover->retry_ns;
}
