/* mover.c - moves data when the ring changes. henge decides what to fetch and what to delete
 * (henge/transfers.h), and this thread does it.
 *
 * Other members wait for this one's answers, so it polls the transfers after every page. */
#include "rpc.h"

#include <err.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

enum { RETRY_MS = 100 };
enum { KEEP_MS = 5000 }; /* under the storage policy, a range rarely moves back */

/* One attempt at a FETCH, which reads its sources one after the other. */
struct fetch {
    bool is_active;
    struct henge_transfer_event event;
    uint32_t source;        /* an index into event.sources */
    struct pull pull;       /* from that source */
    uint32_t complete_read; /* how many complete sources have been read */
    bool has_missed_source;
};

struct henge_transfers *mover_create_transfers(const struct store *store) {
    const struct henge_transfers_options options = {.size_bytes = sizeof(options),
                                                    .replicas = REPLICAS,
                                                    .fetches_max = 1,
                                                    .keep_ms = KEEP_MS,
                                                    .is_empty = disk_is_new(&store->disk),
                                                    .is_restored = store->is_restored,
                                                    .omits_arrived = true,
                                                    .has_quorum_writes = true};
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

static struct span span_of(const struct henge_transfer_event *event) {
    return (struct span){event->after + 1, event->until};
}

/* --- Fetching --- */

static void start_source(struct fetch *fetch, uint32_t source) {
    const struct henge_transfer_event *event = &fetch->event;
    fetch->source = source;
    if (source < event->sources_count) {
        fetch->pull = (struct pull){.slot = event->sources[source],
                                    .request = {.kind = FETCH, .span = span_of(event)},
                                    .is_complete = source < event->sources_complete};
    }
}

static void start_fetch(struct fetch *fetch, const struct henge_transfer_event *event) {
    *fetch = (struct fetch){
        .is_active = true, .event = *event, .has_missed_source = event->sources_down > 0};
    start_source(fetch, 0);
}

static void fetch_page(struct worker *worker, struct fetch *fetch) {
    const struct henge_view *view;
    henge_reader_begin(worker->reader, &view);
    fetch->pull.request.rings = henge_view_rings_fingerprint(view, NULL);
    henge_reader_end(worker->reader);

    const enum pull_result result = rpc_pull_page(worker, &fetch->pull);
    if (result != PULL_MORE) {
        fetch->complete_read += result == PULL_DONE && fetch->pull.is_complete;
        fetch->has_missed_source |= result == PULL_FAILED;
        start_source(fetch, fetch->source + 1);
    }
}

/* A write is on two of three owners, so it takes two complete copies to find all writes, or else
 * every copy that exists. */
static void continue_fetch(struct worker *worker, struct fetch *fetch) {
    struct henge_transfers *transfers = worker->store->transfers;
    const bool has_quorum = fetch->complete_read >= fetch->event.sources_needed;
    if (!has_quorum && fetch->source < fetch->event.sources_count) {
        fetch_page(worker, fetch);
    } else if (has_quorum || !fetch->has_missed_source) {
        fetch->is_active = henge_transfers_arrived(transfers, fetch->event.id) == HENGE_NO_MEMORY;
    } else {
        struct henge_transfer_event event;
        rpc_sleep(worker, RETRY_MS);
        fetch->is_active = false;
        if (henge_transfers_find(transfers, fetch->event.id, &event) == HENGE_OK) {
            start_fetch(fetch, &event);
        }
    }
}

/* --- Events --- */

static void stop_member(struct store *store, enum ending ending) {
    store->ending = ending;
    store->is_stopping = true;
    kill(getpid(), SIGTERM); /* wakes the main thread */
}

/* A DELETE must spare the writes that are accepted after it was taken. So events are taken inside
 * a transaction, for which those writes wait. */
static void take_events(struct store *store, struct fetch *fetch) {
    struct henge_transfer_event event;
    MDB_txn *txn = disk_begin(&store->disk);
    while (henge_transfers_next(store->transfers, &event) == HENGE_OK) {
        switch (event.type) {
        case HENGE_TRANSFER_FETCH:
            start_fetch(fetch, &event);
            break;
        case HENGE_TRANSFER_CANCELLED:
            fetch->is_active &= fetch->event.id != event.id;
            break;
        case HENGE_TRANSFER_DELETE:
            disk_erase_span(&store->disk, txn, span_of(&event));
            break;
        case HENGE_TRANSFER_DRAINED:
            stop_member(store, DRAINED);
            break;
        }
    }
    disk_commit(txn);
}

void mover_run(struct worker *worker) {
    struct store *store = worker->store;
    struct fetch fetch = {0};
    while (!store->is_stopping) {
        uint64_t due_ns;
        const enum henge_status status =
            henge_transfers_poll(store->transfers, monotonic_ns(), &due_ns);
        if (status != HENGE_OK) {
            errx(EXIT_FAILURE, "cannot poll the transfers: %s", henge_status_text(status));
        }
        take_events(store, &fetch);
        const enum henge_transfers_state state = henge_transfers_get_state(store->transfers);
        if (state == HENGE_TRANSFERS_REFUSED) {
            stop_member(store, DISK_REFUSED);
        }
        if (!store->has_been_complete && state == HENGE_TRANSFERS_COMPLETE &&
            henge_transfers_sees_majority(store->transfers)) {
            disk_mark_used(&store->disk);
            store->has_been_complete = true;
        }
        if (fetch.is_active) {
            continue_fetch(worker, &fetch);
        } else {
            rpc_idle(worker, henge_transfers_fd(store->transfers), due_ns);
        }
    }
}
