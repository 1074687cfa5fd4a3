/* bench/ring/lookup_ways.c - see lookup_ways.h. */
#include "bench/ring/lookup_ways.h"
#include "base/random.h"
#include "henge/primary.h"
#include "ring/ring_internal.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

enum { SECTION_LOOKUPS = 8 };

static uint32_t ask_owner_hash(const struct subject *subject, uint64_t hash) {
    return henge_ring_owner_hash(subject->ring, hash);
}

static uint32_t ask_inline(const struct subject *subject, uint64_t hash) {
    return henge_inline_owner_hash(subject->ring, hash);
}

static uint32_t ask_search_key(const struct subject *subject, uint64_t hash) {
    const uint64_t key[KEY_BYTES / 8] = {hash, ~hash};
    return search_owner(subject, henge_ring_hash(key, KEY_BYTES));
}

static uint32_t ask_owners(const struct subject *subject, uint64_t hash) {
    struct henge_route route;
    if (henge_ring_owners(subject->ring, hash, REPLICAS, &route) != HENGE_OK) {
        return HENGE_NO_SLOT;
    }
    return route.owners[REPLICAS - 1].slot;
}

static uint32_t ask_route(const struct subject *subject, uint64_t hash) {
    struct henge_route route;
    if (henge_view_route(subject->healthy, hash, REPLICAS, &route) != HENGE_OK) {
        return HENGE_NO_SLOT;
    }
    return route.owners[REPLICAS - 1].slot;
}

static inline uint32_t admit_primary(const struct henge_view *view, uint64_t hash) {
    uint64_t since_epoch;
    const uint32_t slot = henge_view_primary(view, hash, &since_epoch);
    return henge_view_admit(view, hash, slot, since_epoch) == HENGE_OK ? slot : HENGE_NO_SLOT;
}

static uint32_t ask_primary(const struct subject *subject, uint64_t hash) {
    return admit_primary(subject->healthy, hash);
}

static uint32_t ask_degraded(const struct subject *subject, uint64_t hash) {
    return admit_primary(subject->degraded, hash);
}

/* The limit: what any lookup in a table of that size has to do. Called, as they are. */
__attribute__((noinline)) static uint32_t load(const struct subject *subject, uint64_t hash) {
    return (uint32_t)subject->table[hash >> subject->table_shift];
}

__attribute__((noinline)) static uint32_t load_points(const struct subject *subject,
                                                      uint64_t hash) {
    return (uint32_t)subject->points_table[hash >> subject->points_table_shift];
}

/* The two loops around one way of asking. Answers have 16 bits, so answer >> 16 is 0; the empty asm
 * hides that from the compiler, and the processor must wait for the answer to know. It goes in at
 * the top of the hash, where each way looks first. */
#define RUN_LATENCY(ask)                                                                           \
    static uint64_t ask##_latency(const struct subject *subject, size_t lookups) {                 \
        uint64_t sum = 0;                                                                          \
        uint64_t answer = 0;                                                                       \
        epoch_begin(subject->section);                                                             \
        for (size_t i = 0; i < lookups; i++) {                                                     \
            answer = ask(subject, subject->hashes[i % HASHES] + (answer >> 16));                   \
            __asm__ volatile("" : "+r"(answer));                                                   \
            sum += answer;                                                                         \
        }                                                                                          \
        epoch_end(subject->section);                                                               \
        return sum;                                                                                \
    }
#define RUN_THROUGHPUT(ask)                                                                        \
    static uint64_t ask##_throughput(const struct subject *subject, size_t lookups) {              \
        uint64_t sum = 0;                                                                          \
        epoch_begin(subject->section);                                                             \
        for (size_t i = 0; i < lookups; i++) {                                                     \
            sum += ask(subject, subject->hashes[i % HASHES]);                                      \
        }                                                                                          \
        epoch_end(subject->section);                                                               \
        return sum;                                                                                \
    }

