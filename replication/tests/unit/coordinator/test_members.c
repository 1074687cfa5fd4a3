/* replication/tests/unit/coordinator/test_members.c - initialization, failures, restarts and
 * elections. */
#include "ring/member_list.h"
#include "replication/tests/unit/coordinator/world.h"

TestSuite(members, .fini = world_end);

Test(report, survives_encoding_and_rejects_malformed_text) {
    const struct topology_report full = {.cluster_id = UINT64_MAX,
                                         .disk_id = UINT64_MAX - 1,
                                         .run = UINT64_MAX - 2,
                                         .previous_run = UINT64_MAX - 3,
                                         .arrived_epoch = UINT64_MAX - 4,
                                         .caught_up_epoch = UINT64_MAX - 5,
                                         .progress = 100,
                                         .is_moving = true,
                                         .may_propose = true,
                                         .store = HENGE_STORE_BEHIND};
    char text[TOPOLOGY_REPORT_BYTES], again[TOPOLOGY_REPORT_BYTES];
    struct topology_report report;
    topology_report_write(&full, text);
    cr_assert(topology_report_read(text, &report));
    topology_report_write(&report, again);
    cr_assert_str_eq(text, again);
    cr_assert(report.store == HENGE_STORE_BEHIND && report.is_moving && !report.has_store);
    cr_assert(topology_report_read("0 1 2 0 0 0 0 1 0 a later field", &report));
    const char *const malformed[] = {NULL,
                                     "",
                                     "0 1 2 0 0 0 0 1",
                                     "0 0 2 0 0 0 0 1 0",
                                     "0 1 2 0 0 0 65 1 0",
                                     "0 1 -2 0 0 0 0 1 0",
                                     "10000000000000000 1 2 0 0 0 0 1 0"};
    for (size_t i = 0; i < sizeof(malformed) / sizeof(malformed[0]); i++) {
        cr_assert(!topology_report_read(malformed[i], &report) && report.run == 0u, "case %zu", i);
    }
}

Test(report, byte_counts_leave_the_other_parts_intact) {
    const struct topology_report full = {.disk_id = 1,
                                         .run = 2,
                                         .synced_epoch = 7,
                                         .limits = {0, 10, 11, 12},
                                         .gained_bytes = 0xabc,
                                         .recovered_bytes = 0xdef};
    char text[TOPOLOGY_REPORT_BYTES];
    struct topology_report report;
    topology_report_write(&full, text);
    cr_expect_str_eq(text, "0 1 2 0 0 0 0 0 0 +7 =a,b,c *abc ~def");
    cr_assert(topology_report_read(text, &report));
    cr_expect(report.gained_bytes == 0xabc && report.recovered_bytes == 0xdef);
    cr_expect(report.synced_epoch == 7 && report.limits[LIMIT_MEMBERS] == 12);
    cr_assert(topology_report_read("0 1 2 0 0 0 0 0 0 *abc", &report));
    cr_expect(report.fork_epoch == 0 && report.gained_bytes == 0xabc);
}

Test(members, init_is_refused_until_every_member_can_follow) {
    world_begin(4, 1);
    world_run(3000);
    cr_assert(change('a', "hold") == HENGE_REFUSED);
    expect_text(world.reason, "init");
    node_of('c')->report.is_moving = true;
    cr_assert(change('a', "init") == HENGE_REFUSED);
    expect_text(world.reason, "c is still moving");
    node_kill('c');
    cr_assert(change('a', "init") == HENGE_REFUSED);
    expect_text(world.reason, "c owns keys but is not alive");
    node_start('c');
    node_of('d')->weight = 2;
    cr_assert(change('a', "init") == HENGE_REFUSED, "the first epoch would move data");
    node_of('d')->weight = 1;
    cr_assert(world.epochs_count == 0u);
    cr_assert(change('d', "init") == HENGE_OK);
    cr_assert(change('a', "init") == HENGE_REFUSED);
    world_settle();
    cr_assert(latest()->epoch == 1u && latest()->members_count == 4u);
}

