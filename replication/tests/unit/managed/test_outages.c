/* replication/tests/unit/managed/test_outages.c - missing disks, failing members, and what the
 * status and the conditions say when the record and reality differ. */
#include "replication/tests/unit/managed/outage.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

TestSuite(managed_outages, .timeout = 240);

static double unavailable_share(const struct fleet *fleet) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    cr_assert_eq(henge_stats_get(fleet->members[0].node, &stats), HENGE_OK);
    return (double)stats.topology_unavailable_ppm / 1e6;
}

static struct fleet *fleet_unmounted(struct volume volumes[3]) {
    struct fleet *fleet = fleet_settled(3);
    for (uint32_t i = 0; i < 3; i++) {
        unmount(fleet, i, &volumes[i]);
    }
    start_all(fleet);
    FLEET_AWAIT(fleet, has_condition(fleet, "keys_unavailable", "lost m0 m1 m2"));
    fleet_run(fleet, 10000);
    cr_assert(fleet_status(fleet, 0).empty == 3 && fleet_write(fleet, 1) == 0);
    return fleet;
}

Test(managed_outages, disks_that_return_are_served_again) {
    struct volume volumes[3];
    struct fleet *fleet = fleet_unmounted(volumes);
    for (uint32_t i = 0; i < 3; i++) { /* a second start without them changes nothing */
        fleet_kill(fleet, i);
        fleet_wipe(fleet, i);
    }
    start_all(fleet);
    fleet_run(fleet, 10000);
    for (uint32_t i = 0; i < 3; i++) {
        remount(fleet, i, &volumes[i]);
    }
    start_all(fleet);
    fleet_settle(fleet, 3);
    fleet_expect_in_place(fleet);
    cr_expect(!has_condition(fleet, "keys_unavailable", ""));
    fleet_destroy(fleet);
}

/* As after a key rotation that its key_file has missed. */
Test(managed_outages, a_member_that_cannot_join_does_not_give_up_the_others) {
    for (int has_disk = 0; has_disk <= 1; has_disk++) {
        struct fleet *fleet = fleet_settled(3);
        char reason[HENGE_REASON_BYTES];
        fleet_kill(fleet, 2);
        if (!has_disk) {
            fleet_wipe(fleet, 2);
        }
        fleet_kill(fleet, 1);
        fleet_kill(fleet, 0);
        fleet_start_node(fleet, 2, false);
        cr_assert_eq(fleet_start_topology(fleet, 2, reason), HENGE_OK);
        fleet_run(fleet, 30000);
        const char *advice = fleet_status(fleet, 2).advice;
        cr_expect(strstr(advice, "on m0, m1") && strstr(advice, "key_file"), "%s", advice);
        cr_expect_null(strstr(fleet->log, "--lost m0"), "%s", fleet_log_tail(fleet));
        fleet_destroy(fleet);
    }
}

Test(managed_outages, members_that_have_just_started_wait_before_they_give_up_the_others) {
    struct fleet *fleet = fleet_settled(5);
    for (uint32_t i = 0; i < 5; i++) {
        fleet_kill(fleet, i);
    }
    fleet_start(fleet, 0);
    fleet_start(fleet, 1);
    FLEET_AWAIT(fleet, strstr(fleet_status(fleet, 0).advice, "wait for m2, m3, m4"));
    cr_expect_null(strstr(fleet->log, "--lost"), "%s", fleet_log_tail(fleet));
    FLEET_AWAIT(fleet, strstr(fleet_status(fleet, 0).advice, "recover --lost m2 --lost m3"));
    fleet_destroy(fleet);
}

/* At a first start, this is what a coordinator sees when another has just initialized the store. */
Test(managed_outages, a_coordinator_without_a_record_does_not_advise_wiping_its_holder) {
    struct fleet *fleet = fleet_settled(3);
    for (uint32_t i = 0; i < 3; i++) {
        fleet_kill(fleet, i);
    }
    fleet_wipe(fleet, 0);
    simstore_roll_back(&fleet->store, 0);
    fleet->options.init_members = 2;
    fleet->members[1].has_no_store = true;
    fleet_start(fleet, 0);
    fleet_run(fleet, 2000);
    fleet_start(fleet, 1);
    FLEET_AWAIT(fleet, strstr(fleet->log, "not initialized yet: m1 already holds") &&
                           strstr(fleet->log, "unusable: m1 already holds"));
    cr_expect(!strstr(fleet->log, "topology recover") && !strstr(fleet->log, "clear "), "%s",
              fleet_log_tail(fleet));
    fleet_destroy(fleet);
}

