/* replication/tests/unit/managed/test_watchdog.c - what a member concludes from the evidence of its
 * data path. The data oracle covers the failover. */
#include "core/managed/health/condition_faults.h"
#include "core/runtime/runtime_internal.h"
#include "services/messenger/links.h"
#include "services/messenger/messenger_internal.h"
#include "tests/unit/condition_lookup.h"
#include "tests/support/nodes.h"
#include "replication/tests/unit/managed/fleet.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

static struct henge_watchdog *watchdog_of(struct fleet *fleet, uint32_t index) {
    struct henge_watchdog *watchdog;
    cr_assert_eq(henge_watchdog_create(fleet->members[index].node, &watchdog), HENGE_OK);
    return watchdog;
}

/* As another member sees it. */
static bool is_raised(struct fleet *fleet, const char *name) {
    return henge_condition_is_active(fleet->members[0].node, name);
}

static bool is_down(struct fleet *fleet, uint32_t index) {
    return fleet_roster(fleet, 0, index).status == HENGE_ROSTER_DOWN;
}

/* The nodes of a runtime share their slots. */
static uint32_t slot_of(struct fleet *fleet, uint32_t index) {
    const struct henge_view *view;
    henge_reader_begin(fleet->members[index].reader, &view);
    const uint32_t slot = henge_view_self(view);
    henge_reader_end(fleet->members[index].reader);
    return slot;
}

/* The member's node keeps running. */
static void run_without_polls(struct fleet *fleet, uint32_t index, uint32_t ms) {
    struct henge_topology *topology = fleet->members[index].topology;
    fleet->members[index].topology = NULL;
    fleet_run(fleet, ms);
    fleet->members[index].topology = topology;
}

Test(watchdog, one_stalled_worker_among_many_is_noticed_and_an_idle_one_is_not) {
    struct fleet *fleet = fleet_settled(4);
    struct henge_watchdog *workers[128];
    for (size_t i = 0; i < 128; i++) {
        workers[i] = watchdog_of(fleet, 2);
        henge_watchdog_progress(workers[i]);
        henge_watchdog_idle(workers[i]);
    }
    const uint64_t epoch = fleet_status(fleet, 0).epoch;
    for (int i = 0; i < 10; i++) {
        henge_watchdog_progress(workers[77]);
        fleet_run(fleet, 2000);
    }
    cr_expect(fleet_status(fleet, 0).epoch == epoch && !is_raised(fleet, "members_stalled"));
    FLEET_AWAIT(fleet, is_down(fleet, 2) && is_raised(fleet, "members_stalled"));
    henge_watchdog_destroy(workers[77]);
    fleet_settle(fleet, 4);
    cr_expect_not(is_raised(fleet, "members_stalled"));
    fleet_destroy(fleet);
}

Test(watchdog, a_late_poll_counts_only_after_punctual_ones) {
    struct fleet *fleet = fleet_settled(4);
    fleet_run(fleet, 5000);
    run_without_polls(fleet, 2, 10000);
    cr_expect(is_down(fleet, 2) && is_raised(fleet, "members_stalled"));
    for (int i = 0; i < 6; i++) {
        fleet_run(fleet, 200);
        run_without_polls(fleet, 2, 10000);
        cr_expect_not(is_raised(fleet, "members_stalled"));
    }
    cr_expect_eq(fleet_roster(fleet, 0, 2).status, HENGE_ROSTER_UP);
    fleet_destroy(fleet);
}

/* Returns the cause of members_stalled as another member sees it, or "". */
static const char *stall_cause(struct fleet *fleet) {
    const struct henge_condition_state *condition =
        condition_of(fleet->members[0].node, "members_stalled");
    return condition != NULL ? condition->cause : "";
}

static void expect_blame(bool is_asynchronous, bool keeps_working, const char *culprit) {
    struct fleet *fleet = fleet_settled(4);
    struct henge_watchdog *watchdog = watchdog_of(fleet, 2);
    henge_watchdog_progress(watchdog);
    henge_watchdog_sync_begin(watchdog);
    for (int i = 0; i < 100; i++) {
        if (is_asynchronous && (i == 0 || (keeps_working && i % 10 == 0))) {
            henge_watchdog_progress(watchdog);
        }
        fleet_run(fleet, 100);
        const char *cause = stall_cause(fleet);
        cr_assert(cause[0] == '\0' || strstr(cause, culprit) != NULL, "%s", cause);
    }
    cr_expect(is_down(fleet, 2) && is_raised(fleet, "members_stalled"));
    fleet_destroy(fleet);
}