Test(members, init_continues_an_installed_ring) {
    world_begin(4, 1);
    struct henge_ring_member members[3];
    for (int i = 0; i < 3; i++) {
        members[i] = (struct henge_ring_member){.size_bytes = sizeof(members[i]),
                                                .name = world.nodes[i].name,
                                                .vnodes = 7,
                                                .weight = 2,
                                                .ring_state = HENGE_RING_ACTIVE};
    }
    henge_ring_destroy(world.ring);
    cr_assert(henge_ring_build(NULL, members, 3, &world.ring) == HENGE_OK);
    uint8_t *bytes = NULL;
    cr_assert(member_list_write(&world.memory, members, 3, &bytes, &world.installed_bytes, NULL,
                                0) == HENGE_OK);
    world.installed = bytes;
    world.installed_version = 17;
    cr_assert(change('a', "init") == HENGE_OK, "%s", world.reason);
    world_settle();
    cr_assert(latest()->epoch == 18u, "neither the advertised weights nor d may start a change");
    cr_assert(entry('a')->weight == 2 && entry('d')->weight == 0);
    memory_release(&world.memory, bytes, world.installed_bytes, HENGE_MEMORY_RING);
}

Test(members, a_reboot_moves_nothing_and_remembers_what_was_missed) {
    world_begin_managed(5, 1);
    cr_assert(change('a', "hold") == HENGE_OK);
    world_run(10000);
    cr_assert(change('a', "release") == HENGE_OK);
    node_kill('a');
    world_run(200);
    cr_assert(entry('a')->status == TOPOLOGY_DOWN, "the next coordinator acts without a delay");
    cr_assert(entry('a')->missed_since == 2u, "a lagging primary may still have used epoch 2");
    world_run(OUT_AFTER_MS / 2);
    node_start('a');
    world_settle();
    cr_assert(latest()->epoch == 6u && latest()->rings_epoch == 1u);
}

Test(members, only_a_confirmed_suspicion_marks_a_member_down) {
    world_begin_managed(5, 1);
    node_of('d')->is_suspect = true;
    world_run(5000);
    cr_assert(latest()->epoch == 1u);
    node_of('d')->is_confirmed = true;
    world_run(200);
    cr_assert(entry('d')->status == TOPOLOGY_DOWN);
}

Test(members, a_new_disk_is_empty_and_an_outdated_report_is_ignored) {
    world_begin_managed(5, 1);
    const struct topology_report old = node_of('e')->report;
    node_wipe('e');
    node_start('e');
    world_settle();
    cr_assert_str_eq(latest()->history[1].summary, "empty: e");
    const uint64_t disk_id = entry('e')->disk_id;
    node_of('e')->is_stalled = true;
    topology_report_write(&old, node_of('e')->report_text);
    world_run(5000);
    cr_assert(entry('e')->disk_id == disk_id && !member_is_empty(entry('e')));
}

Test(members, a_member_of_another_cluster_is_down) {
    world_begin_managed(5, 1);
    node_of('a')->is_stalled = true;
    node_of('a')->report.cluster_id++;
    topology_report_write(&node_of('a')->report, node_of('a')->report_text);
    world_run(200);
    cr_assert(entry('a')->status == TOPOLOGY_DOWN);
}

Test(members, a_standby_takes_over_from_a_stalled_coordinator) {
    world_begin_managed(5, 1);
    node_of('a')->is_stalled = true;
    node_kill('e');
    world_run(1500);
    cr_assert(entry('e')->status == TOPOLOGY_DOWN);
    cr_assert_str_eq(latest()->history[1].proposer, "b");
}

Test(members, a_standby_does_not_wait_for_a_coordinator_whose_zone_is_failing) {
    world_begin_managed(7, 1);
    node_of('a')->is_stalled = true;
    node_of('a')->zone = "failing";
    for (const char *letter = "fg"; *letter != '\0'; letter++) {
        struct node *node = node_of(*letter);
        node->zone = "failing";
        node->is_stalled = node->is_suspect = node->is_confirmed = true;
    }
    world_run(500);
    cr_assert(entry('f')->status == TOPOLOGY_DOWN && entry('g')->status == TOPOLOGY_DOWN);
    cr_assert_str_eq(latest()->history[1].proposer, "b");
}

Test(members, a_later_member_takes_over_if_the_first_three_cannot_use_the_store) {
    world_begin_managed(6, 1);
    for (int i = 0; i < 3; i++) {
        world.nodes[i].store_error = HENGE_REFUSED;
    }
    node_kill('f');
    world_settle();
    cr_assert(node_of('a')->report.store == HENGE_STORE_DENIED);
    cr_assert_str_eq(latest()->history[1].proposer, "d");
}

Test(members, one_side_of_an_even_partition_wins_and_stays_the_winner) {
    world_begin_managed(4, 1);
    node_of('c')->side = node_of('d')->side = 1;
    world_run(3 * (uint64_t)OUT_AFTER_MS);
    cr_assert(latest()->epoch == 2u);
    cr_assert(entry('a')->status == entry('b')->status && entry('a')->status != entry('c')->status);
    cr_assert(node_of('a')->held == node_of('c')->held, "the losers learn it from the store");
    node_of('c')->side = node_of('d')->side = 0;
    world_settle();
}

