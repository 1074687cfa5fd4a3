/* replication/tests/unit/managed/test_restores.c - a topology store that was wiped or restored,
 * while members lack their volumes. */
#include "tests/support/tier.h"
#include "replication/tests/unit/managed/outage.h"
#include <criterion/criterion.h>
#include <string.h>

TestSuite(managed_restores, .timeout = 240);

static struct simstore_swap backup;

static void back_up_store(const struct fleet *fleet) {
    backup = fleet_stored(fleet);
}

static void restore_store(struct fleet *fleet) {
    simstore_overwrite(&fleet->store, backup.record, backup.record_bytes);
}

static void add_epochs(struct fleet *fleet, uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        const enum henge_change_kind kind = i % 2 == 0 ? HENGE_CHANGE_HOLD : HENGE_CHANGE_RELEASE;
        cr_assert_eq(fleet_change(fleet, 0, kind, NULL, NULL), HENGE_OK);
    }
}

Test(managed_restores, members_without_their_disks_do_not_continue_from_a_restored_store) {
    struct volume volumes[3];
    struct fleet *fleet = fleet_settled(3);
    back_up_store(fleet);
    for (uint32_t i = 3; i < 6; i++) {
        fleet_start(fleet, i);
    }
    fleet_settle(fleet, 6);
    cr_assert_eq(fleet_write(fleet, 1), FLEET_KEYS);
    for (uint32_t i = 0; i < 6; i++) {
        if (i < 3) {
            unmount(fleet, i, &volumes[i]);
        } else {
            fleet_kill(fleet, i);
        }
    }
    restore_store(fleet);
    const uint32_t revision = fleet->store.revision;
    for (uint32_t i = 0; i < 3; i++) {
        fleet_start(fleet, i);
        fleet_run(fleet, 10000);
    }
    cr_assert_eq(fleet->store.revision, revision);
    for (uint32_t i = 0; i < 3; i++) {
        remount(fleet, i, &volumes[i]);
    }
    for (uint32_t i = 0; i < 6; i++) {
        fleet_start(fleet, i);
    }
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).store == HENGE_STORE_BEHIND);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_RECOVER, NULL, NULL), HENGE_OK);
    fleet_settle(fleet, 6);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

static struct henge_topology_plan recovery_plan(struct fleet *fleet) {
    const struct henge_change change = {.size_bytes = sizeof(change), .kind = HENGE_CHANGE_RECOVER};
    struct henge_topology_plan plan = {.size_bytes = sizeof(plan)};
    cr_assert_eq(henge_topology_plan(fleet->members[0].topology, &change, 1, &plan, NULL, 0),
                 HENGE_OK);
    return plan;
}

static double recovery_loss(struct fleet *fleet) {
    return recovery_plan(fleet).may_lose_writes;
}

Test(managed_restores, a_recovery_warns_if_nothing_could_reveal_a_rollback) {
    struct fleet *fleet = fleet_settled(3);
    simstore_roll_back(&fleet->store, 0);
    for (uint32_t i = 0; i < 3; i++) {
        FLEET_AWAIT(fleet, has_condition(fleet, "store_unusable", "'henge topology recover'"));
        cr_expect(!recovery_plan(fleet).may_be_rolled_back, "m2 has kept running");
        cr_expect_null(strstr(fleet_status(fleet, 0).advice, "backup"));
        fleet_kill(fleet, i);
        fleet_start(fleet, i);
        fleet_run(fleet, 10000);
    }
    FLEET_AWAIT(fleet, has_condition(fleet, "store_unusable", "all later writes will be lost"));
    cr_expect(has_condition(fleet, "store_unusable", "'henge topology recover'"));
    cr_expect(recovery_plan(fleet).may_be_rolled_back);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_RECOVER, NULL, NULL), HENGE_OK);
    fleet_settle(fleet, 3);
    cr_expect(!recovery_plan(fleet).may_be_rolled_back);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

/* The restored store overtakes the epoch of m3 before that member returns. */
static void check_fork_is_reported(uint32_t epochs) {
    struct fleet *fleet = fleet_settled(3);
    back_up_store(fleet);
    fleet_start(fleet, 3);
    fleet_settle(fleet, 4);
    for (uint32_t i = 0; i < 4; i++) {
        fleet_kill(fleet, i);
        if (i < 3) {
            fleet_wipe(fleet, i);
        }
    }
    restore_store(fleet);
    start_all(fleet);
    FLEET_AWAIT(fleet, has_condition(fleet, "keys_unavailable", "lost m0 m1 m2"));
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_LOST, HENGE_EMPTY_MEMBERS, NULL), HENGE_OK);
    fleet_settle(fleet, 3);
    add_epochs(fleet, epochs);
    cr_expect(recovery_loss(fleet) == 0);

    fleet_start(fleet, 3);
    FLEET_AWAIT(fleet, has_condition(fleet, "store_unusable", "two conflicting records") &&
                           has_condition(fleet, "store_unusable", "back up every member"));
    cr_expect(has_condition(fleet, "store_unusable", "the latest writes to 100%"));
    cr_expect(recovery_loss(fleet) == 1);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_RECOVER, NULL, NULL), HENGE_OK);
    fleet_settle(fleet, 4);

    simstore_roll_back(&fleet->store,
                       0); /* a fork that has been resolved does not affect later recoveries */
    FLEET_AWAIT(fleet, has_condition(fleet, "store_unusable", "wiped"));
    fleet_run(fleet, 3000);
    cr_expect(!has_condition(fleet, "store_unusable", "back up") && recovery_loss(fleet) == 0);
    fleet_destroy(fleet);
}

