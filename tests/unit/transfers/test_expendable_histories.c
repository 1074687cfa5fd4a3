/* Seeded histories of a cache with is_expendable. Every fault leaves a majority, has a random
 * length, and ends without an operator. cache.h says what is judged.
 *
 * $FIRST_SEED and $SEEDS choose other histories. */
#include "tests/unit/transfers/cache.h"
#include <criterion/criterion.h>
#include <stdlib.h>

enum { FAULTS = 4, DEFAULT_SEEDS = 16 };

TestSuite(expendable_histories, .fini = cache_end);

static uint32_t below(uint32_t limit) {
    return (uint32_t)random_below(&cache.random, limit);
}

/* Returns a running member of side 0. */
static struct cache_member *any_member_but(const struct cache_member *other) {
    for (;;) {
        struct cache_member *member = &cache.members[below(cache.members_count)];
        if (member != other && cache_is_running(member) && member->machine.side == 0) {
            return member;
        }
    }
}

/* From before a suspicion to long after a removal. */
static void wait_a_while() {
    static const uint32_t longest_ms[] = {2000, 10000, 30000, 90000};
    cache_run(below(longest_ms[below(4)]));
}

/* The storage policy removes at most a quarter of the members. */
static void outlast_tombstones_sometimes(uint32_t members_away) {
    if (below(2) == 0 && (!cache.shape.has_storage_policy || members_away == 1)) {
        cache_settle();
    }
}

static void crash_and_return(struct cache_member *member) {
    cache_crash(member);
    wait_a_while();
    outlast_tombstones_sometimes(1);
    if (cache.shape.has_disks && below(3) == 0) {
        cache_lose_disk(member);
    }
    member->may_be_emptied = cache.shape.has_disks;
    cache_restart(member, any_member_but(member));
}

static void crash_one() {
    crash_and_return(any_member_but(nullptr));
}

static void replace_one() {
    cache_crash(any_member_but(nullptr));
    wait_a_while();
    (void)cache_add(any_member_but(nullptr));
}

static void crash_during_join() {
    struct cache_member *joiner = cache_add(any_member_but(nullptr));
    cache_run(below(8000));
    crash_and_return(below(2) == 0 ? joiner : any_member_but(joiner));
}

static void crash_during_drain() {
    (void)cache_add(any_member_but(nullptr));
    cache_await_owners();
    struct cache_member *leaver = any_member_but(nullptr);
    cache_drain(leaver);
    cache_run(below(3000));
    if (below(2) == 0 && cache_is_running(leaver)) {
        cache_crash(leaver);
    } else {
        crash_and_return(any_member_but(leaver));
    }
}

static void pause_one() {
    struct cache_member *member = any_member_but(nullptr);
    machine_suspend(&member->machine, true);
    wait_a_while();
    outlast_tombstones_sometimes(1);
    member->may_be_emptied = true;
    machine_suspend(&member->machine, false);
}

static void split_off_minority() {
    size_t dead; /* they may still count */
    cr_assert_eq(
        henge_down_members_get(machine_node(&any_member_but(nullptr)->machine), nullptr, 0, &dead),
        HENGE_OK);
    const uint32_t count = 1 + below((cache.fleet.processes_count - 1) / 2);
    if (cache.fleet.processes_count <= dead + count + count) {
        return;
    }
    struct cache_member *member = nullptr;
    for (uint32_t i = 0; i < count; i++) {
        member = any_member_but(nullptr);
        member->may_be_emptied = true;
        machine_set_side(&member->machine, 1);
    }
    wait_a_while();
    outlast_tombstones_sometimes(count);
    if (below(3) == 0) {
        const bool joins_minority = below(2) == 0;
        cache_add(joins_minority ? member : any_member_but(nullptr))->may_be_emptied = true;
        wait_a_while();
    }
    for (uint32_t i = 0; i < cache.members_count; i++) {
        machine_set_side(&cache.members[i].machine, 0);
    }
}

static uint64_t number_from(const char *variable, uint64_t otherwise) {
    const char *text = getenv(variable); /* NOLINT(concurrency-mt-unsafe): there is one thread */
    return text != nullptr ? strtoull(text, nullptr, 10) : otherwise;
}

Test(expendable_histories, no_value_is_stale_and_no_survivor_is_emptied) {
    static void (*const faults[])() = {crash_one,          replace_one, crash_during_join,
                                       crash_during_drain, pause_one,   split_off_minority,
                                       split_off_minority};
    const uint64_t first = number_from("FIRST_SEED", 1);
    for (uint64_t seed = first; seed < first + number_from("SEEDS", DEFAULT_SEEDS); seed++) {
        cache_begin((struct cache_shape){.seed = seed,
                                         .members = 5,
                                         .replicas = 1 + (seed & 1),
                                         .has_storage_policy = (seed & 2) != 0,
                                         .has_disks = (seed & 4) != 0});
        cache.fleet.links.loss_percent = (seed & 8) != 0 ? 2 : 0;
        for (uint32_t i = 0; i < FAULTS; i++) {
            faults[below(sizeof(faults) / sizeof(faults[0]))]();
            cache_settle();
        }
        cr_assert_gt(cache.hits, CACHE_KEYS);
        cache_end();
    }
}