Test(watchdog, an_overdue_sync_is_blamed_on_the_disk_unless_its_thread_hangs_elsewhere) {
    expect_blame(false, false, "has a disk");
    expect_blame(true, true, "has a disk");
    expect_blame(true, false, "has an application thread");
}

Test(watchdog, a_slow_disk_is_reported_but_stays_a_primary) {
    struct fleet *fleet = fleet_settled(4);
    struct henge_watchdog *watchdog = watchdog_of(fleet, 2);
    const uint64_t epoch = fleet_status(fleet, 0).epoch;
    for (int i = 0; i < 6; i++) {
        cr_expect(i > 2 || !is_raised(fleet, "disks_slow"));
        henge_watchdog_sync_begin(watchdog);
        fleet_run(fleet, 1000);
        henge_watchdog_sync_end(watchdog);
    }
    cr_expect(is_raised(fleet, "disks_slow"));
    FLEET_AWAIT(fleet, !is_raised(fleet, "disks_slow"));
    cr_expect_eq(fleet_status(fleet, 0).epoch, epoch);
    fleet_destroy(fleet);
}

Test(watchdog, a_link_that_answers_sometimes_is_not_failing) {
    struct fleet *fleet = fleet_settled(4);
    struct henge_watchdog *watchdog = watchdog_of(fleet, 2);
    const uint32_t slot = slot_of(fleet, 3);
    for (int i = 0; i < 40; i++) {
        henge_watchdog_request(watchdog, slot, i % 4 == 0);
        henge_watchdog_request(watchdog, HENGE_NO_SLOT, false);
        fleet_run(fleet, 500);
        cr_assert_not(is_raised(fleet, "links_failing"));
    }
    henge_watchdog_request(watchdog, slot, false);
    fleet_run(fleet, 2000);
    henge_watchdog_request(watchdog, slot, false);
    FLEET_AWAIT(fleet, is_raised(fleet, "links_failing"));
    FLEET_AWAIT(fleet, !is_raised(fleet, "links_failing")); /* the evidence expires */
    cr_expect_not(is_down(fleet, 3)); /* the reporter has shown no contact with others */
    fleet_destroy(fleet);
}

/* The reporter's member table numbers the members differently from its views. */
Test(watchdog, a_dead_member_does_not_hide_a_failing_link_to_another) {
    struct fleet *fleet = fleet_settled(5);
    struct henge_watchdog *watchdog = watchdog_of(fleet, 4);
    fleet_kill(fleet, 1);
    fleet_run(fleet, 20000);
    for (uint32_t peer = 0; peer < 4; peer += peer == 0 ? 2 : 1) {
        for (int i = 0; i < 16; i++) {
            henge_watchdog_request(watchdog, slot_of(fleet, peer), false);
            fleet_run(fleet, 500);
        }
        cr_expect(is_raised(fleet, "links_failing"), "the link to m%u", peer);
        FLEET_AWAIT(fleet, !is_raised(fleet, "links_failing"));
    }
    fleet_destroy(fleet);
}

/* The nodes of a runtime share their slots, so those of a small cluster can be large. */
Test(watchdog, a_link_fails_whatever_the_slot_of_its_member) {
    struct fleet *fleet = fleet_create(1, NULL);
    for (int i = 0; i < LINK_PART_SLOTS; i++) {
        char name[16];
        struct henge_reader *reader;
        (void)snprintf(name, sizeof(name), "other%d", i);
        struct henge_node *other = nodes_start(fleet->runtime, &fleet->config, name, NULL);
        cr_assert_eq(henge_reader_create(other, "test", &reader), HENGE_OK);
    }
    struct henge_watchdog *watchdog = watchdog_of(fleet_form(fleet, 4), 2);
    cr_assert_geq(slot_of(fleet, 3), LINK_PART_SLOTS);
    for (int i = 0; i < 16; i++) {
        henge_watchdog_request(watchdog, slot_of(fleet, 3), false);
        fleet_run(fleet, 500);
    }
    cr_expect(is_raised(fleet, "links_failing"));
    fleet_destroy(fleet);
}

