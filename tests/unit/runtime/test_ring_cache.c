/* What the nodes of one thread share of their rings: numbers of names, and tables. */
#include "base/hash.h"
#include "core/node/rings/ring_cache.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

static struct memory memory;
static struct ring_cache *cache;

static void begin(void) {
    memory_init(&memory, NULL);
    cache = ring_cache_create(&memory);
    cr_assert_not_null(cache);
}

static void end(void) {
    memory_fail_after(&memory, -1);
    ring_cache_destroy(cache);
    for (size_t tag = 0; tag < HENGE_MEMORY_TAG_COUNT; tag++) {
        cr_assert_eq(atomic_load(&memory.held_bytes[tag]), 0, "tag %zu", tag);
    }
}

TestSuite(ring_cache, .init = begin, .fini = end, .timeout = 60);

Test(ring_cache, the_number_of_shared_slots_is_limited) {
    for (uint32_t i = 0; i < SHARED_SLOTS_MAX; i++) {
        cr_assert_eq(names_hold(&cache->slots, hash64_pair(i, 1)), i);
    }
    cr_assert_eq(names_hold(&cache->slots, 1), NAME_NONE);
}

enum { MEMBERS = 40 };

static struct ring_member members[MEMBERS];
static char names[MEMBERS][8];
static struct ring_parameters parameters;

static struct ring_request request_of(size_t count, uint64_t slots_sum) {
    for (uint16_t i = 0; i < MEMBERS; i++) {
        snprintf(names[i], sizeof(names[i]), "m%u", i);
        members[i] = (struct ring_member){.name = names[i],
                                          .zone = "",
                                          .region = "",
                                          .role = "",
                                          .slot = i,
                                          .vnodes = 20,
                                          .weight = 1,
                                          .ring_state = HENGE_RING_ACTIVE};
    }
    return (struct ring_request){.parameters = &parameters,
                                 .members = members,
                                 .count = count,
                                 .fingerprint = ring_fingerprint_of(&parameters, members, count),
                                 .slots_sum = slots_sum};
}

Test(ring_cache, equal_requests_share_a_table) {
    const struct ring_request fewer = request_of(MEMBERS - 1, 1);
    const struct ring_request other_slots = request_of(MEMBERS - 1, 2);
    struct ring_table *first = ring_cache_get(cache, &fewer, NULL);
    cr_assert_not_null(first);
    cr_assert_eq(ring_cache_get(cache, &fewer, NULL), first);
    struct ring_table *second = ring_cache_get(cache, &other_slots, first);
    cr_assert_neq(second, first);
    ring_cache_release(cache, second);
    ring_cache_release(cache, first);
    cr_assert_eq(cache->unused, second, "the first is held yet");
    ring_cache_release(cache, first);
    cr_assert_eq(cache->unused, first);
    const struct ring_request all = request_of(MEMBERS, 3);
    cr_assert_eq(ring_cache_get(cache, &all, NULL), first, "brought up to date");
    cr_assert_eq(henge_ring_fingerprint(first->ring), all.fingerprint);
    ring_cache_release(cache, first);
}

Test(ring_cache, unused_tables_are_limited_and_evicted_after_a_while) {
    struct ring_table *tables[RING_CACHE_UNUSED_MAX + 3];
    const uint64_t now_ns = 5 * NS_PER_S;
    for (uint32_t i = 0; i < RING_CACHE_UNUSED_MAX + 3; i++) {
        const struct ring_request request = request_of(MEMBERS, i);
        tables[i] = ring_cache_get(cache, &request, NULL);
    }
    for (uint32_t i = 0; i < RING_CACHE_UNUSED_MAX + 3; i++) {
        ring_cache_release(cache, tables[i]);
    }
    cr_assert_eq(cache->unused_count, RING_CACHE_UNUSED_MAX);
    cr_assert_eq(cache->unused, tables[RING_CACHE_UNUSED_MAX + 2], "the last first");
    const uint64_t until_ns = ring_cache_evict(cache, now_ns);
    cr_assert_eq(until_ns, now_ns + RING_CACHE_UNUSED_KEPT_NS);
    cr_assert_eq(ring_cache_evict(cache, until_ns - 1), until_ns);
    cr_assert_eq(cache->unused_count, RING_CACHE_UNUSED_MAX);
    cr_assert_eq(ring_cache_evict(cache, until_ns), TIME_NEVER);
    cr_assert_eq(cache->unused_count, 0);
    cr_assert_null(cache->unused);
}

