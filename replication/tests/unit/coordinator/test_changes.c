/* replication/tests/unit/coordinator/test_changes.c - changes that move data, automatic and
 * requested. */
#include "replication/tests/unit/coordinator/world.h"

TestSuite(changes, .fini = world_end);

Test(changes, members_that_start_together_join_in_one_change) {
    world_begin_managed(3, 1);
    node_start('d');
    world_run(200);
    node_start('e');
    world_settle();
    cr_assert(latest()->epoch == 3u);
    cr_assert_str_eq(latest()->history[1].summary, "join: d, e");
    cr_assert_str_eq(latest()->history[2].summary, "switch; joined: d, e");
}

Test(changes, drains_stop_at_the_number_of_replicas_and_resume_after_a_join) {
    world_begin_managed(4, 1);
    node_of('a')->ring_state = node_of('b')->ring_state = HENGE_RING_DRAINING;
    world_settle();
    cr_assert(entry('a')->weight == 0 && entry('b')->weight == 1);
    cr_assert(change('c', "out:d") == HENGE_REFUSED);
    expect_text(world.reason, "too few members");
    node_kill('a');
    node_start('e');
    world_settle();
    cr_assert(entry('a') == NULL && entry('b')->weight == 0 && entry('e')->weight == 1);
    node_of('b')->ring_state = HENGE_RING_ACTIVE;
    world_settle();
    cr_assert(entry('b')->weight == 1);
}

static void drain_and_wipe(bool reuses_names) {
    world_begin_managed(4, 1);
    world.reuses_names = reuses_names;
    for (const char *name = "abc"; *name != '\0'; name++) {
        node_start(*name);
        world_settle();
    }
    cr_assert(change('a', "drain:d") == HENGE_OK);
    world_settle();
    node_start('d');
    world_settle();
    cr_assert(member_role(entry('d')) == TOPOLOGY_ROLE_REMOVED);
    node_wipe('d');
    world_settle();
    node_start('d');
    world_settle();
}

Test(changes, a_drained_member_stays_out_with_a_new_disk) {
    drain_and_wipe(false);
    cr_assert(member_role(entry('d')) == TOPOLOGY_ROLE_REMOVED);
}

Test(changes, a_reused_name_joins_with_a_new_disk) {
    drain_and_wipe(true);
    cr_assert(member_role(entry('d')) == TOPOLOGY_ROLE_OWNER && !member_is_empty(entry('d')));
}

Test(changes, the_latest_weight_wins_regardless_of_its_origin) {
    world_begin_managed(4, 1);
    cr_assert(change('a', "weight:b:3") == HENGE_OK);
    world_settle();
    node_start('b');
    world_settle();
    cr_assert(entry('b')->weight == 3);
    node_of('b')->weight = 2;
    world_settle();
    cr_assert(entry('b')->weight == 2);
}

Test(changes, a_member_that_stays_down_is_taken_out_unless_held_and_then_rejoins) {
    world_begin_managed(5, 1);
    node_kill('e');
    world_run(OUT_AFTER_MS - 1000);
    cr_assert(change('d', "hold") == HENGE_OK);
    world_run(OUT_AFTER_MS);
    cr_assert(latest()->rings_epoch == 1u);
    cr_assert(change('d', "release") == HENGE_OK);
    world_settle();
    cr_assert(entry('e') == NULL);
    node_start('e');
    world_settle();
    cr_assert(entry('e')->weight == 1);
}

Test(changes, neither_a_whole_zone_nor_more_than_a_quarter_is_taken_out) {
    world_begin_managed(7, 1);
    node_of('h')->zone = "other";
    node_start('h');
    world_settle();
    const uint64_t rings_epoch = latest()->rings_epoch;
    node_kill('h');
    world_run(2 * (uint64_t)OUT_AFTER_MS);
    node_kill('g');
    node_kill('f');
    world_run(2 * (uint64_t)OUT_AFTER_MS);
    cr_assert(latest()->rings_epoch == rings_epoch);
    node_start('f');
    world_run(1000);
    cr_assert(entry('g') == NULL || entry('g')->next_weight == 0);
    cr_assert(entry('h')->next_weight == 1);
}

Test(changes, a_member_taken_out_on_request_rejoins_only_on_request) {
    world_begin_managed(5, 1);
    node_kill('e');
    cr_assert(change('a', "out:e") == HENGE_OK);
    world_settle();
    node_start('e');
    world_settle();
    cr_assert(entry('e')->weight == 0);
    cr_assert(change('a', "join:e") == HENGE_OK);
    world_settle();
    cr_assert(entry('e')->weight == 1);
}

Test(changes, an_aborted_automatic_change_does_not_restart) {
    world_begin_managed(5, 1);
    cr_assert(change('a', "abort") == HENGE_REFUSED);
    for (int i = 0; i < NODES_MAX; i++) {
        world.nodes[i].is_slow = true;
    }
    node_start('f');
    node_of('b')->ring_state = HENGE_RING_DRAINING;
    node_of('c')->weight = 2;
    world_run(2000);
    cr_assert(change('a', "abort") == HENGE_OK);
    node_start('f');
    world_settle();
    node_kill('e');
    world_run(OUT_AFTER_MS + 1000);
    cr_assert(change('a', "abort") == HENGE_OK);
    world_run(2 * (uint64_t)OUT_AFTER_MS);
    cr_assert(latest()->change_epoch == 0u && latest()->is_held);
}

