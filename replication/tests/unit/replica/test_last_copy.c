/* Old records that become the last copy when all other members are declared lost. */
#include "replication/tests/unit/replica/members.h"
#include <string.h>

TestSuite(last_copy, .init = replicas_begin, .fini = replicas_end);

enum { HOLDER = 2 };

static bool is_preempted;

static bool is_empty(uint32_t viewer, uint32_t index) {
    struct henge_roster_member member = {.size_bytes = sizeof(member)};
    cr_assert_eq(henge_topology_member_at(topology_of(viewer), index, &member), HENGE_OK);
    return member.is_empty;
}

static void reopen(uint32_t index) {
    struct replica_member *member = &replicas.members[index];
    replicas_close(member);
    cr_assert_eq(replicas_open(member, 1), HENGE_OK, "%s", member->reason);
}

/* The rest of the cluster and the holder's node run, but its shard does not. */
static void declare_the_others_lost(void) {
    const struct henge_change changes[] = {
        {.size_bytes = sizeof(changes[0]), .kind = HENGE_CHANGE_LOST, .name = "m0"},
        {.size_bytes = sizeof(changes[0]), .kind = HENGE_CHANGE_LOST, .name = "m1"}};
    replicas.members[HOLDER].is_blocked = true;
    cr_assert_eq(henge_topology_change(topology_of(0), 0, changes, 2, 0, &(uint64_t){0}, NULL, 0),
                 HENGE_OK);
    REPLICAS_AWAIT(!is_empty(0, HOLDER));
    replicas_run(200);
    replicas.members[HOLDER].is_blocked = false;
}

enum henge_status __real_henge_topology_poll(struct henge_topology *topology, uint64_t now_ns,
                                             uint64_t *next_ns_out);
enum henge_status __wrap_henge_topology_poll(struct henge_topology *topology, uint64_t now_ns,
                                             uint64_t *next_ns_out);

enum henge_status __wrap_henge_topology_poll(struct henge_topology *topology, uint64_t now_ns,
                                             uint64_t *next_ns_out) {
    const enum henge_status status = __real_henge_topology_poll(topology, now_ns, next_ns_out);
    if (is_preempted && topology == topology_of(HOLDER)) {
        is_preempted = false;
        declare_the_others_lost();
    }
    return status;
}

Test(last_copy, is_kept_if_its_epoch_arrives_right_after_the_topology_was_polled) {
    const struct henge_record record = {
        .key = "key", .key_bytes = 3, .value = "old", .value_bytes = 3, .version = {1, 1}};
    replicas_form(3, (uint32_t[]){1, 1, 1});
    for (uint32_t i = 0; i < 3; i++) {
        replicas.members[i].tables->state = (struct henge_storage_state){0};
        reopen(i);
    }
    replicas_store(HOLDER, record);
    REPLICAS_AWAIT(status_of(0).empty == 3 && status_of(HOLDER).refill_epoch != 0);
    reopen(HOLDER); /* it reports old records only if it starts with an identity */
    REPLICAS_AWAIT(strstr(status_of(0).advice, "Keep m2 running") != NULL);
    replicas_run(1000);

    is_preempted = true;
    REPLICAS_AWAIT(!is_preempted && replicas_are_settled());
    for (uint32_t i = 0; i < 3; i++) {
        cr_expect_not_null(replicas_find(i, record.key, record.key_bytes));
    }
}
