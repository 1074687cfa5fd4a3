/* Conditions that an application defines, through the public API, in simulated time. */
#include "core/runtime/runtime_internal.h"
#include "tests/support/hosts.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

static struct henge_node *node;
static struct henge_condition_state active[HENGE_CONDITIONS_MAX];
static char logged[4096];

static void log_line(void *context, enum henge_log_level level, const char *line) {
    const size_t used = strlen(logged);
    (void)context;
    if (strstr(line, "condition shop.") != NULL) {
        snprintf(logged + used, sizeof(logged) - used, "%s %s\n",
                 level == HENGE_LOG_ERROR ? "error" : "warning", line);
    }
}

static void begin(void) {
    hosts_begin(1);
    cr_assert_eq(host_start(0), HENGE_OK);
    hosts[0].runtime->log = (struct henge_log){.level = HENGE_LOG_WARN, .write = log_line};
    node = hosts[0].node;
    hosts_run(1000);
    cr_assert_eq(henge_condition_define(node, "shop.slow", HENGE_SEVERITY_WARNING, false),
                 HENGE_OK);
    cr_assert_eq(henge_condition_define(node, "shop.down", HENGE_SEVERITY_CRITICAL, true),
                 HENGE_OK);
}

TestSuite(application_conditions, .init = begin, .fini = hosts_end);

static size_t get_active(void) {
    size_t count;
    active[0].size_bytes = sizeof(active[0]);
    cr_assert_eq(henge_conditions_get(node, active, HENGE_CONDITIONS_MAX, &count), HENGE_OK);
    return count;
}

static bool has_metric(const char *labels_and_value) {
    static char text[64 * 1024];
    size_t bytes;
    cr_assert_eq(henge_stats_prometheus(node, text, sizeof(text), &bytes), HENGE_OK);
    return strstr(text, labels_and_value) != NULL;
}

static size_t count_events(struct henge_events *events) {
    struct henge_event event;
    size_t count = 0;
    hosts_run(100);
    while (henge_events_next(events, &event) == HENGE_OK) {
        count += event.type == HENGE_CONDITIONS_CHANGED;
    }
    return count;
}

Test(application_conditions, are_reported_like_those_of_the_library) {
    struct henge_events *events;
    cr_assert_eq(henge_events_subscribe(node, 1U << HENGE_CONDITIONS_CHANGED, 64, &events),
                 HENGE_OK);
    cr_expect_eq(get_active(), 0u);
    cr_expect(has_metric("name=\"shop.down\",severity=\"critical\"} 0\n"));

    cr_assert_eq(henge_condition_raise(node, "shop.down", "db1 is down", "start it"), HENGE_OK);
    cr_assert_eq(get_active(), 1u);
    cr_expect_str_eq(active[0].name, "shop.down");
    cr_expect_str_eq(active[0].cause, "db1 is down");
    cr_expect_str_eq(active[0].remedy, "start it");
    cr_expect(active[0].blocks_readiness && !active[0].blocks_stability && active[0].since_ms > 0);
    cr_expect(henge_condition_is_active(node, "shop.down"));
    cr_expect(has_metric("name=\"shop.down\",severity=\"critical\"} 1\n"));
    cr_expect_eq(count_events(events), 1u);

    const uint64_t since_ms = active[0].since_ms;
    hosts_run(5000);
    cr_assert_eq(henge_condition_raise(node, "shop.down", "db2 is down", "start it"), HENGE_OK);
    cr_assert_eq(get_active(), 1u);
    cr_expect_str_eq(active[0].cause, "db2 is down");
    cr_expect_eq(active[0].since_ms, since_ms);
    cr_expect_eq(count_events(events), 0u);

    cr_assert_eq(henge_condition_clear(node, "shop.down"), HENGE_OK);
    cr_assert_eq(henge_condition_clear(node, "shop.down"), HENGE_OK);
    cr_expect_eq(get_active(), 0u);
    cr_expect_not(henge_condition_is_active(node, "shop.down"));
    cr_expect_eq(count_events(events), 1u);
    cr_expect_str_eq(logged, "error h0: condition shop.down raised: db1 is down; start it\n"
                             "warning h0: condition shop.down cleared\n");
    henge_events_unsubscribe(events);
}

