/* replication/tests/unit/coordinator/test_store.c - a store that times out, loses data or holds the
 * wrong record. */
#include "replication/tests/unit/coordinator/world.h"

TestSuite(store, .fini = world_end);

static void expect_health(enum henge_store_health health, const char *reason) {
    const uint32_t epochs = world.epochs_count;
    node_kill('e');
    world_run(10000);
    cr_assert(node_of('a')->report.store == health && !node_of('a')->report.may_propose);
    expect_text(node_of('a')->store_reason, reason);
    cr_assert(change('d', "hold") == HENGE_REFUSED);
    expect_text(world.reason, reason);
    cr_assert(world.epochs_count == epochs);
}

Test(store, the_load_does_not_grow_with_the_cluster) {
    world_begin_managed(NODES_MAX, 1);
    world.store_requests = 0;
    world_run(20000);
    cr_assert(world.store_requests <= UINT64_C(3) * 21);
}

Test(store, a_swap_that_timed_out_after_landing_is_reported_as_done_once) {
    world_begin_managed(5, 1);
    world.store.lands_unconfirmed = 100;
    cr_assert(change_begin('e', "hold", 1) == HENGE_OK);
    cr_assert(change_wait() == HENGE_OK);
    cr_assert(latest()->epoch == 2u);
}

Test(store, a_swap_that_lands_late_takes_effect_once) {
    world_begin_managed(5, 1);
    world.store.lands_late = 100;
    cr_assert(change_begin('e', "hold", 0) == HENGE_OK);
    world_run(3000);
    cr_assert(world.simstore.swaps_count - world.simstore.swaps_ended > 1u);
    store_land_late();
    cr_assert(change_wait() == HENGE_OK);
    cr_assert(change('e', "release") == HENGE_TIMEOUT);
    store_land_late();
    world_run(2000);
    cr_assert(latest()->epoch == 3u && &node_of('e')->held->record == latest());
}

Test(store, a_request_is_not_refused_while_its_swap_may_land) {
    world_begin_managed(5, 1);
    world.store.lands_late = 100;
    cr_assert(change_begin('e', "hold", 0) == HENGE_OK);
    world_run(1000);
    world.store.swap_error = HENGE_REFUSED;
    cr_assert(change_wait() == HENGE_TIMEOUT);
}

Test(store, a_read_only_store_is_reported_and_retried) {
    world_begin_managed(5, 1);
    world.store.swap_error = HENGE_REFUSED;
    expect_health(HENGE_STORE_DENIED, "");
    world.store.swap_error = HENGE_OK;
    world_settle();
}

Test(store, a_full_store_is_not_called_unreachable) {
    world_begin_managed(5, 1);
    world.store.swap_error = HENGE_FULL;
    expect_health(HENGE_STORE_FULL, "");
    world.store.swap_error = HENGE_OK;
    world_settle();
}

Test(store, a_missing_place_is_not_blamed_on_the_credentials) {
    world_begin_managed(5, 1);
    world.store.swap_error = HENGE_NOT_FOUND;
    expect_health(HENGE_STORE_MISSING, "");
}

Test(store, a_doubtful_change_names_the_last_error) {
    world_begin_managed(5, 1);
    world.store.swap_error = HENGE_UNSUPPORTED;
    cr_assert(change('a', "hold") == HENGE_TIMEOUT);
    expect_text(world.reason, henge_status_text(HENGE_UNSUPPORTED));
    cr_assert(node_of('a')->report.store == HENGE_STORE_UNSUPPORTED);
}

Test(store, a_store_that_always_conflicts_is_not_flooded) {
    world_begin_managed(5, 1);
    world.store.swap_error = HENGE_STALE;
    world.store_requests = 0;
    node_kill('e');
    world_run(20000);
    cr_assert(world.store_requests < 250u);
    expect_text(node_of('a')->store_reason, "linearizable");
}

Test(store, a_doubtful_swap_that_has_left_the_history_is_not_repeated) {
    world_begin_managed(5, 1);
    world.store.lands_unconfirmed = 100;
    cr_assert(change_begin('e', "hold", 0) == HENGE_OK);
    for (int i = 0; i < 100 && !latest()->is_held; i++) {
        world_run(1);
    }
    world.store.lands_unconfirmed = 0;
    node_of('e')->is_stalled = true;
    for (int i = 0; i < TOPOLOGY_HISTORY_MAX; i++) {
        cr_assert(change('a', "release") == HENGE_OK);
    }
    world.has_change_ended = node_of('e')->is_stalled = false;
    cr_assert(change_wait() == HENGE_TIMEOUT);
    cr_assert(!latest()->is_held);
}