Test(changes, requests_queue_and_are_checked_against_what_precedes_them) {
    world_begin_managed(5, 1);
    node_of('f')->is_slow = true;
    node_start('f');
    world_run(2000);
    const uint64_t change_epoch = latest()->change_epoch;
    cr_assert(change('a', "drain:b drain:c") == HENGE_OK);
    cr_assert(change('e', "drain:d drain:e") == HENGE_REFUSED);
    cr_assert(change('e', "weight:f:2") == HENGE_OK);
    cr_assert(latest()->queue_count == 3u && latest()->change_epoch == change_epoch);
    cr_assert(change('e', "abort") == HENGE_OK);
    world_settle();
    cr_assert(entry('b')->weight == 0 && entry('c')->weight == 0 && entry('f')->weight == 0);
    bool was_dropped = false;
    for (uint32_t i = 0; i < latest()->history_count; i++) {
        was_dropped |= strcmp(latest()->history[i].summary, "dropped from the queue: f") == 0;
    }
    cr_assert(was_dropped);
}

Test(changes, out_preempts_a_change_that_waits_for_a_down_member) {
    world_begin_managed(6, 1);
    cr_assert(change('a', "hold") == HENGE_OK);
    node_kill('f');
    cr_assert(change('a', "weight:f:3") == HENGE_OK);
    world_run(3000);
    cr_assert(latest()->change_epoch != 0u);
    cr_assert(change('a', "out:e") == HENGE_OK);
    cr_assert(latest()->queue_count == 0u && entry('e')->next_weight == 0);
    cr_assert(change('a', "out:f") == HENGE_OK);
    world_settle();
    cr_assert(entry('e')->weight == 0 && entry('f')->weight == 0);
}

Test(changes, a_member_that_returns_stays_if_taking_it_out_has_stalled) {
    world_begin_managed(4, 1);
    node_of('c')->is_slow = true;
    node_kill('d');
    world_run(OUT_AFTER_MS + 5000);
    cr_assert(latest()->change_epoch != 0u && entry('d')->next_weight == 0);
    node_start('d');
    node_kill('c');
    world_run(OUT_AFTER_MS + 5000);
    world_settle();
    cr_assert(entry('d')->weight == 1 && (entry('c') == NULL || entry('c')->weight == 0));
}

Test(changes, members_join_a_stalled_change_until_all_lost_ones_can_be_taken_out) {
    world_begin_managed(4, 1);
    node_of('d')->is_slow = true;
    cr_assert(change('a', "weight:d:3") == HENGE_OK);
    node_kill('b');
    node_kill('c');
    node_kill('d');
    world_run(5000);
    cr_assert(change('a', "recover lost:b lost:c lost:d") == HENGE_OK, "%s", world.reason);
    node_start('e');
    world_run(5000);
    node_start('f');
    world_run(10000);
    cr_assert(latest()->change_epoch == 0u);
    cr_assert(entry('e')->weight == 1 && entry('f')->weight == 1 && entry('d')->weight == 0);
}

static void lose_all_owners(void) {
    node_kill('a');
    node_kill('b');
    node_kill('c');
    world_run(5000);
    cr_assert(change('d', "recover lost:a lost:b lost:c") == HENGE_OK, "%s", world.reason);
}

static void lose_all_owners_during_a_join(void) {
    world_begin_managed(3, 1);
    node_of('d')->is_slow = true;
    node_start('d');
    world_run(5000);
    cr_assert(entry('d')->weight == 0 && entry('d')->next_weight == 1);
    lose_all_owners();
}

static void expect_successors(void) {
    node_start('e');
    node_start('f');
    world_run(20000);
    cr_assert(latest()->change_epoch == 0u);
    cr_assert(entry('d')->weight == 1 && entry('e')->weight == 1 && entry('f')->weight == 1);
    cr_assert(entry('a')->weight == 0 && entry('b')->weight == 0 && entry('c')->weight == 0);
}

Test(changes, a_joiner_continues_after_all_owners_were_lost) {
    lose_all_owners_during_a_join();
    node_of('d')->is_slow = false;
    expect_successors();
}

Test(changes, a_drained_member_continues_after_all_owners_were_lost) {
    world_begin_managed(4, 1);
    cr_assert(change('a', "drain:d") == HENGE_OK);
    world_settle();
    lose_all_owners();
    cr_assert(change('d', "join:d") == HENGE_OK, "%s", world.reason);
    expect_successors();
}

Test(changes, a_change_starts_over_when_a_lost_owner_returns_with_its_data) {
    lose_all_owners_during_a_join();
    const uint64_t change_epoch = latest()->change_epoch;
    node_start('a');
    world_run(5000);
    cr_assert(!member_is_lost(entry('a')) && latest()->change_epoch > change_epoch);
}

