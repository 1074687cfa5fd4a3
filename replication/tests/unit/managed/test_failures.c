/* replication/tests/unit/managed/test_failures.c - failures of members, disks and the store. */
#include "replication/tests/unit/managed/fleet.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

TestSuite(managed_failures, .timeout = 240);

struct file_copy {
    size_t size;
    char bytes[FLEET_RECORD_BYTES];
};

static void file_read(const char *path, struct file_copy *copy) {
    FILE *file = fopen(path, "re");
    cr_assert_not_null(file);
    copy->size = fread(copy->bytes, 1, sizeof(copy->bytes), file);
    cr_assert_eq(fclose(file), 0);
}

static void file_write(const char *path, const struct file_copy *copy) {
    FILE *file = fopen(path, "we");
    cr_assert_not_null(file);
    cr_assert_eq(fwrite(copy->bytes, 1, copy->size, file), copy->size);
    cr_assert_eq(fclose(file), 0);
}

static void await_down(struct fleet *fleet, uint32_t witness, uint32_t count) {
    FLEET_AWAIT(fleet, fleet_status(fleet, witness).down == count);
    fleet_run(fleet, 200);
}

static enum henge_member_status gossip_status(struct fleet *fleet, uint32_t index, uint32_t other) {
    const struct henge_view *view;
    struct henge_member member;
    henge_reader_begin(fleet->members[index].reader, &view);
    cr_assert_eq(henge_members_find(view, fleet->members[other].name, &member), HENGE_OK);
    henge_reader_end(fleet->members[index].reader);
    return member.status;
}

/* Member 0 is the acting coordinator. */
Test(managed_failures, a_member_is_marked_down_before_gossip_declares_it_dead) {
    for (uint32_t victim = 0; victim < 3; victim += 2) {
        struct fleet *fleet = fleet_settled(3);
        fleet_kill(fleet, victim);
        FLEET_AWAIT(fleet, fleet_status(fleet, 1).down == 1);
        cr_expect_eq(gossip_status(fleet, 1, victim), HENGE_SUSPECT);
        fleet_run(fleet, 200);
        cr_expect(fleet_write(fleet, 1) == FLEET_KEYS);
        fleet_destroy(fleet);
    }
}

Test(managed_failures, a_reboot_fetches_only_what_it_missed) {
    struct fleet *fleet = fleet_settled(5);
    fleet_kill(fleet, 0);
    await_down(fleet, 1, 1);
    cr_expect(fleet_write(fleet, 4) == FLEET_KEYS / 4);
    fleet_run(fleet, 60000);
    fleet_start(fleet, 0);
    fleet_settle(fleet, 5);
    fleet_expect_in_place(fleet);
    const struct fleet_counts counts = fleet_take_counts(fleet);
    cr_expect(counts.full_fetches == 0 && counts.missed_fetches > 0 && counts.keys_deleted == 0);
    cr_expect(counts.keys_copied > 0 && counts.keys_copied <= FLEET_KEYS / 4);
    fleet_destroy(fleet);
}

Test(managed_failures, a_rolling_restart_takes_one_fetch_per_member) {
    struct fleet *fleet = fleet_settled(3);
    for (uint32_t i = 0; i < 3; i++) {
        fleet_kill(fleet, i);
        (void)fleet_write(fleet, 1);
        fleet_start(fleet, i);
        fleet_settle(fleet, 3);
    }
    fleet_expect_in_place(fleet);
    const struct fleet_counts counts = fleet_take_counts(fleet);
    cr_expect(counts.full_fetches == 0 && counts.missed_fetches == 3);
    fleet_destroy(fleet);
}

