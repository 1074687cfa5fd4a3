/* Changes that would not fit on the members' disks. */
#include "replication/tests/unit/coordinator/world.h"
#include <string.h>

TestSuite(space, .fini = world_end);

static void lose_one_of_four(uint64_t spare_gib) {
    world_begin_managed(4, 1);
    report_space("abcd", spare_gib, 750);
    node_kill('d');
    world_run(2 * (uint64_t)OUT_AFTER_MS);
}

static bool is_owner(char letter) {
    return entry(letter) != NULL && entry(letter)->next_weight != 0;
}

Test(space, an_out_waits_until_it_fits) {
    lose_one_of_four(100);
    cr_assert(latest()->rings_epoch == 1u);
    cr_assert(change('a', "out:d") == HENGE_REFUSED);
    expect_text(world.reason, "lacks the disk space");
    report_space("abc", 2000, 750);
    world_run(5000);
    cr_assert(!is_owner('d'));
}

Test(space, only_an_operator_may_use_the_last_tenth) {
    struct henge_topology_plan planned;
    uint64_t spare_gib = 0;
    lose_one_of_four(0);
    while (plan('a', "out:d", &planned) != HENGE_OK) {
        cr_assert(spare_gib < 1000);
        report_space("abc", spare_gib += 10, 750);
    }
    world_run(5000);
    cr_assert(spare_gib >= 250 && is_owner('d'));
    cr_assert(change('a', "out:d") == HENGE_OK);
}

Test(space, members_that_report_nothing_have_unlimited_space) {
    world_begin_managed(4, 1);
    report_space("d", 0, 750);
    node_kill('d');
    world_run(2 * (uint64_t)OUT_AFTER_MS);
    cr_assert(!is_owner('d'));
}

Test(space, a_failed_member_can_be_replaced_in_a_full_cluster) {
    lose_one_of_four(0);
    cr_assert(change('a', "replace:d:e") == HENGE_OK, "%s", world.reason);
    report_space("e", 2000, 0);
    node_start('e');
    world_settle();
    cr_assert(!is_owner('d') && is_owner('e'));
}

Test(space, a_drain_is_suspended_when_a_receiver_runs_short_and_resumes) {
    world_begin_managed(4, 1);
    report_space("abcd", 2000, 750);
    node_of('b')->is_slow = true;
    cr_assert(change('a', "drain:d") == HENGE_OK);
    report_space("b", 0, 750);
    fault_report_write(&(struct fault_report){.flags = FAULT_SPACE_SHORT}, node_of('b')->faults);
    world_run(10000);
    cr_assert(latest()->change_epoch == 0u && latest()->queue_count == 1u && is_owner('d'));
    report_space("b", 2000, 750);
    node_of('b')->faults[0] = '\0';
    node_of('b')->is_slow = false;
    world_settle();
    cr_assert(!is_owner('d'));
}
