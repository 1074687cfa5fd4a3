/* tests/unit/transfers/test_two_stores.c - stores that began separately, and have the same key and
 * label. */
#include "tests/unit/transfers/founding.h"
#include <stdio.h>
#include <unistd.h>

TestSuite(two_stores, .init = init, .fini = stores_end);

enum { ROUTER = 8 };

static void form_two_stores(void) {
    start_group(0, 2);
    cr_assert_eq(initialize(0), HENGE_OK);
    run(30 * SECOND);
    start_group(3, 6);
    run(10 * SECOND);
    cr_assert_eq(initialize(4), hosts[4].config.data_dir[0] != '\0' ? HENGE_OK : HENGE_REFUSED);
    run(30 * SECOND);
    expect_complete(0, 6);
    for (int i = 0; i <= 6; i++) {
        stores[i][0].deletes = 0;
    }
}

/* Leaves host 5 with the disk of a store that is older than the one on hosts 0 to 2. */
static void form_after_destroyed_store(int last) {
    start_group(5, last);
    cr_assert_eq(initialize(5), HENGE_OK);
    run(30 * SECOND);
    for (int i = 5; i <= last; i++) {
        stores_stop(i);
    }
    stores_initializes[0] = true;
    form(3);
}

static void expect_to_stay_complete(void) {
    for (int tick = 0; tick < 300; tick++) {
        stores_run(100);
        for (int i = 0; i < 3; i++) {
            cr_assert_eq(state_of(i), HENGE_TRANSFERS_COMPLETE, "h%d at tick %d", i, tick);
            cr_assert(henge_transfers_sees_majority(stores[i][0].transfers), "h%d", i);
        }
    }
}