Test(managed_failures, a_wiped_member_has_no_vote_until_it_has_refilled) {
    struct fleet *fleet = fleet_settled(3);
    fleet_kill(fleet, 2);
    fleet_wipe(fleet, 2);
    fleet->members[2].fetches_left = 0;
    fleet_start(fleet, 2);
    FLEET_AWAIT(fleet, fleet->members[2].counts.full_fetches > 0);
    cr_expect(fleet_roster(fleet, 0, 2).is_empty);
    cr_expect(fleet->members[2].fetches[0].sources_needed == 2);
    fleet_kill(fleet, 1);
    await_down(fleet, 0, 1);
    cr_expect(fleet_write(fleet, 1) == 0);
    fleet->members[2].fetches_left = UINT32_MAX;
    FLEET_AWAIT(fleet, strstr(fleet->log, "m1 (down)") != NULL);
    cr_expect(fleet->members[2].counts.cancelled == 0, "a failover cancels nothing");
    fleet_start(fleet, 1);
    fleet_settle(fleet, 3);
    cr_expect(fleet_write(fleet, 1) == FLEET_KEYS);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

Test(managed_failures, two_wiped_owners_wait_for_the_operator) {
    struct fleet *fleet = fleet_settled(3);
    for (uint32_t i = 1; i < 3; i++) {
        fleet_kill(fleet, i);
        fleet_wipe(fleet, i);
    }
    fleet_start(fleet, 1);
    fleet_start(fleet, 2);
    FLEET_AWAIT(fleet, strstr(fleet->log, "some ranges cannot be fetched") != NULL);
    fleet_run(fleet, 5000);
    cr_expect(fleet_status(fleet, 0).empty == 2 && fleet_take_counts(fleet).full_fetches == 0);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_LOST, "m1", NULL), HENGE_OK);
    fleet_settle(fleet, 3);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

Test(managed_failures, an_epoch_that_was_reused_stops_the_coordinators_until_a_recovery) {
    static struct file_copy backups[2];
    struct fleet *fleet = fleet_settled(3);
    const struct simstore_swap backup = fleet_stored(fleet);
    file_read(fleet_file(fleet, 0), &backups[0]);
    file_read(fleet_file(fleet, 1), &backups[1]);
    cr_assert_eq(fleet_change(fleet, 2, HENGE_CHANGE_HOLD, NULL, NULL), HENGE_OK);
    fleet_settle(fleet, 3);
    for (uint32_t i = 0; i < 3; i++) {
        fleet_kill(fleet, i);
    }
    /* Only m2 has that epoch now, and the others reuse its number. */
    simstore_overwrite(&fleet->store, backup.record, backup.record_bytes);
    for (uint32_t i = 0; i < 2; i++) {
        file_write(fleet_file(fleet, i), &backups[i]);
        fleet_start(fleet, i);
    }
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).down == 1);
    fleet_start(fleet, 2);
    for (uint32_t i = 0; i < 3; i++) {
        FLEET_AWAIT(fleet, fleet_status(fleet, i).store == HENGE_STORE_BEHIND);
    }
    cr_expect(strstr(fleet->log, "different records for epoch") != NULL);
    cr_expect_eq(fleet_change(fleet, 0, HENGE_CHANGE_HOLD, NULL, NULL), HENGE_REFUSED);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_RECOVER, NULL, NULL), HENGE_OK);
    fleet_settle(fleet, 3);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

Test(managed_failures, a_disk_restored_from_a_backup_counts_as_empty) {
    static struct file_copy backup;
    struct fleet *fleet = fleet_settled(3);
    file_read(fleet_file(fleet, 2), &backup);
    fleet_kill(fleet, 2);
    fleet_start(fleet, 2);
    fleet_settle(fleet, 3);
    fleet_kill(fleet, 2);
    file_write(fleet_file(fleet, 2), &backup);
    memset(fleet->members[2].versions, 0, sizeof(fleet->members[2].versions));
    fleet_start(fleet, 2);
    fleet_settle(fleet, 3);
    fleet_expect_in_place(fleet);
    cr_expect(strstr(fleet->log, "restored from a backup") != NULL);
    fleet_destroy(fleet);
}

Test(managed_failures, a_damaged_file_is_reported_and_left_alone) {
    static struct file_copy damaged;
    static struct file_copy after;
    char reason[HENGE_REASON_BYTES];
    struct fleet *fleet = fleet_settled(3);
    fleet_kill(fleet, 2);
    file_read(fleet_file(fleet, 2), &damaged);
    damaged.bytes[damaged.size / 2] ^= 1;
    file_write(fleet_file(fleet, 2), &damaged);
    fleet_start_node(fleet, 2, true);
    cr_expect_eq(fleet_start_topology(fleet, 2, reason), HENGE_CORRUPT);
    cr_expect(strstr(reason, "m2.topology is damaged. Remove it") != NULL, "%s", reason);
    file_read(fleet_file(fleet, 2), &after);
    cr_expect_eq(memcmp(&damaged, &after, sizeof(after)), 0);
    cr_assert_eq(unlink(fleet_file(fleet, 2)), 0);
    cr_assert_eq(fleet_start_topology(fleet, 2, reason), HENGE_OK);
    fleet_settle(fleet, 3);
    cr_expect(fleet_take_counts(fleet).full_fetches > 0);
    fleet_destroy(fleet);
}

