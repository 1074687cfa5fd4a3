/* replication/tests/unit/coordinator/test_gray.c - which members the coordinators set aside, given
 * the members' fault reports. */
#include "base/hash.h"
#include "replication/tests/unit/coordinator/world.h"
#include <string.h>

enum { LONG_MS = 10000 };

TestSuite(gray, .fini = world_end);

/* `peers` has the letters of the members that do not answer. */
static void report(char letter, uint32_t flags, const char *peers) {
    struct fault_report faults = {.flags = flags};
    for (; *peers != '\0'; peers++) {
        faults.peers[faults.peers_count++] = fault_peer_id(hash64_text(node_of(*peers)->name));
    }
    fault_report_write(&faults, node_of(letter)->faults);
}

static void expect_down(const char *letters) {
    char down[NODES_MAX + 1] = "";
    world_run(LONG_MS);
    for (uint32_t i = 0; i < latest()->members_count; i++) {
        if (latest()->members[i].status == TOPOLOGY_DOWN) {
            down[strlen(down)] = latest()->members[i].name[0];
        }
    }
    cr_assert_str_eq(down, letters);
    const uint64_t epoch = latest()->epoch;
    world_run(LONG_MS);
    cr_assert_eq(latest()->epoch, epoch, "the decision is not stable");
}

Test(gray, a_report_survives_its_encoding_and_bad_text_is_ignored) {
    world_begin(1, 1);
    struct fault_report full = {.flags = UINT32_MAX, .peers_count = FAULT_PEERS_MAX};
    char text[FAULT_REPORT_BYTES];
    for (uint32_t i = 0; i < FAULT_PEERS_MAX; i++) {
        full.peers[i] = UINT32_MAX - i;
    }
    fault_report_write(&full, text);
    const struct fault_report read = fault_report_read(text);
    cr_expect(memcmp(&read, &full, sizeof(full)) == 0);
    cr_expect_eq(fault_report_read("123456789").flags, 0);
    cr_expect_eq(fault_report_read("1x").flags, 0);
    cr_expect_eq(fault_report_read("0 a a b =later").peers_count, 2);
    cr_expect_eq(fault_report_read("0 1 2 3 4 5 6 7 8 9 a").peers_count, FAULT_PEERS_MAX);
}

Test(gray, others_take_over_from_coordinators_that_hang) {
    world_begin_managed(7, 1);
    for (const char *letter = "abc"; *letter != '\0'; letter++) {
        node_of(*letter)->is_stalled = true;
        report(*letter, FAULT_STALLED, "");
    }
    expect_down("abc");
}

Test(gray, a_hung_member_is_set_aside_although_another_is_dead) {
    world_begin_managed(5, 1);
    node_kill('e');
    report('b', FAULT_DISK_HUNG, "acd");
    world_run(LONG_MS);
    cr_expect(entry('b')->status == TOPOLOGY_DOWN && entry('a')->status == TOPOLOGY_UP);
}

Test(gray, a_member_is_taken_out_only_if_its_storage_stays_broken) {
    static const uint32_t faults[] = {FAULT_STORAGE_ERROR, FAULT_DISK_HUNG, FAULT_STORAGE_FULL,
                                      FAULT_STALLED};
    world_begin_managed(5, 1);
    for (size_t i = 0; i < sizeof(faults) / sizeof(*faults); i++) {
        report('e', faults[i], "");
        world_run(OUT_AFTER_MS - 1000);
        cr_assert(entry('e')->status == TOPOLOGY_DOWN && entry('e')->next_weight != 0);
        world_run(OUT_AFTER_MS);
        cr_assert_eq(entry('e') == NULL || entry('e')->weight == 0, i < 2, "fault %zu", i);
        const uint64_t epoch = latest()->epoch;
        world_run(OUT_AFTER_MS);
        cr_assert_eq(latest()->epoch, epoch, "it must not rejoin while it is broken");
        report('e', 0, "");
        world_run(UINT64_C(2) * LONG_MS);
        cr_assert(entry('e')->status == TOPOLOGY_UP && entry('e')->weight != 0);
    }
}

Test(gray, a_member_that_reports_everyone_is_the_one_set_aside) {
    world_begin_managed(5, 1);
    report('a', 0, "bcde");
    expect_down("a");
}

Test(gray, a_single_report_counts_only_if_the_reporter_reaches_others) {
    world_begin_managed(5, 1);
    report('b', FAULT_NO_CONTACT, "c");
    expect_down("");
    report('b', FAULT_MANY_LINKS, "c");
    expect_down("");
    report('b', 0, "c");
    expect_down("c");
    report('b', FAULT_MANY_LINKS, "c");
    expect_down("c");
    report('c', 0, "b");
    expect_down("bc");
    report('c', 0, "");
    expect_down("bc"); /* until the link works in both directions */
}

