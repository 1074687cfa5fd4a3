/* bench/ring/route_tuned.c - Maglev with the techniques of henge's batches: the vector hash,
 * unrolled loops and vector copies. What remains of the difference is the cost of searching a ring.
 * It gets the flags of the native Maglev. */
#include "bench/ring/route_maglev.h"
#include "ring/ring_internal.h"

typedef uint64_t endpoint_words
    __attribute__((vector_size(sizeof(struct henge_endpoint)), aligned(8), may_alias));

static void copy_endpoint(const struct henge_endpoint *endpoint,
                          struct henge_endpoint *endpoint_out) {
    *(endpoint_words *)endpoint_out = *(const endpoint_words *)endpoint;
}

static void hash_keys(const struct henge_key *keys, size_t count, uint64_t *hashes_out) {
    static const struct ring_kernel *kernel;
    kernel = kernel != NULL ? kernel : ring_kernel_best();
    for (size_t at = 0; at < count; at += GROUP_HASHES) {
        const size_t size = count - at < GROUP_HASHES ? count - at : GROUP_HASHES;
        /* NOLINTNEXTLINE(*ArrayBound): there are `count` keys */
        kernel->hash_keys(&keys[at], size, &hashes_out[at]);
    }
}

static void by_keys(const struct route_tables *tables, const struct route_key *keys,
                    struct henge_address *addresses_out) {
    static uint64_t hashes[ROUTE_BATCH_MAX];
    static struct henge_endpoint owners[ROUTE_BATCH_MAX];
    const struct route_tables copy = *tables; /* stays in registers */
    const struct henge_view *view;
    henge_reader_begin(copy.reader, &view);
    hash_keys(&keys->described, copy.batch, hashes);
#pragma GCC unroll 4
    for (size_t i = 0; i < copy.batch; i++) {
        const uint32_t member = copy.peers.maglev[maglev_entry(&copy.peers, hashes[i])];
        if (__builtin_expect(is_up(&copy, member), 1)) {
            copy_endpoint(&copy.endpoints[member], &owners[i]);
        } else {
            maglev_endpoint(tables, hashes[i], &owners[i]);
        }
    }
    henge_reader_end(copy.reader);
    for (size_t i = 0; i < copy.batch; i++) {
        addresses_out[i] = owners[i].address;
    }
}

static void by_replicas(const struct route_tables *tables, const struct route_key *keys,
                        struct henge_address *addresses_out) {
    static uint64_t hashes[ROUTE_BATCH_MAX];
    static struct henge_owners found[ROUTE_BATCH_MAX];
    const struct route_tables copy = *tables;
    const struct henge_view *view;
    henge_reader_begin(copy.reader, &view);
    hash_keys(&keys->described, copy.batch, hashes);
#pragma GCC unroll 4
    for (size_t i = 0; i < copy.batch; i++) {
        __builtin_prefetch(copy.maglev_replicas[maglev_entry(&copy.peers, hashes[i])]);
    }
    for (size_t i = 0; i < copy.batch; i++) {
        const uint16_t *members = copy.maglev_replicas[maglev_entry(&copy.peers, hashes[i])];
        found[i].owners_count = ROUTE_REPLICAS;
        found[i].pending_count = 0;
#pragma GCC unroll 3
        for (size_t rank = 0; rank < ROUTE_REPLICAS; rank++) {
            const uint32_t member = members[rank];
            copy_endpoint(&copy.endpoints[member], &found[i].owners[rank].endpoint);
            found[i].owners[rank].flags = is_up(&copy, member) ? HENGE_OWNER_UP : 0;
        }
    }
    henge_reader_end(copy.reader);
    for (size_t i = 0; i < copy.batch; i++) {
        route_first_up(&found[i], &addresses_out[i]);
    }
}

enum { BATCHED = METHOD_BATCHED | METHOD_DESCRIBED };

const struct route_method route_tuned_maglev_methods[] = {
    {"tuned maglev in batches", by_keys, BATCHED | METHOD_SMALL_RINGS,
     "native live maglev in batches"},
    {"tuned maglev in batches, 4 to 32 bytes", by_keys, BATCHED | METHOD_VARIED,
     "native live maglev in batches, 4 to 32 bytes"},
    {"tuned 3 of maglev in batches", by_replicas, BATCHED, "native 3 of maglev in batches"},
    {0}};