Test(watchdog, every_link_of_a_large_cluster_has_a_separate_state) {
    enum { MEMBERS = 1000, RECOVERS = 65 };
    struct runtime_clock clock = {.is_simulated = true};
    struct link_table links = {.clock = &clock, .failing_ns = 2 * NS_PER_S};
    struct memory memory;
    memory_init(&memory, NULL);
    link_table_grow(&links, &memory, MEMBERS);
    /* The series span the moment at which 32 bits of milliseconds wrap around. */
    const uint64_t start_ns = (UINT32_MAX - UINT64_C(500)) * NS_PER_MS;
    for (uint64_t second = 0; second <= 2; second++) {
        runtime_clock_set(&clock, start_ns + second * NS_PER_S);
        for (uint32_t slot = 0; slot < MEMBERS; slot++) {
            link_symptom_seen(&links, slot, SYMPTOM_UNANSWERED);
            cr_assert_eq(link_state_of(&links, slot), second < 2 ? LINK_PROBING : LINK_FAILING);
        }
    }
    link_got_answer(&links, RECOVERS);
    for (uint32_t slot = 0; slot < MEMBERS; slot++) {
        cr_assert_eq(link_state_of(&links, slot), slot == RECOVERS ? LINK_HEALTHY : LINK_FAILING);
    }
    runtime_clock_set(&clock, start_ns + 13 * NS_PER_S);
    cr_expect_eq(link_state_of(&links, MEMBERS - 1), LINK_HEALTHY);
    link_table_deinit(&links, &memory);
}

Test(watchdog, a_failing_link_between_the_last_two_owners_is_an_outage) {
    struct fleet *fleet = fleet_settled(3);
    struct henge_watchdog *watchdogs[] = {watchdog_of(fleet, 0), watchdog_of(fleet, 1)};
    fleet_kill(fleet, 2);
    FLEET_AWAIT(fleet, is_down(fleet, 2));
    fleet_run(fleet, 10000);
    cr_assert_not(is_raised(fleet, "keys_unavailable"));
    for (int i = 0; i < 40; i++) {
        henge_watchdog_request(watchdogs[0], slot_of(fleet, 1), false);
        henge_watchdog_request(watchdogs[1], slot_of(fleet, 0), false);
        fleet_run(fleet, 500);
    }
    cr_expect(is_raised(fleet, "keys_unavailable"));
    cr_expect(strstr(fleet_status(fleet, 0).advice, "from m0, m1 to m0, m1") != NULL);
    FLEET_AWAIT(fleet, !is_raised(fleet, "keys_unavailable"));
    fleet_destroy(fleet);
}

Test(watchdog, keys_that_need_the_vote_of_an_isolated_member_are_at_risk) {
    struct fleet *fleet = fleet_settled(5);
    struct henge_watchdog *watchdog = watchdog_of(fleet, 3);
    for (int i = 0; i < 80; i++) {
        if (i == 40) {
            cr_assert(is_down(fleet, 3) && !is_raised(fleet, "keys_unavailable"));
            fleet_kill(fleet, 4);
        }
        henge_watchdog_request(watchdog, slot_of(fleet, 0), false);
        henge_watchdog_request(watchdog, slot_of(fleet, 1), false);
        fleet_run(fleet, 500);
    }
    cr_expect(is_raised(fleet, "keys_unavailable"));
    fleet_destroy(fleet);
}

Test(watchdog, a_failing_link_of_a_member_without_keys_is_not_settled) {
    struct fleet *fleet = fleet_settled(3);
    fleet->config.weight = 0;
    fleet_start(fleet, 3);
    FLEET_AWAIT(fleet, fleet_status(fleet, 3).is_settled);
    struct henge_watchdog *watchdog = watchdog_of(fleet, 3);
    for (int i = 0; i < 20; i++) {
        henge_watchdog_request(watchdog, slot_of(fleet, 1), false);
        fleet_run(fleet, 500);
    }
    cr_assert(is_raised(fleet, "links_failing") && !is_down(fleet, 1));
    cr_expect_not(fleet_status(fleet, 0).is_settled);
    cr_expect(strstr(fleet_status(fleet, 0).advice, "requests from m3") != NULL);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).is_settled);
    fleet_destroy(fleet);
}