Test(managed_outages, an_earlier_declaration_does_not_hide_that_all_disks_are_missing) {
    struct volume volumes[2];
    struct fleet *fleet = fleet_settled(3);
    fleet_kill(fleet, 2);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).down == 1);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_LOST, "m2", NULL), HENGE_OK);
    for (uint32_t i = 0; i < 2; i++) {
        unmount(fleet, i, &volumes[i]);
    }
    for (uint32_t i = 0; i < 2; i++) {
        fleet_start(fleet, i);
    }
    FLEET_AWAIT(fleet, has_condition(fleet, "keys_unavailable", "lost m0 m1"));
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_LOST, HENGE_EMPTY_MEMBERS, NULL), HENGE_OK);
    fleet_start(fleet, 3);
    fleet_settle(fleet, 3);
    cr_expect_eq(fleet_write(fleet, 1), FLEET_KEYS);
    fleet_destroy(fleet);
}

Test(managed_outages, only_an_operator_gives_up_all_disks) {
    struct volume volumes[3];
    struct fleet *fleet = fleet_unmounted(volumes);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_LOST, HENGE_EMPTY_MEMBERS, NULL), HENGE_OK);
    fleet_settle(fleet, 3);
    cr_expect(fleet_write(fleet, 1) == FLEET_KEYS);
    /* The member has voted since, so its original disk lacks acknowledged writes. */
    remount(fleet, 2, &volumes[2]);
    (void)fleet_take_counts(fleet);
    fleet_start(fleet, 2);
    fleet_settle(fleet, 3);
    cr_expect(fleet_take_counts(fleet).full_fetches > 0);
    cr_expect_null(strstr(fleet->log, "disk returned"));
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

Test(managed_outages, an_older_copy_of_the_former_disk_stays_empty) {
    struct fleet *fleet = fleet_settled(3);
    struct volume backup, current;
    char path[2 * FLEET_PATH_BYTES];
    snprintf(path, sizeof(path), "%s/backup", fleet->directory);
    cr_assert_eq(link(fleet_file(fleet, 2), path), 0); /* saving replaces the file */
    fleet_kill(fleet, 2);
    fleet_start(fleet, 2);
    fleet_settle(fleet, 3);
    unmount(fleet, 2, &current);
    fleet->members[2].fetches_left = 0;
    fleet_start(fleet, 2);
    FLEET_AWAIT(fleet, fleet_roster(fleet, 0, 2).is_empty);
    backup = current;
    cr_assert_eq(rename(path, backup.path), 0);
    remount(fleet, 2, &backup);
    fleet->members[2].fetches_left = UINT32_MAX;
    fleet_start(fleet, 2);
    fleet_settle(fleet, 3);
    cr_expect(strstr(fleet->log, "restored from a backup") != NULL);
    cr_expect_null(strstr(fleet->log, "disk returned"));
    fleet_destroy(fleet);
}

Test(managed_outages, members_without_a_data_dir_restart_by_themselves) {
    struct fleet *fleet = fleet_create(1, NULL);
    char data_dirs[3];
    for (uint32_t i = 0; i < 3; i++) {
        data_dirs[i] = fleet->members[i].data_dir[0];
        fleet->members[i].data_dir[0] = '\0';
    }
    fleet->options.init_members = 3;
    start_all(fleet);
    fleet_settle(fleet, 3);
    for (uint32_t i = 0; i < 3; i++) {
        fleet_kill(fleet, i);
    }
    start_all(fleet);
    fleet_settle(fleet, 3);
    cr_expect(strstr(fleet->log, "all data lost") != NULL && fleet_write(fleet, 1) == FLEET_KEYS);
    for (uint32_t i = 0; i < 3; i++) {
        fleet->members[i].data_dir[0] = data_dirs[i];
    }
    fleet_destroy(fleet);
}

