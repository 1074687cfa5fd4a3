/* replication/tests/unit/managed/test_placement.c - settings under which keys would have other
 * owners. */
#include "replication/lib/topology/coordinator/report.h"
#include "replication/lib/topology/member/member_file.h"
#include "core/managed/record/topology_record.h"
#include "replication/tests/unit/managed/fleet.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

TestSuite(managed_placement, .timeout = 240);

enum { MEMBERS = 5, CLUSTER_ID_AT = 8 };

static void kill_all(struct fleet *fleet) {
    for (uint32_t i = 0; i < FLEET_MEMBERS; i++) {
        if (fleet->members[i].node != NULL) {
            fleet_kill(fleet, i);
        }
    }
}

static void restart_all(struct fleet *fleet, uint8_t salt, uint32_t count) {
    kill_all(fleet);
    fleet->config.ring_salt[0] = salt;
    for (uint32_t i = 0; i < count; i++) {
        fleet_start(fleet, i);
    }
}

static void expect_salt_refused(struct fleet *fleet, uint8_t salt, const char *advice) {
    char reason[HENGE_REASON_BYTES];
    kill_all(fleet);
    fleet->config.ring_salt[0] = salt;
    fleet_start_node(fleet, 0, false);
    cr_assert_eq(fleet_start_topology(fleet, 0, reason), HENGE_CONFLICT);
    cr_expect(strstr(reason, "ring_salt differs") != NULL && strstr(reason, advice) != NULL, "%s",
              reason);
}

