/* repair.c - anti-entropy, and the removal of tombstones.
 *
 * henge repairs what follows from membership changes, but an owner can also miss a write because
 * one request timed out. So each member periodically compares its pages with those of the other
 * owners. That is not urgent, so this thread simply waits for each reply and each commit.
 *
 * A tombstone must stay for as long as an older version of its key exists anywhere, or that version
 * would come back. The first owner of the key therefore checks all places where one could be:
 *
 *     on an owner                        it writes the tombstone to all of them
 *     in a request that is in flight     it then waits for one interval, longer than any request
 *     on a former owner, or in a fetch   finally it asks henge (henge_transfers_view_is_settled) */
#include "rpc.h"

#include <stdlib.h>

/* The tombstones of one page, which every owner has confirmed. */
struct purge {
    struct purge *next;
    struct henge_owners route;
    struct request request;
    struct buffer tombstones;
};

/* --- Waiting --- */

/* Returns false, and closes the round, once no more replies can come. */
static bool await_reply(struct round *round, struct response *response_out) {
    struct worker *worker = round->worker;
    struct henge_message_event event;
    while (round->outstanding > 0) {
        if (henge_messenger_next(worker->messenger, &event) != HENGE_OK) {
            rpc_wait(worker, -1, NEVER);
        } else if (event.type == HENGE_REQUEST_ENDED) {
            rpc_receive(&event, response_out);
            if (response_out->has_reply) {
                return true;
            }
        }
    }
    rpc_close(round);
    return false;
}

/* Between rounds, the only event is HENGE_MESSAGE_WRITABLE, which is of no interest. */
static void idle(struct worker *worker, uint64_t deadline_ns) {
    struct henge_message_event event;
    if (henge_messenger_next(worker->messenger, &event) != HENGE_OK) {
        rpc_wait(worker, -1, deadline_ns);
    }
}

/* Returns false as soon as the member is stopping. */
static bool await_next_pass(struct worker *worker) {
    const uint64_t deadline_ns = monotonic_ns() + worker->store->repair_interval_ms * NS_PER_MS;
    while (!worker->store->is_stopping && monotonic_ns() < deadline_ns) {
        idle(worker, deadline_ns);
    }
    return !worker->store->is_stopping;
}

static void merge(struct worker *worker, const struct henge_view *view, struct slice records) {
    struct changes changes = {0};
    changes_add(&changes, change_create(MERGE, records, view, &worker->mailbox));
    mailbox_post(worker->store->writer, &changes);
    while (changes.first == NULL) {
        idle(worker, NEVER);
        mailbox_collect(&worker->mailbox, &changes);
    }
    worker->store->copied_records += changes.first->stored;
    free(changes.first);
}

/* --- Tombstones --- */

/* Returns whether every owner has executed the request. */
static bool send_to_all(struct worker *worker, struct purge *purge, enum request_kind kind) {
    purge->request.kind = kind;
    const uint32_t owners = purge->route.owners_count + purge->route.pending_count;
    struct round *round = rpc_open(worker, purge);
    for (uint32_t i = 0; i < owners; i++) {
        rpc_send(round, purge->route.owners[i].endpoint.slot, &purge->request,
                 buffer_slice(&purge->tombstones));
    }
    struct response response;
    uint32_t replies = 0;
    while (await_reply(round, &response)) {
        replies++;
    }
    return replies == owners;
}

/* Adds the tombstones of the page in worker->scratch to the list, if all owners confirm them. */
static void confirm_tombstones(struct worker *worker, struct purge purge, struct purge **list) {
    struct slice page = buffer_slice(&worker->scratch);
    struct record record;
    while (record_take(&page, &record)) {
        if (record.is_tombstone) {
            record_append(&purge.tombstones, &record);
        }
    }
    if (purge.tombstones.size == 0 || !send_to_all(worker, &purge, WRITE)) {
        free(purge.tombstones.bytes); /* the next pass tries again */
        return;
    }
    struct purge *entry = allocate(sizeof(*entry));
    *entry = purge;
    entry->next = *list;
    *list = entry;
}

