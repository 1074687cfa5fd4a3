/* upgrade.c - moves data in a cluster that still has members of 0.8.0. A new engine needs none of
 * this.
 *
 * Those members have no copier, and can neither ask for its pages nor serve them. So while one of
 * them is up, every member handles the transfers' events itself, and copies with FETCH requests.
 * This file is therefore also an example of henge/fetch.h. */
#include "mover.h"

#include <err.h>
#include <stdlib.h>

enum { RETRY_MS = 100 };

enum stage { UNUSED = 0, NEEDS_SOURCE, NEEDS_PAGE, AWAITS_PAGE };

struct job {
    struct pull pull; /* from the current source. It is first, because it is the round's waiter. */
    enum stage stage;
    struct henge_fetch fetch;
    uint64_t retry_ns;   /* NEEDS_SOURCE: not before this time */
    bool is_complete;    /* all pages so far have come from a complete copy */
    struct round *round; /* AWAITS_PAGE */
};

struct upgrade {
    uint64_t view_number; /* to which is_needed applies */
    bool is_needed;
    struct job jobs[FETCHES_MAX];
};

/* --- Fetching --- */

/* All pages are durable by now, so henge may report the arrival if it has had enough sources. */
static void choose_source(struct store *store, struct job *job) {
    const struct henge_transfer_event *event = &job->fetch.event;
    job->pull.request = (struct request){.kind = FETCH, .span = {event->after + 1, event->until}};
    switch (henge_fetch_next(&job->fetch, store->transfers, &job->pull.slot)) {
    case HENGE_OK:
        job->is_complete = true;
        job->stage = NEEDS_PAGE;
        break;
    case HENGE_BUSY:
        job->retry_ns = monotonic_ns() + RETRY_MS * NS_PER_MS;
        break;
    default: /* it has arrived, or has been cancelled */
        job->stage = UNUSED;
    }
}

static void ask_for_page(struct worker *worker, struct job *job) {
    const struct henge_view *view;
    henge_reader_begin(worker->reader, &view);
    job->pull.request.rings = henge_view_rings_fingerprint(view, NULL);
    henge_reader_end(worker->reader);

    job->round = pull_ask(worker, &job->pull);
    job->stage = AWAITS_PAGE;
    if (job->round->outstanding == 0) {
        rpc_close(job->round);
        job->stage = NEEDS_SOURCE;
    }
}

static void take_pages(struct worker *worker, MDB_txn *txn) {
    struct store *store = worker->store;
    struct henge_message_event event;
    struct response response;
    while (henge_messenger_next(worker->messenger, &event) == HENGE_OK) {
        struct job *job = event.type == HENGE_REQUEST_ENDED ? rpc_receive(&event, &response) : NULL;
        if (job == NULL) {
            continue;
        }
        rpc_close(job->round);
        job->stage = NEEDS_SOURCE;
        if (response.has_reply) {
            store->copied_records += disk_merge(&store->disk, txn, response.records);
            job->is_complete &= response.reply.is_complete != 0;
            if (pull_advance(&job->pull, &response.reply)) {
                job->stage = NEEDS_PAGE;
            } else {
                henge_fetch_source_read(&job->fetch, job->is_complete);
            }
        }
    }
}

/* --- Events --- */

/* A page that arrives late could land after a DELETE, so it must be ignored. */
static void cancel(struct job *job) {
    if (job->stage == AWAITS_PAGE) {
        rpc_close(job->round);
    }
    job->stage = UNUSED;
}

