/* What an event changes in the daemon: the former members and the log. */
#include "tests/unit/tools/fake_library.h"
#include "admin/event_feed.h"
#include "admin/support/log.h"
#include "admin/common/json_tools.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static struct henge_admin daemon_; /* daemon is a function of libc */
static char directory[] = "/tmp/henge-feed-XXXXXX";

static enum control_next handle(void *context, uint64_t client, const json_t *request,
                                json_t **reply_out) {
    (void)context, (void)client, (void)request, (void)reply_out;
    return CONTROL_LATER;
}

static void setup(void) {
    char path[64];
    struct reason reason;
    const struct control_handler handler = {.handle = handle};
    static struct admin_options options;
    daemon_.options = &options;
    cr_assert_not_null(mkdtemp(directory));
    snprintf(path, sizeof(path), "%s/s", directory);
    daemon_.server = control_server_open(path, &handler, &reason);
    cr_assert_not_null(daemon_.server, "%s", reason.text);
    admin_log_init(HENGE_LOG_ERROR, false);
    event_log_init(&daemon_.event_log);
}

static void teardown(void) {
    control_server_close(daemon_.server);
    member_updates_clear(&daemon_.updates);
    rmdir(directory);
}

TestSuite(event_feed, .init = setup, .fini = teardown);

static void member_add(const char *name, enum henge_member_status status) {
    fake.members[fake.members_count] = (struct henge_member){.name = name,
                                                             .zone = "a",
                                                             .region = "",
                                                             .role = "",
                                                             .slot = (uint32_t)fake.members_count,
                                                             .status = status,
                                                             .last_seen_ms = 2400};
    fake.members_count++;
}

static void feed(struct henge_event event, const char *name) {
    snprintf(event.name, sizeof(event.name), "%s", name);
    event.time_ms = 1000;
    fake.events[0] = event;
    fake.events_count = 1;
    fake.events_taken = 0;
    event_feed_turn(&daemon_, 0);
}

/* Checks the only former member. */
static void expect_former(const char *name, const char *status, const char *reason) {
    cr_assert_eq(daemon_.former.count, 1);
    cr_expect_str_eq(daemon_.former.members[0].name, name);
    cr_expect_str_eq(daemon_.former.members[0].status, status);
    cr_expect_str_eq(daemon_.former.members[0].reason, reason);
}

Test(event_feed, a_dead_member_is_listed_with_the_reason_until_it_is_back) {
    member_add("n1", HENGE_ALIVE);
    member_add("n2", HENGE_DEAD);
    member_add("n3", HENGE_ALIVE);
    feed(
        (struct henge_event){
            .type = HENGE_MEMBER_FAILED, .cause = HENGE_CAUSE_SILENT, .accusers = 3, .by = 2},
        "n2");
    expect_former("n2", "DEAD",
                  "did not answer probes of n3 and 2 others; last contact 2.4 s before");
    cr_expect_str_eq(daemon_.former.members[0].zone, "a");
    feed((struct henge_event){.type = HENGE_MEMBER_JOINED, .by = HENGE_NO_SLOT}, "n2");
    cr_expect_eq(daemon_.former.count, 0);
}

Test(event_feed, the_eviction_of_this_node_is_not_logged_twice) {
    member_add("n1", HENGE_ALIVE); /* as the fake node is called */
    feed((struct henge_event){.type = HENGE_MEMBER_EVICTED, .by = HENGE_NO_SLOT}, "n1");
    cr_expect_eq(daemon_.event_log.kinds[HENGE_MEMBER_EVICTED].lines, 0, "the library has said it");
}

Test(event_feed, a_dead_member_that_is_evicted_elsewhere_is_listed_as_evicted) {
    feed((struct henge_event){.type = HENGE_MEMBER_FAILED, .by = HENGE_NO_SLOT}, "n2");
    feed((struct henge_event){.type = HENGE_MEMBER_REMOVED,
                              .cause = HENGE_CAUSE_EVICTED,
                              .by = HENGE_NO_SLOT},
         "n2");
    expect_former("n2", "EVICTED", "evicted by an operator after it was declared dead");
}

Test(event_feed, after_lost_events_the_list_follows_the_view) {
    member_add("n1", HENGE_ALIVE);
    member_add("n2", HENGE_ALIVE);
    member_add("n3", HENGE_DEAD);
    feed((struct henge_event){.type = HENGE_MEMBER_FAILED, .by = HENGE_NO_SLOT}, "n2");
    cr_assert_eq(daemon_.former.count, 1);
    feed((struct henge_event){.type = HENGE_RESYNC, .lost = 7, .by = HENGE_NO_SLOT}, "");
    expect_former("n3", "DEAD", "unknown: its event was lost");
}

/* Feeds an update of n2, and returns what the history says about it, or "not kept". */
static const char *updated(void) {
    static char text[128];
    const size_t count = daemon_.history.count;
    size_t offset = daemon_.history.used_bytes;
    feed((struct henge_event){.type = HENGE_MEMBER_UPDATED, .by = HENGE_NO_SLOT}, "n2");
    if (daemon_.history.count == count) {
        return "not kept";
    }
    const struct history_entry entry = event_history_read(&daemon_.history, &offset);
    json_t *event = history_entry_json(&entry);
    snprintf(text, sizeof(text), "%s", json_text(event, "change", ""));
    json_decref(event);
    return text;
}

Test(event_feed, the_history_says_what_an_update_changed_and_omits_internal_ones) {
    struct henge_member *member = &fake.members[0];
    member_add("n2", HENGE_ALIVE);
    member->ring_state = HENGE_RING_ACTIVE;
    feed((struct henge_event){.type = HENGE_MEMBER_JOINED, .by = HENGE_NO_SLOT}, "n2");
    cr_expect_str_eq(updated(), "", "without henge's metadata, it cannot be about that");
    member->metadata_count = 1;
    fake.metadata_key = "henge.store.00";
    fake.metadata_value = "1";
    daemon_.history.last_ms = 0;
    cr_expect_str_eq(updated(), "not kept");
    cr_expect_eq(daemon_.history.last_ms, 1000, "the cluster has still changed");
    member->ring_state = HENGE_RING_DRAINING;
    member->weight = 2;
    cr_expect_str_eq(updated(), "began draining, changed its weight to 2");
    fake.metadata_key = "rack";
    cr_expect_str_eq(updated(), "changed its metadata");
}
