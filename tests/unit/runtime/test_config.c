/* henge_config_set and _get on one setting at a time: numbers and choices at their limits, reasons,
 * presets. Settings that are strings: test_config_texts.c. */
#include "tests/unit/runtime/config_fixture.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The limits and defaults as henge/config.h has them. Not read from the table, which they test. */
static const struct number_key {
    const char *key;
    uint64_t min, max, lan_default;
} number_keys[] = {
    {"weight", 0, 100, 1},
    {"vnodes", 1, 1000, 100},
    {"threads", 0, 3, 3},
    {"realtime_priority", 0, 99, 0},
    {"nodes_max", 1, 16384, 16},
    {"members_max", 2, 65534, 8192},
    {"readers_max", 1, 65534, 320},
    {"receive_buffers", 64, 32768, 1024},
    {"live_views_max", 2, 64, 8},
    {"random_seed", 0, UINT64_MAX, 0},
    {"probe.period_ms", 10, 60000, 1000},
    {"probe.timeout_min_ms", 1, 60000, 50},
    {"probe.timeout_max_ms", 1, 60000, 500},
    {"probe.indirect", 0, 8, 3},
    {"probe.skipped_periods", 0, 3, 0},
    {"suspicion.max_factor", 1, 20, 6},
    {"suspicion.tolerance_ms", 0, 600000, 0},
    {"gossip.fanout", 1, 16, 4},
    {"gossip.tick_ms", 10, 60000, 200},
    {"gossip.window_ms", 0, 1000, 5},
    {"gossip.packets_per_s", 1, 100000, 1000},
    {"gossip.burst", 1, 1024, 32},
    {"datagram_bytes", 576, 1452, 1400},
    {"tombstone.hours", 1, 8760, 24},
    {"dead_shown_s", 1, 86400, 120},
    {"ring.removal_delay_ms", 0, 86400000, 0},
    {"ring.rejoin_hold_ms", 0, 600000, 5000},
    {"ring.forget_dead_ms", 0, 2592000000, 0},
    {"ring.token_choices", 0, 16, 0},
    {"ring.placement_version", 0, 1000000000, 0},
    {"ring.points_max", 1000, 16777216, 16777216},
    {"ring.installed_bytes_max", 1024, 33554432, 33554432},
    {"publish.window_ms", 0, 60000, 250},
    {"publish.window_max_ms", 0, 60000, 2000},
    {"health.slow_percent", 0, 100, 50},
    {"health.failing_percent", 0, 100, 0},
    {"health.members_percent", 0, 50, 25},
    {"health.slow_ms", 0, 60000, 100},
    {"health.dead_warning_s", 0, 2592000, 3600},
    {"health.stall_ms", 0, 600000, 0},
    {"topology.out_after_s", 0, 2592000, 600},
    {"topology.replicas", 1, 8, 3},
    {"topology.init_members", 0, 65534, 0},
    {"topology.stall_ms", 0, 600000, 3000},
    {"topology.lease_ms", 0, 1000, 0},
};

Test(config, a_number_is_accepted_up_to_its_limits_only) {
    for (size_t i = 0; i < sizeof(number_keys) / sizeof(number_keys[0]); i++) {
        const struct number_key *row = &number_keys[i];
        char text[32];
        struct fixture fixture = config_fresh();
        cr_assert_eq(henge_config_get(&fixture.config, row->key, text, sizeof(text)), HENGE_OK);
        cr_assert_eq(strtoull(text, NULL, 10), row->lan_default, "%s = %s", row->key, text);
        snprintf(text, sizeof(text), "%llu", (unsigned long long)row->min);
        config_expect_good(row->key, text, text);
        snprintf(text, sizeof(text), "%llu", (unsigned long long)row->max);
        config_expect_good(row->key, text, text);
        if (row->min > 0) {
            snprintf(text, sizeof(text), "%llu", (unsigned long long)row->min - 1);
            config_expect_bad(row->key, text);
        }
        if (row->max < UINT64_MAX) {
            snprintf(text, sizeof(text), "%llu", (unsigned long long)row->max + 1);
            config_expect_bad(row->key, text);
        }
    }
}

Test(config, a_number_consists_of_digits) {
    const char *bad[] = {"",    "-1",  "+1",  "1k",  "0x10",       "1.",
                         "1.5", "1e2", "one", "1 1", "4294967297", "99999999999999999999999999"};
    for (size_t i = 0; i < sizeof(number_keys) / sizeof(number_keys[0]); i++) {
        for (size_t j = 0; j < sizeof(bad) / sizeof(bad[0]); j++) {
            bool is_wide = strcmp(number_keys[i].key, "random_seed") == 0;
            if (!is_wide || strcmp(bad[j], "4294967297") != 0) {
                config_expect_bad(number_keys[i].key, bad[j]);
            }
        }
    }
    config_expect_bad("receive_buffers", "1000"); /* in the limits, but no power of two */
    config_expect_good("random_seed", "4294967297", "4294967297");
    config_expect_bad("random_seed", "18446744073709551616");
}