Test(store, a_wiped_store_needs_a_recovery_that_every_member_answers) {
    world_begin_managed(5, 1);
    simstore_roll_back(&world.simstore, 0);
    expect_health(HENGE_STORE_BEHIND, "has no record");
    cr_assert(change('a', "init") == HENGE_REFUSED);
    cr_assert(change('a', "recover") == HENGE_REFUSED);
    expect_text(world.reason, "e did not answer");
    cr_assert(change('d', "recover lost:e") == HENGE_OK, "%s", world.reason);
    cr_assert(member_is_lost(entry('e')));
    node_start('e');
    world_settle();
    cr_assert(!member_is_lost(entry('e')));
}

Test(store, a_recovery_is_refused_while_another_coordinator_has_a_current_store) {
    world_begin_managed(5, 1);
    node_of('e')->store_error = HENGE_NOT_FOUND; /* its topology.store names another key */
    cr_assert(change('e', "recover") == HENGE_REFUSED);
    expect_text(world.reason, "a reports a current store");
    cr_assert(latest()->epoch == 1u);
}

Test(store, a_recovery_waits_for_the_other_coordinators_to_notice_the_damage) {
    world_begin_managed(5, 1);
    node_of('b')->is_stalled = true;
    simstore_roll_back(&world.simstore, 0);
    cr_assert(change_begin('e', "recover", 0) == HENGE_OK);
    world_run(3000);
    cr_assert(!world.has_change_ended);
    node_of('b')->is_stalled = false;
    cr_assert(change_wait() == HENGE_OK, "%s", world.reason);
    world_settle();
}

Test(store, a_hung_coordinator_does_not_block_a_recovery) {
    world_begin_managed(5, 1);
    node_of('b')->is_stalled = true;
    simstore_roll_back(&world.simstore, 0);
    fault_report_write(&(struct fault_report){.flags = FAULT_STALLED}, node_of('b')->faults);
    cr_assert(change('e', "recover") == HENGE_OK, "%s", world.reason);
}

Test(store, a_restored_store_is_noticed_even_if_its_revision_repeats) {
    world_begin_managed(5, 1);
    cr_assert(change('a', "hold") == HENGE_OK);
    world_run(2000);
    store_restore_first_epoch();
    expect_health(HENGE_STORE_BEHIND, "the store is at epoch 1");
    node_start('e');
    cr_assert(change('a', "recover") == HENGE_OK);
    world_settle();
    cr_assert(latest()->is_held);
}

Test(store, a_lagging_coordinator_learns_from_the_census_that_the_store_is_behind) {
    world_begin_managed(5, 1);
    node_kill('a');
    world_settle();
    store_restore_first_epoch();
    node_of('a')->is_deaf = true;
    node_start('a');
    expect_health(HENGE_STORE_BEHIND, "the cluster is at epoch 2");
}

Test(store, a_paused_coordinator_repeats_the_census) {
    world_begin_managed(5, 1);
    node_of('a')->is_stalled = node_of('a')->is_deaf = true;
    cr_assert(change('b', "hold") == HENGE_OK);
    world_run(6000);
    store_restore_first_epoch();
    node_of('a')->is_stalled = false;
    expect_health(HENGE_STORE_BEHIND, "the cluster is at epoch 2");
}

Test(store, a_coordinator_that_has_noticed_nothing_does_not_reuse_an_epoch) {
    world_begin_managed(5, 1);
    struct node *stale = node_of('a');
    stale->side = 1;
    stale->is_stalled = stale->is_unaware = true;
    cr_assert(change('b', "hold") == HENGE_OK);
    world_run(100);
    const uint32_t epochs = world.epochs_count;
    store_restore_first_epoch();
    stale->is_stalled = false;
    cr_assert(change('a', "weight:a:3") == HENGE_REFUSED);
    expect_text(world.reason, "reaches too few");
    stale->side = 0;
    expect_health(HENGE_STORE_BEHIND, "the store is at epoch 1");
    cr_assert(world.epochs_count == epochs);
}

Test(store, half_of_the_members_can_confirm_a_failover) {
    world_begin_managed(4, 1);
    node_kill('c');
    node_kill('d');
    world_run(400);
    cr_assert(entry('c')->status == TOPOLOGY_DOWN && entry('d')->status == TOPOLOGY_DOWN);
}