static void start_without_data_dir(struct fleet *fleet, uint32_t index) {
    struct fleet_member *member = &fleet->members[index];
    const char first = member->data_dir[0];
    member->data_dir[0] = '\0';
    memset(member->versions, 0, sizeof(member->versions));
    fleet_start(fleet, index);
    member->data_dir[0] = first;
}

Test(managed_outages, members_that_have_lost_the_data_dir_setting_are_reported_and_awaited) {
    struct fleet *fleet = fleet_settled(3);
    for (uint32_t i = 0; i < 6; i++) { /* the second round has only the record to go by */
        fleet_kill(fleet, i % 3);
        start_without_data_dir(fleet, i % 3);
        fleet_settle(fleet, 3);
        FLEET_AWAIT(
            fleet, henge_condition_is_active(fleet->members[(i + 1) % 3].node, "data_dir_missing"));
    }
    cr_assert_eq(fleet_write(fleet, 1), FLEET_KEYS);
    for (uint32_t i = 0; i < 3; i++) {
        fleet_kill(fleet, i);
    }
    start_all(fleet);
    fleet_run(fleet, 30000);
    cr_expect(strstr(fleet->log, "all data lost") == NULL && !fleet_status(fleet, 0).is_settled);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_LOST, HENGE_EMPTY_MEMBERS, NULL), HENGE_OK);
    fleet_settle(fleet, 3);
    cr_expect(!henge_condition_is_active(fleet->members[0].node, "data_dir_missing"));
    fleet_destroy(fleet);
}

Test(managed_outages, a_member_that_joins_a_durable_cluster_without_a_data_dir_is_reported) {
    struct fleet *fleet = fleet_settled(3);
    start_without_data_dir(fleet, 3);
    fleet_settle(fleet, 4);
    FLEET_AWAIT(fleet, henge_condition_is_active(fleet->members[0].node, "data_dir_missing"));
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_DRAIN, "m3", NULL), HENGE_OK);
    FLEET_AWAIT(fleet, !henge_condition_is_active(fleet->members[0].node, "data_dir_missing"));
    fleet_destroy(fleet);
}

Test(managed_outages, an_owner_that_has_never_had_a_data_dir_is_reported_next_to_durable_ones) {
    struct fleet *fleet = fleet_create(1, NULL);
    fleet->options.init_members = 3;
    fleet_start(fleet, 0);
    fleet_start(fleet, 1);
    start_without_data_dir(fleet, 2);
    fleet_settle(fleet, 3);
    FLEET_AWAIT(fleet, henge_condition_is_active(fleet->members[0].node, "data_dir_missing"));
    fleet_destroy(fleet);
}

Test(managed_outages, an_unrecorded_restart_is_not_settled) {
    struct fleet *fleet = fleet_settled(3);
    fleet->is_store_down = true;
    fleet_kill(fleet, 2);
    fleet_start(fleet, 2);
    FLEET_AWAIT(fleet, has_condition(fleet, "keys_unavailable", "has not recorded"));
    const struct henge_topology_status status = fleet_status(fleet, 0);
    cr_expect(!status.is_settled && status.unrecorded == 1 && status.down == 0);
    cr_expect_eq(fleet_roster(fleet, 0, 2).presence, HENGE_PRESENCE_RESTARTED);
    fleet->is_store_down = false;
    fleet_settle(fleet, 3);
    FLEET_AWAIT(fleet, !has_condition(fleet, "keys_unavailable", ""));
    fleet_destroy(fleet);
}