static bool is_settled(struct worker *worker, struct span span) {
    const struct henge_view *view;
    henge_reader_begin(worker->reader, &view);
    const bool is_settled =
        henge_transfers_view_is_settled(worker->store->transfers, view, span.first - 1, span.last);
    henge_reader_end(worker->reader);
    return is_settled;
}

/* The owners reject a purge if the ring has changed since they confirmed it. One that keeps its
 * tombstones does no harm: repair copies them back, and a later pass tries again. */
static void purge_tombstones(struct worker *worker, struct purge *list) {
    while (list != NULL) {
        struct purge *purge = list;
        list = purge->next;
        if (!worker->store->is_stopping && is_settled(worker, purge->request.span)) {
            send_to_all(worker, purge, PURGE);
        }
        free(purge->tombstones.bytes);
        free(purge);
    }
}

/* --- Comparing copies --- */

static void pull_from(struct worker *worker, const struct henge_view *view, struct pull pull) {
    for (bool has_more = true; has_more;) {
        struct round *round = pull_ask(worker, &pull);
        struct response response;
        has_more = false;
        while (await_reply(round, &response)) {
            if (response.records.size > 0) {
                merge(worker, view, response.records);
            }
            has_more = pull_advance(&pull, &response.reply);
        }
    }
}

static void pull_from_owners(struct worker *worker, const struct henge_view *view,
                             const struct henge_owners *route, const struct request *page) {
    for (uint32_t i = 0; i < route->owners_count; i++) {
        const struct henge_owner owner = route->owners[i];
        const bool is_reachable =
            (owner.flags & (HENGE_OWNER_UP | HENGE_OWNER_UNREACHABLE)) == HENGE_OWNER_UP;
        if (is_reachable && owner.endpoint.slot != henge_view_self(view)) {
            pull_from(worker, view, (struct pull){.slot = owner.endpoint.slot, .request = *page});
        }
    }
}

/* Returns the hashes from `first` on that have the same owners, and the same pending owners. */
static struct span rest_of_range(const struct henge_view *view, uint64_t first) {
    struct span span = {first, UINT64_MAX};
    for (enum henge_ring_which which = HENGE_RING_CURRENT; which <= HENGE_RING_NEXT; which++) {
        const struct henge_ring *ring = henge_view_ring(view, which);
        struct henge_ring_range range;
        if (henge_ring_range_at(ring, henge_ring_range_of(ring, first), &range) == HENGE_OK &&
            range.until >= first && range.until < span.last) {
            span.last = range.until;
        }
    }
    return span;
}

/* Repairs the page that starts at the hash `first`, and returns its last hash. */
static uint64_t repair_page(struct worker *worker, uint64_t first, struct purge **purges) {
    const struct store *store = worker->store;
    const struct henge_view *view;
    struct henge_owners route;

    henge_reader_begin(worker->reader, &view);
    struct request page = {.kind = REPAIR,
                           .rings = henge_view_rings_fingerprint(view, NULL),
                           .span = rest_of_range(view, first)};
    /* The other ranges are either not this member's, or the mover is fetching them. */
    if (!henge_transfers_view_has(store->transfers, view, first - 1, page.span.last) ||
        henge_view_locate_all(view, first, REPLICAS, &route) != HENGE_OK) {
        henge_reader_end(worker->reader);
        return page.span.last;
    }
    henge_view_pin(view); /* a repair is a write: see change_create */
    henge_reader_end(worker->reader);

    page.span.last = disk_read_page(&worker->disk, page.span, &worker->scratch);
    if (route.owners[0].endpoint.slot == henge_view_self(view)) {
        confirm_tombstones(worker, (struct purge){.route = route, .request = page}, purges);
    }
    pull_from_owners(worker, view, &route, &page);
    henge_view_unpin(view);
    return page.span.last;
}

void repair_run(struct worker *worker) {
    struct purge *purges = NULL;
    while (await_next_pass(worker)) {
        purge_tombstones(worker, purges);
        purges = NULL;
        uint64_t first = 0;
        do {
            first = repair_page(worker, first, &purges) + 1;
        } while (first != 0 && !worker->store->is_stopping);
    }
    purge_tombstones(worker, purges); /* only frees them */
}