Test(store, a_fork_stops_every_coordinator_until_a_recovery) {
    world_begin_managed(5, 1);
    node_of('a')->is_slow = true;
    cr_assert(change('a', "weight:a:3") == HENGE_OK);
    world_run(1000);
    static struct epoch other;
    other = world.epochs[1];
    other.size--; /* another hash */
    node_of('e')->held = &other;
    node_of('a')->is_slow = false;
    world_run(5000);
    cr_assert(latest()->epoch == 2u);
    for (int i = 0; i < 3; i++) {
        cr_assert(world.nodes[i].report.store == HENGE_STORE_BEHIND);
        expect_text(world.nodes[i].store_reason, "different records for epoch 2");
    }
    cr_assert(change('d', "hold") == HENGE_REFUSED);
    cr_assert(change('b', "recover") == HENGE_OK, "%s", world.reason);
    cr_assert(latest()->change_epoch == latest()->epoch, "progress must not carry over");
    world_settle();
    cr_assert(entry('a')->weight == 3);
}

Test(store, a_damaged_record_is_overwritten_only_by_a_recovery) {
    world_begin_managed(5, 1);
    simstore_overwrite(&world.simstore, "not a record", 12);
    expect_health(HENGE_STORE_CORRUPT, "damaged");
    cr_assert(change('a', "recover lost:e") == HENGE_OK);
    world_settle();
}

Test(store, the_record_of_another_cluster_is_neither_adopted_nor_overwritten) {
    world_begin_managed(5, 1);
    world.label = "another";
    for (int i = 0; i < 5; i++) {
        node_wipe(world.nodes[i].name[0]);
        node_start(world.nodes[i].name[0]);
    }
    expect_health(HENGE_STORE_FOREIGN, "another cluster");
    expect_health(HENGE_STORE_FOREIGN, "check key_file");
    cr_assert(node_of('a')->held == NULL);

    static struct epoch own;
    own = world.epochs[0];
    own.record.cluster_id++;
    node_of('a')->held = &own;
    expect_health(HENGE_STORE_FOREIGN, "another cluster");
    cr_assert(change('a', "recover lost:e") == HENGE_REFUSED);
}

Test(store, lost_members_are_taken_out_together_and_stay_out) {
    world_begin_managed(6, 1);
    cr_assert(change('a', "hold") == HENGE_OK);
    node_kill('e');
    node_kill('f');
    node_of('a')->is_slow = true;
    cr_assert(change('a', "lost:e lost:f") == HENGE_OK);
    world_run(1000);
    cr_assert(entry('e')->next_weight == 0 && entry('f')->next_weight == 0);
    node_start('e');
    world_run(3000);
    cr_assert(entry('e')->status == TOPOLOGY_DOWN && member_is_lost(entry('e')));
    node_of('a')->is_slow = false;
    world_settle();
    cr_assert(entry('e')->weight == 0 && entry('f')->weight == 0);
    cr_assert(change('a', "join:e") == HENGE_OK);
    world_settle();
    cr_assert(entry('e')->weight == 1);
}

Test(store, lost_members_wait_until_enough_others_have_joined) {
    world_begin_managed(4, 1);
    node_kill('c');
    node_kill('d');
    cr_assert(change('a', "lost:c lost:d") == HENGE_OK);
    world_run(2 * (uint64_t)OUT_AFTER_MS);
    cr_assert(latest()->change_epoch == 0u && entry('c')->weight == 1);
    node_start('e');
    world_settle();
    cr_assert(entry('c')->weight == 0 && entry('d')->weight == 0 && entry('e')->weight == 1);
}

Test(store, a_lost_member_that_returns_before_it_can_be_taken_out_stays) {
    world_begin_managed(3, 1);
    node_kill('c');
    cr_assert(change('a', "lost:c") == HENGE_OK);
    node_start('c');
    world_settle();
    node_of('c')->weight = 2;
    node_start('d');
    world_settle();
    cr_assert(entry('c')->weight == 2 && !member_is_lost(entry('c')));
}

Test(store, a_recovery_revives_a_cluster_that_has_lost_its_majority) {
    world_begin_managed(5, 1);
    node_kill('a');
    node_kill('b');
    node_kill('c');
    cr_assert(change('d', "recover lost:a lost:b lost:c") == HENGE_OK);
    node_start('d');
    node_start('f');
    cr_assert(change('d', "out:a out:b out:c join:f") == HENGE_OK, "%s", world.reason);
    world_settle();
}

Test(store, coordinators_without_a_record_report_a_wiped_store) {
    world_begin_managed(3, 1);
    simstore_roll_back(&world.simstore, 0);
    node_wipe('a');
    node_of('a')->is_deaf = true; /* a record that is restored from data_dir is not gossiped */
    node_start('a');
    world_run(10000);
    cr_assert(node_of('a')->report.store == HENGE_STORE_BEHIND);
    expect_text(node_of('a')->store_reason, "b already holds a topology");
}
