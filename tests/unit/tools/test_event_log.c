/* The log lines about members: one per event, and a summary when there are many. */
#include "admin/events/event_log.h"
#include "admin/support/log.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

static struct event_log event_log;
static int file;
static char shown[1 << 16];

/* Redirects the log to a deleted file. */
static void log_begin(bool as_json) {
    char path[] = "/tmp/henge-event-log-XXXXXX";
    file = mkstemp(path);
    cr_assert_geq(file, 0);
    unlink(path);
    cr_assert_eq(dup2(file, STDERR_FILENO), STDERR_FILENO);
    admin_log_init(HENGE_LOG_INFO, as_json);
    event_log_init(&event_log);
}

static const char *log_text(void) {
    ssize_t bytes = pread(file, shown, sizeof(shown) - 1, 0);
    shown[bytes > 0 ? bytes : 0] = '\0';
    return shown;
}

static unsigned lines_count(void) {
    unsigned count = 0;
    for (const char *at = log_text(); *at != '\0'; at++) {
        count += *at == '\n';
    }
    return count;
}

static struct henge_event event_of(enum henge_event_type type, const char *name) {
    struct henge_event event = {.type = type, .time_ms = 100000, .address.port = 7};
    snprintf(event.name, sizeof(event.name), "%s", name);
    return event;
}

static void add(enum henge_event_type type, const char *name, const char *reason, uint64_t now_ms) {
    const struct henge_event event = event_of(type, name);
    const struct event_details details = {.zone = "a", .reason = reason};
    event_log_add(&event_log, &event, &details, now_ms);
}

static void expect_line(const char *wanted) {
    cr_expect_not_null(strstr(log_text(), wanted), "no \"%s\" in\n%s", wanted, shown);
}

Test(event_log, each_event_is_a_line_with_name_address_and_reason) {
    log_begin(false);
    add(HENGE_MEMBER_JOINED, "n1", "", 0);
    add(HENGE_MEMBER_FAILED, "n1", "no answer for 3.4 s", 1);
    add(HENGE_MEMBER_EVICTED, "n2", "evicted by an operator on n3", 2);
    expect_line("info  member n1 joined (127.0.0.1:7, zone a)\n");
    expect_line("warn  member n1 is dead: no answer for 3.4 s (127.0.0.1:7, zone a)\n");
    expect_line("warn  member n2 was evicted by an operator on n3 (127.0.0.1:7, zone a)\n");
}

Test(event_log, a_planned_stop_is_not_logged_as_a_death) {
    log_begin(false);
    const struct henge_event event = event_of(HENGE_MEMBER_FAILED, "n1");
    const struct event_details details = {.is_planned_stop = true, .zone = "", .reason = "silent"};
    event_log_add(&event_log, &event, &details, 0);
    expect_line("info  member n1 has stopped, and keeps its keys");
}

Test(event_log, a_member_that_is_back_is_logged_with_its_absence) {
    log_begin(false);
    const struct former_member before = {.status = "DEAD", .since_ms = 100000 - 12300};
    struct henge_event event = event_of(HENGE_MEMBER_JOINED, "n1");
    const struct event_details details = {.zone = "", .reason = "", .since = &before};
    event_log_add(&event_log, &event, &details, 0);
    expect_line("member n1 is back after 12.3 s (127.0.0.1:7); it was DEAD\n");
    event.cause = HENGE_CAUSE_RETURNED;
    event_log_add(&event_log, &event, &details, 1);
    expect_line("it was DEAD, but kept running (paused or partitioned)\n");
}

/* A supervisor restarts a daemon within a second, before another member suspects it. */
Test(event_log, a_fast_restart_is_logged) {
    log_begin(false);
    const struct event_details details = {.zone = "", .reason = "restarted"};
    struct henge_event event = event_of(HENGE_MEMBER_UPDATED, "n1");
    event_log_add(&event_log, &event, &details, 0);
    cr_expect_eq(lines_count(), 0, "new metadata is logged at level debug");
    event.cause = HENGE_CAUSE_RESTARTED;
    event_log_add(&event_log, &event, &details, 1);
    expect_line("info  member n1 restarted (127.0.0.1:7)\n");
}

Test(event_log, an_event_about_this_node_names_the_remedy) {
    log_begin(false);
    const struct event_details details = {.is_self = true, .zone = "", .reason = ""};
    const struct henge_event left = event_of(HENGE_MEMBER_LEFT, "n1");
    event_log_add(&event_log, &left, &details, 0);
    expect_line("this node (n1) has left");
    expect_line("until you rejoin with 'henge join HOST:PORT'");
}

Test(event_log, a_thousand_joins_make_a_few_lines) {
    char name[16];
    log_begin(false);
    for (unsigned i = 0; i < 1000; i++) {
        snprintf(name, sizeof(name), "n%u", i);
        add(HENGE_MEMBER_JOINED, name, "", i);
    }
    add(HENGE_MEMBER_FAILED, "n3", "", 1000); /* another kind has lines of its own */
    cr_expect_eq(lines_count(), EVENT_LOG_LINES + 1);
    event_log_turn(&event_log, EVENT_LOG_WINDOW_MS - 1);
    cr_expect_eq(lines_count(), EVENT_LOG_LINES + 1);
    event_log_turn(&event_log, EVENT_LOG_WINDOW_MS);
    expect_line("info  990 more members joined: n10, n11, n12, n13, n14, n15, n16, n17 and 982 "
                "others\n");
    cr_expect_eq(lines_count(), EVENT_LOG_LINES + 2);
    cr_expect_eq(event_log.window_end_ms, UINT64_MAX, "nothing more to wait for");
    add(HENGE_MEMBER_JOINED, "n1", "", 2 * EVENT_LOG_WINDOW_MS);
    cr_expect_eq(lines_count(), EVENT_LOG_LINES + 3);
}

Test(event_log, the_json_log_has_the_fields_of_the_event) {
    log_begin(true);
    add(HENGE_MEMBER_FAILED, "n1", "no answer for 3.4 s", 0);
    expect_line("\"level\": \"warn\", \"message\": \"member n1 is dead");
    expect_line("\"event\": \"member-failed\"");
    expect_line("\"name\": \"n1\"");
    expect_line("\"reason\": \"no answer for 3.4 s\"");
}