/* replication/tests/integration/durability/black_hole.py covers the messenger's part. */
Test(watchdog, small_answers_do_not_hide_links_that_drop_large_packets) {
    struct fleet *fleet = fleet_settled(3);
    struct link_table *links = &fleet->members[2].node->env.evidence.links;
    for (int i = 0; i < 20; i++) {
        for (uint32_t peer = 0; peer < 2; peer++) {
            link_symptom_seen(links, slot_of(fleet, peer), SYMPTOM_BLACK_HOLE);
            link_got_answer(links, slot_of(fleet, peer));
        }
        fleet_run(fleet, 500);
        cr_assert(!is_down(fleet, 0) && !is_down(fleet, 1));
    }
    cr_expect(is_down(fleet, 2) && is_raised(fleet, "links_failing"));
    cr_expect(strstr(fleet_status(fleet, 0).advice, "requests from or to m2;") != NULL);
    link_symptom_gone(links, slot_of(fleet, 0), SYMPTOM_BLACK_HOLE);
    link_symptom_gone(links, slot_of(fleet, 1), SYMPTOM_BLACK_HOLE);
    fleet_run(fleet, 3000); /* long before the evidence would expire */
    cr_expect_not(is_raised(fleet, "links_failing"));
    fleet_settle(fleet, 3);
    fleet_destroy(fleet);
}

Test(watchdog, both_ends_of_a_link_that_drops_large_packets_one_way_are_set_aside) {
    struct fleet *fleet = fleet_settled(3);
    struct link_table *links = &fleet->members[2].node->env.evidence.links;
    for (int i = 0; i < 60; i++) {
        link_symptom_seen(links, slot_of(fleet, 1), SYMPTOM_BLACK_HOLE);
        link_got_answer(links, slot_of(fleet, 0));
        fleet_run(fleet, 500);
        cr_assert(!is_down(fleet, 0) && (i < 20 || (is_down(fleet, 1) && is_down(fleet, 2))));
    }
    fleet_destroy(fleet);
}

Test(watchdog, lossy_links_are_reported_and_delay_the_blame_for_one_of_them) {
    struct fleet *fleet = fleet_settled(3);
    struct link_table *links = &fleet->members[2].node->env.evidence.links;
    for (int i = 0; i < 40; i++) {
        link_symptom_seen(links, slot_of(fleet, 0), SYMPTOM_LOSSY);
        link_symptom_seen(links, slot_of(fleet, 1), SYMPTOM_LOSSY);
        link_got_answer(links, slot_of(fleet, 0));
        link_symptom_seen(links, slot_of(fleet, 1), SYMPTOM_UNANSWERED);
        fleet_run(fleet, 500);
        cr_assert(i > 20 || !is_down(fleet, 1));
    }
    cr_expect(is_raised(fleet, "links_lossy") && is_down(fleet, 1));
    FLEET_AWAIT(fleet, !is_raised(fleet, "links_lossy"));
    fleet_destroy(fleet);
}

Test(watchdog, a_lossy_link_is_described_with_the_right_member) {
    struct fleet *fleet = fleet_settled(5);
    struct henge_node *node = fleet->members[4].node;
    struct henge_condition_state state = {0};
    for (int i = 0; i < 40; i++) {
        link_symptom_seen(&node->env.evidence.links, slot_of(fleet, 2), SYMPTOM_LOSSY);
        fleet_run(fleet, 500);
    }
    links_lossy_describe(node, &state);
    cr_expect(strstr(state.cause, "m4 to m2") != NULL, "%s", state.cause);
    fleet_destroy(fleet);
}

/* The messengers answer pings, but no request. One that is NULL is not polled. */
static void run_with_messengers(struct fleet *fleet, struct henge_messenger *messengers[3],
                                uint32_t ms) {
    struct henge_message_event event;
    uint64_t next_ns;
    for (uint32_t i = 0; i < ms / 10; i++) {
        fleet_run(fleet, 10);
        if (messengers[i % 3] == NULL) {
            continue;
        }
        cr_assert_eq(henge_messenger_poll(messengers[i % 3], fleet->now_ns, &next_ns), HENGE_OK);
        while (henge_messenger_next(messengers[i % 3], &event) == HENGE_OK) {
        }
    }
}