Test(application_conditions, are_sorted_by_severity_after_those_of_the_library) {
    cr_assert_eq(henge_condition_raise(node, "shop.slow", "cause", "remedy"), HENGE_OK);
    cr_assert_eq(henge_condition_raise(node, "shop.down", "cause", "remedy"), HENGE_OK);
    cr_assert_eq(henge_node_set_health(node, HENGE_FAILING), HENGE_OK);
    hosts_run(2000);
    cr_assert_eq(get_active(), 3u);
    cr_expect_str_eq(active[0].name, "shop.down");
    cr_expect_str_eq(active[1].name, "members_failing");
    cr_expect_str_eq(active[2].name, "shop.slow");
}

Test(application_conditions, texts_become_one_line_of_whole_characters) {
    char cause[2 * HENGE_CONDITION_TEXT_BYTES + 1] = "";
    for (size_t i = 0; i < HENGE_CONDITION_TEXT_BYTES; i++) {
        memcpy(cause + 2 * i, "\xc3\xa9", 3);
    }
    cr_assert_eq(henge_condition_raise(node, "shop.slow", cause, "a\nb\033c\xff"), HENGE_OK);
    cr_assert_eq(get_active(), 1u);
    cr_expect_eq(strlen(active[0].cause), HENGE_CONDITION_TEXT_BYTES - 2u);
    cr_expect_str_eq(active[0].remedy, "a b c?");
}

Test(application_conditions, bad_calls_change_nothing) {
    const char *const names[] = {NULL,          "",
                                 "no_majority", "down",
                                 ".down",       "shop.",
                                 "a.b.c",       "Shop.down",
                                 "a.b\"",       "shop.a_name_of_48_bytes_which_is_one_too_many___"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        cr_expect_eq(henge_condition_define(node, names[i], HENGE_SEVERITY_WARNING, false),
                     HENGE_INVALID, "name %zu", i);
    }
    cr_expect_eq(henge_condition_define(node, "shop.other", 0, false), HENGE_INVALID);
    cr_expect_eq(henge_condition_define(node, "shop.down", HENGE_SEVERITY_CRITICAL, true),
                 HENGE_OK);
    cr_expect_eq(henge_condition_define(node, "shop.down", HENGE_SEVERITY_WARNING, true),
                 HENGE_CONFLICT);
    cr_expect_eq(henge_condition_raise(node, "no_majority", "cause", "remedy"), HENGE_NOT_FOUND);
    cr_expect_eq(henge_condition_raise(node, "shop.down", "", "remedy"), HENGE_INVALID);
    cr_expect_eq(henge_condition_raise(node, "shop.down", "cause", NULL), HENGE_INVALID);
    cr_expect_eq(henge_condition_clear(node, "shop.other"), HENGE_NOT_FOUND);
    cr_expect_eq(henge_condition_clear(node, NULL), HENGE_INVALID);
    cr_expect_eq(get_active(), 0u);
    active[0].size_bytes = sizeof(active[0]);
    cr_expect_eq(henge_condition_defined_at(node, 2, &active[0]), HENGE_NOT_FOUND);
}

Test(application_conditions, their_number_is_limited) {
    char name[HENGE_CONDITION_NAME_BYTES];
    for (int i = 2; i < HENGE_APPLICATION_CONDITIONS_MAX; i++) {
        snprintf(name, sizeof(name), "shop.%042d", i);
        cr_assert_eq(henge_condition_define(node, name, HENGE_SEVERITY_CRITICAL, false), HENGE_OK);
        cr_assert_eq(henge_condition_raise(node, name, "cause", "remedy"), HENGE_OK);
    }
    cr_expect_eq(henge_condition_define(node, "shop.more", HENGE_SEVERITY_WARNING, false),
                 HENGE_FULL);
    cr_expect_eq(get_active(), HENGE_APPLICATION_CONDITIONS_MAX - 2u);
    cr_expect(has_metric(name));
}