Test(managed_outages, the_unavailable_share_is_that_of_ranges_without_a_quorum) {
    enum { SAMPLES = 1 << 16 };
    struct fleet *fleet = fleet_settled(6);
    fleet_kill(fleet, 4);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).down == 1);
    fleet_run(fleet, 10000);
    cr_expect(unavailable_share(fleet) == 0 && !has_condition(fleet, "keys_unavailable", ""));
    fleet_kill(fleet, 5);
    FLEET_AWAIT(fleet, has_condition(fleet, "keys_unavailable", "owners are down"));
    const struct henge_view *view;
    uint32_t affected = 0;
    henge_reader_begin(fleet->members[0].reader, &view);
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    for (uint64_t i = 0; i < SAMPLES; i++) {
        uint16_t owners[3];
        uint32_t dead = 0;
        for (size_t j = henge_ring_walk(ring, i << 48, 3, owners); j-- > 0;) {
            dead += strcmp(henge_ring_name(ring, owners[j]), "m4") >= 0;
        }
        affected += dead == 2;
    }
    henge_reader_end(fleet->members[0].reader);
    cr_expect_float_eq(unavailable_share(fleet), (double)affected / SAMPLES, 0.002);
    fleet_destroy(fleet);
}

Test(managed_outages, a_failing_member_stands_aside_only_while_the_others_are_healthy) {
    struct fleet *fleet = fleet_settled(4);
    cr_assert_eq(henge_node_set_health(fleet->members[1].node, HENGE_FAILING), HENGE_OK);
    FLEET_AWAIT(fleet, fleet_roster(fleet, 0, 1).status == HENGE_ROSTER_DOWN);
    fleet_run(fleet, 10000);
    cr_expect(fleet_write(fleet, 1) == FLEET_KEYS && unavailable_share(fleet) == 0);
    cr_assert_eq(henge_node_set_health(fleet->members[2].node, HENGE_FAILING), HENGE_OK);
    FLEET_AWAIT(fleet, has_condition(fleet, "keys_unavailable", "are at risk"));
    fleet_run(fleet, 10000);
    cr_expect(fleet_status(fleet, 0).down == 0 && fleet_write(fleet, 1) == FLEET_KEYS);
    for (uint32_t i = 1; i < 3; i++) {
        cr_assert_eq(henge_node_set_health(fleet->members[i].node, HENGE_HEALTHY), HENGE_OK);
    }
    fleet_settle(fleet, 4);
    cr_expect(fleet_take_counts(fleet).full_fetches == 0, "health moves no ranges");
    fleet_destroy(fleet);
}

Test(managed_outages, keys_that_a_failing_member_still_serves_are_only_at_risk) {
    struct fleet *fleet = fleet_settled(3);
    fleet_kill(fleet, 2);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).down == 1);
    cr_assert_eq(henge_node_set_health(fleet->members[1].node, HENGE_FAILING), HENGE_OK);
    FLEET_AWAIT(fleet, has_condition(fleet, "keys_unavailable", ""));
    cr_expect(has_condition(fleet, "keys_unavailable", "100% of the keys are at risk"));
    cr_expect(fleet_write(fleet, 1) == FLEET_KEYS);
    fleet_kill(fleet, 1);
    FLEET_AWAIT(fleet, has_condition(fleet, "keys_unavailable", "owners are down"));
    fleet_destroy(fleet);
}

Test(managed_outages, a_failing_joiner_stalls_its_change) {
    struct fleet *fleet = fleet_settled(4);
    fleet_start(fleet, 4);
    fleet->members[4].fetches_left = 0;
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).change_epoch != 0);
    cr_assert_eq(henge_node_set_health(fleet->members[4].node, HENGE_FAILING), HENGE_OK);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).down == 1);
    fleet->members[4].fetches_left = UINT32_MAX;
    FLEET_AWAIT(fleet, !fleet_roster(fleet, 0, 4).is_fetching);
    fleet_run(fleet, 10000);
    cr_expect(fleet_status(fleet, 0).waiting_for == 1);
    FLEET_AWAIT(fleet, has_condition(fleet, "change_stalled", "failing"));
    cr_assert_eq(henge_node_set_health(fleet->members[4].node, HENGE_HEALTHY), HENGE_OK);
    fleet_settle(fleet, 5);
    FLEET_AWAIT(fleet, !has_condition(fleet, "change_stalled", ""));
    fleet_destroy(fleet);
}

