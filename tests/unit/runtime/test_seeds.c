/* Seeds of a join: every one of them gets its turn, and the log says so once and not every second.
 */
#include "core/roles/gossip_role.h"
#include "core/background/seed_names.h"
#include "tests/support/nodes.h"
#include "tests/support/fake_resolver.h"
#include "tests/support/tier.h"
#include <criterion/criterion.h>
#include <resolv.h>
#include <stdio.h>
#include <string.h>

enum { CASE_LIMIT_S = 120, DAY_S = 24 * 3600, TRY_EVERY_S = 2, LINES_A_DAY_MAX = 16 };

static size_t addresses_make(struct henge_address *addresses, size_t count, uint8_t network) {
    for (size_t i = 0; i < count; i++) {
        addresses[i] =
            (struct henge_address){.bytes = {10, network, 0, (uint8_t)i}, .port = 1, .family = 4};
    }
    return count;
}

/* How many of the first `dealt` addresses are of this network. */
static size_t count_of(const struct henge_address *addresses, size_t dealt, uint8_t network) {
    size_t count = 0;
    for (size_t i = 0; i < dealt; i++) {
        count += addresses[i].bytes[1] == network;
    }
    return count;
}

Test(seeds, each_seed_gives_an_even_share_of_the_addresses) {
    struct henge_address many[100], few[3], one[1], dealt[HENGE_SEEDS_MAX];
    const struct seed_addresses seeds[] = {{many, addresses_make(many, 100, 1)},
                                           {few, addresses_make(few, 3, 2)},
                                           {NULL, 0},
                                           {one, addresses_make(one, 1, 4)}};
    cr_assert_eq(seed_names_share(seeds, 4, 7, dealt), HENGE_SEEDS_MAX);
    cr_assert_eq(count_of(dealt, HENGE_SEEDS_MAX, 1), HENGE_SEEDS_MAX - 4);
    cr_assert_eq(count_of(dealt, HENGE_SEEDS_MAX, 2), 3);
    cr_assert_eq(count_of(dealt, HENGE_SEEDS_MAX, 4), 1);
    cr_assert_eq(seed_names_share(seeds + 1, 3, 7, dealt), 4, "no more than there are");
}

Test(seeds, repeated_tries_ask_all_addresses_of_a_seed) {
    struct henge_address many[100], dealt[HENGE_SEEDS_MAX];
    const struct seed_addresses seeds[] = {{many, addresses_make(many, 100, 1)}};
    for (uint32_t first = 0; first < 20; first++) {
        bool is_asked[100] = {false};
        size_t asked = 0;
        for (uint32_t attempt = first; attempt < first + 7; attempt++) { /* 7 * 16 > 100 */
            const size_t count = seed_names_share(seeds, 1, attempt, dealt);
            for (size_t i = 0; i < count; i++) {
                asked += !is_asked[dealt[i].bytes[3]];
                is_asked[dealt[i].bytes[3]] = true;
            }
        }
        cr_assert_eq(asked, 100);
    }
}

/* Of the addresses of "pods.test" the last one answers. */
static void join_through_many(enum henge_transport transport, bool has_second_seed) {
    char pods[32];
    char second[HENGE_ADDRESS_TEXT_BYTES];
    struct henge_config config = nodes_config("seed", 3);
    config.transport = transport;
    snprintf(config.bind, sizeof(config.bind), "127.0.0.50:0");
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *seed = nodes_start(runtime, &config, "seed", NULL);
    const struct henge_address address = henge_node_address(seed);
    snprintf(config.bind, sizeof(config.bind), "127.0.0.51:0");
    struct henge_node *node = nodes_start(runtime, &config, "joiner", NULL);
    const char *seeds[] = {pods, henge_address_format(&address, second)};
    snprintf(pods, sizeof(pods), "pods.test:%u", address.port);
    fake_resolver_set("pods.test", 10, has_second_seed ? 49 : 50);
    cr_assert_eq(henge_node_join(node, seeds, has_second_seed ? 2 : 1, NODES_WAIT_MS), HENGE_OK);
    henge_runtime_destroy(runtime);
}

Test(seeds, addresses_beyond_the_first_sixteen_are_asked, .timeout = CASE_LIMIT_S,
     TIER_CI_SANITIZED_LONG) {
    join_through_many(HENGE_TRANSPORT_MEMORY, false);
    join_through_many(HENGE_TRANSPORT_MEMORY, true);
    join_through_many(HENGE_TRANSPORT_EPOLL, true);
    join_through_many(HENGE_TRANSPORT_AUTO, true);
    join_through_many(HENGE_TRANSPORT_TCP, true);
}