Test(managed_failures, data_of_another_disk_is_rejected) {
    struct henge_topology_status status = {.size_bytes = sizeof(status)};
    char reason[HENGE_REASON_BYTES];
    struct fleet *fleet = fleet_settled(3);
    henge_topology_status(fleet->members[2].topology, &status);
    cr_assert(status.disk_id != 0 && status.refill_epoch == 0);
    fleet_kill(fleet, 2);
    fleet_start_node(fleet, 2, true);
    fleet->options.disk_id = status.disk_id ^ 1;
    cr_expect_eq(fleet_start_topology(fleet, 2, reason), HENGE_CONFLICT);
    cr_expect(strstr(reason, "m2.topology does not belong") != NULL, "%s", reason);
    fleet->options.disk_id = status.disk_id;
    cr_assert_eq(fleet_start_topology(fleet, 2, reason), HENGE_OK);
    fleet_settle(fleet, 3);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

Test(managed_failures, a_member_that_cannot_sync_answers_in_no_new_epoch) {
    char obstacle[4 * FLEET_PATH_BYTES];
    struct fleet *fleet = fleet_settled(5);
    snprintf(obstacle, sizeof(obstacle), "%s.new", fleet_file(fleet, 4));
    cr_assert_eq(mkdir(obstacle, 0700), 0);
    fleet_kill(fleet, 3);
    await_down(fleet, 0, 2);
    cr_expect_eq(fleet_roster(fleet, 0, 4).status, HENGE_ROSTER_DOWN);
    cr_expect(!fleet_status(fleet, 4).is_ready && fleet_admitted(fleet, 4) < FLEET_KEYS);
    cr_expect(strstr(fleet->log, "m4: cannot write") != NULL);
    cr_assert_eq(rmdir(obstacle), 0);
    fleet_start(fleet, 3);
    fleet_settle(fleet, 5);
    cr_expect(fleet_admitted(fleet, 4) == FLEET_KEYS);
    fleet_destroy(fleet);
}

Test(managed_failures, writes_continue_during_a_store_outage) {
    struct fleet *fleet = fleet_settled(3);
    fleet->is_store_down = true;
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).store == HENGE_STORE_UNREACHABLE);
    cr_expect(strstr(fleet_status(fleet, 0).store_reason, "no answer") != NULL);
    cr_expect_neq(fleet_change(fleet, 1, HENGE_CHANGE_HOLD, NULL, NULL), HENGE_OK);
    fleet_run(fleet, 600000);
    cr_expect(fleet_write(fleet, 1) == FLEET_KEYS);
    fleet->is_store_down = false;
    FLEET_AWAIT(fleet, fleet_status(fleet, 2).store == HENGE_STORE_OK);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

Test(managed_failures, a_wiped_store_needs_a_recovery) {
    struct fleet *fleet = fleet_settled(3);
    const struct henge_topology_status before = fleet_status(fleet, 0);
    simstore_roll_back(&fleet->store, 0);
    FLEET_AWAIT(fleet, fleet_status(fleet, 2).store == HENGE_STORE_BEHIND);
    cr_expect(fleet_stored(fleet).record_bytes == 0 && fleet_write(fleet, 1) == FLEET_KEYS);
    cr_assert_eq(fleet_change(fleet, 1, HENGE_CHANGE_RECOVER, NULL, NULL), HENGE_OK);
    FLEET_AWAIT(fleet, fleet_status(fleet, 2).store == HENGE_STORE_OK);
    fleet_settle(fleet, 3);
    const struct henge_topology_status after = fleet_status(fleet, 2);
    cr_expect(after.cluster_id == before.cluster_id && after.epoch > before.epoch + 1);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

Test(managed_failures, a_cold_start_resumes_the_epoch_without_the_store) {
    struct fleet *fleet = fleet_settled(4);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_HOLD, NULL, NULL), HENGE_OK);
    fleet_run(fleet, 500);
    const uint64_t epoch = fleet_status(fleet, 0).epoch;
    fleet->is_store_down = true;
    for (uint32_t i = 0; i < 4; i++) {
        fleet_kill(fleet, i);
    }
    for (uint32_t i = 4; i-- > 0;) {
        fleet_start(fleet, i);
        cr_expect(fleet_status(fleet, i).epoch == epoch);
        fleet_run(fleet, 2000);
    }
    cr_expect(fleet_admitted(fleet, 1) == FLEET_KEYS, "replicas answer");
    cr_expect(fleet_write(fleet, 1) == 0, "a restarted primary needs a new epoch");
    fleet->is_store_down = false;
    fleet_settle(fleet, 4);
    fleet_expect_in_place(fleet);
    cr_expect(fleet_take_counts(fleet).full_fetches == 0 && fleet_write(fleet, 1) == FLEET_KEYS);
    fleet_destroy(fleet);
}