static size_t members_known(int host) {
    struct henge_reader *reader;
    const struct henge_view *view;
    cr_assert_eq(henge_reader_create(hosts[host].node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    const size_t count = henge_members_count(view);
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return count;
}

static void expect_clusters_of(size_t count, int first, int last) {
    for (int i = first; i <= last; i++) {
        cr_expect_eq(members_known(i), count, "h%d knows %zu members", i, members_known(i));
    }
}

/* Starts to join the seeds whose bits are set. */
static void ask_seeds(int host, unsigned seeds) {
    char texts[HOSTS_MAX][HENGE_ADDRESS_TEXT_BYTES];
    const char *list[HOSTS_MAX];
    size_t count = 0;
    for (int i = 0; i < HOSTS_MAX; i++) {
        const struct henge_address address = host_address(i);
        if ((seeds >> i & 1) != 0) {
            (void)henge_address_format(&address, texts[count]);
            list[count] = texts[count];
            count++;
        }
    }
    cr_assert_eq(henge_node_join(hosts[host].node, list, count, 0), HENGE_TIMEOUT);
}

static void start_and_ask(int host, unsigned seeds) {
    cr_assert_eq(host_start(host), HENGE_OK);
    ask_seeds(host, seeds);
    stores_open(host, 0, NULL);
    stores[host][0].follows_contract = true;
}

/* Gives the host the name and the disk of another, which is then at a new address. */
static void swap_identities(int one, int other) {
    const struct henge_config config = hosts[one].config;
    memcpy(hosts[one].config.name, hosts[other].config.name, sizeof(config.name));
    memcpy(hosts[one].config.data_dir, hosts[other].config.data_dir, sizeof(config.data_dir));
    memcpy(hosts[other].config.name, config.name, sizeof(config.name));
    memcpy(hosts[other].config.data_dir, config.data_dir, sizeof(config.data_dir));
}

/* --- Membership keeps them apart --- */

Test(two_stores, a_join_is_not_accepted_and_both_sides_name_both) {
    form_two_stores();
    cr_assert_eq(host_join(3, 0, 10 * SECOND), HENGE_TIMEOUT);
    expect_to_stay_complete();
    expect_complete(0, 6);
    expect_clusters_of(3, 0, 2);
    expect_clusters_of(4, 3, 6);
    cr_expect(has_cause(0, "stores_differ", "which began separately, is at"));
    cr_expect(has_cause(3, "stores_differ", "which began separately, is at"));
    stores_stop(3);
    run(90 * SECOND);
    cr_expect_null(condition_of(hosts[0].node, "stores_differ"));
}

/* The first store seeks its dead member at that address, and a restart asks it as a seed. */
Test(two_stores, a_reused_address_connects_nothing) {
    set_removal_delay(LONG_DELAY);
    form_two_stores();
    stores_stop(2);
    swap_identities(2, 7);
    start_empty(2, 3);
    run(60 * SECOND);
    cr_expect(has_cause(2, "stores_differ", "which began separately"));
    start_and_ask(7, 0b111);
    run(60 * SECOND);
    expect_complete(0, 7);
    expect_clusters_of(3, 0, 1);
    expect_clusters_of(3, 7, 7);
    expect_clusters_of(5, 2, 6);
}

Test(two_stores, nor_does_it_if_their_members_have_the_same_names) {
    for (int i = 3; i <= 6; i++) {
        (void)snprintf(hosts[i].config.name, sizeof(hosts[i].config.name), "h%d", i - 3);
    }
    set_removal_delay(LONG_DELAY);
    form_two_stores();
    stores_stop(2);
    stores_stop(6);
    swap_identities(2, 6);
    start_and_ask(2, 1U << 3);
    run(60 * SECOND);
    start_and_ask(6, 0b111);
    run(60 * SECOND);
    expect_complete(0, 6);
    expect_clusters_of(3, 0, 1);
    expect_clusters_of(4, 2, 5);
}

Test(two_stores, a_router_with_seeds_in_both_joins_neither) {
    form_two_stores();
    hosts[ROUTER].config.weight = 0;
    cr_assert_eq(host_start(ROUTER), HENGE_OK);
    ask_seeds(ROUTER, 1U << 0 | 1U << 3);
    run(30 * SECOND);
    expect_clusters_of(3, 0, 2);
    expect_clusters_of(4, 3, 6);
    expect_clusters_of(1, ROUTER, ROUTER);
    cr_expect(has_cause(ROUTER, "not_joined", "joins neither"));
    stores_stop(0);
    run(90 * SECOND);
    expect_clusters_of(1, ROUTER, ROUTER);
    cr_expect(has_cause(ROUTER, "not_joined", "joins neither"));
    cr_assert_eq(host_join(ROUTER, 3, 5 * SECOND), HENGE_OK);
    run(5 * SECOND);
    expect_clusters_of(5, 3, 6);
}

Test(two_stores, routers_that_have_met_each_other_first_connect_nothing) {
    form_two_stores();
    hosts[7].config.weight = hosts[ROUTER].config.weight = 0;
    cr_assert(host_start(7) == HENGE_OK && host_start(ROUTER) == HENGE_OK);
    ask_seeds(7, 1U << 0 | 1U << ROUTER);
    ask_seeds(ROUTER, 1U << 3);
    run(120 * SECOND);
    expect_complete(0, 6);
    expect_clusters_of(4, 0, 2);
    expect_clusters_of(5, 3, 6);
}

Test(two_stores, a_router_that_has_joined_before_the_init_admits_no_other_store) {
    form(3);
    start_group(3, 5);
    hosts[ROUTER].config.weight = 0;
    cr_assert(host_start(ROUTER) == HENGE_OK && host_join(ROUTER, 3, HOSTS_WAIT_MS) == HENGE_OK);
    run(10 * SECOND);
    cr_assert_eq(initialize(3), HENGE_OK);
    run(10 * SECOND);
    cr_expect_eq(host_join(0, ROUTER, 10 * SECOND), HENGE_TIMEOUT);
    cr_expect_eq(host_join(ROUTER, 0, 10 * SECOND), HENGE_TIMEOUT);
    expect_clusters_of(3, 0, 2);
    expect_clusters_of(4, 3, 5);
}

Test(two_stores, empty_servers_on_a_reused_address_do_not_join_the_store_that_seeks_it) {
    set_removal_delay(LONG_DELAY);
    form(3);
    stores_stop(2);
    swap_identities(2, 7);
    start_group(2, 4);
    start_and_ask(7, 0b111);
    run(60 * SECOND);
    expect_clusters_of(3, 0, 4);
    cr_expect_eq(initialize(2), HENGE_OK);
}

Test(two_stores, nor_do_founders_that_seek_a_member_at_an_address_of_a_store) {
    set_removal_delay(LONG_DELAY);
    form(3);
    start_group(4, 6);
    run(10 * SECOND);
    stores_stop(6);
    swap_identities(6, 7);
    start_empty(6, 0);
    run(120 * SECOND);
    expect_clusters_of(4, 0, 2);
}

Test(two_stores, but_an_empty_replacement_without_seeds_is_found_by_its_name) {
    set_removal_delay(LONG_DELAY);
    form(3);
    stores_stop(0);
    stores_wipe(0);
    start_empty(0, -1);
    run(60 * SECOND);
    expect_complete(0, 2);
}

Test(two_stores, so_is_one_that_is_its_own_seed) {
    set_removal_delay(LONG_DELAY);
    form(3);
    stores_stop(0);
    stores_wipe(0);
    const struct henge_address own = host_address(0);
    (void)henge_address_format(&own, hosts[0].config.seeds[0]);
    hosts[0].config.seeds_count = 1;
    cr_assert_eq(host_start(0), HENGE_OK);
    (void)!henge_node_join(hosts[0].node, nullptr, 0, 0);
    stores_options.is_empty = true;
    stores_open(0, 0, nullptr);
    run(60 * SECOND);
    expect_complete(0, 2);
}

Test(two_stores, a_silent_seed_and_an_empty_one_do_not_keep_a_server_from_its_store) {
    form(3);
    start_group(4, 4);
    stores_options.is_empty = true;
    start_and_ask(3, 1U << 0 | 1U << 4 | 1U << 9);
    run(60 * SECOND);
    expect_clusters_of(5, 0, 4);
    expect_complete(0, 4);
}

/* Its clients take it for a member of the store that its settings name. */
Test(two_stores, a_member_on_a_volume_of_the_other_store_serves_neither) {
    set_removal_delay(LONG_DELAY);
    form_two_stores();
    stores_stop(6);
    swap_identities(6, 7);
    start_and_ask(7, 0b11);
    run(60 * SECOND);
    cr_expect_not(henge_transfers_sees_majority(stores[7][0].transfers));
    cr_expect(has_cause(7, "not_joined", "which began separately"));
    expect_clusters_of(3, 0, 2);
}

/* Its cluster had the same key and label, and its list of servers is senior. */
Test(two_stores, a_stray_disk_stays_outside) {
    form_after_destroyed_store(7);
    start_and_ask(5, 1U << 0);
    expect_to_stay_complete();
    expect_clusters_of(3, 0, 2);
    cr_expect_not(henge_transfers_sees_majority(stores[5][0].transfers));
    cr_expect_eq(stores[5][0].deletes, 0);
    cr_expect(has_cause(5, "not_joined", "which began separately"));
}

static const char *stores_file(int host) {
    static char path[HENGE_PATH_BYTES + HENGE_NAME_BYTES + 16];
    (void)snprintf(path, sizeof(path), "%s/%s.stores", hosts[host].config.data_dir,
                   hosts[host].config.name);
    return path;
}

static void start_router_with(const char *text) {
    FILE *file = fopen(stores_file(ROUTER), "we");
    cr_assert(file != nullptr && fputs(text, file) >= 0 && fclose(file) == 0);
    hosts[ROUTER].config.weight = 0;
    cr_assert_eq(host_start(ROUTER), HENGE_OK);
}

Test(two_stores, a_saved_file_names_the_store) {
    form(3);
    start_router_with(
        "# henge stores\nrestorable = no\ncopy = no\nstore = 5d1f3c0a 6b47f3a19c2e\n");
    cr_expect_eq(host_join(ROUTER, 0, 10 * SECOND), HENGE_TIMEOUT);
    run(5 * SECOND);
    cr_expect(has_cause(ROUTER, "stores_differ", "belongs to the store 6b47f3a19c2e"));
}

Test(two_stores, a_damaged_one_is_set_aside) {
    form(3);
    start_router_with("# henge stores\nrestorable = no\ncopy = no\nstore = 5d1f3c0a 6b4");
    cr_expect_neq(access(stores_file(ROUTER), F_OK), 0);
    cr_expect_eq(host_join(ROUTER, 0, 10 * SECOND), HENGE_OK);
}

/* --- The operator's word --- */

Test(two_stores, restored_members_merge_into_the_store_of_their_seeds) {
    form_two_stores();
    for (int i = 3; i <= 6; i++) {
        stores_stop(i);
    }
    stores_reset_counts();
    stores_options.is_restored = true;
    for (int i = 3; i <= 6; i++) {
        start_and_ask(i, 0b111);
    }
    run(120 * SECOND);
    expect_clusters_of(7, 0, 6);
    expect_complete(0, 6);
    for (int i = 0; i <= 2; i++) {
        cr_expect_eq(stores[i][0].sources_seen >> 3, 0b1111, "h%d merges all of their keys", i);
    }
    stores_options.is_restored = false;
    restart(3, 0);
    run(30 * SECOND);
    expect_complete(0, 6);
}

Test(two_stores, so_does_a_lone_one_that_joins_late) {
    form_after_destroyed_store(5);
    stores_options.is_restored = true;
    start_with_disk(5, -1);
    run(5 * SECOND);
    ask_seeds(5, 0b111);
    run(120 * SECOND);
    expect_complete(0, 2);
    expect_complete(5, 5);
    cr_expect_neq(stores[0][0].sources_seen & 1U << 5, 0);
}

Test(two_stores, but_not_while_a_seed_may_be_in_their_own) {
    form_two_stores();
    for (int i = 3; i <= 6; i++) {
        stores_stop(i);
    }
    stores_options.is_restored = true;
    start_and_ask(3, 1U << 0 | 1U << 4);
    run(60 * SECOND);
    expect_clusters_of(3, 0, 2);
}

static int packets_to_original;

/* A ping names an earlier generation, so the original only answers that it is another. */
static bool count_packets_to_original(struct host_datagram *datagram) {
    enum { CHANNEL_AT = 2, CHANNEL_OF_PINGS = 2 };
    packets_to_original += datagram->from >= MEMBERS && datagram->to < MEMBERS &&
                           datagram->data[CHANNEL_AT] != CHANNEL_OF_PINGS;
    return true;
}

static void copy_disk(int from, int to) {
    char prefix[16];
    (void)snprintf(prefix, sizeof(prefix), "%d/", to);
    stores_copy_files(from, "", prefix);
    memcpy(hosts[to].config.name, hosts[from].config.name, sizeof(hosts[to].config.name));
}

/* Three of five disks are copied. The engines take a while to open their databases. */
Test(two_stores, a_restored_copy_with_its_own_seeds_leaves_the_original_alone) {
    enum { COPY = MEMBERS, SEEDS = 0b111 << COPY };
    form(MEMBERS);
    run(30 * SECOND);
    hosts_tap = count_packets_to_original;
    for (int i = 0; i < 3; i++) {
        copy_disk(i, COPY + i);
        cr_assert_eq(host_start(COPY + i), HENGE_OK);
        ask_seeds(COPY + i, SEEDS);
    }
    run(10 * SECOND);
    stores_options.is_restored = true;
    for (int i = COPY; i < COPY + 3; i++) {
        stores_open(i, 0, NULL);
    }
    stores_options.is_restored = false;
    run(60 * SECOND);
    restart(COPY, COPY + 1);
    start_empty(COPY + 3, COPY);
    run(60 * SECOND);
    cr_assert_eq(henge_node_evict(hosts[COPY].node, "h3"), HENGE_OK);
    cr_assert_eq(henge_node_evict(hosts[COPY].node, "h4"), HENGE_OK);
    run(60 * SECOND);
    restart(COPY + 1, COPY);
    run(60 * SECOND);
    cr_expect_eq(packets_to_original, 0);
    expect_complete(0, COPY + 3);
}

/* --- Stores that share a ring all the same --- */

/* Leaves the data_dir as 0.8.0 did. */
static void forget_stores(int host) {
    cr_assert_eq(unlink(stores_file(host)), 0);
}

static void expect_refused_as_stray(int host) {
    expect_to_stay_complete();
    cr_expect_eq(state_of(host), HENGE_TRANSFERS_REFUSED);
    cr_expect_eq(stores[host][0].deletes, 0);
    cr_expect(has_cause(host, "disk_refused", "and the cluster to the store"));
    for (int i = 0; i < 3; i++) {
        cr_expect_eq(stores[i][0].fetches, 0, "h%d", i);
        cr_expect_null(condition_of(hosts[i].node, "members_down"), "h%d", i);
    }
}

Test(two_stores, a_stray_disk_that_gets_in_is_refused) {
    form_after_destroyed_store(7);
    forget_stores(5);
    start_with_disk(5, 0);
    expect_refused_as_stray(5);
    start_empty(3, 0);
    run(30 * SECOND);
    expect_complete(0, 3);
}

/* As when a StatefulSet is created again with fewer pods, and then grows onto an old volume. */
Test(two_stores, so_is_one_whose_cluster_had_the_same_names) {
    form(5);
    run(30 * SECOND);
    for (int i = 0; i < 5; i++) {
        stores_stop(i);
    }
    for (int i = 0; i < 3; i++) {
        stores_wipe(i);
    }
    stores_initializes[0] = true;
    form(3);
    forget_stores(3);
    start_with_disk(3, 0);
    expect_refused_as_stray(3);
}

static void count_dropped_servers(void *count, enum henge_log_level level, const char *line) {
    (void)level;
    *(int *)count += strstr(line, "the saved list is that of another store") != NULL;
}

/* The others save the stray's record in place of that of the member with its name. */
Test(two_stores, members_that_have_seen_a_stray_do_not_take_themselves_for_strays) {
    enum { SERVERS = 7 };
    static int dropped;
    static const struct henge_log log = {.size_bytes = sizeof(log),
                                         .context = &dropped,
                                         .level = HENGE_LOG_INFO,
                                         .write = count_dropped_servers};
    form(SERVERS);
    run(30 * SECOND);
    for (int i = 0; i < SERVERS; i++) {
        stores_stop(i);
    }
    stores_copy_files(0, "", "old-");
    for (int i = 0; i < SERVERS; i++) {
        stores_wipe(i);
    }
    set_removal_delay(LONG_DELAY);
    stores_initializes[0] = true;
    form(SERVERS);
    run(30 * SECOND);
    stores_stop(0);
    stores_wipe(0);
    stores_copy_files(0, "old-", "");
    forget_stores(0);
    start_with_disk(0, 1);
    run(10 * SECOND);
    cr_assert_eq(state_of(0), HENGE_TRANSFERS_REFUSED);
    stores_stop(0);
    run(30 * SECOND);
    for (int i = 1; i < SERVERS; i++) {
        hosts[i].log = &log;
        restart(i, i == 1 ? 2 : 1);
        run(20 * SECOND);
    }
    cr_expect_eq(dropped, 0);
}

Test(two_stores, health_names_both_stores) {
    form_after_destroyed_store(7);
    forget_stores(5);
    start_with_disk(5, 0);
    stores[5][0].is_hung = true;
    run(10 * SECOND);
    cr_expect(has_cause(0, "stores_differ", "which began separately, is on h5"));
    expect_complete(0, 2);
}

/* Without quorum writes, no member checks a disk. */
Test(two_stores, an_established_store_that_ranks_lower_stops_serving_and_is_not_merged) {
    use_no_quorums(true);
    form_after_destroyed_store(5);
    forget_stores(5);
    start_with_disk(5, 0);
    run(60 * SECOND);
    cr_expect_not(henge_transfers_sees_majority(stores[5][0].transfers));
    cr_expect_eq(stores[5][0].fetches + stores[5][0].deletes, 0);
    for (int i = 0; i < 3; i++) {
        cr_expect(henge_transfers_sees_majority(stores[i][0].transfers), "h%d", i);
        cr_expect_eq(stores[i][0].fetches + stores[i][0].deletes, 0, "h%d", i);
    }
}

/* Reports the arrival of the fetches that were stuck. Their ids count up from 1. */
static void finish_fetches(int host) {
    for (uint64_t id = 1; id <= stores[host][0].fetches; id++) {
        (void)!henge_transfers_arrived(stores[host][0].transfers, id);
    }
    stores[host][0].due_ns = 0;
}

/* The younger store has more members. */
static void expect_second_store_to_yield(void) {
    cr_assert_eq(host_join(3, 0, HOSTS_WAIT_MS), HENGE_OK);
    set_stuck(true);
    run(20 * SECOND);
    for (int i = 0; i <= 6; i++) {
        cr_expect_eq(has_anything(i), i < 3, "h%d", i);
        cr_expect_eq(stores[i][0].deletes, 0, "h%d", i);
    }
    set_stuck(false);
    for (int i = 0; i <= 6; i++) {
        finish_fetches(i);
    }
    stores_settle();
    expect_complete(0, 6);
}

Test(two_stores, one_in_memory_is_merged_and_incomplete_until_it_has_fetched) {
    use_no_quorums(false);
    form_two_stores();
    expect_second_store_to_yield();
}
