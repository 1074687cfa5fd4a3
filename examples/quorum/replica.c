/* replica.c - executes the requests of other members, and of this one, on the local disk.
 *
 * A request is rejected unless its sender has the same rings. So if a write is accepted, this
 * member is an owner or a pending owner of the key in its own view, as henge/transfers.h requires.
 */
#include "rpc.h"

static bool is_complete(const struct store *store, const struct henge_view *view,
                        struct span span) {
    return henge_transfers_view_has(store->transfers, view, span.first - 1, span.last);
}

/* After a restart or an absence, henge first finds out whether this disk may still be used. */
static bool is_disk_accepted(const struct store *store) {
    const enum henge_transfers_state state = henge_transfers_get_state(store->transfers);
    return state == HENGE_TRANSFERS_INCOMPLETE || state == HENGE_TRANSFERS_COMPLETE;
}

static bool accepts(const struct store *store, const struct henge_view *view,
                    const struct request *request) {
    if (request->rings != henge_view_rings_fingerprint(view, NULL) || !is_disk_accepted(store)) {
        return false;
    }
    switch (request->kind) {
    case READ:
    case WRITE:
    case PURGE: /* on the minority side of a partition, the keys may have other owners by now */
        return henge_transfers_sees_majority(store->transfers);
    case FETCH: /* a source serves whatever it stores */
        return true;
    case REPAIR: /* an incomplete copy may have records that were deleted long ago */
        return is_complete(store, view, request->span);
    default:
        return false;
    }
}

/* Leaves the records of the reply in `out`. */
static void execute(const struct disk *disk, const struct request *request, struct slice records,
                    struct reply *reply, struct buffer *out) {
    struct record wanted;
    out->size = 0;
    switch (request->kind) {
    case READ:
        if (reply->is_complete && record_take(&records, &wanted)) {
            disk_get(disk, &wanted, out);
        }
        break;
    case WRITE:
        disk_merge(disk, records);
        break;
    case FETCH:
    case REPAIR:
        reply->last = disk_read_page(disk, request->span, out);
        if (henge_ring_hash(out->bytes, out->size) == request->digest) {
            out->size = 0;
        }
        break;
    case PURGE:
        disk_erase(disk, records);
        break;
    }
}

static void serve(struct worker *worker, const struct henge_message_event *event) {
    const struct store *store = worker->store;
    const struct henge_view *view;
    struct request request;
    struct slice records;

    henge_reader_begin(worker->reader, &view);
    if (!rpc_parse(event, &request, sizeof(request), &records) || !accepts(store, view, &request)) {
        henge_reader_end(worker->reader);
        (void)!henge_reject(worker->messenger, event->id);
        return;
    }
    struct reply reply = {.is_complete = is_complete(store, view, request.span)};
    /* The pin shows henge that a write which this view allowed may still be in progress. Until it
     * is released, a range that has moved away is neither handed off nor deleted. */
    henge_view_pin(view);
    henge_reader_end(worker->reader);
    execute(&store->disk, &request, records, &reply, &worker->scratch);
    henge_view_unpin(view);

    /* An immediate reply fails only if the connection has closed, which has failed the request. */
    (void)!henge_reply_with_header(worker->messenger, event->id, &reply, sizeof(reply),
                                   worker->scratch.bytes, worker->scratch.size);
}

void replica_run(struct worker *worker) {
    struct henge_message_event event;
    while (!worker->store->is_stopping) {
        if (henge_messenger_next(worker->messenger, &event) != HENGE_OK) {
            henge_messenger_wait(worker->messenger, TICK_MS);
        } else if (event.type == HENGE_REQUEST_RECEIVED) {
            serve(worker, &event);
        }
    }
}