Test(seeds, configured_seeds_are_resolved_after_a_join_through_others, .timeout = 60) {
    struct henge_config config = nodes_config("a", 0);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *seed = nodes_start(runtime, &config, "seed", NULL);
    snprintf(config.seeds[0], sizeof(config.seeds[0]), "configured.test:7946");
    config.seeds_count = 1;
    fake_resolver_set("configured.test", 1, 1);
    struct henge_node *node = nodes_start(runtime, &config, "a", seed);
    cr_assert_eq(fake_resolver_answers(), 0);
    cr_assert_eq(henge_node_maintain(node), HENGE_OK);
    cr_assert_eq(fake_resolver_answers(), 1);
    henge_runtime_destroy(runtime);
}

Test(seeds, a_runtime_without_threads_resolves_in_the_calling_thread, .timeout = CASE_LIMIT_S) {
    for (unsigned threads = 0; threads < 2; threads++) {
        char text[32];
        const char *seeds[] = {text};
        const struct henge_config config = nodes_config("a", threads);
        struct henge_runtime *runtime = nodes_runtime(&config);
        struct henge_node *seed = nodes_start(runtime, &config, "seed", NULL);
        struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
        snprintf(text, sizeof(text), "seed.test:%u", henge_node_address(seed).port);
        fake_resolver_set("seed.test", 1, 1);
        cr_assert_eq(henge_node_join(node, seeds, 1, NODES_WAIT_MS), HENGE_OK);
        cr_assert_eq(fake_resolver_was_called_here(), threads == 0);
        snprintf(text, sizeof(text), "unknown.test:7946");
        cr_assert_eq(henge_node_join(node, seeds, 1, 50), HENGE_TIMEOUT);
        henge_runtime_destroy(runtime);
    }
}

static void expect_join_ended(struct henge_node *node, struct henge_events *events,
                              enum henge_status result) {
    struct henge_event event = {.result = HENGE_EMPTY};
    for (int looks = 0; henge_events_next(events, &event) == HENGE_EMPTY; looks++) {
        cr_assert_lt(looks, NODES_WAIT_MS / 10, "no event comes");
        cr_assert_eq(henge_node_maintain(node), HENGE_OK);
        nodes_sleep_ms(10);
    }
    cr_expect_eq(event.type, HENGE_JOIN_ENDED);
    cr_expect_eq(event.result, result, "%s", henge_status_text((enum henge_status)event.result));
}

Test(seeds, a_begun_join_goes_on_when_its_names_are_known, .timeout = CASE_LIMIT_S) {
    for (unsigned threads = 0; threads < 2; threads++) {
        char text[32];
        const char *seeds[] = {text};
        struct henge_events *events;
        struct henge_event event;
        const struct henge_config config = nodes_config("a", threads);
        struct henge_runtime *runtime = nodes_runtime(&config);
        struct henge_node *seed = nodes_start(runtime, &config, "seed", NULL);
        struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
        cr_assert_eq(henge_events_subscribe(node, 1u << HENGE_JOIN_ENDED, 16, &events), HENGE_OK);
        snprintf(text, sizeof(text), "later.test:%u", henge_node_address(seed).port);
        fake_resolver_set("other.test", 1, 1);
        cr_assert_eq(henge_node_join(node, seeds, 1, 0), HENGE_TIMEOUT);
        cr_assert_eq(henge_node_leave(node, 0), HENGE_OK);
        expect_join_ended(node, events, HENGE_STOPPED);

        cr_assert_eq(henge_node_join(node, seeds, 1, 0), HENGE_TIMEOUT);
        cr_assert_eq(henge_node_maintain(node), HENGE_OK);
        cr_expect_eq(henge_events_next(events, &event), HENGE_EMPTY);
        fake_resolver_set("later.test", 1, 1);
        expect_join_ended(node, events, HENGE_OK);
        cr_expect(nodes_wait_count(seed, HENGE_ALIVE, 2));
        henge_events_unsubscribe(events);
        henge_runtime_destroy(runtime);
    }
}

