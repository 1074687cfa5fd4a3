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

/* As an engine does, which sets is_empty only when it has just created its files. */
static void open_store(int host, int index, bool is_empty) {
    stores_options.is_empty = is_empty;
    stores_open(host, index, index == 0 ? NULL : "second");
}

static void join(int host, int seed) {
    cr_assert_eq(host_start(host), HENGE_OK);
    cr_assert(seed < 0 || host_join(host, seed, HOSTS_WAIT_MS) == HENGE_OK);
}

static void start(int host, int seed) {
    char path[2 * HENGE_PATH_BYTES];
    (void)snprintf(path, sizeof(path), "%s/%s.generation", hosts[host].config.data_dir,
                   hosts[host].config.name);
    const bool is_new = access(path, F_OK) != 0;
    join(host, seed);
    open_store(host, 0, is_new);
}

static void activate(int host) {
    cr_assert_eq(henge_node_set_ring_state(hosts[host].node, HENGE_RING_ACTIVE), HENGE_OK);
}

TestSuite(default_tokens, .init = init, .fini = stores_end, .timeout = STORES_LIMIT_S);

struct seen {
    bool has_chosen, is_active;
    uint64_t ring, next_ring;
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
        .ring = henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_CURRENT)),
        .next_ring = henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_NEXT))};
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
    start(0, -1);
    stores_run(2 * SECOND);
    for (int i = 1; i < MEMBERS; i++) {
        start(i, 0);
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
        start(i, i == 0 ? -1 : 0);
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
    for (int i = 0; i < (int)(sizeof(exceptions) / sizeof(exceptions[0])); i++) {
        set(NEW + i, exceptions[i][0], exceptions[i][1]);
        start(NEW + i, 0);
        (void)settle();
        cr_assert(look(NEW + i).is_active, "%s", exceptions[i][0]);
        cr_assert_not(look(NEW + i).has_chosen, "%s", exceptions[i][0]);
    }
}

/* Such an application copies the keys of the first next ring that it sees. */
Test(default_tokens, are_not_chosen_without_transfers) {
    (void)start_all();
    join(NEW, 0);
    stores_run(SECOND / 2);
    const uint64_t planned = look(NEW).next_ring;
    cr_assert_neq(planned, look(NEW).ring);
    stores_run(20 * SECOND);
    activate(NEW);
    cr_assert(look(NEW).is_active, "the activation must take effect immediately");
    cr_assert_eq(settle(), planned);
}

static uint64_t start_all_without_transfers(void) {
    for (int i = 0; i < MEMBERS; i++) {
        join(i, i == 0 ? -1 : 0);
    }
    stores_run(10 * SECOND);
    for (int i = 0; i < MEMBERS; i++) {
        activate(i);
    }
    return settle();
}

Test(default_tokens, a_stopped_cluster_that_gets_its_first_data_dir_keeps_its_ring) {
    struct henge_config with_data_dir[MEMBERS];
    for (int i = 0; i < MEMBERS; i++) {
        with_data_dir[i] = hosts[i].config;
        set(i, "data_dir", "");
    }
    const uint64_t ring = start_all_without_transfers();
    for (int i = 0; i < MEMBERS; i++) {
        host_stop(i);
        hosts[i].config = with_data_dir[i];
    }
    cr_assert_eq(start_all_without_transfers(), ring);
}

Test(default_tokens, a_member_without_transfers_keeps_chosen_tokens_as_does_its_replacement) {
    set_all("ring.token_choices", "16");
    const uint64_t ring = start_all_without_transfers();
    cr_assert(look(LAST).has_chosen);
    set_all("ring.token_choices", "0");
    for (int is_wiped = 0; is_wiped <= 1; is_wiped++) {
        host_stop(LAST);
        if (is_wiped) {
            stores_wipe(LAST);
        }
        join(LAST, 0);
        cr_assert_eq(settle(), ring);
    }
}

Test(default_tokens, are_chosen_only_if_all_transfers_are_empty) {
    (void)start_all();
    for (int empty = 0; empty < 4; empty++) { /* a bit for each store */
        join(NEW + empty, 0);
        stores_run(10 * SECOND); /* an engine may take long to open its files */
        open_store(NEW + empty, 0, (empty & 1) != 0);
        stores_run(20);
        open_store(NEW + empty, 1, (empty & 2) != 0);
        stores_run(20 * SECOND);
        cr_assert_eq(look(NEW + empty).has_chosen, empty == 3, "%d", empty);
    }
}

