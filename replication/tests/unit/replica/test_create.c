/* What henge_replica_create rejects. */
#include "replication/tests/support/replicas.h"
#include <criterion/criterion.h>
#include <string.h>

TestSuite(create, .init = replicas_begin, .fini = replicas_end);

static void expect_rejected(struct replica_member *member, uint32_t shards,
                            enum henge_status status, const char *reason) {
    cr_assert_eq(replicas_open(member, shards), status, "%s", member->reason);
    cr_expect(strstr(member->reason, reason) != NULL, "%s", member->reason);
}

/* Returns a stopped member with three shards, whose storages have saved their identity. */
static struct replica_member *stopped_member(void) {
    replicas_form(3, (uint32_t[]){3, 3, 1});
    replicas_close(&replicas.members[0]);
    return &replicas.members[0];
}

/* A rejection must have modified nothing, so the member returns with the disk that it had. */
static void expect_intact(struct replica_member *member) {
    const uint64_t disk_id = member->tables[0].state.disk_id;
    cr_assert_eq(replicas_open(member, member->shards), HENGE_OK, "%s", member->reason);
    replicas_run(1000);
    REPLICAS_AWAIT(replicas_are_settled());
    cr_expect(disk_id != 0 && member->tables[0].state.disk_id == disk_id);
    cr_expect_eq(replicas_stats(0).fetches_full, 0);
}

Test(create, options_out_of_range) {
    struct replica_member *member = replicas_add(0, 2);
    struct henge_replica *replica;
    cr_expect_eq(henge_replica_create(member->node, NULL, &replica, NULL, 0), HENGE_INVALID);
    expect_rejected(member, HENGE_SHARDS_MAX + 1, HENGE_INVALID, "between 1 and 128");
    replicas.options = (struct henge_replica_options){.key_bytes_max = (16 << 20) + 1};
    expect_rejected(member, 2, HENGE_INVALID, "keys are limited");
    replicas.options = (struct henge_replica_options){.value_bytes_max = (64 << 20) + 1};
    expect_rejected(member, 2, HENGE_INVALID, "values to 64 MiB");
    replicas.options = (struct henge_replica_options){0};
    cr_expect_eq(replicas_open(member, 2), HENGE_OK);
}

Test(create, an_incomplete_storage) {
    struct replica_member *member = replicas_add(0, 2);
    member->storages[1].sync = NULL;
    expect_rejected(member, 2, HENGE_INVALID, "all six callbacks");
    member->storages[0].size_bytes = 0;
    expect_rejected(member, 2, HENGE_INVALID, "size_bytes");
}

Test(create, a_second_replica_leaves_the_first_alone) {
    replicas_form(3, (uint32_t[]){1, 1, 1});
    struct replica_member second = replicas.members[0];
    cr_expect_eq(replicas_open(&second, 1), HENGE_INVALID, "%s", second.reason);
    replicas_run(5000);
    cr_expect(replicas_are_settled());
}

Test(create, reordered_storages) {
    struct replica_member *member = stopped_member();
    member->storages[1].context = &member->tables[2];
    member->storages[2].context = &member->tables[1];
    expect_rejected(member, 3, HENGE_CONFLICT, "shard 1 of 3 was written by shard 2 of 3");
    member->storages[1].context = &member->tables[1];
    member->storages[2].context = &member->tables[2];
    expect_intact(member);
}

Test(create, another_number_of_shards) {
    struct replica_member *member = stopped_member();
    member->storages[3] = member->storages[2];
    member->storages[3].state = (struct henge_storage_state){0};
    expect_rejected(member, 2, HENGE_CONFLICT, "shard 0 of 2 was written by shard 0 of 3");
    expect_rejected(member, 4, HENGE_CONFLICT, "shard 0 of 4 was written by shard 0 of 3");
    expect_intact(member);
}

Test(create, a_missing_storage) {
    static struct table empty;
    struct replica_member *member = stopped_member();
    for (uint32_t i = 0; i < 3; i++) {
        member->storages[i].context = &empty;
        expect_rejected(member, 3, HENGE_CONFLICT, "do not belong together");
        member->storages[i].context = &member->tables[i];
    }
    expect_intact(member);
}

Test(create, storages_of_another_member) {
    struct replica_member *member = stopped_member();
    for (uint32_t i = 0; i < 3; i++) {
        member->storages[i].context = &replicas.members[1].tables[i];
        expect_rejected(member, 3, HENGE_CONFLICT, i < 2 ? "do not belong together" : "data_dir");
    }
    for (uint32_t i = 0; i < 3; i++) {
        member->storages[i].context = &member->tables[i];
    }
    expect_intact(member);
}

Test(create, an_old_copy_of_one_storage) {
    struct replica_member *member = stopped_member();
    const struct henge_storage_state old = member->tables[1].state;
    expect_intact(member);
    replicas_close(member);
    const struct henge_storage_state current = member->tables[1].state;
    member->tables[1].state = old;
    expect_rejected(member, 3, HENGE_CONFLICT, "old copy");
    member->tables[1].state = current;
    expect_intact(member);
}

Test(create, a_member_without_data_gets_no_ranges) {
    const struct henge_topology_options options = {.size_bytes = sizeof(options),
                                                   .has_no_data = true};
    struct henge_topology_status status = {.size_bytes = sizeof(status)};
    struct henge_topology_event event;
    struct henge_topology *topology;
    uint64_t next_ns;
    replicas_form(3, (uint32_t[]){1, 1, 1});
    cr_assert_eq(henge_topology_create(replicas_add(3, 1)->node, &options, &topology, NULL, 0),
                 HENGE_OK);
    for (uint32_t i = 0; i < 200; i++) {
        cr_assert_eq(henge_topology_poll(topology, replicas.now_ms * 1000000, &next_ns), HENGE_OK);
        cr_assert_neq(henge_topology_next(topology, &event), HENGE_OK);
        replicas_run(50);
    }
    henge_topology_status(topology, &status);
    cr_expect(status.epoch > 0 && status.members == 3 && status.is_settled);
    henge_topology_destroy(topology);
}

Test(create, the_poll_ends_with_the_runtime) {
    enum henge_status status = HENGE_OK;
    uint64_t next_ns;
    replicas_form(1, (uint32_t[]){1});
    henge_runtime_stop(replicas.runtime);
    for (uint64_t i = 1; i <= 3 && status == HENGE_OK; i++) {
        status = henge_shard_poll(henge_replica_shard(replicas.members[0].replica, 0),
                                  (replicas.now_ms + 1000 * i) * 1000000, &next_ns);
    }
    cr_expect_eq(status, HENGE_STOPPED);
}