Test(seeds, a_hung_resolver_delays_nothing_and_the_join_continues_without_calls,
     .timeout = CASE_LIMIT_S) {
    char text[32];
    const char *seeds[] = {text};
    const struct henge_config config = nodes_config("a", 1);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *seed = nodes_start(runtime, &config, "seed", NULL);
    struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
    snprintf(text, sizeof(text), "later.test:%u", henge_node_address(seed).port);
    fake_resolver_hang(true);
    cr_assert_eq(henge_node_join(node, seeds, 1, 0), HENGE_TIMEOUT);
    cr_assert_eq(henge_node_maintain(node), HENGE_OK, "the maintenance thread is no other caller");
    (void)nodes_start(runtime, &config, "b", seed);
    cr_assert(nodes_wait_count(seed, HENGE_ALIVE, 2));
    fake_resolver_set("later.test", 1, 1);
    fake_resolver_hang(false);
    cr_expect(nodes_wait_count(seed, HENGE_ALIVE, 3));
    henge_runtime_destroy(runtime);
}

/* The resolver was away for a while, and has answered when nobody waited any more. */
Test(seeds, late_answers_do_not_keep_other_names_from_being_resolved, .timeout = CASE_LIMIT_S) {
    struct henge_config config = nodes_config("a", 3);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *seed = nodes_start(runtime, &config, "seed", NULL);
    struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
    char texts[HENGE_SEEDS_MAX][32], known[32];
    const char *seeds[HENGE_SEEDS_MAX];
    for (unsigned i = 0; i < HENGE_SEEDS_MAX; i++) {
        snprintf(texts[i], sizeof(texts[i]), "gone%u.test:7946", i);
        seeds[i] = texts[i];
    }
    fake_resolver_hang(true);
    cr_assert_eq(henge_node_join(node, seeds, HENGE_SEEDS_MAX, 100), HENGE_TIMEOUT);
    fake_resolver_set("known.test", 1, 1);
    fake_resolver_hang(false);
    while (fake_resolver_answers() < HENGE_SEEDS_MAX) {
        nodes_sleep_ms(1);
    }
    nodes_sleep_ms(50);
    snprintf(known, sizeof(known), "known.test:%u", henge_node_address(seed).port);
    seeds[0] = known;
    cr_assert_eq(henge_node_join(node, seeds, 1, NODES_WAIT_MS), HENGE_OK);
    henge_runtime_destroy(runtime);
}

static uint8_t srv_port = 1;

/* Replaces the resolver's function. Answers with one SRV record, whose target is "a". */
int res_search(const char *name, int class, int type, unsigned char *answer, int answer_bytes) {
    /* Header with one answer; root name, SRV, IN, TTL, length; priority, weight, port, target. */
    const uint8_t message[] = {0, 0, 0x80, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0,        0, 33,  0,
                               1, 0, 0,    0, 5, 0, 9, 0, 0, 0, 0, 0, srv_port, 1, 'a', 0};
    (void)name;
    (void)class;
    (void)type;
    (void)answer_bytes;
    memcpy(answer, message, sizeof(message));
    return (int)sizeof(message);
}

/* Runs the periodic refresh now, and returns how many targets it resolved. */
static unsigned refresh(struct henge_node *node) {
    struct henge_address addresses[HENGE_SEEDS_MAX];
    const unsigned before = fake_resolver_answers();
    node->seeds->refresh_ns = 0;
    cr_assert_eq(seed_names_refresh(node, addresses), 1u);
    cr_assert_eq(addresses[0].port, srv_port);
    return fake_resolver_answers() - before;
}

Test(seeds, a_healthy_cluster_resolves_srv_targets_only_when_records_change,
     .timeout = CASE_LIMIT_S) {
    struct henge_config config = nodes_config("a", 0);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *peer = nodes_start(runtime, &config, "peer", NULL);
    snprintf(config.seeds[0], sizeof(config.seeds[0]), "srv:_henge._udp.test");
    config.seeds_count = 1;
    fake_resolver_set("a", 1, 1);
    struct henge_node *alone = nodes_start(runtime, &config, "alone", NULL);
    cr_expect_eq(refresh(alone), 1u);
    cr_expect_eq(refresh(alone), 1u, "a node without peers needs fresh addresses");
    struct henge_node *member = nodes_start(runtime, &config, "member", peer);
    cr_expect_eq(refresh(member), 1u);
    cr_expect_eq(refresh(member), 0u);
    cr_expect_eq(refresh(member), 0u);
    srv_port = 2;
    cr_expect_eq(refresh(member), 1u);
    cr_expect_eq(refresh(member), 0u);
    henge_runtime_destroy(runtime);
}