static void expect_intact(struct fleet *fleet, uint8_t salt, uint32_t count) {
    restart_all(fleet, salt, count);
    fleet_settle(fleet, count);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

/* Gives the stored and the saved records an odd cluster ID, as 0.2.0 chose them. */
static void make_legacy(struct fleet *fleet, uint32_t count) {
    struct memory memory;
    memory_init(&memory, NULL);
    kill_all(fleet);
    fleet_stored(fleet).record[CLUSTER_ID_AT] |= 1;
    topology_record_seal(fleet_stored(fleet).record, fleet_stored(fleet).record_bytes);
    for (uint32_t i = 0; i < count; i++) {
        const struct fleet_member *member = &fleet->members[i];
        const struct data_file file = {member->data_dir, member->name, "topology", false};
        struct member_file content;
        cr_assert_eq(member_file_load(&memory, &file, &content), HENGE_OK);
        cr_assert(member_file_save(&memory, &file, &content.identity, fleet_stored(fleet).record,
                                   fleet_stored(fleet).record_bytes));
        member_file_release(&memory, &content);
    }
}

Test(managed_placement, another_salt_is_refused) {
    struct fleet *fleet = fleet_settled(MEMBERS);
    expect_salt_refused(fleet, 1, "32 zeros");
    expect_intact(fleet, 0, MEMBERS);
}

Test(managed_placement, members_without_their_disks_refuse_a_record_with_another_salt) {
    struct fleet *fleet = fleet_settled(MEMBERS);
    const uint32_t revision = fleet->store.revision;
    kill_all(fleet);
    for (uint32_t i = 0; i < MEMBERS; i++) {
        fleet_wipe(fleet, i);
    }
    restart_all(fleet, 1, MEMBERS);
    FLEET_AWAIT(fleet, strstr(fleet->log, "made with another ring_salt") != NULL);
    fleet_run(fleet, 5000);
    cr_expect(fleet->store.revision == revision && fleet_status(fleet, 0).epoch == 0);
    fleet_destroy(fleet);
}

Test(managed_placement, an_upgraded_cluster_remembers_its_salt) {
    struct fleet *fleet = fleet_settled(MEMBERS);
    make_legacy(fleet, MEMBERS);
    restart_all(fleet, 0, MEMBERS);
    fleet_settle(fleet, MEMBERS);
    expect_salt_refused(fleet, 1, "32 zeros");
    expect_intact(fleet, 0, MEMBERS);
}

Test(managed_placement, the_fences_of_an_old_record_reveal_its_salt) {
    struct fleet *fleet = fleet_settled(MEMBERS);
    fleet_start(fleet, MEMBERS);
    fleet_settle(fleet, MEMBERS + 1);
    fleet_expect_in_place(fleet);
    make_legacy(fleet, MEMBERS + 1);
    expect_salt_refused(fleet, 1, "keygen --like");
    expect_intact(fleet, 0, MEMBERS + 1);
}

Test(managed_placement, a_salt_that_changes_with_the_upgrade_deletes_nothing) {
    struct fleet *fleet = fleet_settled(MEMBERS);
    make_legacy(fleet, MEMBERS);
    for (int i = 0; i < 2; i++) {
        restart_all(fleet, 1, MEMBERS);
        fleet_settle(fleet, MEMBERS);
        fleet_run(fleet, 3 * FLEET_KEEP_MS);
    }
    cr_expect_eq(fleet_take_counts(fleet).keys_deleted, 0);
    expect_salt_refused(fleet, 0, "remove m0.salt");
    for (uint32_t i = 0; i < MEMBERS; i++) {
        char path[2 * FLEET_PATH_BYTES];
        snprintf(path, sizeof(path), "%s/m%u.salt", fleet->members[i].data_dir, i);
        cr_assert_eq(unlink(path), 0);
    }
    restart_all(fleet, 0, MEMBERS);
    fleet_settle(fleet, MEMBERS);
    cr_expect_eq(fleet_change(fleet, 0, HENGE_CHANGE_WEIGHT, "m1", NULL), HENGE_OK);
    fleet_settle(fleet, MEMBERS - 1);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

/* --- Conversion --- */

/* Members in gossip mode, whose transfers have settled with three replicas. */
struct gossip {
    struct fleet *fleet;
    struct henge_transfers *transfers[MEMBERS];
};

static void gossip_run(struct gossip *gossip, uint32_t ms) {
    for (uint32_t passed = 0; passed < ms; passed += 20) {
        for (uint32_t i = 0; i < MEMBERS; i++) {
            struct henge_transfer_event event;
            uint64_t next_ns;
            cr_assert_eq(
                henge_transfers_poll(gossip->transfers[i], gossip->fleet->now_ns, &next_ns),
                HENGE_OK);
            while (henge_transfers_next(gossip->transfers[i], &event) == HENGE_OK) {
                if (event.type == HENGE_TRANSFER_FETCH) {
                    cr_assert_eq(henge_transfers_arrived(gossip->transfers[i], event.id), HENGE_OK);
                }
            }
        }
        fleet_run(gossip->fleet, 20);
    }
}

static struct gossip gossip_start(uint32_t topology_replicas) {
    const struct henge_transfers_options options = {
        .size_bytes = sizeof(options), .replicas = 3, .is_empty = true};
    struct gossip gossip = {.fleet = fleet_create(1, NULL)};
    gossip.fleet->options.replicas = topology_replicas;
    for (uint32_t i = 0; i < MEMBERS; i++) {
        fleet_start(gossip.fleet, i);
        cr_assert_eq(
            henge_transfers_create(gossip.fleet->members[i].node, &options, &gossip.transfers[i]),
            HENGE_OK);
    }
    cr_assert_eq(henge_transfers_initialize(gossip.transfers[0]), HENGE_OK);
    gossip_run(&gossip, 30000);
    return gossip;
}

static struct fleet *gossip_end(struct gossip *gossip) {
    for (uint32_t i = 0; i < MEMBERS; i++) {
        henge_transfers_destroy(gossip->transfers[i]);
    }
    return gossip->fleet;
}

Test(managed_placement, a_conversion_needs_the_replica_count_of_the_transfers) {
    for (uint32_t replicas = 2; replicas <= 4; replicas++) {
        struct gossip gossip = gossip_start(replicas);
        cr_expect_eq(fleet_change(gossip.fleet, 0, HENGE_CHANGE_INIT, NULL, NULL),
                     replicas == 3 ? HENGE_OK : HENGE_REFUSED, "%s", fleet_log_tail(gossip.fleet));
        cr_expect_eq(strstr(gossip.fleet->log, "m0 uses a replica count of 3") != NULL,
                     replicas != 3);
        fleet_destroy(gossip_end(&gossip));
    }
}

Test(managed_placement, a_conversion_at_a_restart_needs_the_ring_of_the_data) {
    struct gossip gossip = gossip_start(3);
    struct fleet *fleet = gossip_end(&gossip);
    fleet->options.init_members = MEMBERS;
    restart_all(fleet, 1, MEMBERS);
    FLEET_AWAIT(fleet, strstr(fleet->log, "has its data for another ring") != NULL);
    fleet->options.replicas = 2;
    restart_all(fleet, 0, MEMBERS);
    FLEET_AWAIT(fleet, strstr(fleet->log, "uses a replica count of 3") != NULL);
    cr_expect_eq(fleet_stored(fleet).record_bytes, 0);
    fleet->options.replicas = 3;
    restart_all(fleet, 0, MEMBERS);
    fleet_settle(fleet, MEMBERS);
    fleet_destroy(fleet);
}

Test(managed_placement, a_proposer_without_data_cannot_overrule_the_owners) {
    struct fleet *fleet = fleet_create(1, NULL);
    fleet->options.replicas = 2;
    restart_all(fleet, 0, MEMBERS);
    fleet->config.weight = fleet->options.replicas = 0;
    fleet->options.has_no_data = true;
    fleet_start(fleet, MEMBERS);
    fleet_run(fleet, 5000);
    cr_expect_eq(fleet_change(fleet, MEMBERS, HENGE_CHANGE_INIT, NULL, NULL), HENGE_REFUSED);
    cr_expect(strstr(fleet->log, "m0 uses a replica count of 2, but topology.replicas is 3 on m5"));
    cr_expect_eq(fleet_change(fleet, 0, HENGE_CHANGE_INIT, NULL, NULL), HENGE_OK);
    fleet_destroy(fleet);
}

/* Stores the first epoch as a coordinator of 0.2.0 would, without looking at the data. */
static void convert_unchecked(struct fleet *fleet, uint8_t replicas) {
    struct topology_member members[MEMBERS];
    struct topology_fence fence = {UINT64_MAX, 1};
    struct topology_history entry = {.epoch = 1, .proposal = 1};
    const struct topology_record record = {.cluster_id = 1,
                                           .epoch = 1,
                                           .rings_epoch = 1,
                                           .replicas = replicas,
                                           .members_count = MEMBERS,
                                           .fences_count = 1,
                                           .history_count = 1,
                                           .members = members,
                                           .fences = &fence,
                                           .history = &entry};
    for (uint32_t i = 0; i < MEMBERS; i++) {
        const struct henge_view *view;
        struct henge_member self;
        struct topology_report report;
        henge_reader_begin(fleet->members[i].reader, &view);
        cr_assert_eq(henge_members_by_slot(view, henge_view_self(view), &self), HENGE_OK);
        cr_assert(
            topology_report_read(henge_member_metadata_get(&self, TOPOLOGY_REPORT_KEY), &report));
        henge_reader_end(fleet->members[i].reader);
        members[i] = (struct topology_member){.name = fleet->members[i].name,
                                              .vnodes = (uint16_t)fleet->config.vnodes,
                                              .weight = 1,
                                              .next_weight = 1,
                                              .asked_weight = 1,
                                              .disk_id = report.disk_id,
                                              .run = report.run};
    }
    struct memory memory;
    uint8_t *bytes;
    size_t size;
    memory_init(&memory, NULL);
    cr_assert_eq(topology_record_encode(&memory, &record, &bytes, &size), HENGE_OK);
    simstore_overwrite(&fleet->store, bytes, size);
    memory_release(&memory, bytes, size, HENGE_MEMORY_RING);
}

static bool has_condition(struct fleet *fleet, uint32_t index, const char *name) {
    char text[64];
    snprintf(text, sizeof(text), "m%u: condition %s raised", index, name);
    return strstr(fleet->log, text) != NULL;
}

Test(managed_placement, members_refuse_an_old_coordinators_wrong_conversion) {
    struct gossip gossip = gossip_start(3);
    struct fleet *fleet = gossip.fleet;
    convert_unchecked(fleet, 2);
    for (uint32_t i = 0; i < MEMBERS; i++) {
        FLEET_AWAIT(fleet, has_condition(fleet, i, "placement_mismatch"));
    }
    fleet_run(gossip_end(&gossip), 3 * FLEET_KEEP_MS);
    cr_expect(strstr(fleet->log, "converted with 2 replicas, but the data has 3") != NULL);
    for (uint32_t i = 0; i < MEMBERS; i++) {
        cr_expect_eq(fleet_admitted(fleet, i), 0);
    }
    kill_all(fleet);
    simstore_roll_back(&fleet->store, 0);
    fleet->options.init_members = MEMBERS;
    restart_all(fleet, 0, MEMBERS);
    fleet_settle(fleet, MEMBERS);
    cr_expect_eq(fleet_status(fleet, 0).replicas, 3);
    fleet_destroy(fleet);
}