Test(config, a_duration_may_combine_units) {
    config_expect_good("ring.removal_delay_ms", "1m30s", "90000");
    config_expect_good("ring.removal_delay_ms", "1h 2min 3.5s 4ms", "3723504");
    config_expect_good("dead_shown_s", "1M30S", "90");
    config_expect_good("tombstone.hours", "1d12h", "36");
    config_expect_bad("tombstone.hours", "1h30m");
    config_expect_bad("vnodes", "1m30s");
    const char *bad[] = {"1m30",  "30s1m", "1m1m",    "1m-30s",
                         "1m,3s", "m30s",  "1s0.5ms", "213503982334d23h"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        config_expect_bad("ring.removal_delay_ms", bad[i]);
    }
}

Test(config, a_time_may_have_a_unit) {
    const char *good[][3] = {{"probe.period_ms", "1s", "1000"},
                             {"probe.period_ms", "1.5 s", "1500"},
                             {"probe.period_ms", "250ms", "250"},
                             {"probe.period_ms", "0.25 sec", "250"},
                             {"probe.period_ms", "1 min", "60000"},
                             {"probe.period_ms", "1000", "1000"},
                             {"dead_shown_s", "2m", "120"},
                             {"dead_shown_s", "3000ms", "3"},
                             {"tombstone.hours", "2d", "48"},
                             {"tombstone.hours", "90000 s", "25"},
                             {"ring.removal_delay_ms", "1h", "3600000"}};
    for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
        config_expect_good(good[i][0], good[i][1], good[i][2]);
    }
    const char *bad[][2] = {
        {"probe.period_ms", "2m"},  {"probe.period_ms", "1.5ms"},
        {"dead_shown_s", "1500ms"}, {"probe.period_ms", "1 week"},
        {"gossip.fanout", "1s"},    {"gossip.packets_per_s", "1s"},
        {"tombstone.hours", "90m"}, {"probe.period_ms", "99999999999999999999s"},
        {"probe.period_ms", "s"},   {"probe.period_ms", "0.00000000000000000001s"}};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        config_expect_bad(bad[i][0], bad[i][1]);
    }
}

Test(config, a_choice_accepts_its_words_only) {
    const char *words[][6] = {{"preset", "lan", "wan", "local"},
                              {"insecure", "yes", "no"},
                              {"require_replay_protection", "yes", "no"},
                              {"profile", "henge", "lifeguard", "classic"},
                              {"transport", "auto", "io_uring", "epoll", "memory"}};
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        for (size_t j = 1; j < 6 && words[i][j] != NULL; j++) {
            config_expect_good(words[i][0], words[i][j], words[i][j]);
        }
        config_expect_bad(words[i][0], "");
        config_expect_bad(words[i][0], "2");
        config_expect_bad(words[i][0], "maybe");
    }
    config_expect_good("preset", "LAN", "lan");
    config_expect_good("transport", "io-uring", "io_uring");
    config_expect_bad("preset", "1");
}

Test(config, yes_and_no_may_be_written_in_several_ways) {
    const char *yes[] = {"yes", "Yes", "true", "TRUE", "on", "y", "1", " yes ", "\"yes\""};
    const char *no[] = {"no", "false", "Off", "n", "0"};
    for (size_t i = 0; i < sizeof(yes) / sizeof(yes[0]); i++) {
        config_expect_good("insecure", yes[i], "yes");
    }
    for (size_t i = 0; i < sizeof(no) / sizeof(no[0]); i++) {
        config_expect_good("insecure", no[i], "no");
    }
}

Test(config, a_key_may_be_written_as_a_flag_or_a_variable) {
    const char *keys[] = {"probe.period_ms",       "probe-period-ms",       "PROBE_PERIOD_MS",
                          "HENGE_PROBE_PERIOD_MS", "henge.probe.period-ms", "--probe-period-ms"};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        struct fixture fixture = config_fresh();
        char text[16];
        cr_assert_eq(config_try(&fixture, keys[i], "321"), HENGE_OK, "%s", fixture.reason);
        cr_assert_eq(fixture.config.probe_period_ms, 321);
        cr_assert_eq(henge_config_get(&fixture.config, keys[i], text, sizeof(text)), HENGE_OK);
        cr_assert_str_eq(text, "321");
    }
}