Test(managed_outages, a_plan_needs_the_same_majority_as_the_change) {
    const struct henge_change lost = {
        .size_bytes = sizeof(lost), .kind = HENGE_CHANGE_LOST, .name = "m2"};
    struct henge_topology_plan plan = {.size_bytes = sizeof(plan)};
    struct fleet *fleet = fleet_settled(4);
    fleet->config.weight = 0;
    fleet_start(fleet, 4);
    for (uint32_t down = 1; down <= 2; down++) {
        fleet_kill(fleet, down + 1);
        FLEET_AWAIT(fleet, fleet_status(fleet, 4).down == down);
    }
    /* Half of the owners are left, which is enough for member 0 because it is one of them. */
    for (uint32_t round = 0; round < 2; round++) {
        const uint32_t i = round == 0 ? 4 : 0;
        const enum henge_status expected = i == 0 ? HENGE_OK : HENGE_REFUSED;
        cr_expect_eq(henge_topology_plan(fleet->members[i].topology, &lost, 1, &plan, NULL, 0),
                     expected);
        cr_expect_eq(fleet_change(fleet, i, HENGE_CHANGE_LOST, "m2", NULL), expected);
    }
    fleet_destroy(fleet);
}

Test(managed_outages, a_replacement_in_another_zone_does_not_take_over) {
    struct fleet *fleet = fleet_settled(3);
    fleet_kill(fleet, 2);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).down == 1);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_REPLACE, "m2", "m3"), HENGE_OK);
    snprintf(fleet->config.zone, sizeof(fleet->config.zone), "elsewhere");
    fleet_start(fleet, 3);
    FLEET_AWAIT(fleet, has_condition(fleet, "zone_mismatch", "m3 is not in"));
    fleet_run(fleet, 20000);
    const struct henge_roster_member member = fleet_roster(fleet, 0, 3);
    cr_expect(member.is_in_other_zone && member.weight == 0);
    cr_expect(fleet_status(fleet, 0).waiting_for == 1);
    FLEET_AWAIT(fleet, has_condition(fleet, "change_stalled", "wrong zone"));
    fleet_kill(fleet, 3);
    fleet->config.zone[0] = '\0';
    fleet_start(fleet, 3);
    fleet_settle(fleet, 3);
    FLEET_AWAIT(fleet, !has_condition(fleet, "zone_mismatch", ""));
    fleet_destroy(fleet);
}

Test(managed_outages, coordinators_that_cannot_use_the_store_are_named) {
    struct fleet *fleet = fleet_settled(4);
    fleet->members[0].has_other_store = true;
    FLEET_AWAIT(fleet, has_condition(fleet, "coordinators_failing", "store: m0 (behind)"));
    cr_expect(fleet_status(fleet, 0).is_settled, "any member can still be stopped");

    fleet->members[1].has_other_store = true;
    FLEET_AWAIT(fleet, has_condition(fleet, "coordinators_failing", "m0 (behind), m1 (behind)"));
    const struct henge_topology_status status = fleet_status(fleet, 0);
    cr_expect(!status.is_settled && status.store == HENGE_STORE_OK);
    cr_expect(strstr(status.advice, "topology.store of m0") && strstr(status.advice, "not stop m2"),
              "%s", status.advice);

    fleet->members[2].has_other_store = true; /* m3 takes over */
    FLEET_AWAIT(fleet, has_condition(fleet, "coordinators_failing", "depend on m3 alone"));
    for (uint32_t i = 0; i < 3; i++) {
        fleet->members[i].has_other_store = false;
    }
    fleet_settle(fleet, 4);
    FLEET_AWAIT(fleet, !has_condition(fleet, "coordinators_failing", ""));
    fleet_destroy(fleet);
}

Test(managed_outages, keys_are_unavailable_while_the_majority_is_still_only_suspected) {
    struct fleet *fleet = fleet_settled(3);
    fleet_kill(fleet, 1);
    fleet_kill(fleet, 2);
    FLEET_AWAIT(fleet, unavailable_share(fleet) > 0.99);
    cr_expect(fleet_roster(fleet, 0, 1).presence == HENGE_PRESENCE_SUSPECT &&
              fleet_roster(fleet, 0, 2).presence == HENGE_PRESENCE_SUSPECT);
    fleet_destroy(fleet);
}
