/* digest.c - sums up the records that a storage had before it was replicated. See struct
 * existing_records.
 *
 * A scan may omit the values, so those of each page are read with gets. A page's sums count only
 * once all of its gets have succeeded, because it is repeated otherwise. */
#include "base/hash.h"
#include "replication/lib/replica/background/background.h"

enum { GETS_MAX = 16 }; /* in flight */

struct digest {
    struct walker walker; /* must be first */
    struct order *order;
    void (*ended)(struct henge_shard *shard, void *owner);
    void *owner;
    bool reads_singly; /* a get has failed, perhaps because the values did not fit in memory */

    /* The page in progress. */
    struct byte_buffer listing;
    struct bytes_reader unread;
    struct henge_storage_call *gets[GETS_MAX];
    uint64_t contents, balance;
};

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

/* Returns false if the ring is not the one that the question was about. The balance matters only
 * before the first epoch. */
static bool add_record(const struct henge_shard *shard, struct digest *digest,
                       const struct henge_record *record) {
    const struct henge_ring *ring = henge_view_ring(shard->view, HENGE_RING_CURRENT);
    /* The application has chosen the versions, so equal ones do not imply equal values. The value
     * is hashed twice because all releases must arrive at the same sums. */
    const uint64_t value = htole64(hash64(record->value, record->value_bytes));
    const uint64_t term = hash64_pair(listing_digest(record, 0),
                                      hash64(&value, record->is_deleted ? 0 : sizeof(value)));
    digest->contents += term;
    digest->balance += term * balance_weight(shard, ring, record->hash, digest->order);
    return shard->epoch != 0 || henge_ring_fingerprint(ring) == digest->order->question.ring;
}

static void drop_page(struct henge_shard *shard, struct digest *digest) {
    for (uint32_t i = 0; i < GETS_MAX; i++) {
        storage_abandon(&digest->gets[i]);
    }
    byte_buffer_free(&shard->blocks, &digest->listing);
    digest->contents = digest->balance = 0;
}

static void retry(struct henge_shard *shard, struct digest *digest, enum henge_status status) {
    drop_page(shard, digest);
    walker_retry(shard, &digest->walker, status);
}

static void got(struct henge_shard *shard, struct henge_storage_call *call);

static void read_values(struct henge_shard *shard, struct digest *digest) {
    struct henge_record key;
    bool is_reading = false;
    for (uint32_t i = 0; i < (digest->reads_singly ? 1 : GETS_MAX); i++) {
        while (digest->gets[i] == NULL && digest->listing.size > 0 &&
               listing_next(&digest->unread, &key)) {
            if (version_epoch(key.version) == 0 &&
                (digest->gets[i] = storage_get(shard, &key, 0, got, digest)) == NULL) {
                retry(shard, digest, HENGE_NO_MEMORY);
                return;
            }
        }
        is_reading |= digest->gets[i] != NULL;
    }
    if (!is_reading) {
        walker_pass(shard, &digest->walker);
    }
}

static void got(struct henge_shard *shard, struct henge_storage_call *call) {
    struct digest *digest = call->owner;
    struct bytes_reader output = bytes_reader_of(call->output.bytes, call->output.size);
    struct henge_record record;
    for (uint32_t i = 0; i < GETS_MAX; i++) {
        digest->gets[i] = digest->gets[i] == call ? NULL : digest->gets[i];
    }
    if (call->status != HENGE_OK) {
        digest->reads_singly = true;
        retry(shard, digest, call->status);
        return;
    }
    /* The record may have been removed since the scan. */
    if (call->output.size > 0 && wire_get_record(&output, &record)) {
        record.hash = call->key.hash;
        if (!add_record(shard, digest, &record)) {
            atomic_store_explicit(&digest->order->has_failed, true, memory_order_relaxed);
            digest->ended(shard, digest->owner);
            return;
        }
    }
    read_values(shard, digest);
}

static uint32_t prepare(struct henge_shard *shard, struct walker *walker) {
    (void)shard;
    (void)walker;
    return PAGE_RECORDS;
}

static void visit(struct henge_shard *shard, struct walker *walker,
                  struct henge_storage_call *page) {
    struct digest *digest = (struct digest *)walker;
    byte_buffer_move(&shard->blocks, &digest->listing, &page->output);
    digest->unread = bytes_reader_of(digest->listing.bytes, digest->listing.size);
    read_values(shard, digest);
}

static void passed(struct henge_shard *shard, struct walker *walker, bool has_more) {
    struct digest *digest = (struct digest *)walker;
    atomic_fetch_add_explicit(&digest->order->contents, digest->contents, memory_order_relaxed);
    atomic_fetch_add_explicit(&digest->order->balance, digest->balance, memory_order_relaxed);
    drop_page(shard, digest);
    if (has_more) {
        walker_continue(shard, walker, 0);
    } else {
        digest->ended(shard, digest->owner);
    }
}

struct digest *digest_begin(struct henge_shard *shard, struct order *order,
                            void (*ended)(struct henge_shard *shard, void *owner), void *owner) {
    static const struct walker_policy policy = {
        .prepare = prepare, .visit = visit, .passed = passed, .class = TASK_RECOVERY};
    struct digest *digest = blocks_alloc(&shard->blocks, sizeof(*digest));
    if (digest != NULL) {
        *digest = (struct digest){.order = order, .ended = ended, .owner = owner};
        walker_init(&digest->walker, &policy, ALL_HASHES);
        walker_continue(shard, &digest->walker, 0);
    }
    return digest;
}

void digest_destroy(struct henge_shard *shard, struct digest *digest) {
    if (digest != NULL) {
        drop_page(shard, digest);
        walker_stop(shard, &digest->walker);
        blocks_release(&shard->blocks, digest, sizeof(*digest));
    }
}
