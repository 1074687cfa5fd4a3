/* repair.c - anti-entropy, and the removal of tombstones.
 *
 * henge repairs what follows from membership changes, but an owner can also miss a write because
 * one request timed out. So each member periodically compares its pages with those of the other
 * owners.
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

/* Returns whether every owner has executed the request. */
static bool send_to_all(struct worker *worker, struct purge *purge, enum request_kind kind) {
    purge->request.kind = kind;
    struct round round =
        rpc_ask_owners(worker, &purge->route, &purge->request, buffer_slice(&purge->tombstones));
    struct response response;
    uint32_t replies = 0;
    while (rpc_await(&round, &response)) {
        replies++;
    }
    return replies == purge->route.owners_count + purge->route.pending_count;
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
    struct purge *entry = NULL;
    if (purge.tombstones.size > 0 && send_to_all(worker, &purge, WRITE)) {
        entry = malloc(sizeof(*entry));
    }
    if (entry == NULL) {
        free(purge.tombstones.bytes); /* the next pass tries again */
        return;
    }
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

static void pull_from_owners(struct worker *worker, const struct henge_owners *route, uint32_t self,
                             const struct request *page) {
    for (uint32_t i = 0; i < route->owners_count; i++) {
        const struct henge_owner owner = route->owners[i];
        const bool is_reachable =
            (owner.flags & (HENGE_OWNER_UP | HENGE_OWNER_UNREACHABLE)) == HENGE_OWNER_UP;
        struct pull pull = {.slot = owner.endpoint.slot, .request = *page};
        bool has_more = owner.endpoint.slot != self && is_reachable;
        while (has_more) {
            has_more = rpc_pull_page(worker, &pull) == PULL_MORE;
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
    const uint32_t self = henge_view_self(view);
    henge_view_pin(view); /* a repair is a write: see replica.c */
    henge_reader_end(worker->reader);

    page.span.last = disk_read_page(&store->disk, page.span, &worker->scratch);
    if (route.owners[0].endpoint.slot == self) {
        confirm_tombstones(worker, (struct purge){.route = route, .request = page}, purges);
    }
    pull_from_owners(worker, &route, self, &page);
    henge_view_unpin(view);
    return page.span.last;
}

void repair_run(struct worker *worker) {
    struct purge *purges = NULL;
    while (rpc_sleep(worker, worker->store->repair_interval_ms)) {
        purge_tombstones(worker, purges);
        purges = NULL;
        uint64_t first = 0;
        do {
            first = repair_page(worker, first, &purges) + 1;
        } while (first != 0 && !worker->store->is_stopping);
    }
    purge_tombstones(worker, purges); /* only frees them */
}