Test(gray, a_member_that_cannot_connect_to_anyone_is_blamed_for_its_one_link) {
    world_begin_managed(5, 1);
    report('b', FAULT_NO_CONNECTS, "c");
    expect_down("b");
}

Test(gray, a_member_that_lags_behind_two_primaries_is_set_aside_until_it_lags_behind_none) {
    world_begin_managed(5, 1);
    report('a', FAULT_LAGGING, "c");
    expect_down("");
    report('b', FAULT_LAGGING, "c");
    expect_down("c");
    report('a', 0, "");
    expect_down("c");
    report('b', 0, "");
    expect_down("");
}

Test(gray, nothing_fails_over_while_the_network_is_saturated) {
    world_begin_managed(6, 1);
    report('a', FAULT_LAGGING, "de");
    report('b', FAULT_LAGGING, "d");
    expect_down("");
    report('a', FAULT_LAGGING | FAULT_LOSSY_LINKS, "d");
    report('e', FAULT_LOSSY_LINKS, "");
    report('f', FAULT_LOSSY_LINKS, "");
    expect_down("");
    report('f', 0, "");
    expect_down("d");
}

Test(gray, the_reports_of_a_lagging_member_do_not_protect_it) {
    world_begin_managed(3, 1);
    report('a', FAULT_LAGGING, "c");
    report('b', FAULT_LAGGING, "c");
    report('c', FAULT_LAGGING, "ab");
    expect_down("c");
}

Test(gray, a_lagging_joiner_finishes_its_join) {
    world_begin_managed(3, 1);
    node_of('d')->is_slow = true;
    node_start('d');
    world_run(LONG_MS);
    report('a', FAULT_LAGGING, "d");
    report('b', FAULT_LAGGING, "d");
    expect_down("");
    cr_expect_neq(entry('d')->next_weight, 0);
}

Test(gray, no_range_is_left_without_a_primary) {
    world_begin_managed(3, 1);
    report('a', 0, "b");
    report('b', 0, "a");
    expect_down("ab");
    report('c', FAULT_STALLED, "");
    world_run(LONG_MS);
    cr_expect(entry('a')->status != TOPOLOGY_DOWN || entry('b')->status != TOPOLOGY_DOWN);
}

Test(gray, nothing_fails_over_while_most_members_stall) {
    world_begin_managed(7, 1);
    for (const char *letter = "defg"; *letter != '\0'; letter++) {
        report(*letter, FAULT_STALLED, "");
    }
    expect_down("");
}

Test(gray, a_slow_disk_is_not_set_aside_and_a_pinned_view_only_among_healthy_members) {
    world_begin_managed(5, 1);
    report('b', FAULT_DISK_SLOW, "");
    report('c', FAULT_VIEW_PINNED, "");
    expect_down("c");
    node_kill('e');
    world_run(LONG_MS);
    cr_expect_neq(entry('c')->status, TOPOLOGY_DOWN);
}

Test(gray, a_pinned_view_is_set_aside_once_the_dead_member_is_being_removed) {
    world_begin_managed(6, 1);
    node_kill('f');
    node_of('c')->is_slow = node_of('d')->is_slow = true;
    report('c', FAULT_VIEW_PINNED, "");
    world_run(LONG_MS);
    cr_assert_eq(entry('c')->status, TOPOLOGY_UP);
    cr_assert_eq(change('a', "out:f"), HENGE_OK);
    expect_down("cf");
}

Test(gray, a_faulty_joiner_is_withdrawn_when_an_owner_fails) {
    static const uint32_t faults[] = {FAULT_VIEW_PINNED, FAULT_STALLED, FAULT_STORAGE_FULL};
    world_begin_managed(3, 1);
    for (uint32_t i = 0; i < 3; i++) {
        const char joiner = (char)('d' + i);
        node_of(joiner)->is_slow = true;
        node_start(joiner);
        world_run(LONG_MS);
        report(joiner, faults[i], "");
        world_run(LONG_MS);
        cr_assert_neq(entry(joiner)->next_weight, 0);
        node_kill('c');
        world_run(LONG_MS);
        cr_assert_eq(latest()->change_epoch, 0, "with fault %u", faults[i]);
        node_kill(joiner);
        node_start('c');
        world_settle();
    }
}

static void start_slow_joiners(const char *letters) {
    for (; *letters != '\0'; letters++) {
        node_of(*letters)->is_slow = true;
        node_start(*letters);
    }
    world_run(LONG_MS);
}

