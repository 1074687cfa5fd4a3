/* Transfers with is_expendable, one fault at a time. cache.h says what is judged throughout. */
#include "tests/unit/condition_lookup.h"
#include "tests/unit/transfers/cache.h"

TestSuite(expendable, .fini = cache_end, .timeout = 240);

static struct cache_member *const m = cache.members;

static void begin(uint32_t members, uint32_t replicas) {
    cache_begin((struct cache_shape){.seed = 1, .members = members, .replicas = replicas});
}

static void partition(uint32_t first, uint32_t count) {
    for (uint32_t i = first; i < first + count; i++) {
        machine_set_side(&m[i].machine, 1);
        m[i].may_be_emptied = true;
    }
}

static void heal() {
    for (uint32_t i = 0; i < cache.members_count; i++) {
        machine_set_side(&m[i].machine, 0);
    }
    cache_settle();
}

/* Leaves the members that are away with outdated values for many keys. */
static void go_on_without_them() {
    cache_await_owners();
    cache_run(30000);
    cache_settle();
}

static uint32_t values_on(const struct cache_member *member) {
    uint32_t count = 0;
    for (uint32_t key = 0; key < CACHE_KEYS; key++) {
        count += member->rows[key].records != 0;
    }
    return count;
}

Test(expendable, a_crash_loses_only_the_keys_without_another_copy) {
    for (uint32_t variant = 0; variant < 4; variant++) {
        const uint32_t replicas = 1 + variant % 2;
        cache_begin((struct cache_shape){
            .seed = 1, .members = 4, .replicas = replicas, .has_storage_policy = variant >= 2});
        cache.are_clients_paused = true;
        const uint32_t lost = replicas == 1 ? values_on(&m[3]) : 0;
        cache_crash(&m[3]);
        cache_settle();
        (void)cache_add(&m[0]);
        cache_settle();
        cr_expect_eq(cache_count_values(), CACHE_KEYS - lost, "variant %u", variant);
        cache_end();
    }
}

Test(expendable, the_survivor_of_two_is_never_emptied) {
    for (uint32_t variant = 0; variant < 8; variant++) {
        const bool has_seed = variant & 1, is_late = variant & 2;
        cache_begin((struct cache_shape){
            .seed = 1, .members = 2, .replicas = 2, .has_disks = (variant & 4) != 0});
        cache.are_clients_paused = true;
        cache_crash(&m[0]);
        cache_run(is_late ? 60000 : 100);
        m[0].may_be_emptied = cache.shape.has_disks;
        /* It first runs alone, as the member that is everybody's seed does. */
        machine_set_side(&m[0].machine, has_seed ? 0 : 1);
        cache_restart(&m[0], has_seed ? &m[1] : nullptr);
        cache_run(has_seed ? 0 : 2000);
        heal();
        cr_expect_eq(cache_count_values(), CACHE_KEYS, "variant %u", variant);
        cache_end();
    }
}

Test(expendable, a_paused_member_is_emptied_and_serves_nothing_until_then) {
    for (uint32_t members = 2; members <= 3; members++) {
        begin(members, 1);
        machine_suspend(&m[1].machine, true);
        go_on_without_them();
        m[1].may_be_emptied = m[1].engine.is_hung = true;
        machine_suspend(&m[1].machine, false);
        cache_run(100);
        cr_expect_eq(henge_transfers_get_state(m[1].engine.transfers), HENGE_TRANSFERS_CHECKING);
        cache_run(20000);
        m[1].engine.is_hung = false;
        cache_settle();
        cr_expect_eq(m[1].emptied, 1);
        cache_end();
    }
}

Test(expendable, only_the_minority_is_emptied) {
    begin(5, 2);
    partition(3, 2);
    go_on_without_them();
    const uint32_t hits = cache.hits;
    for (uint32_t i = 0; i < 5; i++) { /* the minority's notices are the first to be sent */
        m[i].engine.is_hung = i < 3;
        machine_set_side(&m[i].machine, 0);
    }
    cache_run(3000);
    m[0].engine.is_hung = m[1].engine.is_hung = m[2].engine.is_hung = false;
    heal();
    cr_expect(m[3].emptied > 0 && m[4].emptied > 0);
    cr_expect_gt(cache.hits, hits);
}

Test(expendable, an_even_split_empties_both_sides) {
    begin(4, 2);
    partition(2, 2);
    go_on_without_them();
    m[0].may_be_emptied = m[1].may_be_emptied = true;
    heal();
    for (uint32_t i = 0; i < 4; i++) {
        cr_expect_gt(m[i].emptied, 0, "m%u", i);
    }
}

Test(expendable, a_member_that_has_joined_the_minority_is_emptied_with_it) {
    for (uint32_t has_storage_policy = 0; has_storage_policy < 2; has_storage_policy++) {
        cache_begin((struct cache_shape){
            .seed = 1, .members = 5, .replicas = 2, .has_storage_policy = has_storage_policy});
        partition(4, 1);
        go_on_without_them();
        struct cache_member *joiner = cache_add(&m[4]);
        joiner->may_be_emptied = true;
        cache_run(20000);
        cr_assert_gt(values_on(joiner), 0);
        heal();
        cr_expect_gt(joiner->emptied, 0);
        cache_end();
    }
}