Test(watchdog, probing_a_link_does_not_close_its_connection) {
    struct fleet *fleet = fleet_settled(3);
    struct henge_messenger *messengers[3];
    for (uint32_t i = 0; i < 3; i++) {
        cr_assert_eq(henge_messenger_create(fleet->members[i].node, NULL, &messengers[i]),
                     HENGE_OK);
    }
    const struct henge_message request = {.size_bytes = sizeof(request),
                                          .target = HENGE_TO_MEMBER,
                                          .slot = slot_of(fleet, 1),
                                          .timeout_ms = 1000};
    cr_assert_eq(henge_request(messengers[0], &request, NULL), HENGE_OK);
    run_with_messengers(fleet, messengers, 5000);
    cr_expect_eq(messengers[2]->live_count, 1, "the timeout prompts probes of other members too");
    cr_expect_eq(messengers[1]->live_count, 1);
    run_with_messengers(fleet, messengers, 40000);
    cr_expect_eq(messengers[0]->live_count, 0, "idle connections still expire");
    for (uint32_t i = 0; i < 3; i++) {
        henge_messenger_destroy(messengers[i]);
    }
    fleet_destroy(fleet);
}

/* The memory transport has no retransmissions to observe, like an adapter. */
Test(watchdog, a_link_keeps_failing_without_requests_until_it_answers) {
    struct fleet *fleet = fleet_settled(3);
    struct henge_messenger *messengers[3];
    for (uint32_t i = 0; i < 3; i++) {
        cr_assert_eq(henge_messenger_create(fleet->members[i].node, NULL, &messengers[i]),
                     HENGE_OK);
    }
    struct henge_messenger *without_second[3] = {messengers[0], NULL, messengers[2]};
    const struct henge_message request = {.size_bytes = sizeof(request),
                                          .target = HENGE_TO_MEMBER,
                                          .slot = slot_of(fleet, 1),
                                          .timeout_ms = 500};
    cr_assert_eq(henge_request(messengers[0], &request, NULL), HENGE_OK);
    run_with_messengers(fleet, messengers, 300);
    for (int i = 0; i < 10; i++) {
        cr_assert_eq(henge_request(messengers[0], &request, NULL), HENGE_OK);
        run_with_messengers(fleet, without_second, 600);
    }
    for (int second = 0; second < 30; second++) {
        cr_assert(is_raised(fleet, "links_failing"), "after %d s", second);
        run_with_messengers(fleet, without_second, 1000);
    }
    run_with_messengers(fleet, messengers, 3000);
    cr_expect_not(is_raised(fleet, "links_failing"));
    for (uint32_t i = 0; i < 3; i++) {
        henge_messenger_destroy(messengers[i]);
    }
    fleet_destroy(fleet);
}

static uint32_t trials_to(struct henge_messenger *messenger, uint32_t slot) {
    uint32_t count = 0;
    for (struct list_link *link = messenger->live.next; link != &messenger->live;
         link = link->next) {
        const struct connection *connection = LIST_ITEM(link, struct connection, live);
        count += link_is_trial(messenger, connection) && connection->slot == slot;
    }
    return count;
}

Test(watchdog, one_messenger_of_a_node_runs_the_trials_of_a_link) {
    enum { MESSENGERS = 4 };
    struct fleet *fleet = fleet_settled(3);
    struct henge_node *node = fleet->members[0].node;
    const uint32_t slot = slot_of(fleet, 1);
    struct henge_messenger *messengers[MESSENGERS];
    const struct henge_view *view;
    henge_reader_begin(fleet->members[0].reader, &view);
    for (uint32_t i = 0; i < MESSENGERS; i++) {
        cr_assert_eq(henge_messenger_create(node, NULL, &messengers[i]), HENGE_OK);
        trial_begin(messengers[i], view, slot);
        cr_expect_eq(trials_to(messengers[i], slot), i == 0);
    }
    henge_reader_end(fleet->members[0].reader);
    fleet_run(fleet, 1000);
    henge_reader_begin(fleet->members[0].reader, &view);
    trial_begin(messengers[1], view, slot);
    henge_reader_end(fleet->members[0].reader);
    cr_expect_eq(trials_to(messengers[1], slot), 1, "another takes over from one that has stalled");
    for (uint32_t i = 0; i < MESSENGERS; i++) {
        henge_messenger_destroy(messengers[i]);
    }
    fleet_destroy(fleet);
}

Test(watchdog, the_setting_turns_the_detection_off) {
    struct fleet *fleet = fleet_settled(3);
    fleet->config.topology_stall_ms = 0;
    fleet_start(fleet, 3);
    fleet_settle(fleet, 4);
    henge_watchdog_sync_begin(watchdog_of(fleet, 3));
    run_without_polls(fleet, 3, 20000);
    cr_expect(!is_down(fleet, 3) && !is_raised(fleet, "members_stalled"));
    fleet_destroy(fleet);
}