Test(gray, unreachable_joiners_are_withdrawn_although_they_outnumber_the_owners) {
    world_begin_managed(3, 1);
    start_slow_joiners("defgh");
    for (const char *letter = "abc"; *letter != '\0'; letter++) {
        report(*letter, FAULT_MANY_LINKS, "defgh");
    }
    expect_down("defgh");
    cr_expect_eq(latest()->change_epoch, 0);
}

Test(gray, joiners_that_reach_no_owner_get_none_marked_down) {
    world_begin_managed(3, 1);
    start_slow_joiners("defgh");
    for (const char *letter = "defgh"; *letter != '\0'; letter++) {
        report(*letter, FAULT_MANY_LINKS | FAULT_NO_CONTACT, "abc");
    }
    expect_down("defgh");
}

Test(gray, an_isolated_owner_gets_no_joiner_marked_down) {
    world_begin_managed(3, 1);
    start_slow_joiners("d");
    report('c', FAULT_NO_CONTACT, "d");
    expect_down("");
    report('c', FAULT_MANY_LINKS | FAULT_NO_CONTACT, "abd");
    expect_down("c");
}

Test(gray, each_relapse_doubles_the_wait_for_a_return) {
    world_begin_managed(5, 1);
    for (uint64_t wait_ms = 2000; wait_ms <= 16000; wait_ms *= 2) {
        report('b', FAULT_STALLED, "");
        expect_down("b");
        report('b', 0, "");
        world_run(wait_ms - 500);
        cr_assert_eq(entry('b')->status, TOPOLOGY_DOWN);
        world_run(1500);
        cr_assert_neq(entry('b')->status, TOPOLOGY_DOWN);
    }
}

Test(gray, joiners_are_withdrawn_although_their_links_have_set_owners_aside) {
    world_begin_managed(3, 1);
    start_slow_joiners("de");
    node_kill('c');
    report('a', 0, "d");
    report('d', 0, "a");
    report('b', 0, "e");
    report('e', 0, "b");
    world_run(LONG_MS);
    cr_assert_eq(latest()->change_epoch, 0);
}

/* --- Silence --- */

enum { PROMPT_MS = 400 }; /* less than a standby coordinator waits for its turn */

/* A `silent` of 0 withdraws the reports. */
static void report_silence(const char *reporters, char silent) {
    const struct fault_report faults = {
        .silent_peer = silent != 0 ? fault_peer_id(hash64_text(node_of(silent)->name)) : 0};
    for (; *reporters != '\0'; reporters++) {
        fault_report_write(&faults, node_of(*reporters)->faults);
    }
    world_run(PROMPT_MS);
}

static void begin_settled(uint32_t count) {
    world_begin_managed(count, 1);
    world_run(LONG_MS);
}

Test(gray, the_silent_peer_is_the_last_field_of_a_report) {
    world_begin(1, 1);
    char text[FAULT_REPORT_BYTES];
    fault_report_write(&(struct fault_report){.peers_count = 1, .peers = {10}, .silent_peer = 11},
                       text);
    cr_expect_str_eq(text, "0 a sb");
    cr_expect(fault_report_read(text).peers_count == 1 &&
              fault_report_read(text).silent_peer == 11);
    cr_expect_eq(fault_report_read("0 s").silent_peer, 0);
    cr_expect_eq(fault_report_read("0 sbx").silent_peer, 0);
}

Test(gray, a_silent_member_is_down_for_as_long_as_two_others_report_it) {
    begin_settled(5);
    report_silence("bd", 'd');
    expect_down("");
    report_silence("c", 'd');
    cr_expect_eq(entry('d')->status, TOPOLOGY_DOWN);
    expect_down("d");
    report_silence("c", 0);
    expect_down("");
}

Test(gray, the_next_coordinator_does_not_wait_for_a_silent_one) {
    begin_settled(3);
    node_of('a')->is_stalled = true;
    report_silence("bc", 'a');
    cr_expect_eq(entry('a')->status, TOPOLOGY_DOWN);
}

Test(gray, wrong_marks_for_silence_become_rare_if_they_recur) {
    begin_settled(5);
    uint32_t marks = 0;
    for (uint32_t i = 0; i < 60; i++) { /* ten minutes */
        const char silent = "de"[i % 2];
        report_silence("bc", silent);
        marks += entry(silent)->status == TOPOLOGY_DOWN;
        report_silence("bc", 0);
        world_run(LONG_MS - 2 * PROMPT_MS);
    }
    cr_expect_eq(marks, 5, "the pauses last 30, 60, 120, 240 and 480 s");
}

Test(gray, a_restart_is_not_a_wrong_mark) {
    begin_settled(5);
    node_kill('e');
    expect_down("e");
    node_start('e');
    world_settle();
    report_silence("bc", 'd');
    cr_expect_eq(entry('d')->status, TOPOLOGY_DOWN);
}