Test(ring_cache, the_scratch_array_is_freed_when_no_ring_changes) {
    const struct ring_request request = request_of(MEMBERS, 1);
    struct ring_table *table = ring_cache_get(cache, &request, NULL);
    const uint64_t held_bytes = atomic_load(&memory.held_bytes[HENGE_MEMORY_RING]);
    cr_assert_not_null(ring_cache_scratch(cache, MEMBERS));
    cr_assert_eq(ring_cache_evict(cache, 0), RING_CACHE_UNUSED_KEPT_NS);
    cr_assert_gt(atomic_load(&memory.held_bytes[HENGE_MEMORY_RING]), held_bytes);
    cr_assert_eq(ring_cache_evict(cache, RING_CACHE_UNUSED_KEPT_NS), TIME_NEVER);
    cr_assert_eq(atomic_load(&memory.held_bytes[HENGE_MEMORY_RING]), held_bytes);
    cr_assert_not_null(ring_cache_scratch(cache, MEMBERS));
    ring_cache_release(cache, table);
}

Test(ring_cache, an_unused_table_of_another_salt_is_not_reused) {
    const struct ring_request fewer = request_of(MEMBERS - 1, 1);
    ring_cache_release(cache, ring_cache_get(cache, &fewer, NULL));
    parameters.salt[3] = 1;
    const struct ring_request salted = request_of(MEMBERS - 1, 1);
    struct ring_table *table = ring_cache_get(cache, &salted, NULL);
    struct henge_ring *built = NULL;
    cr_assert_eq(ring_build(&memory, &parameters, members, MEMBERS - 1, &built), HENGE_OK);
    for (uint64_t key = 0; key < 100; key++) {
        const uint64_t hash = hash64_pair(key, 9);
        cr_assert_eq(henge_ring_owner_hash(table->ring, hash), henge_ring_owner_hash(built, hash));
    }
    ring_destroy(&memory, built);
    ring_cache_release(cache, table);
}

Test(ring_cache, heads_differ_in_version_and_liveness) {
    _Atomic uint8_t up[2][MEMBERS] = {{0}, {0}};
    const struct ring_request fewer = request_of(MEMBERS - 1, 1);
    struct ring_table *table = ring_cache_get(cache, &fewer, NULL);
    struct henge_ring *heads[2];
    memset((void *)up[0], SLOT_SERVING, sizeof(up[0]));
    for (uint64_t i = 0; i < 2; i++) {
        const struct ring_parameters own = {.version = 10 + i, .up_by_slot = up[i]};
        heads[i] = ring_share(&memory, table->ring, &own);
        struct henge_route route;
        cr_assert_eq(henge_ring_owners(heads[i], 12345, 2, &route), HENGE_OK);
        cr_assert_eq(route.ring_version, 10 + i);
        cr_assert_eq(route.ring_fingerprint, fewer.fingerprint);
        cr_assert_eq((route.owners[0].flags & HENGE_OWNER_UP) != 0, i == 0);
        cr_assert_eq(route.owners[0].slot, henge_ring_owner_hash(table->ring, 12345));
    }
    ring_destroy(&memory, heads[0]);
    ring_destroy(&memory, heads[1]);
    ring_cache_release(cache, table);
}

