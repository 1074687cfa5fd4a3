/* replica.c - see replica.h.
 *
 * A request is rejected unless its sender has the same rings. So if a write is accepted, this
 * member is an owner or a pending owner of the key in its own view, as henge/transfers.h requires.
 */
#include "replica.h"

#include <stdlib.h>

/* A disk that is slow or hung must not fill the memory. The other owners still form a quorum. */
enum { BACKLOG_BYTES_MAX = 32 * 1024 * 1024 };

/* --- Accepting --- */

static bool is_complete(const struct store *store, const struct henge_view *view,
                        struct span span) {
    return henge_transfers_view_has(store->transfers, view, span.first - 1, span.last);
}

/* After a restart or an absence, henge first finds out whether this disk may still be used. */
static bool is_disk_accepted(const struct store *store) {
    const enum henge_transfers_state state = henge_transfers_get_state(store->transfers);
    return state == HENGE_TRANSFERS_INCOMPLETE || state == HENGE_TRANSFERS_COMPLETE;
}

static bool accepts(const struct replica *replica, const struct henge_view *view,
                    const struct request *request) {
    const struct store *store = replica->worker->store;
    if (request->rings != henge_view_rings_fingerprint(view, NULL) || !is_disk_accepted(store) ||
        store->is_stopping) {
        return false;
    }
    switch (request->kind) {
    case READ: /* on the minority side of a partition, the keys may have other owners by now */
        return henge_transfers_sees_majority(store->transfers);
    case WRITE:
    case PURGE:
        return henge_transfers_sees_majority(store->transfers) &&
               replica->backlog_bytes < BACKLOG_BYTES_MAX;
    case FETCH: /* a source serves whatever it stores */
        return true;
    case REPAIR: /* an incomplete copy may have records that were deleted long ago */
        return is_complete(store, view, request->span);
    default:
        return false;
    }
}

/* --- Reads --- */

/* Leaves the records of the reply in worker->scratch. */
static struct reply read_records(struct worker *worker, const struct henge_view *view,
                                 const struct request *request, struct slice records) {
    struct reply reply = {.is_complete = is_complete(worker->store, view, request->span)};
    struct buffer *out = &worker->scratch;
    struct record wanted;
    out->size = 0;
    if (request->kind != READ) {
        reply.last = disk_read_page(&worker->disk, request->span, out);
        if (henge_ring_hash(out->bytes, out->size) == request->digest) {
            out->size = 0;
        }
    } else if (reply.is_complete && record_take(&records, &wanted)) {
        disk_get(&worker->disk, &wanted, out);
    }
    return reply;
}

struct response replica_read(struct replica *replica, const struct henge_view *view,
                             const struct request *request, struct slice records) {
    struct response response = {.slot = henge_view_self(view),
                                .has_reply = accepts(replica, view, request)};
    if (response.has_reply) {
        response.reply = read_records(replica->worker, view, request, records);
        response.records = buffer_slice(&replica->worker->scratch);
    }
    return response;
}

/* --- Writes --- */

static size_t bytes_of(const struct change *change) {
    return sizeof(*change) + change->size;
}

static void accept_write(struct replica *replica, const struct henge_view *view, uint64_t id,
                         const struct request *request, struct slice records) {
    struct worker *worker = replica->worker;
    struct change *change =
        change_create(request->kind == WRITE ? MERGE : ERASE, records, view, &worker->mailbox);
    change->request_id = id;
    change->is_complete = is_complete(worker->store, view, request->span);
    changes_add(&replica->accepted, change);
    replica->backlog_bytes += bytes_of(change);
}

void replica_submit(struct replica *replica) {
    mailbox_post(replica->worker->store->writer, &replica->accepted);
}

/* A connection that is full takes no reply, so that one is kept until the messenger reports
 * HENGE_MESSAGE_WRITABLE, which starts another iteration. */
void replica_acknowledge(struct replica *replica) {
    struct worker *worker = replica->worker;
    struct changes committed = {0}, refused = {0};
    struct change *change;

    mailbox_collect(&worker->mailbox, &committed);
    while ((change = changes_take(&committed)) != NULL) {
        replica->backlog_bytes -= bytes_of(change);
        changes_add(&replica->durable, change);
    }
    while ((change = changes_take(&replica->durable)) != NULL) {
        const struct reply reply = {.is_complete = change->is_complete};
        const enum henge_status status =
            henge_reply(worker->messenger, change->request_id, &reply, sizeof(reply));
        if (status == HENGE_FULL && !worker->store->is_stopping) {
            changes_add(&refused, change);
        } else {
            free(change);
        }
    }
    replica->durable = refused;
}

/* --- Requests --- */

/* The view is held throughout, so a range cannot be deleted between the check and the read. An
 * immediate reply fails only if its connection has closed, which the sender sees too. */
void replica_serve(struct replica *replica, const struct henge_message_event *event) {
    struct worker *worker = replica->worker;
    const struct henge_view *view;
    struct request request;
    struct slice records;

    henge_reader_begin(worker->reader, &view);
    if (!rpc_parse(event, &request, sizeof(request), &records) ||
        !accepts(replica, view, &request)) {
        (void)!henge_reject(worker->messenger, event->id);
    } else if (request.kind == WRITE || request.kind == PURGE) {
        accept_write(replica, view, event->id, &request, records);
    } else {
        const struct reply reply = read_records(worker, view, &request, records);
        (void)!henge_reply_with_header(worker->messenger, event->id, &reply, sizeof(reply),
                                       worker->scratch.bytes, worker->scratch.size);
    }
    henge_reader_end(worker->reader);
}
