/* bench/ring/lookup_peers.c - see lookup_peers.h. */
#include "bench/ring/lookup_peers.h"
#include <stdlib.h>
#include <string.h>

enum { LINE_BYTES = 64, LINE_POINTS = LINE_BYTES / sizeof(uint64_t) };

/* Fills the subtree of `node` with the points from `next` on, in their order. */
static size_t tree_fill(struct peers *peers, const struct henge_ring *ring, size_t node,
                        size_t next) {
    if (node > peers->points_count) {
        return next;
    }
    next = tree_fill(peers, ring, 2 * node, next);
    struct henge_ring_range range;
    if (henge_ring_range_at(ring, next, &range) == HENGE_OK) {
        peers->tree[node] = (range.until & ~UINT64_C(0xffff)) | range.slot;
    }
    return tree_fill(peers, ring, 2 * node + 1, next + 1);
}

/* Members take the next free entry of their own order in turn, until none is free. */
static bool maglev_fill(struct peers *peers) {
    struct order {
        uint32_t next, skip;
    } *orders = calloc(peers->members, sizeof(*orders));
    if (orders == NULL) {
        return false;
    }
    const uint32_t size = peers->maglev_size;
    for (uint32_t i = 0; i < peers->members; i++) {
        const uint64_t hash = henge_ring_hash(&i, sizeof(i));
        orders[i].next = (uint32_t)(hash % size);
        orders[i].skip = (uint32_t)(henge_ring_hash(&hash, sizeof(hash)) % (size - 1)) + 1;
    }
    memset(peers->maglev, 0xff, size * sizeof(*peers->maglev));
    for (uint32_t filled = 0; filled < size; filled++) {
        const uint32_t member = filled % peers->members;
        struct order *order = &orders[member];
        while (peers->maglev[order->next] != HENGE_NO_SLOT) {
            order->next = (order->next + order->skip) % size;
        }
        peers->maglev[order->next] = (uint16_t)member;
    }
    free(orders);
    return true;
}

bool maglev_build(struct peers *peers) {
    peers->maglev = calloc(peers->maglev_size, sizeof(*peers->maglev));
    return peers->maglev != NULL && maglev_fill(peers);
}

bool peers_prepare(struct peers *peers, const struct henge_ring *ring) {
    const size_t points = henge_ring_points_count(ring);
    const size_t bytes = (points + 1 + LINE_POINTS) / LINE_POINTS * LINE_BYTES;
    peers->points_count = points;
    peers->members = (uint32_t)henge_ring_members_count(ring);
    /* Primes; the paper wants a hundred entries for each member, and begins with 65 537. */
    peers->maglev_size = peers->members <= 655 ? 65537 : peers->members <= 1000 ? 100003 : 1000003;
    peers->tree = aligned_alloc(LINE_BYTES, bytes);
    if (peers->tree == NULL) {
        return false;
    }
    (void)tree_fill(peers, ring, 1, 0);
    return maglev_build(peers);
}

void peers_release(struct peers *peers) {
    free(peers->tree);
    free(peers->maglev);
}

/* Prefetches the line that has the descendants three levels below. */
uint32_t eytzinger_owner(const struct peers *peers, uint64_t hash) {
    const uint64_t target = hash & ~UINT64_C(0xffff);
    size_t node = 1;
    while (node <= peers->points_count) {
        __builtin_prefetch(peers->tree + node * LINE_POINTS);
        node = 2 * node + (peers->tree[node] < target);
    }
    node >>= __builtin_ctzll(~node) + 1; /* up to the last turn to the left */
    if (node == 0) {                     /* after the last point: the first one */
        node = (size_t)1 << (63 - __builtin_clzll(peers->points_count));
    }
    return (uint32_t)(peers->tree[node] & 0xffff);
}

uint32_t maglev_owner(const struct peers *peers, uint64_t hash) {
    return peers->maglev[maglev_entry(peers, hash)];
}

uint32_t jump_owner(const struct peers *peers, uint64_t hash) {
    uint64_t member = 0;
    for (uint64_t next = 0; next < peers->members;) {
        member = next;
        hash = hash * UINT64_C(2862933555777941757) + 1;
        next = (uint64_t)((double)(member + 1) * (2147483648.0 / (double)((hash >> 33) + 1)));
    }
    return (uint32_t)member;
}