Test(default_tokens, are_not_chosen_once_the_member_has_been_active) {
    (void)start_all();
    join(NEW, 0);
    activate(NEW);
    const uint64_t ring = settle();
    open_store(NEW, 0, true);
    cr_assert_eq(settle(), ring);
}

static void activate_founders_early(bool has_transfers) {
    stores_initializes[0] = false;
    for (int i = 0; i < FOUNDERS; i++) {
        set(i, "vnodes", "100");
        (has_transfers ? start : join)(i, i == 0 ? -1 : 0);
        activate(i);
    }
    for (int tick = 0; tick < 1000; tick++) {
        for (int i = 1; i < FOUNDERS; i++) {
            cr_assert(look(i).has_chosen || !look(i).is_active, "h%d", i);
        }
        stores_run(20);
    }
    for (int i = 0; i < FOUNDERS; i++) {
        cr_assert(look(i).is_active, "h%d", i);
    }
    cr_assert_leq(peak_load_percent(), 105);
}

Test(default_tokens, an_early_activation_waits_for_the_choice) {
    activate_founders_early(true);
}

Test(default_tokens, an_early_activation_waits_for_a_configured_choice) {
    set_all("ring.token_choices", "16");
    activate_founders_early(false);
}

/* A daemon is ready, and may be activated, before it has begun to join. */
Test(default_tokens, an_activation_before_the_join_waits_for_the_choice) {
    (void)start_all();
    set(NEW, "ring.token_choices", "16");
    set(NEW, "join", hosts[0].config.bind);
    cr_assert_eq(host_start(NEW), HENGE_OK);
    activate(NEW);
    cr_assert_eq(host_join(NEW, 0, HOSTS_WAIT_MS), HENGE_OK);
    stores_run(20 * SECOND);
    cr_assert(look(NEW).is_active && look(NEW).has_chosen);
}

static void count_abandoned(void *count, enum henge_log_level, const char *line) {
    *(int *)count += strstr(line, "random instead of chosen") != nullptr;
}

static int abandoned;
static const struct henge_log abandoned_log = {.size_bytes = sizeof(abandoned_log),
                                               .context = &abandoned,
                                               .level = HENGE_LOG_WARN,
                                               .write = count_abandoned};

Test(default_tokens, an_activated_member_whose_seeds_are_down_gives_up_and_logs_it) {
    hosts[NEW].log = &abandoned_log;
    cr_assert_eq(host_start(NEW), HENGE_OK);
    cr_assert_eq(host_join(NEW, 0, 0), HENGE_TIMEOUT);
    stores_initializes[0] = false;
    open_store(NEW, 0, true);
    activate(NEW);
    cr_assert_not(look(NEW).is_active);
    stores_run(20 * SECOND);
    cr_assert(look(NEW).is_active);
    cr_assert_eq(abandoned, 1);
}

/* The first tokens are in the next ring for longer than it takes to fetch their ranges. */
Test(default_tokens, a_joiner_fetches_only_the_chosen_ranges_and_before_it_is_active) {
    stores_options.settle_ms = 50;
    (void)start_all();
    start(NEW, 0);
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
    start(host, 1);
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
    start(LAST, 1);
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
        start(LAST, 1);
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
    start(0, -1);
    cr_assert_eq(henge_node_install_ring(hosts[0].node, 1, &first, 1, NULL, 0), HENGE_OK);
    start(1, 0);
    stores_run(20 * SECOND);
    cr_assert_not(look(1).has_chosen);
}

Test(default_tokens, a_member_that_never_chooses_delays_a_joiner_only_briefly) {
    (void)start_all();
    for (int i = NEW; i < NEW + 4; i++) {
        set(i, "ring.token_choices", "1");
        start(i, 0);
        stores[i][0].is_stuck = true;
    }
    hosts[NEW + 4].log = &abandoned_log;
    start(NEW + 4, 0);
    stores_run(20 * SECOND);
    cr_assert_gt(stores[NEW + 4][0].fetches, 0);
    cr_assert_eq(abandoned, 1);
}
