/* digest.c - sums up the records that a storage had before it was replicated, a
 * page at a time. See struct existing_records. */
#include "base/hash.h"
#include "services/replica/background/background.h"

/* The weights of a key's owners add up to 0, and those of no other set of members do. */
static uint64_t balance_weight(const struct henge_shard *shard, const struct henge_ring *ring,
                               uint64_t hash, struct order *order) {
    struct henge_route route;
    const bool has_route =
        henge_ring_owners(ring, hash, order->question.replicas, &route) == HENGE_OK;
    for (uint32_t i = 0; has_route && i < route.owners_count; i++) {
        if (route.owners[i].slot == shard->self) {
            return hash64_pair(hash, i) - hash64_pair(hash, (i + 1) % route.owners_count);
        }
    }
    atomic_store_explicit(&order->has_strays, true, memory_order_relaxed);
    return hash64_pair(hash, HENGE_ROUTE_OWNERS_MAX);
}

bool digest_add_page(const struct henge_shard *shard, struct order *order,
                     const struct byte_buffer *page) {
    const struct henge_ring *ring = henge_view_ring(shard->view, HENGE_RING_CURRENT);
    struct bytes_reader listing = bytes_reader_of(page->bytes, page->size);
    struct henge_record record;
    uint64_t contents = 0, balance = 0;
    while (listing_next(&listing, &record)) {
        /* The application has chosen the versions, so equal ones do not imply equal values. */
        const uint64_t digest =
            hash64_pair(listing_digest(&record, 0), hash64(record.value, record.value_bytes));
        contents += digest;
        balance += digest * balance_weight(shard, ring, record.hash, order);
    }
    atomic_fetch_add_explicit(&order->contents, contents, memory_order_relaxed);
    atomic_fetch_add_explicit(&order->balance, balance, memory_order_relaxed);
    /* The balance matters only before the first epoch. */
    return contents == 0 || shard->epoch != 0 ||
           henge_ring_fingerprint(ring) == order->question.ring;
}
