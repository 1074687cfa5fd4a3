/* Which members choose their tokens unless ring.token_choices is set, and that doing so moves no
 * key and no needless data (docs/ring.md). Whole nodes with stores, in simulated time. */
#include "tests/unit/transfers/stores.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define SECOND UINT64_C(1000)

enum { MEMBERS = 5, LAST = MEMBERS - 1, NEW = MEMBERS };

static void set(int host, const char *key, const char *value) {
    cr_assert_eq(henge_config_set(&hosts[host].config, key, value, NULL, 0), HENGE_OK, "%s", key);
}

static void set_all(const char *key, const char *value) {
    for (int i = 0; i < HOSTS_MAX; i++) {
        set(i, key, value);
    }
}

static void init(void) {
    stores_begin(3);
    set_all("ring.token_choices", "0");
    set_all("ring.policy", "storage");
}

TestSuite(default_tokens, .init = init, .fini = stores_end, .timeout = STORES_LIMIT_S);

struct seen {
    bool has_chosen, is_active;
    uint64_t ring;
};

static struct seen look(int host) {
    struct henge_reader *reader;
    const struct henge_view *view;
    struct henge_member self;
    cr_assert_eq(henge_reader_create(hosts[host].node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    cr_assert_eq(henge_members_by_slot(view, henge_view_self(view), &self), HENGE_OK);
    const struct seen seen = {
        .has_chosen = self.choices_bytes > 0,
        .is_active = self.ring_state == HENGE_RING_ACTIVE,
        .ring = henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_CURRENT))};
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return seen;
}

/* Returns the ring on which all members agree. */
static uint64_t settle(void) {
    stores_run(20 * SECOND);
    for (int i = 0; i < MEMBERS; i++) {
        cr_assert(look(i).is_active, "h%d", i);
        cr_assert_eq(look(i).ring, look(0).ring, "h%d", i);
    }
    return look(0).ring;
}

static uint64_t start_all(void) {
    stores_start(0, -1);
    stores_run(2 * SECOND);
    for (int i = 1; i < MEMBERS; i++) {
        stores_start(i, 0);
    }
    return settle();
}

static uint64_t restart_all(void) {
    for (int i = 0; i < MEMBERS; i++) {
        stores_stop(i);
    }
    return start_all();
}

Test(default_tokens, are_chosen_by_all_but_a_member_that_creates_the_store_alone) {
    (void)start_all();
    for (int i = 0; i < MEMBERS; i++) {
        cr_assert_eq(look(i).has_chosen, i > 0, "h%d", i);
    }
}

enum { FOUNDERS = 12, ZONES = 3 };