Test(managed_restores, a_fork_is_reported_with_what_its_recovery_may_discard) {
    check_fork_is_reported(8);
}

Test(managed_restores, a_fork_that_is_longer_than_the_history_is_reported) {
    check_fork_is_reported(100);
}

Test(managed_restores, volumes_that_may_hold_a_later_record_come_before_a_recovery) {
    struct volume volumes[2];
    struct fleet *fleet = fleet_settled(3);
    fleet_kill(fleet, 0);
    FLEET_AWAIT(fleet, fleet_status(fleet, 1).down == 1);
    for (uint32_t i = 0; i < 2; i++) {
        unmount(fleet, i + 1, &volumes[i]);
    }
    simstore_roll_back(&fleet->store, 0);
    start_all(fleet);
    FLEET_AWAIT(fleet,
                has_condition(fleet, "store_unusable", "restart m1, m2 with their original"));
    cr_expect(recovery_loss(fleet) == 1);
    fleet_destroy(fleet);
}

/* The store could have been restored to the epoch that the only intact disk has. */
Test(managed_restores, that_also_holds_if_the_store_looks_current) {
    struct volume volumes[2];
    struct fleet *fleet = fleet_settled(3);
    fleet_kill(fleet, 0);
    unmount(fleet, 1, &volumes[0]);
    unmount(fleet, 2, &volumes[1]);
    start_all(fleet);
    FLEET_AWAIT(fleet, has_condition(fleet, "keys_unavailable", "lost m1 m2"));
    cr_expect(recovery_loss(fleet) == 1);
    simstore_roll_back(&fleet->store, 0);
    FLEET_AWAIT(fleet, has_condition(fleet, "store_unusable", "may hold a later topology"));
    cr_expect(recovery_loss(fleet) == 1);

    remount(fleet, 1, &volumes[0]); /* which no epoch can record */
    fleet_start(fleet, 1);
    FLEET_AWAIT(fleet, has_condition(fleet, "store_unusable", "then run 'henge topology recover'"));
    cr_expect(recovery_loss(fleet) == 0);
    fleet_destroy(fleet);
}

/* m0 was taken out after the backup, so its disk agrees with the restored store. */
static void check_outdated_disk(uint64_t seed) {
    struct volume volumes[5];
    struct fleet *fleet = fleet_form(fleet_create(seed, NULL), 3);
    fleet_kill(fleet, 0);
    back_up_store(fleet);
    FLEET_AWAIT(fleet, fleet_status(fleet, 1).down == 1);
    fleet_start(fleet, 3);
    fleet_start(fleet, 4);
    FLEET_AWAIT(fleet, fleet_status(fleet, 1).members == 5);
    cr_assert_eq(fleet_change(fleet, 1, HENGE_CHANGE_OUT, "m0", NULL), HENGE_OK);
    fleet_settle(fleet, 4);
    cr_assert_eq(fleet_write(fleet, 1), FLEET_KEYS);
    for (uint32_t i = 1; i < 5; i++) {
        unmount(fleet, i, &volumes[i]);
    }
    restore_store(fleet);
    const uint32_t revision = fleet->store.revision;
    for (uint32_t i = 0; i < 5; i++) {
        fleet_start(fleet, (i + (uint32_t)seed) % 5);
        fleet_run(fleet, seed % 2 == 0 ? 0 : 4000);
    }
    FLEET_AWAIT(fleet, has_condition(fleet, "keys_unavailable", "m1, m2 with their original"));
    cr_assert_eq(fleet->store.revision, revision);
    cr_expect(strstr(fleet_status(fleet, 0).advice, "every write since that backup"));

    for (uint32_t i = 1; i < 5; i++) {
        remount(fleet, i, &volumes[i]);
        fleet_start(fleet, i);
        fleet_run(fleet, 5000);
    }
    FLEET_AWAIT(fleet, fleet_status(fleet, 1).store == HENGE_STORE_BEHIND);
    cr_assert_eq(fleet->store.revision, revision);
    cr_assert_eq(fleet_change(fleet, 1, HENGE_CHANGE_RECOVER, NULL, NULL), HENGE_OK);
    fleet_settle(fleet, 4);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

Test(managed_restores, one_outdated_disk_does_not_confirm_a_restored_store, TIER_CI) {
    for (uint64_t seed = 1; seed <= 4; seed++) {
        check_outdated_disk(seed);
    }
}

Test(managed_restores, half_of_the_disks_suffice_if_they_have_every_range) {
    struct volume volume;
    struct fleet *fleet = fleet_create(1, NULL);
    fleet->options.replicas = 2;
    fleet_form(fleet, 2);
    fleet_kill(fleet, 0);
    unmount(fleet, 1, &volume);
    fleet_start(fleet, 0);
    fleet_start(fleet, 1);
    fleet_settle(fleet, 2);
    cr_expect(memcmp(fleet->members[1].versions, volume.versions, sizeof(volume.versions)) == 0);
    fleet_destroy(fleet);
}

Test(managed_restores, a_coordinator_that_kept_reading_the_store_still_fails_over) {
    struct volume volume;
    struct fleet *fleet = fleet_settled(5);
    for (uint32_t i = 2; i < 5; i++) {
        unmount(fleet, i, &volume);
    }
    for (uint32_t i = 2; i < 5; i++) {
        fleet_start(fleet, i);
    }
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).catching_up == 3);
    fleet_destroy(fleet);
}