Test(config, a_mistyped_key_gets_a_suggestion) {
    static const char *const own[] = {"log_level", "control", NULL};
    const char *cases[][2] = {
        {"zoen", "zone"},          {"lable", "label"},    {"probe_period", "probe.period_ms"},
        {"metadata", "meta"},      {"HENGE_ZON", "zone"}, {"data-dri", "data_dir"},
        {"log_levl", "log_level"}, {"zone", "zone"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const char *nearest = henge_config_suggest(cases[i][0], own);
        cr_assert_not_null(nearest, "%s", cases[i][0]);
        cr_assert_str_eq(nearest, cases[i][1], "%s: %s", cases[i][0], nearest);
    }
    const char *strange[] = {"", "x", "colour", "no_such_key",
                             "a_key_that_is_much_longer_than_any_key_that_there_is_in_the_table"};
    for (size_t i = 0; i < sizeof(strange) / sizeof(strange[0]); i++) {
        cr_assert_null(henge_config_suggest(strange[i], NULL), "%s", strange[i]);
    }
    struct fixture fixture = config_fresh();
    cr_assert_eq(config_try(&fixture, "zoen", "z"), HENGE_INVALID);
    cr_assert_str_eq(fixture.reason, "zoen: unknown setting; did you mean 'zone'?");
}

Test(config, an_unknown_key_is_refused_by_name) {
    struct fixture fixture = config_fresh();
    cr_assert_eq(config_try(&fixture, "probe_period", "1"), HENGE_INVALID);
    cr_assert_not_null(strstr(fixture.reason, "probe_period"));
    cr_assert_eq(config_try(&fixture, "", "1"), HENGE_INVALID);
    cr_assert_eq(config_try(&fixture, NULL, "1"), HENGE_INVALID);
    cr_assert_eq(config_try(&fixture, "name", NULL), HENGE_INVALID);
    cr_assert_eq(henge_config_set(NULL, "name", "x", NULL, 0), HENGE_INVALID);
    char text[8];
    cr_assert_eq(henge_config_get(&fixture.config, "nothing", text, sizeof(text)), HENGE_NOT_FOUND);
    fixture.config.size_bytes = 1;
    cr_assert_eq(config_try(&fixture, "name", "x"), HENGE_INVALID, "not filled by init");
}

Test(config, a_reason_is_cut_to_the_caller_s_buffer) {
    struct fixture fixture = config_fresh();
    char whole[HENGE_REASON_BYTES];
    cr_assert_eq(henge_config_set(&fixture.config, "threads", "9", whole, sizeof(whole)),
                 HENGE_INVALID);
    for (size_t room = 0; room <= strlen(whole) + 1; room++) {
        char *exact = malloc(room + 1);
        memset(exact, '#', room + 1);
        cr_assert_eq(henge_config_set(&fixture.config, "threads", "9", exact, room), HENGE_INVALID);
        if (room > 0) {
            cr_assert_eq(strlen(exact), room - 1);
            cr_assert_eq(strncmp(exact, whole, room - 1), 0);
        }
        cr_assert_eq(exact[room], '#', "nothing is written past the room");
        free(exact);
    }
}

Test(config, a_preset_replaces_protocol_settings_and_keeps_the_others) {
    struct fixture fixture = config_fresh();
    cr_assert_eq(config_try(&fixture, "name", "kept"), HENGE_OK);
    cr_assert_eq(config_try(&fixture, "probe.period_ms", "777"), HENGE_OK);
    cr_assert_eq(config_try(&fixture, "preset", "local"), HENGE_OK);
    struct henge_config local;
    henge_config_init(&local, HENGE_PRESET_LOCAL);
    cr_assert_eq(fixture.config.probe_period_ms, 200);
    cr_assert_eq(local.probe_period_ms, 200);
    cr_assert_eq(local.probe_timeout_min_ms, 20);
    cr_assert_eq(local.probe_timeout_max_ms, 100);
    cr_assert_eq(local.gossip_tick_ms, 50);
    cr_assert_str_eq(fixture.config.name, "kept");
    struct henge_config wan;
    henge_config_init(&wan, HENGE_PRESET_WAN);
    cr_assert_eq(wan.probe_period_ms, 2000);
    cr_assert_eq(wan.probe_timeout_min_ms, 200);
    cr_assert_eq(wan.probe_timeout_max_ms, 2000);
    cr_assert_eq(wan.gossip_tick_ms, 500);
}

Test(config, what_all_nodes_share_or_sizes_memory_needs_a_restart) {
    static const char *const fixed[] = {"name",      "key",        "label",
                                        "ring_salt", "profile",    "members_max",
                                        "threads",   "ring.roles", "no such"};
    for (size_t i = 0; i < sizeof(fixed) / sizeof(fixed[0]); i++) {
        cr_expect_not(henge_config_can_change(fixed[i]), "%s", fixed[i]);
    }
    cr_expect(henge_config_can_change("join"));
    cr_expect(henge_config_can_change("gossip.burst"));
    cr_expect(henge_config_can_change("HENGE_GOSSIP_BURST"));
}

Test(config, every_setting_is_described_once_and_can_be_read_back) {
    struct fixture fixture = config_fresh();
    const struct henge_config_key *row;
    size_t count = 0;
    for (; (row = henge_config_describe(count)) != NULL; count++) {
        cr_assert_gt(strlen(row->value_form), 0, "%s", row->key);
        cr_assert_gt(strlen(row->description), 20, "%s", row->key);
        for (size_t other = 0; other < count; other++) {
            cr_assert_str_neq(henge_config_describe(other)->key, row->key);
        }
        char text[HENGE_REASON_BYTES];
        cr_assert_eq(henge_config_get(&fixture.config, row->key, text, sizeof(text)), HENGE_OK);
        /* set accepts what get gives, except for an unset name and for secrets. */
        if (strcmp(row->key, "name") != 0 && strcmp(text, "unset") != 0) {
            cr_assert_eq(config_try(&fixture, row->key, text), HENGE_OK, "%s", fixture.reason);
        }
    }
    struct fixture untouched = config_fresh();
    fixture.config.ring_policy_overridden = 0; /* the values are the same, but now explicit */
    cr_assert_eq(memcmp(&untouched.config, &fixture.config, sizeof(fixture.config)), 0);
    size_t others = 42; /* settings that are no numbers */
    cr_assert_eq(count, sizeof(number_keys) / sizeof(number_keys[0]) + others);
    cr_assert_null(henge_config_describe(SIZE_MAX));
}

Test(config, networks_are_checked_and_must_contain_the_own_address) {
    struct fixture fixture = config_fresh();
    char reason[HENGE_REASON_BYTES] = "";
    cr_assert_eq(config_try(&fixture, "networks", "127.0.0.0/8, 10/8"), HENGE_INVALID);
    cr_assert_eq(config_try(&fixture, "networks", "::1 ::2 ::3 ::4 ::5 ::6 ::7 ::8 ::9"),
                 HENGE_INVALID);
    cr_assert_eq(config_try(&fixture, "insecure", "yes"), HENGE_OK);
    cr_assert_eq(config_try(&fixture, "name", "a"), HENGE_OK);
    cr_assert_eq(config_try(&fixture, "networks", "127.1.0.0/16"), HENGE_OK);
    cr_assert_eq(henge_config_validate(&fixture.config, reason, sizeof(reason)), HENGE_INVALID);
    cr_assert_not_null(strstr(reason, "own address 127.0.0.1:7946 is not covered"), "%s", reason);
    cr_assert_eq(config_try(&fixture, "advertise", "127.1.0.1:7946"), HENGE_OK);
    cr_assert_eq(henge_config_validate(&fixture.config, reason, sizeof(reason)), HENGE_OK, "%s",
                 reason);
}

Test(config, get_reports_a_buffer_that_is_too_small) {
    struct fixture fixture = config_fresh();
    cr_assert_eq(config_try(&fixture, "name", "abc"), HENGE_OK);
    cr_assert_eq(config_try(&fixture, "join", "abc:1,def:2"), HENGE_OK);
    char text[12];
    cr_assert_eq(henge_config_get(&fixture.config, "name", text, 4), HENGE_OK);
    cr_assert_eq(henge_config_get(&fixture.config, "name", text, 3), HENGE_FULL);
    cr_assert_eq(henge_config_get(&fixture.config, "join", text, 12), HENGE_OK);
    for (size_t room = 1; room < 12; room++) {
        cr_assert_eq(henge_config_get(&fixture.config, "join", text, room), HENGE_FULL);
    }
    cr_assert_eq(config_try(&fixture, "meta", "a=1\nb=2\nc=3"), HENGE_OK);
    cr_assert_eq(henge_config_get(&fixture.config, "meta", text, 12), HENGE_OK);
    for (size_t room = 1; room < 12; room++) {
        cr_assert_eq(henge_config_get(&fixture.config, "meta", text, room), HENGE_FULL, "%zu",
                     room);
    }
    cr_assert_eq(henge_config_get(&fixture.config, "name", text, 0), HENGE_INVALID);
}