static void take_event(struct mover *mover, MDB_txn *txn,
                       const struct henge_transfer_event *event) {
    struct store *store = mover->worker->store;
    if (event->type == HENGE_TRANSFER_DELETE) {
        disk_erase_span(&store->disk, txn, (struct span){event->after + 1, event->until});
    } else if (event->type == HENGE_TRANSFER_DRAINED) {
        stop_member(store, DRAINED);
    }
    for (size_t i = 0; i < FETCHES_MAX; i++) {
        struct job *job = &mover->upgrade->jobs[i];
        if (event->type == HENGE_TRANSFER_CANCELLED && event->id == job->fetch.event.id) {
            cancel(job);
        } else if (event->type == HENGE_TRANSFER_FETCH && job->stage == UNUSED) {
            *job = (struct job){.stage = NEEDS_SOURCE};
            henge_fetch_begin(&job->fetch, event);
            return;
        }
    }
}

/* The jobs go first, when all that they have merged has been committed. */
static uint64_t move_data(struct mover *mover, MDB_txn *txn) {
    struct worker *worker = mover->worker;
    struct job *jobs = mover->upgrade->jobs;
    struct henge_transfer_event event;
    uint64_t due_ns;
    for (struct job *job = jobs; job < jobs + FETCHES_MAX; job++) {
        if (job->stage == NEEDS_SOURCE && monotonic_ns() >= job->retry_ns) {
            choose_source(worker->store, job);
        }
        if (job->stage == NEEDS_PAGE) {
            ask_for_page(worker, job);
        }
    }
    const enum henge_status status =
        henge_transfers_poll(worker->store->transfers, monotonic_ns(), &due_ns);
    if (status != HENGE_OK) {
        errx(EXIT_FAILURE, "cannot poll the transfers: %s", henge_status_text(status));
    }
    while (henge_transfers_next(worker->store->transfers, &event) == HENGE_OK) {
        take_event(mover, txn, &event);
    }
    take_pages(worker, txn);
    for (const struct job *job = jobs; job < jobs + FETCHES_MAX; job++) {
        if ((job->stage == NEEDS_SOURCE || job->stage == NEEDS_PAGE) && job->retry_ns < due_ns) {
            due_ns = job->retry_ns;
        }
    }
    return due_ns;
}

/* --- Switching --- */

/* Every member that has transfers publishes henge.arrived. */
static bool has_old_member(const struct henge_view *view) {
    struct henge_member member;
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        if (member.status == HENGE_ALIVE &&
            henge_member_metadata_get(&member, "henge.arrived") != NULL &&
            henge_member_metadata_get(&member, HAS_COPIER) == NULL) {
            return true;
        }
    }
    return false;
}

static void cancel_all(struct upgrade *upgrade) {
    for (size_t i = 0; i < FETCHES_MAX; i++) {
        cancel(&upgrade->jobs[i]);
    }
}

/* Creating or destroying a copier restarts the fetches, so neither side hands any over. */
bool upgrade_run(struct mover *mover, MDB_txn *txn, uint64_t *due_ns_out) {
    const struct henge_view *view;
    if (mover->upgrade == NULL) {
        mover->upgrade = allocate(sizeof(*mover->upgrade));
        *mover->upgrade = (struct upgrade){0};
    }
    struct upgrade *upgrade = mover->upgrade;
    henge_reader_begin(mover->worker->reader, &view);
    if (upgrade->view_number != henge_view_number(view)) {
        upgrade->view_number = henge_view_number(view);
        upgrade->is_needed = has_old_member(view);
    }
    henge_reader_end(mover->worker->reader);

    if (!upgrade->is_needed) {
        cancel_all(upgrade);
        take_pages(mover->worker, txn); /* only discards the late ones */
        return false;
    }
    if (mover->copier != NULL) {
        henge_copier_destroy(mover->copier);
        mover->copier = NULL;
    }
    mover->fd = henge_transfers_fd(mover->worker->store->transfers);
    *due_ns_out = move_data(mover, txn);
    return true;
}

void upgrade_stop(struct mover *mover) {
    if (mover->upgrade != NULL) {
        cancel_all(mover->upgrade);
    }
    while (mover->worker->rounds > 0) {
        rpc_wait(mover->worker, -1, NEVER);
        take_pages(mover->worker, NULL);
    }
    free(mover->upgrade);
}