Test(members, a_minority_records_nothing_and_members_that_are_down_recover_by_themselves) {
    world_begin_managed(5, 1);
    for (const char *letter = "ed"; *letter != '\0'; letter++) {
        node_kill(*letter);
        world_settle();
    }
    const uint64_t epoch = latest()->epoch;
    node_kill('c');
    world_run(5000);
    cr_assert(latest()->epoch == epoch, "two of five cannot know that the store is current");
    node_kill('a');
    node_kill('b');
    node_start('c');
    node_start('d');
    node_start('e');
    world_settle();
}

Test(members, a_flapping_member_is_promoted_later) {
    world_begin_managed(5, 1);
    for (int flaps = 1; flaps <= 5; flaps++) {
        world_settle();
        node_of('e')->side = 1;
        world_run(500);
        node_of('e')->side = 0;
        world_run(900);
        cr_assert(entry('e')->status == (flaps <= 2 ? TOPOLOGY_UP : TOPOLOGY_CATCHING_UP), "%d",
                  flaps);
    }
    world_settle();
}

Test(members, coordinators_that_disagree_back_off) {
    world_begin_managed(3, 1);
    node_of('b')->sees_dead = 'a';
    world_run(2800);
    cr_assert(latest()->epoch == 4u && entry('a')->status == TOPOLOGY_UP, "down, returned and up");
    world_run(30000);
    cr_assert(latest()->epoch <= 16u);
    node_of('b')->sees_dead = 0;
    world_settle();
    node_kill('a');
    world_run(200);
    cr_assert(entry('a')->status == TOPOLOGY_DOWN, "new evidence is not delayed");
}

Test(members, a_coordinator_that_is_not_up_acts_only_if_the_others_do_not) {
    world_begin_managed(5, 1);
    node_of('a')->is_behind = true;
    node_start('a');
    world_run(3000);
    cr_assert(entry('a')->status == TOPOLOGY_CATCHING_UP);
    const uint64_t epoch = latest()->epoch;
    node_of('a')->sees_dead = 'd';
    world_run(8000);
    cr_assert(latest()->epoch == epoch, "it has acted on its wrong view");
    node_of('a')->sees_dead = 0;
    node_kill('e');
    world_run(200);
    cr_assert(entry('e')->status == TOPOLOGY_DOWN, "the others have waited for it");
    node_of('b')->is_stalled = node_of('c')->is_stalled = true;
    node_kill('d');
    world_run(15000);
    cr_assert(entry('d')->status == TOPOLOGY_DOWN);
}

Test(members, a_failure_right_after_a_return_is_recorded_immediately) {
    world_begin_managed(3, 1);
    for (int i = 0; i < 3; i++) {
        node_of('a')->side = 1;
        world_run(200);
        cr_assert(entry('a')->status == TOPOLOGY_DOWN);
        node_of('a')->side = 0;
        world_run(400);
        cr_assert(entry('a')->status != TOPOLOGY_DOWN);
    }
}

Test(members, a_disputed_member_that_has_failed_is_marked_down) {
    world_begin_managed(3, 1);
    node_of('b')->sees_dead = node_of('c')->sees_dead = 'a';
    world_run(11000); /* until it records its own return */
    cr_assert(entry('a')->status != TOPOLOGY_DOWN);
    node_kill('a');
    world_run(4000);
    cr_assert(entry('a')->status == TOPOLOGY_DOWN);
}

Test(members, a_cold_start_does_not_count_the_outage_towards_taking_members_out) {
    world_begin_managed(5, 1);
    node_kill('a');
    world_settle();
    for (int i = 0; i < 5; i++) {
        node_kill(world.nodes[i].name[0]);
        world.nodes[i].is_listed = false;
    }
    world.now_ms += 100 * (uint64_t)OUT_AFTER_MS;
    node_start('e');
    world_run(2 * (uint64_t)OUT_AFTER_MS);
    cr_assert(latest()->epoch == 2u, "a minority changes nothing");
    node_start('b');
    node_start('d');
    world_settle();
    node_start('c');
    world_run(OUT_AFTER_MS / 2);
    node_start('a');
    world_settle();
    cr_assert(latest()->rings_epoch == 1u);
}