Test(expendable, a_partition_empties_nobody_unless_a_ring_has_lost_a_member) {
    cache_begin(
        (struct cache_shape){.seed = 1, .members = 5, .replicas = 1, .has_storage_policy = true});
    cache.are_clients_paused = true;
    machine_set_side(&m[3].machine, 1); /* too many for a removal */
    machine_set_side(&m[4].machine, 1);
    cache_run(90000);
    heal();
    cr_expect_eq(cache_count_values(), CACHE_KEYS);
}

Test(expendable, successors_remember_whom_their_predecessors_forgot) {
    begin(3, 1);
    machine_suspend(&m[2].machine, true);
    m[2].may_be_emptied = true;
    go_on_without_them();
    for (uint32_t i = 0; i < 2; i++) {
        cache_crash(&m[i]);
        cache_restart(&m[i], &m[1 - i]);
        cache_settle();
    }
    machine_suspend(&m[2].machine, false);
    cache_settle();
    cr_expect_eq(m[2].emptied, 1);
}

Test(expendable, a_former_owner_does_not_bring_back_what_its_successor_has_replaced) {
    for (uint32_t variant = 0; variant < 3; variant++) {
        /* Under the storage policy, the ranges stay with the successor when it restarts. */
        const bool restarts = variant > 0;
        cache_begin((struct cache_shape){
            .seed = 1, .members = 3, .replicas = 1, .has_storage_policy = variant == 2});
        struct cache_member *joiner = cache_add(&m[0]);
        cache_await_owners();
        cache_set_all();
        cache_crash(joiner);
        if (restarts) {
            cache_restart(joiner, &m[0]);
        }
        cache_settle();
        cache_end();
    }
}

Test(expendable, a_disk_keeps_its_keys_unless_it_was_forgotten) {
    cache_begin((struct cache_shape){
        .seed = 1, .members = 4, .replicas = 1, .has_storage_policy = true, .has_disks = true});
    cache.are_clients_paused = true;
    cache_crash(&m[3]);
    cache_run(5000);
    cache_restart(&m[3], &m[0]);
    cache_settle();
    cr_expect_eq(cache_count_values(), CACHE_KEYS);

    cache_crash(&m[3]);
    cache_settle();
    cache_set_all();
    for (uint32_t i = 0; i < 3; i++) { /* only their files remember it now */
        cache_crash(&m[i]);
    }
    for (uint32_t i = 0; i < 3; i++) {
        cache_restart(&m[i], i == 0 ? nullptr : &m[0]);
    }
    cache_settle();
    m[3].may_be_emptied = true;
    cache_restart(&m[3], &m[0]);
    cache_settle();
    cr_expect_eq(m[3].emptied, 1);
    cr_expect_eq(cache_count_values(), CACHE_KEYS);
}

Test(expendable, a_lost_disk_needs_no_operator) {
    cache_begin((struct cache_shape){
        .seed = 1, .members = 3, .replicas = 1, .has_storage_policy = true, .has_disks = true});
    cache_crash(&m[2]);
    cache_lose_disk(&m[2]);
    cache_restart(&m[2], &m[0]);
    cache_settle();
    cr_expect_lt(cache_count_values(), CACHE_KEYS);
}

static const char *remedy_of(const char *name) {
    const struct henge_condition_state *state = condition_of(machine_node(&m[0].machine), name);
    cr_assert_not_null(state, "%s", name);
    return state->remedy;
}

Test(expendable, it_takes_effect_once_all_members_have_it) {
    cache_begin((struct cache_shape){.seed = 1, .members = 4, .replicas = 1, .plain = 1U << 2});
    cache_crash(&m[3]);
    cache_run(60000);
    cr_expect_not_null(strstr(remedy_of("data_incomplete"), "henge evict m3"));
    cache.are_clients_paused = true;
    cache.shape.plain = 0;
    cache_crash(&m[2]);
    cache_restart(&m[2], &m[0]);
    cache_settle();
}

Test(expendable, no_advice_mentions_the_data_of_a_member_without_a_disk) {
    for (uint32_t has_disks = 0; has_disks < 2; has_disks++) {
        cache_begin((struct cache_shape){
            .seed = 1, .members = 5, .replicas = 1, .has_disks = has_disks, .plain = ~0U});
        for (uint32_t i = 2; i < 5; i++) { /* so that the holders lose their majority */
            cache_crash(&m[i]);
            cache_run(30000);
            if (i < 4) {
                (void)cache_add(&m[0]);
                cache_run(30000);
            }
        }
        cr_expect_eq(strstr(remedy_of("data_incomplete"), "its data") != nullptr, has_disks);
        cr_expect_eq(strstr(remedy_of("keys_unavailable"), "their data") != nullptr, has_disks);
        cr_expect_eq(strstr(cache.log, "with their data") != nullptr, has_disks);
        cr_expect_eq(strstr(cache.log, "the writes that only") != nullptr, has_disks);
        cr_expect_not_null(strstr(cache.log, "some ranges are incomplete"));
        cache_end();
    }
}

Test(expendable, quorum_writes_exclude_it) {
    cache_begin((struct cache_shape){
        .seed = 1, .members = 1, .replicas = 1, .has_storage_policy = true, .has_disks = true});
    const struct henge_transfers_options options = {.size_bytes = sizeof(options),
                                                    .name = "second",
                                                    .has_quorum_writes = true,
                                                    .is_expendable = true};
    struct henge_transfers *transfers;
    cr_expect_eq(henge_transfers_create(machine_node(&m[0].machine), &options, &transfers),
                 HENGE_INVALID);
    cr_expect_not_null(strstr(cache.log, "both is_expendable"));
}
