/* replication/tests/unit/managed/test_disks.c - disks that are replaced, swapped or rolled back. */
#include "replication/tests/unit/managed/fleet.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

TestSuite(managed_disks, .timeout = 240);

/* Restarts m2 on a new disk, and returns after the poll that reveals the refill. */
static uint64_t restart_empty(struct fleet *fleet) {
    fleet_kill(fleet, 2);
    fleet_wipe(fleet, 2);
    (void)fleet_take_counts(fleet);
    fleet_start(fleet, 2);
    for (uint32_t i = 0; fleet_status(fleet, 2).refill_epoch == 0; i++) {
        cr_assert(i < 10000 && fleet_admitted(fleet, 2) == 0);
        fleet_run(fleet, 1);
    }
    return fleet_status(fleet, 2).refill_epoch;
}

Test(managed_disks, a_refill_is_visible_before_any_request_is_admitted) {
    struct fleet *fleet = fleet_settled(3);
    (void)restart_empty(fleet);
    cr_expect(fleet_admitted(fleet, 2) == 0 && fleet_take_counts(fleet).full_fetches == 0);
    fleet_run(fleet, 1);
    cr_expect_eq(fleet_admitted(fleet, 2), FLEET_KEYS);
    fleet_settle(fleet, 3);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

Test(managed_disks, a_refill_waits_for_its_confirmation) {
    struct fleet *fleet = fleet_settled(3);
    fleet->options.confirms_refill = true;
    const uint64_t epoch = restart_empty(fleet);
    struct henge_topology *topology = fleet->members[2].topology;
    cr_expect_eq(henge_topology_confirm_refill(topology, epoch - 1), HENGE_STALE);
    fleet_run(fleet, 5000);
    cr_expect(fleet_admitted(fleet, 2) == 0 && fleet_take_counts(fleet).full_fetches == 0);
    cr_expect(!fleet_status(fleet, 2).is_ready && fleet_write(fleet, 1) == FLEET_KEYS);
    cr_assert_eq(henge_topology_confirm_refill(topology, epoch), HENGE_OK);
    fleet_settle(fleet, 3);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

/* --- Swaps and rollbacks --- */

struct disk_image {
    uint64_t id;
    uint64_t versions[FLEET_KEYS];
    size_t size;
    char bytes[FLEET_RECORD_BYTES];
};

static void image_take(struct fleet *fleet, uint32_t index, struct disk_image *image) {
    FILE *file = fopen(fleet_file(fleet, index), "re");
    cr_assert_not_null(file);
    image->id = fleet_status(fleet, index).disk_id;
    image->size = fread(image->bytes, 1, sizeof(image->bytes), file);
    cr_assert_eq(fclose(file), 0);
    memcpy(image->versions, fleet->members[index].versions, sizeof(image->versions));
}

static void image_mount(struct fleet *fleet, uint32_t index, const struct disk_image *image) {
    FILE *file = fopen(fleet_file(fleet, index), "we");
    cr_assert_not_null(file);
    cr_assert_eq(fwrite(image->bytes, 1, image->size, file), image->size);
    cr_assert_eq(fclose(file), 0);
    memcpy(fleet->members[index].versions, image->versions, sizeof(image->versions));
}

static void expect_refilled(struct fleet *fleet, const struct disk_image *image) {
    fleet_settle(fleet, 3);
    cr_expect_neq(fleet_status(fleet, 2).disk_id, image->id);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

static uint64_t lowest_token(struct fleet *fleet) {
    const struct henge_view *view;
    uint64_t lowest = UINT64_MAX, token;
    henge_reader_begin(fleet->members[0].reader, &view);
    for (uint32_t key = 0; key < FLEET_KEYS; key++) {
        (void)henge_view_primary(view, fleet->hashes[key], &token);
        lowest = token < lowest ? token : lowest;
    }
    henge_reader_end(fleet->members[0].reader);
    return lowest;
}

/* The first protects members of 0.2.0, and the second protects against its coordinators. */
Test(managed_disks, a_returned_disk_changes_the_tokens_and_an_empty_one_waits_for_an_epoch) {
    static struct disk_image volume, mount_point;
    struct fleet *fleet = fleet_settled(3);
    image_take(fleet, 2, &volume);
    fleet->members[2].fetches_left = 0;
    const uint64_t refill_epoch = restart_empty(fleet);
    image_take(fleet, 2, &mount_point);
    fleet_kill(fleet, 2);
    fleet->is_store_down = true;
    fleet_start(fleet, 2);
    fleet_run(fleet, 5000);
    cr_expect_eq(fleet_admitted(fleet, 2), 0);
    fleet_kill(fleet, 2);
    fleet->is_store_down = false;
    fleet->members[2].fetches_left = UINT32_MAX;
    image_mount(fleet, 2, &volume);
    fleet_start(fleet, 2);
    fleet_settle(fleet, 3);
    cr_expect(fleet_status(fleet, 2).disk_id == volume.id && lowest_token(fleet) > refill_epoch);
    fleet_kill(fleet, 2);
    image_mount(fleet, 2, &mount_point);
    fleet_start(fleet, 2);
    expect_refilled(fleet, &volume);
}

Test(managed_disks, data_on_another_volume_than_data_dir_can_return) {
    struct fleet *fleet = fleet_settled(3);
    const uint64_t disk_id = fleet_status(fleet, 2).disk_id;
    fleet_kill(fleet, 2);
    fleet->options.is_empty = true;
    fleet->members[2].fetches_left = 0;
    fleet_start(fleet, 2);
    FLEET_AWAIT(fleet, fleet_status(fleet, 2).refill_epoch != 0);
    fleet_kill(fleet, 2);
    fleet->options.is_empty = false;
    fleet->options.disk_id = disk_id;
    fleet->members[2].fetches_left = UINT32_MAX;
    fleet_start(fleet, 2);
    fleet_settle(fleet, 3);
    cr_expect(strstr(fleet->log, "disk returned: m2") != NULL);
    fleet_destroy(fleet);
}

Test(managed_disks, a_rollback_is_detected_without_the_only_other_copy) {
    static struct disk_image snapshot;
    struct fleet *fleet = fleet_settled(3);
    image_take(fleet, 2, &snapshot);
    fleet_kill(fleet, 1);
    FLEET_AWAIT(fleet, strstr(fleet->log, "checkpoint") != NULL);
    cr_assert_eq(fleet_write(fleet, 1), FLEET_KEYS);
    fleet_kill(fleet, 0);
    fleet_kill(fleet, 2);
    image_mount(fleet, 2, &snapshot);
    fleet_start(fleet, 1);
    fleet_start(fleet, 2);
    for (uint32_t i = 0; !fleet_roster(fleet, 2, 2).is_empty; i++) {
        cr_assert(i < 10000 && fleet_admitted(fleet, 2) == 0, "%s", fleet_log_tail(fleet));
        fleet_run(fleet, 1);
    }
    cr_expect(strstr(fleet->log, "no trace of an epoch that this member had synced") != NULL);
    fleet_start(fleet, 0);
    expect_refilled(fleet, &snapshot);
}

Test(managed_disks, a_coordinator_remembers_the_last_epoch_of_a_healthy_member) {
    static struct disk_image snapshot;
    struct fleet *fleet = fleet_settled(3);
    image_take(fleet, 2, &snapshot);
    cr_assert_eq(fleet_change(fleet, 0, HENGE_CHANGE_HOLD, NULL, NULL), HENGE_OK);
    fleet_run(fleet, 5000);
    cr_expect(strstr(fleet->log, "checkpoint") == NULL);
    fleet_kill(fleet, 2);
    image_mount(fleet, 2, &snapshot);
    fleet_start(fleet, 2);
    expect_refilled(fleet, &snapshot);
}

/* The first run lives long enough for an epoch to name it, but none learns of that. */
static void crash_repeatedly(struct fleet *fleet) {
    struct fleet_member *member = &fleet->members[2];
    char reason[HENGE_REASON_BYTES];
    for (uint32_t i = 0; i < 40; i++) {
        fleet_start_node(fleet, 2, false);
        cr_assert_eq(fleet_start_topology(fleet, 2, reason), HENGE_OK);
        struct henge_topology *unpolled = member->topology;
        member->topology = NULL;
        if (i == 0) {
            fleet_join(fleet, 2);
            FLEET_AWAIT(fleet, fleet_roster(fleet, 0, 2).presence == HENGE_PRESENCE_RECORDED);
        }
        member->topology = unpolled;
        fleet_kill(fleet, 2);
    }
}

Test(managed_disks, a_crash_loop_keeps_an_intact_disk_and_hides_no_rollback) {
    static struct disk_image snapshot;
    struct fleet *fleet = fleet_settled(3);
    image_take(fleet, 2, &snapshot);
    fleet_kill(fleet, 2);
    FLEET_AWAIT(fleet, fleet_status(fleet, 0).down == 1);
    crash_repeatedly(fleet);
    fleet_start(fleet, 2);
    fleet_settle(fleet, 3);
    cr_assert_eq(fleet_status(fleet, 2).disk_id, snapshot.id);
    fleet_kill(fleet, 2);
    image_mount(fleet, 2, &snapshot);
    for (uint32_t i = 0; i < 40; i++) {
        char reason[HENGE_REASON_BYTES];
        fleet_start_node(fleet, 2, false);
        cr_assert_eq(fleet_start_topology(fleet, 2, reason), HENGE_OK);
        fleet_kill(fleet, 2);
    }
    fleet_start(fleet, 2);
    FLEET_AWAIT(fleet, strstr(fleet->log, "no trace of a run") != NULL);
    expect_refilled(fleet, &snapshot);
}
