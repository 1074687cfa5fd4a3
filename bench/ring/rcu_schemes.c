/* bench/ring/rcu_schemes.c - see rcu_schemes.h. */
#include "bench/ring/rcu_schemes.h"
#include "base/assert.h"
#include "core/node/views/view.h"
#include "ring/ring_internal.h"
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#ifdef HENGE_BENCH_URCU
#include <urcu/urcu-memb.h>
#endif

static struct route_node router;

/* --- henge --- */

static void resolve_henge(struct rcu_reader *reader, uint64_t hash,
                          struct henge_address *address_out) {
    const struct henge_view *view;
    struct henge_endpoint owner;
    henge_reader_begin(reader->reader, &view);
    ASSERT(henge_view_locate(view, hash, 3, &owner) == HENGE_OK);
    henge_reader_end(reader->reader);
    *address_out = owner.address;
}

static void replace_henge(void) {
    static unsigned changes;
    ASSERT(route_node_set_weight(&router, 1 + changes++ % 5));
}

/* --- The binary search --- */

static uint64_t *_Atomic published, *spare; /* the ring's points */
static size_t points_count;
static struct henge_address addresses[ROUTE_MEMBERS_MAX + 1];
static _Atomic bool is_up[ROUTE_MEMBERS_MAX + 1];

/* Branchless, which is the faster kind at this size. It needs the mask, because gcc turns a
 * conditional expression into a branch here. Acquire: pairs with the exchange in swap. */
static inline void search(uint64_t hash, struct henge_address *address_out) {
    const uint64_t *points = atomic_load_explicit(&published, memory_order_acquire), *at = points;
    const uint64_t target = hash & POINT_TOKEN_MASK;
    for (size_t left = points_count; left > 1; left -= left / 2) {
        at += left / 2 & (0 - (size_t)(at[left / 2 - 1] < target));
    }
    const uint32_t slot = point_slot(*at < target ? points[0] : *at);
    ASSERT(atomic_load_explicit(&is_up[slot], memory_order_relaxed));
    *address_out = addresses[slot];
}

static void copy_points(void) {
    memcpy(spare, atomic_load_explicit(&published, memory_order_relaxed),
           points_count * sizeof(*spare));
}

static void swap(void) {
    spare = atomic_exchange(&published, spare);
}

#ifdef HENGE_BENCH_URCU
static void resolve_urcu(struct rcu_reader *reader, uint64_t hash,
                         struct henge_address *address_out) {
    (void)reader;
    urcu_memb_read_lock();
    search(hash, address_out);
    urcu_memb_read_unlock();
}

static void replace_urcu(void) {
    copy_points();
    swap();
    urcu_memb_synchronize_rcu();
}
#endif

static ck_epoch_t epoch;
static ck_epoch_record_t writer_record;

static void resolve_epoch(struct rcu_reader *reader, uint64_t hash,
                          struct henge_address *address_out) {
    ck_epoch_begin(&reader->record, NULL);
    search(hash, address_out);
    ck_epoch_end(&reader->record, NULL);
}

static void replace_epoch(void) {
    copy_points();
    swap();
    ck_epoch_synchronize(&writer_record);
}

/* By default, readers would starve the writer. */
static pthread_rwlock_t lock = PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;

static void resolve_locked(struct rcu_reader *reader, uint64_t hash,
                           struct henge_address *address_out) {
    (void)reader;
    pthread_rwlock_rdlock(&lock);
    search(hash, address_out);
    pthread_rwlock_unlock(&lock);
}

static void replace_locked(void) {
    copy_points();
    pthread_rwlock_wrlock(&lock);
    swap();
    pthread_rwlock_unlock(&lock);
}

const struct rcu_scheme rcu_schemes[] = {{"henge", resolve_henge, replace_henge},
#ifdef HENGE_BENCH_URCU
                                         {"liburcu", resolve_urcu, replace_urcu},
#endif
                                         {"ck_epoch", resolve_epoch, replace_epoch},
                                         {"rwlock", resolve_locked, replace_locked}};
const size_t rcu_schemes_count = sizeof(rcu_schemes) / sizeof(*rcu_schemes);

/* --- Setup --- */

/* The points get huge pages, like henge's ring. */
static uint64_t *copy_of(const uint64_t *points) {
    enum { HUGE_PAGE_BYTES = 2 << 20 };
    const size_t bytes = points_count * sizeof(*points);
    const size_t rounded = (bytes / HUGE_PAGE_BYTES + 1) * HUGE_PAGE_BYTES;
    uint64_t *copy = aligned_alloc(HUGE_PAGE_BYTES, rounded);
    if (copy == NULL) {
        return NULL;
    }
    (void)madvise(copy, rounded, MADV_HUGEPAGE);
    return memcpy(copy, points, bytes);
}

/* The searches must agree with henge. */
static bool do_schemes_agree(void) {
    struct rcu_reader reader = {.reader = router.reader};
    bool is_same = true;
    for (uint64_t key = 0; key < 10000; key++) {
        struct henge_address expected, found;
        resolve_henge(&reader, henge_ring_hash(&key, sizeof(key)), &expected);
        search(henge_ring_hash(&key, sizeof(key)), &found);
        is_same &= memcmp(&expected, &found, sizeof(found)) == 0;
    }
    return is_same;
}

bool rcu_schemes_open(size_t members) {
    if (!route_node_open(&router, members, 0)) {
        return false;
    }
    const struct henge_view *view;
    henge_reader_begin(router.reader, &view);
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    points_count = ring->points_count;
    published = copy_of(ring->points);
    spare = copy_of(ring->points);
    for (uint32_t slot = 0; slot <= members; slot++) {
        addresses[slot] = view->endpoints.entries[slot].address;
        is_up[slot] = true;
    }
    henge_reader_end(router.reader);
    ck_epoch_init(&epoch);
    ck_epoch_register(&epoch, &writer_record, NULL);
    return published != NULL && spare != NULL && do_schemes_agree();
}

void rcu_schemes_close(void) {
    free(published);
    free(spare);
    route_node_close(&router);
}

void rcu_reader_register(struct rcu_reader *reader) {
    ASSERT(henge_reader_create(router.node, "worker", &reader->reader) == HENGE_OK);
    ck_epoch_register(&epoch, &reader->record, NULL);
#ifdef HENGE_BENCH_URCU
    urcu_memb_register_thread();
#endif
}

void rcu_reader_unregister(struct rcu_reader *reader) {
#ifdef HENGE_BENCH_URCU
    urcu_memb_unregister_thread();
#endif
    henge_reader_destroy(reader->reader);
}