RUN_LATENCY(ask_owner_hash)
RUN_LATENCY(ask_inline)
RUN_LATENCY(ask_owners)
RUN_LATENCY(search_owner)
RUN_LATENCY(load)
RUN_LATENCY(load_points)
RUN_THROUGHPUT(ask_owner_hash)
RUN_THROUGHPUT(ask_inline)
RUN_THROUGHPUT(ask_owner)
RUN_THROUGHPUT(ask_owners)
RUN_THROUGHPUT(search_owner)
RUN_THROUGHPUT(ask_search_key)
RUN_THROUGHPUT(ask_ketama)
RUN_THROUGHPUT(load)
RUN_THROUGHPUT(ask_route)
RUN_THROUGHPUT(ask_primary)
RUN_THROUGHPUT(ask_degraded)
RUN_LATENCY(ask_route)
RUN_LATENCY(ask_primary)
RUN_LATENCY(ask_degraded)

static uint64_t owner_many_throughput(const struct subject *subject, size_t lookups) {
    uint64_t sum = 0;
    uint16_t slots[64];
    epoch_begin(subject->section);
    for (size_t i = 0; i + 64 <= lookups; i += 64) {
        henge_ring_owner_many(subject->ring, &subject->hashes[i % HASHES], 64, slots);
        sum += slots[63];
    }
    epoch_end(subject->section);
    return sum;
}

static uint64_t sections_throughput(const struct subject *subject, size_t lookups) {
    uint64_t sum = 0;
    for (size_t i = 0; i < lookups; i++) {
        if (i % SECTION_LOOKUPS == 0) {
            epoch_begin(subject->section);
        }
        sum += ask_owner_hash(subject, subject->hashes[i % HASHES]);
        if (i % SECTION_LOOKUPS == SECTION_LOOKUPS - 1 || i == lookups - 1) {
            epoch_end(subject->section);
        }
    }
    return sum;
}

/* As henge_reader_begin and _end, with nothing between. */
static uint64_t section_empty(const struct subject *subject, size_t lookups) {
    uint64_t sum = 0;
    for (size_t i = 0; i < lookups; i++) {
        epoch_begin(subject->section);
        sum += (uintptr_t)atomic_load_explicit(&subject->published, memory_order_acquire);
        epoch_end(subject->section);
    }
    return sum;
}

static uint64_t acquire_load(const struct subject *subject, size_t lookups) {
    uint64_t sum = 0;
    for (size_t i = 0; i < lookups; i++) {
        sum += (uintptr_t)atomic_load_explicit(&subject->published, memory_order_acquire);
        __asm__ volatile("" : : : "memory");
    }
    return sum;
}

enum {
    OWNER_LATENCY,
    OWNER_THROUGHPUT,
    SEARCH_LATENCY,
    SEARCH_THROUGHPUT,
    SEARCH_KEY_THROUGHPUT,
    LOAD_LATENCY,
    LOAD_THROUGHPUT,
    KETAMA,
    ACQUIRE_LOAD,
    LOAD_POINTS,
    COLD_OWNER,
    COLD_KEY,
    OWNERS_THROUGHPUT,
    ROUTE_LATENCY,
    ROUTE_THROUGHPUT
};