Test(managed_failures, the_data_dir_of_another_cluster_is_rejected) {
    static struct file_copy foreign;
    static struct file_copy after;
    char reason[HENGE_REASON_BYTES];
    struct fleet *fleet = fleet_create(7, NULL);
    fleet->options.init_members = 4;
    for (uint32_t i = 0; i < 4; i++) {
        fleet_start(fleet, i);
    }
    fleet_settle(fleet, 4);
    file_read(fleet_file(fleet, 2), &foreign);
    fleet_destroy(fleet);

    fleet = fleet_settled(4);
    fleet_kill(fleet, 2);
    file_write(fleet_file(fleet, 2), &foreign);
    fleet_start_node(fleet, 2, true);
    fleet_run(fleet, 2000);
    cr_expect_eq(fleet_start_topology(fleet, 2, reason), HENGE_CONFLICT);
    cr_expect(strstr(reason, "belongs to cluster") != NULL, "%s", reason);
    file_read(fleet_file(fleet, 2), &after);
    cr_expect_eq(memcmp(&foreign, &after, sizeof(after)), 0);

    /* If the topology is created before the join, the mismatch shows only afterwards. */
    fleet_kill(fleet, 2);
    fleet_start(fleet, 2);
    fleet_run(fleet, 3 * FLEET_KEEP_MS);
    cr_expect(strstr(fleet->log, "serves nothing and deletes nothing") != NULL);
    cr_expect(fleet_admitted(fleet, 2) == 0 && fleet_take_counts(fleet).keys_deleted == 0);
    const struct henge_roster_member member = fleet_roster(fleet, 0, 2);
    cr_expect(member.status == HENGE_ROSTER_DOWN && !member.is_empty);
    cr_expect(fleet_write(fleet, 1) == FLEET_KEYS);
    fleet_destroy(fleet);
}

Test(managed_failures, owners_return_after_all_were_declared_lost) {
    struct fleet *fleet = fleet_settled(3);
    struct fleet_member *observer = &fleet->members[3];
    struct henge_change changes[4] = {
        {.size_bytes = sizeof(changes[0]), .kind = HENGE_CHANGE_RECOVER}};
    uint64_t id;
    fleet->config.weight = 0;
    fleet_start(fleet, 3);
    fleet->config.weight = 1;
    FLEET_AWAIT(fleet, fleet_status(fleet, 3).epoch != 0);
    for (uint32_t i = 0; i < 3; i++) {
        fleet_kill(fleet, i);
        fleet_wipe(fleet, i);
        changes[i + 1] = (struct henge_change){.size_bytes = sizeof(changes[0]),
                                               .kind = HENGE_CHANGE_LOST,
                                               .name = fleet->members[i].name};
    }
    FLEET_AWAIT(fleet, fleet_status(fleet, 3).unrecorded == 3);
    cr_assert_eq(henge_topology_change(observer->topology, 0, changes, 4, 0, &id, NULL, 0),
                 HENGE_OK);
    FLEET_AWAIT(fleet, observer->change_ended.id == id);
    cr_assert_eq(observer->change_ended.status, HENGE_OK, "%s", fleet_log_tail(fleet));
    for (uint32_t i = 0; i < 3; i++) {
        fleet_start(fleet, i);
    }
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).is_settled && fleet_status(fleet, 0).members == 3);
    fleet_destroy(fleet);
}
