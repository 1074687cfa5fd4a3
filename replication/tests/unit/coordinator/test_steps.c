/* Changes of partitions, which run in steps. invariants.c checks the safety of every epoch. */
#include "replication/tests/unit/coordinator/world.h"
#include <string.h>

TestSuite(steps, .fini = world_end);

enum { TICK_MS = 20, AWAIT_MS = 600000 };

#define AWAIT(condition)                                                                           \
    for (const uint64_t end_ms = world.now_ms + AWAIT_MS; !(condition); world_run(TICK_MS)) {      \
        if (world.now_ms >= end_ms) {                                                              \
            cr_assert_fail("timed out after \"%s\": %s", summary(), #condition);                   \
        }                                                                                          \
    }

static const char *summary(void) {
    return latest()->history[latest()->history_count - 1].summary;
}

static void begin_partitioned(uint32_t count, uint64_t seed) {
    world_begin_managed(count, seed);
    cr_assert(change('a', "partition") == HENGE_OK);
    world_settle();
}

static uint32_t load_in(char letter, enum henge_ring_which which) {
    const struct topology_table *table = &latest()->tables[which];
    uint32_t load = 0;
    for (uint32_t i = 0; entry(letter) != NULL && i < table->partitions * table->width; i++) {
        load += table->ids[i] == entry(letter)->table_id;
    }
    return load;
}

static uint32_t load_of(char letter) {
    return load_in(letter, HENGE_RING_CURRENT);
}

static void expect_share(char letter, uint32_t owners) {
    const uint32_t share = 3 * latest()->tables[HENGE_RING_CURRENT].partitions / owners;
    cr_assert(100 * load_of(letter) >= 93 * share && 100 * load_of(letter) <= 107 * share,
              "%c has %u partitions instead of %u", letter, load_of(letter), share);
}

static uint32_t count_epochs(const char *word, uint32_t first) {
    uint32_t count = 0;
    for (uint32_t i = first; i < world.epochs_count; i++) {
        const struct topology_record *record = &world.epochs[i].record;
        count += strstr(record->history[record->history_count - 1].summary, word) != NULL;
    }
    return count;
}

/* Leaves a joiner with some partitions, in a step that it does not finish. */
static void join_partly(char letter) {
    node_start(letter);
    AWAIT(load_of(letter) > 0);
    node_of(letter)->is_slow = true;
    world_run(1000);
    cr_assert(entry(letter)->transit == TRANSIT_JOINING);
}

Test(steps, a_join_takes_several_steps_but_begins_and_ends_once) {
    begin_partitioned(5, 1);
    const uint32_t first = world.epochs_count;
    node_start('f');
    world_settle();
    cr_assert(count_epochs("step", first) >= 2u);
    cr_assert(count_epochs("join: f", first) == 1u && count_epochs("joined: f", first) == 1u);
    cr_assert(count_epochs("switch", first) == 1u);
    for (uint32_t i = first; i + 1 < world.epochs_count; i++) {
        const struct topology_record *record = &world.epochs[i].record;
        cr_assert(record->steps.epoch == world.epochs[first].record.epoch);
        cr_assert(record->queue_count == 0u);
        cr_assert(i == first || record->steps.copied > world.epochs[i - 1].record.steps.copied);
    }
    expect_share('f', 6);
}

/* Without zones, a receiver copies a partition from its first owner. */
static void expect_spread_sources(const struct topology_record *record) {
    const struct topology_table *current = &record->tables[HENGE_RING_CURRENT];
    const struct topology_table *next = &record->tables[HENGE_RING_NEXT];
    uint32_t sent[NODES_MAX] = {0}, received[NODES_MAX] = {0}, most_received = 0;
    for (uint32_t i = 0; i < next->partitions * 3; i++) {
        const size_t partition = i / 3 * current->partitions / next->partitions;
        const uint16_t *row = &current->ids[3 * partition];
        const uint16_t id = next->ids[i];
        if (id != row[0] && id != row[1] && id != row[2]) {
            cr_assert(id < NODES_MAX && row[0] < NODES_MAX);
            sent[row[0]]++;
            most_received += ++received[id] > most_received;
        }
    }
    for (uint32_t id = 0; id < NODES_MAX; id++) {
        /* The last partition that a source is given can have three receivers. */
        cr_assert(sent[id] <= most_received + 2, "%u of %u", sent[id], most_received);
    }
}

Test(steps, a_source_sends_no_more_in_a_step_than_a_receiver_copies) {
    begin_partitioned(5, 1);
    for (const char *letter = "fghij"; *letter != '\0'; letter++) {
        node_start(*letter);
        node_of(*letter)->is_slow = true;
    }
    AWAIT(latest()->change_epoch != 0);
    cr_assert(load_in('f', HENGE_RING_NEXT) > 0 && entry('j') != NULL);
    expect_spread_sources(latest());
}

Test(steps, a_restart_keeps_the_earlier_steps) {
    begin_partitioned(5, 1);
    join_partly('f');
    const uint32_t load = load_of('f');
    node_start('f');
    world_run(5000);
    cr_assert(load_of('f') == load);
    node_of('f')->is_slow = false;
    world_settle();
    expect_share('f', 6);
}

Test(steps, another_coordinator_completes_a_join) {
    begin_partitioned(5, 1);
    node_start('f');
    AWAIT(load_of('f') >= 20);
    node_of('f')->is_slow = true;
    for (const char *letter = "abc"; *letter != '\0'; letter++) {
        node_start(*letter);
    }
    world_run(5000);
    node_of('f')->is_slow = false;
    world_settle();
    expect_share('f', 6);
}

Test(steps, a_repair_overtakes_a_join_that_is_stuck) {
    begin_partitioned(6, 1);
    join_partly('g');
    const uint32_t load = load_of('g');
    node_kill('f');
    AWAIT(entry('f') == NULL);
    cr_assert(load_of('g') == load && entry('g')->transit == TRANSIT_JOINING);
    node_of('g')->is_slow = false;
    world_settle();
    expect_share('g', 6);
}

Test(steps, a_receiver_that_is_stuck_or_down_delays_no_other) {
    begin_partitioned(6, 1);
    join_partly('g');
    node_start('h');
    AWAIT(entry('h') != NULL && load_of('h') > 0 && entry('h')->transit == TRANSIT_NONE);
    cr_assert(change('a', "hold") == HENGE_OK);
    node_kill('g');
    cr_assert(change('a', "drain:f") == HENGE_OK);
    AWAIT(member_role(entry('f')) == TOPOLOGY_ROLE_REMOVED);
    node_of('g')->is_slow = false;
    node_start('g');
    world_settle();
    expect_share('g', 7);
}

/* With terabytes on each member, a single partition takes several minutes. */
Test(steps, receivers_that_are_all_slow_keep_their_step) {
    begin_partitioned(NODES_MAX, 1);
    for (int i = 0; i < NODES_MAX; i++) {
        world.nodes[i].is_slow = true;
    }
    node_kill('j');
    world_run(2000);
    cr_assert(change('a', "out:j") == HENGE_OK);
    const uint64_t step_epoch = latest()->change_epoch;
    world_run(150000);
    cr_assert(step_epoch != 0u && latest()->change_epoch == step_epoch, "%s", summary());
}

static uint32_t count_shared(char one, char other) {
    const struct topology_table *table = &latest()->tables[HENGE_RING_CURRENT];
    uint32_t shared = 0;
    for (uint32_t row = 0; row < table->partitions; row++) {
        uint32_t owners = 0;
        for (uint32_t i = row * table->width; i < (row + 1) * table->width; i++) {
            owners +=
                table->ids[i] == entry(one)->table_id || table->ids[i] == entry(other)->table_id;
        }
        shared += owners == 2;
    }
    return shared;
}

Test(steps, a_partition_without_sources_delays_no_other) {
    begin_partitioned(8, 1);
    cr_assert(change('a', "hold") == HENGE_OK);
    char peer = 'g';
    while (count_shared('h', peer) == 0) {
        peer--;
    }
    const uint32_t shared = count_shared('h', peer);
    cr_assert(peer != 'a' && shared < load_of('h'));
    node_kill(peer);
    node_kill('h');
    world_run(2000);
    cr_assert(change('a', "out:h") == HENGE_OK);
    /* The model's receivers arrive even without sources, so this checks the order. */
    AWAIT(load_of('h') <= shared);
    cr_assert(count_shared('h', peer) == shared);
    node_start(peer);
    world_settle();
    cr_assert(load_of('h') == 0u);
}

static void drain_while_one_is_down(void) {
    begin_partitioned(6, 1);
    cr_assert(change('a', "hold") == HENGE_OK);
    node_kill('f');
    AWAIT(entry('f')->status == TOPOLOGY_DOWN);
    cr_assert(change('a', "drain:e") == HENGE_OK);
    AWAIT(latest()->change_epoch == 0);
    cr_assert(load_of('e') == 0u && latest()->steps.is_uneven && latest()->queue_count == 0u);
}

Test(steps, a_change_ends_without_a_member_that_is_down_and_the_load_evens_out_later) {
    drain_while_one_is_down();
    const uint64_t rings_epoch = latest()->rings_epoch;
    world_run(10000);
    cr_assert(latest()->rings_epoch == rings_epoch);
    node_start('g');
    AWAIT(load_of('g') > 0 && latest()->change_epoch == 0);
    node_start('f');
    cr_assert(change('a', "release") == HENGE_OK);
    world_settle();
    expect_share('f', 6);
    expect_share('g', 6);
}

Test(steps, a_rebalancing_is_postponed_again_if_its_receiver_fails) {
    drain_while_one_is_down();
    node_start('f');
    node_of('f')->is_slow = true;
    cr_assert(change('a', "release") == HENGE_OK);
    AWAIT(load_in('f', HENGE_RING_NEXT) > load_of('f'));
    cr_assert(change('a', "abort") == HENGE_REFUSED, "there is nothing to undo");
    cr_assert(change('a', "hold") == HENGE_OK);
    node_kill('f');
    AWAIT(latest()->change_epoch == 0);
    node_start('a'); /* another coordinator has to know */
    node_start('f');
    node_of('f')->is_slow = false;
    world_run(10000);
    cr_assert(latest()->change_epoch == 0u && latest()->steps.is_uneven, "a hold suspends it");
    cr_assert(change('a', "release") == HENGE_OK);
    world_settle();
    expect_share('f', 5);
}

Test(steps, an_aborted_join_does_not_cancel_a_pending_rebalancing) {
    drain_while_one_is_down();
    node_start('g');
    node_of('g')->is_slow = true;
    AWAIT(latest()->change_epoch != 0);
    cr_assert(change('a', "abort") == HENGE_OK, "%s", world.reason);
    cr_assert(latest()->change_epoch == 0u && latest()->steps.is_uneven);
}

Test(steps, an_abort_moves_the_partitions_back) {
    begin_partitioned(5, 1);
    join_partly('f');
    cr_assert(change('a', "abort") == HENGE_OK, "%s", world.reason);
    world_settle();
    cr_assert(load_of('f') == 0u && member_role(entry('f')) == TOPOLOGY_ROLE_REMOVED);

    const uint32_t load = load_of('e');
    cr_assert(change('a', "drain:e") == HENGE_OK);
    AWAIT(load_of('e') < load * 9 / 10);
    set_slow("abcd", true);
    cr_assert(change('a', "abort") == HENGE_OK);
    set_slow("abcd", false);
    world_settle();
    expect_share('e', 5);
}

Test(steps, an_abort_succeeds_immediately_if_the_joiner_may_be_destroyed) {
    begin_partitioned(5, 1);
    join_partly('f');
    set_slow("abcde", true);
    cr_assert(change('a', "abort") == HENGE_OK, "%s", world.reason);
    cr_assert(load_of('f') > 0u);
    node_kill('f');
    set_slow("abcde", false);
    world_settle();
    cr_assert(load_of('f') == 0u);
    expect_share('a', 5);
}

Test(steps, an_abort_does_not_succeed_while_a_quorum_depends_on_the_joiners) {
    begin_partitioned(5, 1);
    node_start('f');
    node_start('g');
    AWAIT(load_of('f') > 0 && load_of('g') > 0 && count_shared('f', 'g') > 0);
    set_slow("abcdefg", true);
    world_run(1000);
    cr_assert(entry('f')->transit == TRANSIT_JOINING && entry('g')->transit == TRANSIT_JOINING);
    cr_assert(change('a', "abort") == HENGE_TIMEOUT);
    expect_text(world.reason, "depend on the joiners");
    cr_assert(load_of('f') > 0u && count_epochs("abort", 0) == 1u);

    const uint64_t step_epoch = latest()->change_epoch;
    cr_assert(change('b', "abort") == HENGE_TIMEOUT);
    cr_assert(entry('f')->next_weight == 0u && latest()->change_epoch == step_epoch);

    cr_assert(change_begin('c', "abort", 0) == HENGE_OK);
    world_run(2000);
    set_slow("abcde", false);
    cr_assert(change_wait() == HENGE_OK, "%s", world.reason);
    cr_assert(count_shared('f', 'g') == 0u);
}

Test(steps, an_abort_waits_for_a_joiner_whose_co_owner_is_down) {
    begin_partitioned(5, 1);
    join_partly('f');
    char peer = 'e';
    while (count_shared('f', peer) == 0) {
        peer--;
    }
    set_slow("abcde", true);
    node_kill(peer);
    AWAIT(entry(peer)->status == TOPOLOGY_DOWN);
    cr_assert(change('a', "abort") == HENGE_TIMEOUT);
}

Test(steps, an_abort_does_not_admit_a_joiner_that_was_being_taken_out) {
    begin_partitioned(5, 1);
    join_partly('f');
    set_slow("abcde", true);
    node_kill('f');
    AWAIT(entry('f')->next_weight == 0);
    cr_assert(change('a', "abort") == HENGE_OK);
    cr_assert(member_role(entry('f')) == TOPOLOGY_ROLE_EVICTING && !latest()->is_held);
}

Test(steps, an_abort_does_not_succeed_if_a_join_has_already_ended) {
    begin_partitioned(6, 1);
    join_partly('g');
    node_start('h');
    AWAIT(entry('h') != NULL && load_of('h') > 0 && entry('h')->transit == TRANSIT_NONE);
    cr_assert(change('a', "abort") == HENGE_TIMEOUT);
    expect_text(world.reason, "already finished joining");
    world_settle();
    cr_assert(load_of('g') == 0u && load_of('h') > 0u);
}

Test(steps, an_abort_of_the_first_step_is_immediate) {
    begin_partitioned(5, 1);
    set_slow("abcd", true);
    cr_assert(change('a', "drain:e") == HENGE_OK);
    cr_assert(change('a', "abort") == HENGE_OK);
    cr_assert(latest()->change_epoch == 0u && member_role(entry('e')) == TOPOLOGY_ROLE_OWNER);
}

Test(steps, a_pause_keeps_all_owners_until_the_release) {
    begin_partitioned(6, 1);
    join_partly('g');
    cr_assert(change('a', "pause") == HENGE_OK, "%s", world.reason);
    const uint64_t rings_epoch = latest()->rings_epoch;
    const uint32_t load = load_of('g');
    cr_assert(latest()->is_held && load_in('g', HENGE_RING_NEXT) == load);
    node_of('g')->is_slow = false;
    node_kill('f');
    node_start('a');
    world_run(UINT64_C(2) * OUT_AFTER_MS);
    cr_assert(change('b', "hold out:f") == HENGE_OK, "%s", world.reason);
    world_run(5000);
    cr_assert(latest()->rings_epoch == rings_epoch && load_of('g') == load);
    cr_assert(entry('f')->status == TOPOLOGY_DOWN);
    cr_assert(change('b', "release") == HENGE_OK);
    world_settle();
    expect_share('g', 6);
}

Test(steps, a_pause_of_the_last_step_skips_no_move) {
    begin_partitioned(5, 1);
    cr_assert(change('a', "drain:e") == HENGE_OK);
    AWAIT(latest()->steps.remaining == 0);
    set_slow("abcd", true);
    cr_assert(change('a', "pause") == HENGE_OK && latest()->steps.is_paused);
    set_slow("abcd", false);
    cr_assert(change('a', "release") == HENGE_OK);
    world_settle();
    cr_assert(load_of('e') == 0u);
    expect_share('a', 4);
}

Test(steps, a_replacement_gets_exactly_the_old_partitions) {
    begin_partitioned(5, 1);
    const uint32_t load = load_of('e'), other = load_of('a');
    node_kill('e');
    cr_assert(change('a', "replace:e:f") == HENGE_OK);
    node_start('f');
    world_settle();
    cr_assert(load_of('f') == load && load_of('a') == other && load_of('e') == 0u);
}

Test(steps, a_queued_replacement_need_not_have_started) {
    begin_partitioned(5, 1);
    join_partly('f');
    cr_assert(change('a', "replace:e:g") == HENGE_OK && latest()->queue_count == 1u);
    node_of('f')->is_slow = false;
    AWAIT(entry('g') != NULL);
    node_start('g');
    world_settle();
    expect_share('g', 6);
}

Test(steps, a_replacement_can_be_replaced_during_a_drain) {
    begin_partitioned(6, 1);
    cr_assert(change('a', "replace:e:g drain:d") == HENGE_OK);
    join_partly('g');
    cr_assert(change('a', "replace:e:h") == HENGE_OK, "%s", world.reason);
    node_start('h');
    world_settle();
    cr_assert(load_of('d') + load_of('e') + load_of('g') == 0u);
    expect_share('h', 5);
}

Test(steps, a_replacement_may_be_requested_after_it_has_started) {
    begin_partitioned(5, 1);
    join_partly('f');
    cr_assert(change('a', "replace:e:f") == HENGE_OK, "%s", world.reason);
    cr_assert(change('a', "replace:e:f") == HENGE_OK, "%s", world.reason);
    node_of('f')->is_slow = false;
    world_settle();
    cr_assert(load_of('e') == 0u);
    expect_share('f', 5);
}

Test(steps, a_member_that_is_reinstated_gets_the_weight_that_it_was_about_to_get) {
    begin_partitioned(5, 1);
    set_slow("abcde", true);
    node_of('e')->weight = 2;
    AWAIT(entry('e')->next_weight == 2);
    node_kill('e');
    AWAIT(entry('e')->next_weight == 0);
    node_start('e');
    node_of('e')->weight = 2;
    AWAIT(entry('e')->next_weight != 0);
    set_slow("abcde", false);
    world_run(5000);
    world_settle();
    cr_assert(entry('e')->weight == 2u);
}

Test(steps, an_older_release_gets_a_single_step) {
    begin_partitioned(5, 1);
    node_of('c')->report.knows_steps = false;
    const uint32_t first = world.epochs_count;
    node_start('f');
    world_settle();
    cr_assert(count_epochs("step", first) == 0u && world.epochs[first].record.steps.epoch == 0u);
    expect_share('f', 6);
}

Test(steps, an_older_owner_that_is_rebooting_gets_a_single_step_too) {
    begin_partitioned(5, 1);
    cr_assert(change('a', "hold") == HENGE_OK);
    node_of('c')->report.knows_steps = false;
    world_run(1000);
    node_kill('c');
    AWAIT(entry('c')->status == TOPOLOGY_DOWN);
    cr_assert(change('a', "weight:b:2") == HENGE_OK, "%s", world.reason);
    cr_assert(latest()->change_epoch != 0u && latest()->steps.epoch == 0u);
}

Test(steps, a_full_receiver_gets_nothing_until_it_has_space) {
    begin_partitioned(5, 1);
    join_partly('f');
    fault_report_write(&(struct fault_report){.flags = FAULT_SPACE_SHORT}, node_of('f')->faults);
    world_run(5000);
    cr_assert(load_in('f', HENGE_RING_NEXT) == load_of('f'));
    node_of('f')->faults[0] = '\0';
    node_of('f')->is_slow = false;
    world_settle();
    expect_share('f', 6);
}

static void disturb(void) {
    static const char *const requests[] = {"drain:?", "join:?", "weight:?:2", "out:?", "abort"};
    const char letter = (char)('b' + random_below(&world.random, NODES_MAX - 1));
    const uint64_t kind = random_below(&world.random, 10);
    char text[16];
    if (kind < 5) {
        (void)snprintf(text, sizeof(text), "%s", requests[kind]);
        if (strchr(text, '?') != NULL) {
            *strchr(text, '?') = letter;
        }
        (void)change('a', text);
    } else if (kind == 5) {
        node_kill(letter);
    } else if (kind == 6) {
        node_of(letter)->is_slow ^= true;
    } else {
        node_start(letter);
    }
}

Test(steps, every_change_ends_after_random_faults) {
    for (uint64_t seed = 1; seed <= SEEDS / 8 + 1; seed++) {
        if (seed > 1) {
            world_end();
        }
        begin_partitioned(5, seed);
        for (int i = 0; i < 25; i++) {
            disturb();
            world_run(random_below(&world.random, 600));
        }
        for (int i = 0; i < NODES_MAX; i++) {
            world.nodes[i].is_slow = false;
            if (world.nodes[i].is_listed && !world.nodes[i].is_running) {
                node_start(world.nodes[i].name[0]);
            }
        }
        world_settle();
    }
}