/* The fullest member's replicas, in percent of the mean. */
static int peak_load_percent(void) {
    enum { KEYS = 200000 };
    struct henge_reader *reader;
    const struct henge_view *view;
    int replicas[HOSTS_MAX] = {0}, most = 0;
    cr_assert_eq(henge_reader_create(hosts[0].node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    for (int key = 0; key < KEYS; key++) {
        struct henge_route route;
        if (henge_view_route(view, henge_ring_hash(&key, sizeof(key)), 3, &route) != HENGE_OK) {
            cr_assert_fail("the ring is empty");
        }
        for (uint32_t i = 0; i < route.owners_count; i++) {
            const int count = ++replicas[route.owners[i].slot];
            most = count > most ? count : most;
        }
    }
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return most * FOUNDERS * 100 / (3 * KEYS);
}

/* The names decide the order of the queue, and so where in it the first member is. */
static void found_store(const char *prefix) {
    stores_initializes[0] = false;
    for (int i = 0; i < FOUNDERS; i++) {
        char text[16];
        (void)snprintf(text, sizeof(text), "%s%d", prefix, i);
        set(i, "name", text);
        (void)snprintf(text, sizeof(text), "z%d", i % ZONES);
        set(i, "zone", text);
        set(i, "vnodes", "100");
        stores_start(i, i == 0 ? -1 : 0);
    }
    stores_run(SECOND);
    cr_assert_eq(henge_transfers_initialize(stores[0][0].transfers), HENGE_OK);
    stores_run(20 * SECOND);
    for (int i = 0; i < FOUNDERS; i++) {
        cr_assert(look(i).is_active && look(i).has_chosen, "%s%d", prefix, i);
    }
    cr_assert_leq(peak_load_percent(), 105);
}

Test(default_tokens, are_chosen_by_all_founders_if_the_store_is_created_after_they_start) {
    found_store("kv-");
}

Test(default_tokens, are_chosen_by_founders_with_other_names) {
    found_store("s");
}

Test(default_tokens, are_not_chosen_unless_every_condition_holds) {
    static const char *const exceptions[][2] = {{"ring.token_choices", "1"},
                                                {"ring.policy", "cache"},
                                                {"ring.await_data", "no"},
                                                {"data_dir", ""},
                                                {"weight", "0"},
                                                {"topology.store", "none"}};
    (void)start_all();
    stores_options.is_empty = true;
    for (int i = 0; i < (int)(sizeof(exceptions) / sizeof(exceptions[0])); i++) {
        set(NEW + i, exceptions[i][0], exceptions[i][1]);
        stores_start(NEW + i, 0);
        (void)settle();
        cr_assert(look(NEW + i).is_active, "%s", exceptions[i][0]);
        cr_assert_not(look(NEW + i).has_chosen, "%s", exceptions[i][0]);
    }
}

/* The first tokens are in the next ring for longer than it takes to fetch their ranges. */
Test(default_tokens, a_joiner_fetches_only_the_chosen_ranges_and_before_it_is_active) {
    stores_options.settle_ms = 50;
    (void)start_all();
    stores_start(NEW, 0);
    for (int i = 0; !look(NEW).has_chosen; i++) {
        cr_assert_lt(i, 1000, "it does not choose");
        cr_assert_eq(stores[NEW][0].fetches, 0);
        stores_run(10);
    }
    stores[NEW][0].is_stuck = true;
    for (int i = 0; i < 200; i++) {
        cr_assert_not(look(NEW).is_active);
        stores_run(10);
    }
    cr_assert_gt(stores[NEW][0].fetches, 0);
}

Test(default_tokens, survive_restarts_a_higher_placement_version_and_another_policy) {
    const uint64_t ring = start_all();
    cr_assert_eq(restart_all(), ring);
    set_all("ring.placement_version", "1");
    cr_assert_eq(restart_all(), ring);
    set_all("ring.policy", "cache");
    cr_assert_eq(restart_all(), ring);
    cr_assert_eq(restart_all(), ring);
}

static void replace_in_place(int host) {
    const uint64_t ring = look(1).ring;
    const uint64_t version = host_stats(1).ring_version;
    stores_stop(host);
    stores_wipe(host);
    stores_start(host, 1);
    cr_assert_eq(settle(), ring);
    cr_assert_eq(host_stats(1).ring_version, version);
}

Test(default_tokens, a_replacement_keeps_the_place_whether_it_was_chosen_or_not) {
    const uint64_t ring = start_all();
    replace_in_place(LAST);
    replace_in_place(0);
    cr_assert_eq(restart_all(), ring);
}

Test(default_tokens, a_replacement_keeps_the_place_at_its_second_start) {
    set_all("ring.placement_version", "1");
    const uint64_t ring = start_all();
    stores_stop(LAST);
    stores_wipe(LAST);
    cr_assert_eq(host_start(LAST), HENGE_OK);
    stores_run(SECOND);
    host_stop(LAST);
    stores_start(LAST, 1);
    cr_assert_eq(settle(), ring);
}

Test(default_tokens, survive_restarts_and_a_lost_disk_during_the_handoff_after_weight_0) {
    (void)start_all();
    for (int i = 0; i < MEMBERS; i++) {
        stores[i][0].is_stuck = true;
    }
    cr_assert_eq(henge_node_set_weight(hosts[LAST].node, 0), HENGE_OK);
    stores_run(5 * SECOND);
    cr_assert_not(look(LAST).is_active);
    const uint64_t ring = look(1).ring;
    set(LAST, "weight", "0");
    for (int restart = 0; restart < 3; restart++) {
        stores_stop(LAST);
        if (restart == 2) {
            stores_wipe(LAST);
        }
        stores_start(LAST, 1);
        stores_run(5 * SECOND);
        cr_assert_eq(look(1).ring, ring, "restart %d", restart);
    }
}

Test(default_tokens, a_switch_from_the_cache_policy_moves_no_key_even_with_damaged_files) {
    char path[2 * HENGE_PATH_BYTES];
    set_all("ring.policy", "cache");
    const uint64_t ring = start_all();
    set_all("ring.policy", "storage");
    for (int i = 0; i < MEMBERS; i++) {
        stores_stop(i);
    }
    (void)snprintf(path, sizeof(path), "%s/h%d.generation", hosts[LAST].config.data_dir, LAST);
    cr_assert_eq(truncate(path, 0), 0);
    cr_assert_eq(start_all(), ring);
}

Test(default_tokens, a_file_left_by_an_earlier_setting_is_ignored) {
    set_all("ring.policy", "cache");
    set_all("ring.token_choices", "16");
    (void)start_all();
    set_all("ring.token_choices", "1");
    const uint64_t ring = restart_all();
    set_all("ring.token_choices", "0");
    cr_assert_eq(restart_all(), ring);
}

Test(default_tokens, a_first_member_that_joins_after_losing_its_peers_keeps_its_place) {
    const uint64_t ring = start_all();
    hosts[0].is_cut_off = true;
    stores_run(120 * SECOND);
    cr_assert_eq(host_join(0, 1, 0), HENGE_TIMEOUT);
    cr_assert(look(0).is_active);
    hosts[0].is_cut_off = false;
    cr_assert_eq(settle(), ring);
}

Test(default_tokens, are_not_chosen_under_an_installed_ring) {
    const struct henge_ring_member first = {
        .size_bytes = sizeof(first), .name = "h0", .vnodes = 16, .weight = 1};
    stores_start(0, -1);
    cr_assert_eq(henge_node_install_ring(hosts[0].node, 1, &first, 1, NULL, 0), HENGE_OK);
    stores_start(1, 0);
    stores_run(20 * SECOND);
    cr_assert_not(look(1).has_chosen);
}

Test(default_tokens, a_member_that_never_chooses_delays_a_joiner_only_briefly) {
    (void)start_all();
    for (int i = NEW; i < NEW + 4; i++) {
        set(i, "ring.token_choices", "1");
        stores_start(i, 0);
        stores[i][0].is_stuck = true;
    }
    stores_start(NEW + 4, 0);
    stores_run(20 * SECOND);
    cr_assert_gt(stores[NEW + 4][0].fetches, 0);
}