const struct way ways[] = {
    [OWNER_LATENCY] = {"owner_hash, latency", ask_owner_hash_latency, LOAD_LATENCY,
                       .ratio = REPORT_TIMES_AS_LONG, .goals = {1.6, 1.5, 1.5, 1.1}},
    [OWNER_THROUGHPUT] = {"owner_hash, throughput", ask_owner_hash_throughput, LOAD_THROUGHPUT,
                          .ratio = REPORT_TIMES_AS_LONG, .goals = {3, 3, 3, 0}},
    [SEARCH_LATENCY] = {"binary search, latency", search_owner_latency, OWNER_LATENCY,
                        .ratio = REPORT_TIMES_AS_LONG},
    [SEARCH_THROUGHPUT] = {"binary search, throughput", search_owner_throughput, -1,
                           .ratio = REPORT_TIMES_FASTER},
    [SEARCH_KEY_THROUGHPUT] = {"hash + binary search, throughput", ask_search_key_throughput, -1,
                               .ratio = REPORT_TIMES_FASTER},
    [LOAD_LATENCY] = {"one load, latency", load_latency, -1, .ratio = REPORT_TIMES_FASTER},
    [LOAD_THROUGHPUT] = {"one load, throughput", load_throughput, -1, .ratio = REPORT_TIMES_FASTER},
    [KETAMA] = {"ketama, 16-byte key, throughput", ask_ketama_throughput, -1,
                .ratio = REPORT_TIMES_FASTER, .needs_ketama = true},
    [ACQUIRE_LOAD] = {"acquire load", acquire_load, -1, .ratio = REPORT_TIMES_FASTER},
    [LOAD_POINTS] = {"one load (points), latency", load_points_latency, -1,
                     .ratio = REPORT_TIMES_FASTER},
    [COLD_OWNER] = {"owner_hash, cold", cold_owner_hash, -1, .ratio = REPORT_TIMES_AS_LONG,
                    .is_cold = true},
    [COLD_KEY] = {"owner, 16-byte key, cold", cold_owner, -1, .ratio = REPORT_TIMES_AS_LONG,
                  .is_cold = true},
    [OWNERS_THROUGHPUT] = {"owners(3), 3 zones, throughput", ask_owners_throughput,
                           OWNER_THROUGHPUT, .ratio = REPORT_TIMES_AS_LONG},
    [ROUTE_LATENCY] = {"view_route(3), latency", ask_route_latency, OWNER_LATENCY,
                       .ratio = REPORT_TIMES_AS_LONG},
    [ROUTE_THROUGHPUT] = {"view_route(3), throughput", ask_route_throughput, OWNER_THROUGHPUT,
                          .ratio = REPORT_TIMES_AS_LONG},
    {"primary+admit, latency", ask_primary_latency, ROUTE_LATENCY, .ratio = REPORT_TIMES_AS_LONG,
     .goals = {1.5, 1.5, 1.5, 1.5}},
    {"primary+admit, throughput", ask_primary_throughput, ROUTE_THROUGHPUT,
     .ratio = REPORT_TIMES_AS_LONG, .goals = {1.5, 1.5, 1.5, 1.5}},
    {"primary+admit, degraded, latency", ask_degraded_latency, ROUTE_LATENCY,
     .ratio = REPORT_TIMES_AS_LONG, .goals = {1.5, 1.5, 1.5, 1.5}},
    {"primary+admit, degraded, throughput", ask_degraded_throughput, ROUTE_THROUGHPUT,
     .ratio = REPORT_TIMES_AS_LONG, .goals = {1.5, 1.5, 1.5, 1.5}},
    {"ketama, 16-byte key, cold", cold_ketama, COLD_KEY, .ratio = REPORT_TIMES_AS_LONG,
     .needs_ketama = true, .is_cold = true},
    {"binary search, cold", cold_search, COLD_OWNER, .ratio = REPORT_TIMES_AS_LONG,
     .is_cold = true},
    {"eytzinger, cold", cold_eytzinger, COLD_OWNER, .ratio = REPORT_TIMES_AS_LONG, .is_cold = true},
    {"maglev, cold", cold_maglev, COLD_OWNER, .ratio = REPORT_TIMES_AS_LONG, .is_cold = true},
    {"jump, cold", cold_jump, COLD_OWNER, .ratio = REPORT_TIMES_AS_LONG, .is_cold = true},
    {"owner_hash, latency", ask_owner_hash_latency, LOAD_POINTS, .ratio = REPORT_TIMES_AS_LONG},
    {"owner_hash inline, latency", ask_inline_latency, OWNER_LATENCY,
     .ratio = REPORT_TIMES_AS_LONG},
    {"owner_hash inline, throughput", ask_inline_throughput, OWNER_THROUGHPUT,
     .ratio = REPORT_TIMES_AS_LONG},
    {"owner_hash, throughput", ask_owner_hash_throughput, SEARCH_THROUGHPUT,
     .ratio = REPORT_TIMES_FASTER, .goals = {0, 15, 15, 0}},
    {"owner_many, throughput", owner_many_throughput, SEARCH_THROUGHPUT,
     .ratio = REPORT_TIMES_FASTER},
    {"owner, 16-byte key, throughput", ask_owner_throughput, SEARCH_KEY_THROUGHPUT,
     .ratio = REPORT_TIMES_FASTER},
    {"owner, 16-byte key, throughput", ask_owner_throughput, KETAMA, .ratio = REPORT_TIMES_FASTER,
     .goals = {0, 30, 0, 0}, .needs_ketama = true},
    {"owners(3), 3 zones, latency", ask_owners_latency, OWNER_LATENCY,
     .ratio = REPORT_TIMES_AS_LONG},
    {"primary+admit, throughput", ask_primary_throughput, OWNERS_THROUGHPUT,
     .ratio = REPORT_TIMES_AS_LONG},
    {"primary+admit, degraded, throughput", ask_degraded_throughput, OWNERS_THROUGHPUT,
     .ratio = REPORT_TIMES_AS_LONG},
    {"owner_hash, in sections of 8", sections_throughput, OWNER_THROUGHPUT,
     .ratio = REPORT_TIMES_AS_LONG},
    {"empty section", section_empty, ACQUIRE_LOAD, .ratio = REPORT_TIMES_AS_LONG,
     .goals = {4, 4, 4, 4}},
};
const size_t ways_count = sizeof(ways) / sizeof(ways[0]);

