/* A store follows only a ring that places keys by its own kind of hash. */
#include "tests/unit/transfers/stores.h"
#include <criterion/criterion.h>

enum { COUNT = 3, REPLICAS = 2 };

static void begin(void) {
    stores_begin(REPLICAS);
    stores_options.is_empty = true;
}

TestSuite(key_hash, .init = begin, .fini = stores_end, .timeout = STORES_LIMIT_S);

static void install(uint64_t version, bool has_own_hash, uint32_t replicas) {
    static const uint16_t table[] = {0, 1, 1, 2, 2, 0, 0, 2};
    struct henge_ring_member members[COUNT];
    for (int i = 0; i < COUNT; i++) {
        members[i] = (struct henge_ring_member){.size_bytes = sizeof(*members),
                                                .name = hosts[i].config.name};
    }
    const struct henge_ring_spec spec = {.size_bytes = sizeof(spec),
                                         .members = members,
                                         .members_count = COUNT,
                                         .table = table,
                                         .partitions = 4,
                                         .replicas = replicas,
                                         .has_own_hash = has_own_hash};
    cr_assert_eq(henge_node_install_ring_spec(hosts[0].node, version, &spec, NULL, 0), HENGE_OK);
}

static void expect_refusal(void) {
    stores_reset_counts();
    stores_run(UINT64_C(10) * STORES_KEEP_MS);
    for (int i = 0; i < COUNT; i++) {
        cr_expect(henge_condition_is_active(hosts[i].node, "transfers_refused"));
        cr_expect_not(henge_transfers_sees_majority(stores[i][0].transfers));
        cr_expect(stores[i][0].fetches + stores[i][0].deletes == 0);
        cr_expect(stores_complete_share(i) == 0);
    }
}

static void expect_acceptance(void) {
    stores_run(UINT64_C(10) * STORES_KEEP_MS);
    stores_settle();
    for (int i = 0; i < COUNT; i++) {
        cr_expect_not(henge_condition_is_active(hosts[i].node, "transfers_refused"));
        cr_expect(henge_transfers_sees_majority(stores[i][0].transfers));
        cr_expect(stores_complete_share(i) == 1);
    }
}

Test(key_hash, by_default_a_store_refuses_another_hash_and_too_few_owners) {
    stores_start_all(COUNT);
    install(1, true, REPLICAS);
    expect_refusal();
    install(2, false, REPLICAS);
    expect_acceptance();
    install(3, false, 1);
    expect_refusal();
}

Test(key_hash, a_store_with_its_own_hash_refuses_that_of_henge) {
    stores_options.has_own_hash = true;
    stores_start_all(COUNT);
    install(1, false, REPLICAS);
    expect_refusal();
    install(2, true, REPLICAS);
    expect_acceptance();
}

static size_t count_waiting(int host) {
    struct henge_reader *reader;
    const struct henge_view *view;
    size_t count = 0;
    cr_assert_eq(henge_reader_create(hosts[host].node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    cr_assert_eq(henge_view_next_owners_waiting(view, NULL, 0, &count), HENGE_OK);
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return count;
}

Test(key_hash, a_router_waits_for_stores_that_are_all_down) {
    stores_start_all(COUNT);
    cr_assert_eq(host_start(COUNT), HENGE_OK);
    cr_assert_eq(host_join(COUNT, 0, HOSTS_WAIT_MS), HENGE_OK);
    install(1, false, REPLICAS);
    expect_acceptance();
    cr_expect_eq(count_waiting(COUNT), 0);
    for (int i = 0; i < COUNT; i++) {
        stores_stop(i);
    }
    stores_run(60000);
    const struct henge_ring_member members[] = {
        {.size_bytes = sizeof(*members), .name = hosts[0].config.name},
        {.size_bytes = sizeof(*members), .name = hosts[1].config.name}};
    const struct henge_ring_spec spec = {.size_bytes = sizeof(spec),
                                         .members = members,
                                         .members_count = 2,
                                         .table = (const uint16_t[]){0, 1},
                                         .partitions = 1,
                                         .replicas = REPLICAS};
    cr_assert_eq(henge_node_install_ring_spec(hosts[COUNT].node, 2, &spec, NULL, 0), HENGE_OK);
    stores_run(1000);
    cr_expect_eq(count_waiting(COUNT), 2);
}

static enum henge_status restart_with(bool has_own_hash, bool is_empty) {
    struct henge_transfers_options options = stores_options;
    options.has_own_hash = has_own_hash;
    options.is_empty = is_empty;
    stores_stop(0);
    cr_assert_eq(host_start(0), HENGE_OK);
    const enum henge_status status =
        henge_transfers_create(hosts[0].node, &options, &stores[0][0].transfers);
    stores[0][0].due_ns = 0;
    stores_run(1000);
    return status;
}

Test(key_hash, data_dir_remembers_which_hash_has_placed_the_data) {
    stores_start_all(1);
    cr_expect_eq(restart_with(true, false), HENGE_CONFLICT);
    cr_expect_eq(restart_with(false, false), HENGE_OK);
    cr_expect_eq(restart_with(true, true), HENGE_OK);
    cr_expect_eq(restart_with(false, false), HENGE_CONFLICT);
    cr_expect_eq(restart_with(true, false), HENGE_OK);
    cr_expect_eq(restart_with(false, true), HENGE_OK);
    cr_expect_eq(restart_with(false, false), HENGE_OK);
}