Test(seeds, are_resolved_again_when_the_member_at_one_leaves, .timeout = CASE_LIMIT_S) {
    struct henge_address addresses[HENGE_SEEDS_MAX];
    struct henge_config config = nodes_config("a", 0);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *seed = nodes_start(runtime, &config, "seed", NULL);
    (void)nodes_start(runtime, &config, "other", seed);
    cr_assert_eq(henge_config_set(&config, "join", "srv:_henge._udp.test", NULL, 0), HENGE_OK);
    fake_resolver_set("a", 1, 1);
    struct henge_node *member = nodes_start(runtime, &config, "member", seed);
    cr_assert_eq(refresh(member), 1u);
    fake_resolver_set("a", 2, 2);
    cr_assert_eq(seed_names_refresh(member, addresses), 0u);
    cr_assert_eq(henge_node_leave(seed, NODES_WAIT_MS), HENGE_OK);
    for (unsigned ms = 0; seed_names_refresh(member, addresses) == 0; ms += 10) {
        cr_assert_lt(ms, 30000, "half of the periodic interval");
        app_loop_pause(10 * NS_PER_MS);
    }
    cr_assert_eq(addresses[0].bytes[3], 2, "although the SRV records are unchanged");
    henge_runtime_destroy(runtime);
}

static unsigned lines;

static void count_line(void *context, enum henge_log_level level, const char *line) {
    (void)context;
    (void)level;
    lines += strstr(line, "not joined") != NULL || strstr(line, "cannot be resolved") != NULL;
}

/* The gossip thread has ended, so this one can take its place, with a clock of its own. */
Test(seeds, a_day_of_failed_joins_makes_few_log_lines, .timeout = CASE_LIMIT_S) {
    struct henge_log log = {
        .size_bytes = sizeof(log), .level = HENGE_LOG_DEBUG, .write = count_line};
    struct henge_runtime_options options = {.size_bytes = sizeof(options), .log = &log};
    struct henge_config config = nodes_config("a", 3);
    struct henge_runtime *runtime;
    struct henge_node *node;
    struct henge_address seeds[4];
    cr_assert_eq(henge_runtime_create(&config, &options, &runtime, NULL, 0), HENGE_OK);
    cr_assert_eq(henge_runtime_start(runtime), HENGE_OK);
    cr_assert_eq(henge_node_create(runtime, &config, &node, NULL, 0), HENGE_OK);
    henge_runtime_stop(runtime);
    atomic_store(&runtime->threads.stop, 0);
    const uint64_t begun_ns = clock_monotonic_ns();
    for (unsigned second = 0; second < DAY_S; second += TRY_EVERY_S) {
        const uint64_t now_ns = begun_ns + second * NS_PER_S;
        struct control control = {
            .kind = CONTROL_JOIN,
            .node = node,
            .deadline_ns = now_ns + NS_PER_S,
            .join = {.seeds = seeds, .seeds_count = 1 + addresses_make(seeds, 1 + second % 3, 1)}};
        seeds[control.join.seeds_count - 1] = seeds[0]; /* each try asks others */
        runtime->gossip->controls = &control;
        gossip_role_controls(runtime->gossip, now_ns);
        gossip_role_controls(runtime->gossip, now_ns + NS_PER_S);
        cr_assert_eq(atomic_load(&control.is_done), 1);
        cr_assert_eq(control.result, HENGE_TIMEOUT);
    }
    cr_log_info("%u lines of %d joins", lines, DAY_S / TRY_EVERY_S);
    cr_assert(lines >= 2 && lines <= LINES_A_DAY_MAX, "%u lines", lines);

    lines = 0;
    for (unsigned second = 0; second < DAY_S; second += TRY_EVERY_S) {
        const char *seed = second % 4 == 0 ? "one.test:1" : "two.test:2";
        seed_names_log(node, seed, "cannot be resolved", begun_ns + second * NS_PER_S);
    }
    cr_log_info("%u lines of two names", lines);
    cr_assert(lines >= 4 && lines <= 2 * LINES_A_DAY_MAX, "%u lines", lines);
    atomic_store(&runtime->threads.stop, 1);
    henge_runtime_destroy(runtime);
}