Test(ring_cache, without_memory_no_table_is_made_and_none_is_lost) {
    const struct ring_request fewer = request_of(MEMBERS - 1, 1);
    struct ring_table *table = NULL;
    int64_t allocations = 0;
    while (table == NULL) {
        memory_fail_after(&memory, allocations++);
        table = ring_cache_get(cache, &fewer, NULL);
        cr_assert_lt(allocations, 100);
    }
    cr_assert_gt(allocations, 3);
    cr_assert_eq(table->references, 1);
    ring_cache_release(cache, table);
}

static struct ring_table *built_of(size_t count, uint64_t slots_sum) {
    const struct ring_request request = request_of(count, slots_sum);
    struct ring_table *table = ring_cache_get(cache, &request, NULL);
    table->members_fingerprint = 1 + slots_sum;
    return table;
}

Test(ring_cache, building_has_a_budget_and_sharing_needs_none) {
    const uint64_t now_ns = 5 * NS_PER_S;
    struct ring_table *tables[1000];
    uint32_t built = 0;
    for (; built < 100; built++) {
        cr_assert(ring_cache_allows(cache, built, now_ns), "no budget");
        tables[built] = built_of(MEMBERS, built);
    }
    cr_assert_gt(cache->paid_until_ns, now_ns + RING_CACHE_BURST_NS);
    cache->has_budget = true;
    cache->paid_until_ns = cache->rare_from_ns = 0;
    const uint32_t free_of_charge = built;
    for (; ring_cache_allows(cache, 5000, now_ns); built++) {
        cr_assert_lt(built, 1000);
        tables[built] = built_of(MEMBERS, built);
    }
    cr_assert_eq(built - free_of_charge, 1 + RING_CACHE_BURST_NS / (MEMBERS * RING_CACHE_MAKE_NS));
    cr_assert(ring_cache_allows(cache, built, now_ns), "the newest is of these members");
    cr_assert_not(ring_cache_allows(cache, 1, now_ns), "not looked for among all");
    const uint64_t soon_ns = now_ns + MEMBERS * RING_CACHE_MAKE_NS;
    cr_assert(ring_cache_allows(cache, 5000, soon_ns));
    tables[built++] = built_of(MEMBERS, 1000);
    cr_assert_not(ring_cache_allows(cache, 5000, soon_ns));
    while (built > 0) {
        ring_cache_release(cache, tables[--built]);
    }
    cr_assert_not(ring_cache_allows(cache, 1001, soon_ns), "it was there");
}

Test(ring_cache, among_many_nodes_a_ring_that_few_want_waits_longer) {
    const uint64_t price_ns = MEMBERS * RING_CACHE_MAKE_NS, now_ns = NS_PER_S;
    const uint64_t paid_ns = now_ns + price_ns - RING_CACHE_BURST_NS;
    cache->has_budget = true;
    cache->nodes = 5 * RING_CACHE_NODES_PER_VOTE;
    cr_assert(ring_cache_allows(cache, 100, now_ns));
    struct ring_table *table = built_of(MEMBERS, 1);
    for (uint64_t other = 101; other < 120; other++) {
        cr_assert_not(ring_cache_allows(cache, other, paid_ns + 4 * price_ns));
    }
    for (int asked = 0; asked < 5; asked++) {
        cr_assert_not(ring_cache_allows(cache, 8, paid_ns));
    }
    cr_assert(ring_cache_allows(cache, 8, paid_ns), "six have asked for it");
    cr_assert_not(ring_cache_allows(cache, 8, paid_ns - 1), "the last ring is not paid for");
    cr_assert(ring_cache_allows(cache, 8, paid_ns + 4 * price_ns));
    ring_cache_release(cache, built_of(MEMBERS, 2));
    cache->paid_until_ns = 0;
    cr_assert(ring_cache_allows(cache, 9, paid_ns + 5 * price_ns), "others do not put it off");
    ring_cache_release(cache, table);
}