Test(members, a_cluster_that_lost_all_disks_continues_from_the_store) {
    world_begin_managed(3, 1);
    for (int i = 0; i < 3; i++) {
        node_wipe(world.nodes[i].name[0]);
        node_start(world.nodes[i].name[0]);
        world.nodes[i].report.has_no_data = true;
    }
    world_settle();
    for (uint32_t i = 0; i < latest()->history_count; i++) {
        cr_assert_null(strstr(latest()->history[i].summary, "lost"), "they have nothing to fetch");
    }
    cr_assert(!member_is_lost(entry('a')) && !member_is_empty(entry('a')));
}

static void lose_all_disks(char holder) {
    world_begin_managed(3, 1);
    for (int i = 0; i < 3; i++) {
        world.nodes[i].is_behind = true;
        node_wipe(world.nodes[i].name[0]);
        node_start(world.nodes[i].name[0]);
    }
    node_of(holder)->report.has_old_records = true;
    world_run(5000);
}

Test(members, old_records_become_the_source_when_all_are_declared_lost) {
    lose_all_disks('c');
    cr_assert(change('a', "lost:a lost:b lost:c") == HENGE_OK, "%s", world.reason);
    cr_assert(member_is_empty(entry('a')) && member_is_lost(entry('a')));
    cr_assert(!member_is_empty(entry('c')) && !member_is_lost(entry('c')));
}

Test(members, old_records_that_are_unreachable_count_until_they_are_declared_lost) {
    lose_all_disks('c');
    node_kill('c');
    world_run(5000);
    cr_assert(change('a', "lost:a lost:b") == HENGE_OK, "%s", world.reason);
    cr_assert(!member_is_empty(entry('c')) && !member_is_lost(entry('c')));
    cr_assert(change('a', "lost:c") == HENGE_OK, "%s", world.reason);
    cr_assert(member_is_lost(entry('c')));
}

Test(members, old_records_are_not_used_while_another_owner_has_data) {
    world_begin_managed(3, 1);
    node_of('c')->is_behind = true;
    node_wipe('c');
    node_start('c');
    node_of('c')->report.has_old_records = true;
    node_kill('b');
    world_run(5000);
    cr_assert(change('a', "lost:b") == HENGE_OK, "%s", world.reason);
    cr_assert(member_is_empty(entry('c')));
}

static bool accepts_loss(void) {
    static const uint16_t owners[] = {0, 1, 2};
    return topology_record_accepts_loss(latest(), owners, 3);
}

static void start_empty(char name) {
    node_of(name)->is_behind = true;
    node_wipe(name);
    node_start(name);
    world_run(5000);
    cr_assert(member_is_empty(entry(name)));
}

Test(members, a_declared_loss_covers_only_the_disks_that_were_missing_before) {
    world_begin_managed(3, 1);
    start_empty('a');
    start_empty('b');
    cr_assert(!accepts_loss());
    cr_assert(change('c', "lost:a") == HENGE_OK, "%s", world.reason);
    cr_assert(accepts_loss());
    start_empty('c');
    cr_assert(!accepts_loss());
    (void)change('c', "lost:a"); /* its dry run reports no further loss */
    cr_assert(!accepts_loss());
    cr_assert(change('c', "lost:b lost:c") == HENGE_OK, "%s", world.reason);
    cr_assert(accepts_loss());
}

Test(members, a_missing_disk_that_may_be_the_only_copy_needs_its_own_declaration) {
    world_begin_managed(3, 1);
    start_empty('a');
    start_empty('b');
    start_empty('c');
    cr_assert(change('c', "lost:a lost:b") == HENGE_OK, "%s", world.reason);
    cr_assert(!accepts_loss());
    cr_assert(change('c', "lost:c") == HENGE_OK, "%s", world.reason);
    cr_assert(accepts_loss());
}

Test(members, old_records_are_not_used_while_a_missing_disk_may_return) {
    lose_all_disks('c');
    cr_assert(change('a', "lost:a") == HENGE_OK, "%s", world.reason);
    cr_assert(member_is_empty(entry('c')) && !accepts_loss());
    cr_assert(change('a', "lost:b") == HENGE_OK, "%s", world.reason);
    cr_assert(!member_is_empty(entry('c')) && accepts_loss());
}

Test(members, a_disk_that_goes_missing_later_is_not_given_up_for_a_remaining_source) {
    world_begin_managed(3, 1);
    start_empty('a');
    cr_assert(change('c', "lost:a") == HENGE_OK, "%s", world.reason);
    start_empty('b');
    cr_assert(!accepts_loss());
}