static bool search_prepare(struct subject *subject) {
    subject->points_count = henge_ring_points_count(subject->ring);
    subject->until = calloc(subject->points_count, sizeof(*subject->until));
    subject->owners = calloc(subject->points_count, sizeof(*subject->owners));
    if (subject->until == NULL || subject->owners == NULL) {
        return false;
    }
    for (size_t i = 0; i < subject->points_count; i++) {
        struct henge_ring_range range;
        if (henge_ring_range_at(subject->ring, i, &range) != HENGE_OK) {
            return false;
        }
        subject->until[i] = range.until;
        subject->owners[i] = range.slot;
    }
    for (size_t i = 0; i < HASHES; i++) {
        const uint32_t owner = henge_ring_owner_hash(subject->ring, subject->hashes[i]);
        if (search_owner(subject, subject->hashes[i]) != owner ||
            eytzinger_owner(&subject->peers, subject->hashes[i]) != owner) {
            fprintf(stderr, "henge bench lookup: henge and the reference disagree on %016llx\n",
                    (unsigned long long)subject->hashes[i]);
            return false;
        }
    }
    return true;
}

/* A table of at least `count` words, a power of two; hash >> shift is an index. NULL: no memory. */
static uint64_t *table_create(size_t count, unsigned *shift_out) {
    const unsigned shift = (unsigned)__builtin_clzll(count - 1);
    const size_t words = (size_t)1 << (64 - shift);
    struct random random = random_of_seed(2);
    const size_t huge_page = 2 << 20, bytes = words * sizeof(uint64_t); /* a power of two */
    uint64_t *table = bytes < huge_page ? malloc(bytes) : aligned_alloc(huge_page, bytes);
    if (table != NULL && bytes >= huge_page) {
        (void)madvise(table, bytes, MADV_HUGEPAGE); /* as a ring does */
    }
    for (size_t i = 0; table != NULL && i < words; i++) {
        table[i] = random_below(&random, 1 << 16);
    }
    *shift_out = shift;
    return table;
}

static bool tables_prepare(struct subject *subject) {
    const size_t cells_words = subject->ring->cells_count * sizeof(struct ring_cell) / 8;
    subject->table = table_create(cells_words, &subject->table_shift);
    subject->points_table = table_create(subject->points_count, &subject->points_table_shift);
    return subject->table != NULL && subject->points_table != NULL;
}

static bool views_prepare(struct subject *subject, size_t members) {
    subject->nodes[0] = managed_node_create(members, false);
    subject->nodes[1] = managed_node_create(members, true);
    if (subject->nodes[0] == NULL || subject->nodes[1] == NULL) {
        return false;
    }
    subject->healthy = managed_node_view(subject->nodes[0]);
    subject->degraded = managed_node_view(subject->nodes[1]);
    return ask_primary(subject, subject->hashes[0]) != HENGE_NO_SLOT;
}

bool subject_prepare(struct subject *subject, size_t members) {
    subject->published = subject->ring;
    subject->ketama = ketama_create(members);
    subject->work = malloc((size_t)1 << WORK_BITS);
    if (subject->work == NULL) {
        return false;
    }
    memset(subject->work, 1, (size_t)1 << WORK_BITS);
    return peers_prepare(&subject->peers, subject->ring) && search_prepare(subject) &&
           tables_prepare(subject) && views_prepare(subject, members);
}

void subject_release(struct subject *subject) {
    free(subject->until);
    free(subject->owners);
    free(subject->table);
    free(subject->points_table);
    free(subject->work);
    peers_release(&subject->peers);
    managed_node_destroy(subject->nodes[0]);
    managed_node_destroy(subject->nodes[1]);
    ketama_destroy(subject->ketama);
}