Test(changes, the_switch_waits_until_a_receiver_has_restored_its_disk) {
    world_begin_managed(5, 1);
    struct node *receiver = node_of('e');
    receiver->is_slow = true;
    cr_assert(change('a', "weight:e:3") == HENGE_OK);
    node_wipe('e');
    node_start('e');
    for (int i = 0; i < 1000 && !member_is_empty(entry('e')); i++) {
        world_run(1);
    }
    receiver->is_stalled = true;
    receiver->report.arrived_epoch = latest()->change_epoch;
    receiver->report.caught_up_epoch = 0;
    topology_report_write(&receiver->report, receiver->report_text);
    world_run(3000);
    cr_assert(member_is_empty(entry('e')) && latest()->change_epoch != 0u);
    receiver->is_stalled = receiver->is_slow = false;
    world_settle();
    cr_assert(entry('e')->weight == 3);
}

Test(changes, joiners_that_die_do_not_block_the_owners) {
    world_begin_managed(3, 1);
    for (const char *letter = "defg"; *letter != '\0'; letter++) {
        node_of(*letter)->is_slow = true;
        node_start(*letter);
    }
    world_run(2000);
    for (const char *letter = "defg"; *letter != '\0'; letter++) {
        node_kill(*letter);
    }
    world_settle();
    cr_assert(entry('d')->next_weight == 0 && !member_is_excluded(entry('d')));
    world_run(910000); /* until their failures have been forgotten */
    cr_assert(latest()->members_count == 3u);
}

Test(changes, a_replacement_may_start_later_and_is_the_only_receiver) {
    world_begin_managed(5, 1);
    node_kill('b');
    struct henge_topology_plan replacing, removing;
    cr_assert(plan('c', "replace:b:f", &replacing) == HENGE_OK);
    cr_assert(plan('c', "out:b", &removing) == HENGE_OK);
    cr_assert(replacing.receivers == 1u && removing.receivers > 1u && replacing.ranges > 0u);
    cr_assert_float_eq(replacing.copies, removing.copies, 1e-9);
    cr_assert(change('a', "replace:b:f") == HENGE_OK);
    world_run(2 * (uint64_t)OUT_AFTER_MS);
    cr_assert(entry('b')->weight == 1 && entry('f')->next_weight == 1);
    cr_assert(change('a', "replace:b:g") == HENGE_OK, "f never came");
    node_of('g')->weight = 5;
    node_start('g');
    world_settle();
    cr_assert(entry('g')->weight == 1 && entry('b')->weight == 0 && entry('f')->weight == 0);
    cr_assert_str_eq(entry('g')->token_name, "b");
    node_start('b');
    world_settle();
    cr_assert(change('a', "join:b") == HENGE_OK);
    cr_assert_str_eq(entry('b')->token_name, "g");
}

Test(changes, a_replacement_redirects_its_own_join) {
    world_begin_managed(3, 1);
    node_kill('b');
    node_of('d')->is_slow = true;
    node_start('d');
    node_of('e')->zone = "other";
    node_of('e')->ring_state = HENGE_RING_JOINING;
    node_start('e');
    world_run(2000);
    cr_assert(change('a', "replace:b:e") == HENGE_REFUSED);
    expect_text(world.reason, "same zone");
    cr_assert(change('a', "replace:b:c") == HENGE_REFUSED);
    cr_assert(change('a', "replace:b:d") == HENGE_OK);
    node_of('d')->is_slow = false;
    world_settle();
    cr_assert_str_eq(entry('d')->token_name, "b");
}

Test(changes, bad_requests_change_nothing) {
    world_begin_managed(4, 1);
    const char *const invalid[] = {"unknown",     "drain",     "drain:a/b", "weight:a:101",
                                   "replace:a:a", "replace:a", "init hold", "hold drain:j",
                                   "lost:j",      "weight:j:2"};
    struct henge_topology_plan unused;
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++) {
        cr_assert(plan('a', invalid[i], &unused) == HENGE_INVALID, "%s", invalid[i]);
        cr_assert(change('a', invalid[i]) == HENGE_INVALID && world.reason[0] != '\0');
    }
    cr_assert(change('a', "lost:b") == HENGE_REFUSED);
    cr_assert(change('a', "join:j") == HENGE_REFUSED);
    cr_assert(change_begin('a', "hold", 7) == HENGE_OK);
    cr_assert(change_begin('a', "hold", 0) == HENGE_BUSY);
    cr_assert(change_wait() == HENGE_STALE);
    node_of('d')->side = 1;
    node_of('a')->store_error = node_of('b')->store_error = node_of('c')->store_error =
        HENGE_TIMEOUT;
    cr_assert(change('d', "hold") == HENGE_REFUSED);
    expect_text(world.reason, "too few");
    cr_assert(change('a', "hold") == HENGE_REFUSED);
    expect_text(world.reason, "store");
    cr_assert(latest()->epoch == 1u);
}
